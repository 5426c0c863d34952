#!/usr/bin/python3
"""What a failover costs client libraries: a set (two servers, an arbiter) beside two servers with three stock Sentinels.

All libraries write at once (tests/cluster/library_writers.py), and replication is asynchronous on both sides. A time is the
longest pause between two acknowledged writes during one failover; 10 ms of it are the writer's own. Errors and lost writes are
sums. `kill` is kill -9 of the primary, `planned` SENTINEL FAILOVER, `coordinated` the same with COORDINATED, which stock
Sentinel has from 9.0 on and which makes no difference to a set. Before that: what the arbiter and one stock Sentinel take to
start and at rest. The arbiter's figures include its keeper.
"""
import argparse
import collections
import json
import os
import pathlib
import statistics
import sys
import time
import types

from failover import machine
from hot_path import positive, private_bytes, servers
from idle import above
from tables import table
from thread_times import since, so_far

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/cluster"))

from harness import MODULE, Skipped, end_servers  # noqa: E402
from library_writers import through_a_failover, through_a_kill, writing  # noqa: E402
from sentinels import StockSentinels, WatchedSet  # noqa: E402
from test_keeper import LIBC, PR_SET_CHILD_SUBREAPER, both_watch  # noqa: E402

CAUSES = {
    "kill": through_a_kill,
    "planned": through_a_failover,
    "coordinated": lambda watched, writers: through_a_failover(watched, writers, "COORDINATED"),
}

options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
options.add_argument("--server", type=servers, default="9.1", help="one version (9.1)")
options.add_argument("--rounds", type=positive, default=10, help="failovers of the set for each cause (10)")
options.add_argument("--stock-rounds", type=positive, default=2, help="of stock Sentinel (2)")
options.add_argument("--down-after-ms", type=positive, default=5000, help="of stock Sentinel (5000; its own default is 30000)")
options.add_argument("--rest", type=positive, default=10, help="seconds at rest (10)")
options.add_argument("--json", type=argparse.FileType("w"), help="all figures, into this file")


def restarted_with_keeper(server):
    """All of its processes: the keeper's are orphans, and known by falling to this one."""
    server.kill()
    LIBC.prctl(PR_SET_CHILD_SUBREAPER, 1)
    server.start()
    keeper = both_watch()
    LIBC.prctl(PR_SET_CHILD_SUBREAPER, 0)
    return [server, *(types.SimpleNamespace(pid=pid) for pid in keeper.values())]


def cpu_ms_so_far(processes: list[int]) -> float:
    return round(1000 * sum(thread.seconds for thread in so_far(processes).values()), 1)


def at_rest(sides, seconds):
    ours = sides["set"]()
    arbiter = restarted_with_keeper(ours.third)
    start_ms = {"set": cpu_ms_so_far([one.pid for one in arbiter])}
    stock = sides["stock"]()
    stock.named()  # This waits until the third Sentinel answers.
    start_ms["stock"] = cpu_ms_so_far([stock.third.pid])
    processes = {"set": [one.pid for one in arbiter], "stock": [stock.third.pid]}
    for watched in (ours, stock):
        watched.settled()
    before = {side: so_far(own) for side, own in processes.items()}
    time.sleep(seconds)
    for side, own in processes.items():
        yield {
            "side": side, "processes": len(own), "private_mb": round(sum(map(private_bytes, own)) / 1e6, 1),
            "cpu_s_a_minute": round(above(since(before[side], own), 1, seconds)["cpu_s"], 3), "start_cpu_ms": start_ms[side],
        }  # fmt: skip
    end_servers()


def failovers(side, start, cause, rounds):
    """Stock Sentinels start anew for each: they are not made for one failover right behind another."""
    print(f"{side}: {cause}, {rounds} times", file=sys.stderr, flush=True)
    seen, acknowledged, lost = [], collections.Counter(), collections.Counter()
    for in_a_row in [rounds] if side == "set" else rounds * [1]:
        watched = start()
        with writing(watched) as writers:
            seen += [CAUSES[cause](watched, writers) for _ in range(in_a_row)]
            for writer in writers:
                acknowledged[writer.library] += len(writer.calls("ok"))
                lost[writer.library] += len(writer.lost(watched.settled(), jobs_limit_s=5))
        end_servers()
    for library in acknowledged:
        ms = [round(one[library].gap_s * 1000) for one in seen]
        yield {
            "side": side, "cause": cause, "library": library, "ms": ms, "median_ms": round(statistics.median(ms)),
            "longest_ms": max(ms), "errors": sum(len(one[library].errors) for one in seen),
            "acknowledged": acknowledged[library], "lost": lost[library],
        }  # fmt: skip


def show(rows, rest):
    cells = {}
    for row in rows:
        cells.setdefault(row["library"], []).append("{median_ms}, {longest_ms}; {errors}; {lost}".format(**row))
    head = dict.fromkeys(f"{row['side']}: {row['cause']} ({len(row['ms'])})" for row in rows)
    print("\nmedian, longest in ms; errors; lost\n")
    print(table(["library", *head], *([library, *own] for library, own in cells.items())), end="\n\n")
    columns = ["the third at rest", "processes", "private MB", "CPU seconds a minute", "CPU ms to start"]
    print(table(columns, *(one.values() for one in rest)))


def main():
    chosen = options.parse_args()
    version, *more = chosen.server
    if more:
        options.error("--server: one version")
    if not MODULE.is_file():
        options.error(f"no module {str(MODULE)!r} (VSWIM_MODULE)")
    sides = {"set": lambda: WatchedSet(version=version), "stock": lambda: StockSentinels(chosen.down_after_ms, version)}
    runs = [(side, cause) for cause in ("kill", "planned") for side in sides]
    if not version.startswith("8."):
        runs.append(("stock", "coordinated"))
    load, rest, rows = os.getloadavg()[0], list(at_rest(sides, chosen.rest)), []
    for side, cause in runs:
        rows += failovers(side, sides[side], cause, chosen.rounds if side == "set" else chosen.stock_rounds)
    show(rows, rest)
    if chosen.json:
        about = {"bench": "sentinel", "machine": machine(), "load_before": load, "server": version}
        json.dump(about | {"down_after_ms": chosen.down_after_ms, "rest": rest, "rows": rows}, chosen.json, indent=2)
        chosen.json.write("\n")


if __name__ == "__main__":
    try:
        main()
    except Skipped as reason:
        sys.exit(f"sentinel.py: {reason}")
