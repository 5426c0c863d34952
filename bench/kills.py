#!/usr/bin/python3
"""Servers that are lost at one moment and stay away, under writers: how long does the writer wait that waits longest? Each
shard keeps one server at least. Prints JSON; who was lost, what the judge of the replies found, and the servers' logs of slow
rounds go to stderr.

usage: bench/kills.py [--count 200] [--sizes 2,3,4] [--seed N]
  --count, --sizes   rounds in which the seed draws who is killed, and their shards; other rounds have three shards of two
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
import time
from typing import Any, Callable

from number_list import numbers

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/cluster"))

from expect import NATIVE, VERSION, wait_until  # noqa: E402
from network import Network  # noqa: E402
from resp import tag_of  # noqa: E402
from rounds import SEED, Tally  # noqa: E402
from test_kills_at_once import all_but_the_last, all_replicas, any_but_one_of_each, form, one_round  # noqa: E402

LIMIT_S = 15
SLOW_S = 0.3
FEW_ROUNDS = 3
PAIRS = [2, 2, 2]


def summary(lost: str, sizes: list[int], waits: list[float | None]) -> dict[str, Any]:
    ended = [wait for wait in waits if wait is not None]
    return {
        "lost": lost, "sizes": sizes, "rounds": len(waits), "went_on": len(ended),
        "median_s": round(statistics.median(ended), 3) if ended else None,
        "max_s": round(max(ended), 3) if ended else None,
    }  # fmt: skip


def measure(
    lost: str, sizes: list[int], choose: Callable[..., Any], count: int, machines: bool = False, **config: str
) -> dict[str, Any]:
    rng, tally = random.Random(SEED), Tally(lost)
    with Network(sum(sizes), config=config).start() as network:
        form(network, sizes)
        rounds = []
        for _ in range(count):
            before = {server: server.log_path.stat().st_size for server in network}
            rounds.append(one_round(network, rng, tally, choose, machines, LIMIT_S))
            if not NATIVE and not machines and (rounds[-1][1] or LIMIT_S) > SLOW_S:
                for server, length in before.items():
                    print(f"---- {server}, {rounds[-1]}\n{server.log_path.read_bytes()[length:].decode(errors='replace')}")
    tally.end()
    each = [f"{told}: {wait and round(wait, 3)}" for told, wait in rounds]
    return summary(lost, sizes, [wait for _, wait in rounds]) | {"judged": tally.sums, "each": each}


def a_primary_and_another(shards: list[Any], rng: random.Random) -> list[Any]:
    (primary, _, _), (other, replicas, _) = rng.sample(shards, 2)
    time.sleep(2)  # who was restarted gets its votes back
    return [primary, rng.choice([other, *replicas])]


def restart_without_a_primary() -> float | None:
    """From the start of the others until its replica takes a write."""
    with Network(sum(PAIRS), config={"appendonly": "yes"}).start() as network:
        form(network, PAIRS)
        primary, (replica,), slots = network.shards()[0]
        key = f"{{{tag_of(slots[0])}}}"
        primary.call("SET", key, 1)
        network.wait_replicated()
        network.wait_on_disk()
        time.sleep(2)
        network.kill()
        began = time.monotonic()
        for server in network[1:]:
            server.start()
        with contextlib.suppress(AssertionError):
            wait_until(lambda: replica.ask("INCR", key) == 2, "its replica serves", LIMIT_S)
            return time.monotonic() - began
        return None


def main() -> None:
    options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("--count", type=int, default=200)
    options.add_argument("--sizes", type=numbers, default="2,3,4")
    given = options.parse_args()
    serve = {"swim.serve-without-majority": "yes"}
    with contextlib.redirect_stdout(sys.stderr):
        runs = [
            measure("processes, drawn at random", given.sizes, any_but_one_of_each, given.count),
            measure("the processes of all replicas", PAIRS, all_replicas, FEW_ROUNDS),
            measure("the processes of all primaries", PAIRS, all_but_the_last, FEW_ROUNDS),
            measure("the machines of a primary and of another server", PAIRS, a_primary_and_another, FEW_ROUNDS, True),
            measure("the machines of all replicas", PAIRS, all_replicas, 1, True),
            measure("the same with `swim.serve-without-majority yes`", PAIRS, all_replicas, FEW_ROUNDS, True, **serve),
            summary("all servers, with append-only files; all restart except one primary", PAIRS, [restart_without_a_primary()]),
        ]
    print(json.dumps({"native": NATIVE, "server": VERSION, "seed": SEED, "runs": runs}, indent=1))


if __name__ == "__main__":
    main()
