#!/usr/bin/python3
"""Servers that are killed at one moment and stay away, under writers: how long does the writer wait that waits longest? Each
shard keeps one server at least. Prints JSON; who was killed, and what the judge of the replies found, goes to stderr.

usage: bench/kills.py [--count 200] [--sizes 2,3,4] [--seed N]
  --sizes   of the shards in the drawn rounds; the others have three shards of two
VSWIM_NATIVE=1 measures native cluster mode (node timeout 2 s), VSWIM_SERVER_VERSION another server. `null`: a shard did not go on
within 15 s. Needs root, ip and nft.
"""
import argparse
import contextlib
import json
import pathlib
import random
import statistics
import sys
from typing import Any, Callable

from number_list import numbers

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/cluster"))

from expect import NATIVE, VERSION  # noqa: E402
from network import Network  # noqa: E402
from rounds import SEED, Tally  # noqa: E402
from test_kills_at_once import all_but_the_last, all_replicas, any_but_one_of_each, form, one_round  # noqa: E402

LIMIT_S = 15
ROUNDS_OF_A_PATTERN = 3


def measure(sizes: list[int], choose: Callable[..., Any], count: int) -> dict[str, Any]:
    rng, tally = random.Random(SEED), Tally(choose.__name__)
    with Network(sum(sizes)).start() as network:
        form(network, sizes)
        rounds = [one_round(network, rng, tally, choose, limit_s=LIMIT_S) for _ in range(count)]
    tally.end()
    waits = [wait for _, wait in rounds if wait is not None]
    return {
        "killed": choose.__name__, "sizes": sizes, "rounds": count, "went_on": len(waits),
        "median_s": round(statistics.median(waits), 3) if waits else None,
        "max_s": round(max(waits), 3) if waits else None,
        "judged": tally.sums,
        "each": [f"{told}: {wait and round(wait, 3)}" for told, wait in rounds],
    }  # fmt: skip


def main() -> None:
    options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("--count", type=int, default=200)
    options.add_argument("--sizes", type=numbers, default="2,3,4")
    given = options.parse_args()
    with contextlib.redirect_stdout(sys.stderr):
        runs = [measure([2, 2, 2], choose, ROUNDS_OF_A_PATTERN) for choose in (all_replicas, all_but_the_last)]
        runs.append(measure(given.sizes, any_but_one_of_each, given.count))
    print(json.dumps({"native": NATIVE, "server": VERSION, "seed": SEED, "runs": runs}, indent=1))


if __name__ == "__main__":
    main()
