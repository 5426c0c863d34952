"""Faults drawn from seeds break no invariant. CI runs fixed seeds, and the release tier adds fresh ones."""
import json
import os
import random
import re

import pytest

WORLDS = {
    "plain": [], "forming": ["--forming"], "two_losses": ["--losses", 2], "confirmed": ["--confirmed"],
    "append_only": ["--append-only", "--confirmed"], "set": ["--set"], "cutover": ["--cutover"], "shared": ["--shared"],
    "regions": ["--regions"], "cutover_append_only": ["--cutover", "--append-only"],
}  # fmt: skip

FRESH = int(os.environ.get("VSWIM_SEED") or random.randrange(10**4, 10**9))

pytestmark = pytest.mark.parametrize("first, count", [(1000, 20), (FRESH, 130)], ids=["fixed", "fresh"])


@pytest.mark.parametrize("world", WORLDS)
def test_no_invariant_breaks(simulate, first, count, world):
    count = {"plain": 3 * count, "regions": count // 3}.get(world, count)  # A seed with regions takes several times as long.
    output = simulate("shard", "--seeds", f"{first}-{first + count - 1}", "--minutes", 2, *WORLDS[world])
    report = json.loads(output.splitlines()[-1])
    assert report["seeds"] == count
    if world.startswith("cutover"):
        assert report["coverage"]["cutovers"] > count / 2
    elif world not in ("forming", "regions"):
        assert report["coverage"]["losses_after_ok"] > 0 and report["coverage"]["remedies"] > 0


def test_a_replay_gives_the_same_trace(simulate, first, count):
    def trace(seed):
        return re.sub(r'"wall_seconds":[0-9.]*', "", simulate("replay", "--seed", seed, "--minutes", 1, "--trace"))

    assert [seed for seed in (first, first + count - 1, 7) if trace(seed) != trace(seed)] == []
