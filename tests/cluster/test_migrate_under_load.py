#!/usr/bin/python3
"""The same load and the same promises as test_reshard_under_load, but the slots move by CLUSTER MIGRATESLOTS, many at once,
while primaries are killed: a migration that a death ends is asked for again. No client ever sees half of a slot: no ASK and
no TRYAGAIN is answered.

  --rounds N   (default 1)      --slots N   moved per direction (default 400)     --seed N"""
import pytest

from harness import check, equal, main
from load_rounds import options, play
from slot_migrations import Migrations

pytestmark = [pytest.mark.module_only("8.0 has no MIGRATESLOTS"), pytest.mark.busy]

SLOTS_WITH_KEYS = 60
OPTIONS = options(rounds=1, slots=400)


def judge(total):
    equal((total["ASK"], total["TRYAGAIN"]), (0, 0), "halves of slots that clients saw")
    check(total["confirmed"] > 0 and total["MOVED"] > 0, f"the load did not meet the moves: {total}")


def test_slots_migrate_under_load_while_primaries_die():
    play(OPTIONS, Migrations, SLOTS_WITH_KEYS, judge)


if __name__ == "__main__":
    main()
