#!/usr/bin/python3
"""Where the time of bench/hot_path.py goes: nanoseconds of one request, alone and in a pipeline, by whose code runs, native
beside the module. Prints JSON, which also has the functions that differ most. Needs perf (Debian's linux-perf), and the right
to use it.

usage: bench/hot_profile.py [--server 8.0,9.1] [--only GET,SET,MSET,MULTI,BLPOP,PUBLISH,EVAL] [--set] [--seconds 3]
  --set      the module with swim.slots no; "native" is then a plain server
  --seconds  of samples, for each server, command and pipeline
"""
import argparse
import concurrent.futures
import itertools
import json
import statistics
import sys
import time
from typing import Any

import builds
import hot_path
import samples
from failover import machine

FUNCTIONS_SHOWN = 12


def profile(
    load: concurrent.futures.Executor, primaries: dict[str, Any], name: str, pipeline: int, seconds: float
) -> dict[str, Any]:
    def once(some: dict[str, Any]) -> dict[str, list[float]]:
        return hot_path.requests_ns(load, some, name, pipeline, 0)

    # Without perf, which takes time itself; and in turns, since a machine's speed changes. This also starts the load's process,
    # which must not have the pipes of perf.
    unwatched = [once(primaries) for _ in range(7)]
    native_ns = min(one["native"][0] for one in unwatched)
    ns = {}
    for kind, server in primaries.items():
        with samples.of_thread(server.pid) as shares:
            end = time.monotonic() + seconds
            while time.monotonic() < end:
                once({kind: server})
        whole = native_ns * statistics.median(one[kind][0] / one["native"][0] for one in unwatched)
        ns[kind] = {where: share * whole for where, share in shares.items()}
    more = {where: ns["module"].get(where, 0) - ns["native"].get(where, 0) for where in ns["module"] | ns["native"]}
    most = sorted(more, key=lambda where: -abs(more[where]))[:FUNCTIONS_SHOWN]
    by_owner = {kind: {owner: round(one) for owner, one in samples.by_owner(spent, 1).items()} for kind, spent in ns.items()}
    return by_owner | {"more": {": ".join(where): round(more[where]) for where in most}}


def main() -> None:
    options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("--server", type=hot_path.servers, default="8.0,9.1")
    options.add_argument("--only", type=hot_path.commands, default=",".join(hot_path.REQUESTS))
    options.add_argument("--set", action="store_true")
    options.add_argument("--seconds", type=hot_path.positive, default=3)
    chosen = options.parse_args()
    samples.require_perf(options)
    kinds, rows = builds.named(None, options), []
    with concurrent.futures.ProcessPoolExecutor(1) as load:
        for version in chosen.server:
            with hot_path.Primaries(version, kinds, slotless=chosen.set) as primaries:
                for name, pipeline in itertools.product(chosen.only, hot_path.TURNS):
                    print(f"{version}: {name}, {pipeline} at once", file=sys.stderr, flush=True)
                    row = {"server": version, "command": name, "pipeline": pipeline}
                    rows.append(row | profile(load, primaries, name, pipeline, chosen.seconds))
    print(json.dumps({"bench": "hot_profile", "set": chosen.set, "machine": machine(), "rows": rows}, indent=1))


if __name__ == "__main__":
    main()
