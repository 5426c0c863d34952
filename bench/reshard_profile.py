#!/usr/bin/python3
"""Where the time of `valkey-cli --cluster reshard` goes, for one slot of ten keys, native beside the module. All clusters stand
at the same time and take turns, since a machine's speed changes. Prints JSON. Needs perf (Debian's linux-perf), and the right
to use it.

usage: bench/reshard_profile.py [--server 9.1] [--module FILE]... [--turns 15]
  --module   the build to measure; several are compared in one run and named after their folders
  --turns    of 250 slots, at most 30

`us`: what the client waits, the median of all turns; `ratio`: to the native turn beside it; `threads_us`, `sleeps`: of both
servers, by thread; `code_us`: that CPU time by whose code runs; `functions_us`: the module's that take most.
`stolen`: the seconds that a virtual machine waited for its host, in each second. Above 0.1 or so the figures tell of the host.
"""
import argparse
import contextlib
import json
import statistics
import time
from typing import Any

import builds
import samples
import sizes
import thread_times
from failover import machine

TURN = 250
TURNS_MAX = 30
FUNCTIONS_SHOWN = 8


def processes(pair: Any) -> list[int]:
    return [server.pid for server in pair.cluster]


def turn(pair: Any) -> tuple[float, dict[str, thread_times.Spent]]:
    before, begun = thread_times.so_far(processes(pair)), time.monotonic()
    pair.reshard(TURN)
    return time.monotonic() - begun, thread_times.since(before, processes(pair))


def profile(pairs: dict[str, Any], count: int) -> dict[str, Any]:
    stolen, begun = thread_times.stolen_s(), time.monotonic()
    turns = [{kind: turn(pair) for kind, pair in pairs.items()} for _ in range(count)]
    stolen = (thread_times.stolen_s() - stolen) / (time.monotonic() - begun)
    result = {}
    for kind, pair in pairs.items():
        seconds, spent = zip(*(one[kind] for one in turns))
        threads_us = {name: statistics.median(one[name].seconds for one in spent) / TURN * 1e6 for name in spent[0]}
        threads_us = {name: us for name, us in threads_us.items() if us >= 1}
        with samples.of_processes(processes(pair)) as shares:  # by itself: perf takes time
            pair.reshard(TURN)
        whole = sum(threads_us.values())
        own = sorted(((share, function) for (whose, function), share in shares.items() if whose == "module"), reverse=True)
        result[kind] = {
            "us": round(statistics.median(seconds) / TURN * 1e6),
            "ratio": round(statistics.median(one[kind][0] / one["native"][0] for one in turns), 2),
            "threads_us": {name: round(us) for name, us in threads_us.items()},
            "sleeps": {name: round(statistics.median(one[name].sleeps for one in spent) / TURN, 1) for name in threads_us},
            "code_us": {owner: round(us) for owner, us in samples.by_owner(shares, whole).items()},
            "functions_us": {function[:100]: round(share * whole) for share, function in own[:FUNCTIONS_SHOWN]},
        }
    return {"stolen": round(stolen, 2), "kinds": result}


def main() -> None:
    options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("--server", default="9.1")
    options.add_argument("--module", action="append")
    options.add_argument("--turns", type=int, default=15)
    chosen = options.parse_args()
    if not 1 <= chosen.turns <= TURNS_MAX:
        options.error(f"--turns: from 1 to {TURNS_MAX}, then the source has no slots left")
    samples.require_perf(options)
    kinds = builds.named(chosen.module, options)
    with contextlib.ExitStack() as stack:
        pairs = {kind: stack.enter_context(sizes.Primaries(chosen.server, file)) for kind, file in kinds.items()}
        for pair in pairs.values():
            for slot in range(TURN * (chosen.turns + 1)):
                pair.write(slot, 10)
        result = profile(pairs, chosen.turns)
    print(json.dumps({"bench": "reshard_profile", "server": chosen.server, "machine": machine()} | result, indent=1))


if __name__ == "__main__":
    main()
