#!/usr/bin/python3
"""Shows why remote replicas slow down a confirmed write in `bench/regions.py writes`. It prints JSON, and needs root and perf.

Four clusters take turns: valkey-swim and native cluster mode, each with and without remote replicas. The native clusters confirm
each write with WAIT 1 in the same request. The clusters with remote replicas get a second turn, in which the relay that simulates
the link between the regions is suspended. The primary still sends to the remote replicas then, but neither they nor the relay
use this machine's processors.
"""
import argparse
import collections
import contextlib
import json
import signal
import statistics
import time
from typing import Any, Iterator

import samples
import thread_times
from failover import machine
from regions import CONFIRMED, VERSION, TwoRegions, positive, ready_primary, without_regions

TURN = 200  # A turn is much shorter than a lease, so suspending the relay for that long is no fault.
Turn = dict[str, float]


def write(cluster: TwoRegions, count: int) -> list[float]:
    primary = cluster.east[0]
    confirm = [("WAIT", 1, 0)] if primary.native else []
    seconds = []
    with cluster.east.entered(), contextlib.closing(primary.connect()) as client:
        for number in range(count):
            began = time.perf_counter()
            client.pipeline([("SET", "key", number), *confirm])
            seconds.append(time.perf_counter() - began)
    return seconds


@contextlib.contextmanager
def relay_suspended(cluster: TwoRegions) -> Iterator[None]:
    cluster.relay.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        cluster.relay.send_signal(signal.SIGCONT)


def take_turn(cluster: TwoRegions, suspends_relay: bool) -> Turn:
    """Returns the median latency and the CPU time of each group of processes, in microseconds per write."""
    primary, *replicas = (server.pid for server in cluster.east)
    groups = {
        "primary": [primary], "home_replicas": replicas, "remote_replicas": [server.pid for server in cluster.west],
        "relay": [cluster.relay.pid],
    }  # fmt: skip
    with relay_suspended(cluster) if suspends_relay else contextlib.nullcontext():
        before = {name: thread_times.so_far(processes) for name, processes in groups.items()}
        latency = statistics.median(write(cluster, TURN))
        spent = {name: thread_times.since(before[name], processes) for name, processes in groups.items()}
    cluster.wait_replicated()
    cpu = {name: sum(thread.seconds for thread in threads.values()) / TURN * 1e6 for name, threads in spent.items()}
    return {"latency": latency * 1e6} | cpu


def profile(clusters: dict[str, TwoRegions], rounds: int) -> dict[str, Any]:
    turns: dict[str, list[Turn]] = collections.defaultdict(list)
    for _ in range(rounds):
        for name, cluster in clusters.items():
            turns[name].append(take_turn(cluster, suspends_relay=False))
            if cluster.west:
                turns[f"{name}_relay_suspended"].append(take_turn(cluster, suspends_relay=True))
    medians = {name: {key: round(statistics.median(one[key] for one in all_)) for key in all_[0]} for name, all_ in turns.items()}
    code = {}
    for name, cluster in clusters.items():
        with samples.of_processes([cluster.east[0].pid]) as shares:
            for _ in range(rounds):
                write(cluster, TURN)
                cluster.wait_replicated()
        code[name] = {owner: round(us) for owner, us in samples.by_owner(shares, medians[name]["primary"]).items()}
    return {"us": medians, "primary_code_us": code}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=positive, default=50, help=f"turns of {TURN} writes for each cluster (default 50)")
    options = parser.parse_args()
    samples.require_perf(parser)
    with contextlib.ExitStack() as stack:
        clusters = {
            "module": without_regions(TwoRegions(3, 0, CONFIRMED)), "module_remote": TwoRegions(3, 2, CONFIRMED),
            "native": without_regions(TwoRegions(3, 0), native=True),
            "native_remote": without_regions(TwoRegions(3, 2), native=True),
        }  # fmt: skip
        for cluster in clusters.values():
            stack.enter_context(cluster).assemble()
            if not cluster[0].native:
                ready_primary(cluster)
        result = profile(clusters, options.rounds)
    print(json.dumps({"bench": "regions_profile", "server": VERSION, "machine": machine()} | result, indent=1))


if __name__ == "__main__":
    main()
