#!/usr/bin/python3
"""What an idle node costs: CPU time above that of a standalone server, in native cluster mode and with the module. Both
clusters stand beside each other and are measured at the same time, so that other work on the machine meets them alike. Half
of the servers are primaries with a replica each, all settings are the defaults. Prints JSON; progress goes to stderr. Needs
root and nft, as bench/native.py does, whose instruments these are.

usage: bench/idle.py [--sizes 6,30] [--idle 30] [--settle 15] [--server 9.1|9.0|8.1|8.0] [--module FILE]... [--profile]

`cpu_s_per_minute`: of one node and minute, above that of a standalone server; `threads`: the same by thread, as the kernel
names them, without anything taken off; `wakes_per_s`: how often they went to sleep.
"""
import argparse
import contextlib
import json
import os
import time

import builds
import native
import samples
import thread_times
from number_list import numbers

options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
options.add_argument("--sizes", type=numbers, default="6,30")
options.add_argument("--idle", type=float, default=30, help="seconds that are measured")
options.add_argument("--settle", type=float, default=15, help="seconds between forming and measuring")
options.add_argument("--server", default="9.1")
options.add_argument("--module", action="append", help="several are named after their folders")
options.add_argument("--profile", action="store_true", help="as long again under perf: `code` has CPU time by whose code runs")

PORT, PORTS_EACH = 7000, 500


def above(spent, count, seconds):
    cpu = {name: one.seconds / count / seconds * 60 for name, one in spent.items()}
    wakes = {name: one.sleeps / count / seconds for name, one in spent.items()}
    return {
        "cpu_s": sum(cpu.values()),
        "threads": {name: round(one, 4) for name, one in cpu.items() if one >= 0.0005},
        "wakes_per_s": {name: round(one, 1) for name, one in wakes.items() if one >= 0.5},
    }


def profile(groups, seconds):
    with contextlib.ExitStack() as stack:
        shares = {name: stack.enter_context(samples.of_processes(processes)) for name, processes in groups.items()}
        time.sleep(seconds)
    return shares


def measure(chosen, kinds, size, alone):
    from processes import new_folder

    clusters = {}
    try:
        for kind, file in kinds.items():
            cluster = native.Measured(new_folder(), size, not file, chosen.server, 15000, PORT + PORTS_EACH * len(clusters))
            clusters[kind] = cluster
            for server in cluster.servers:
                server.module = file
            cluster.start()
            native.progress(f"{size} servers, {kind}: formed in {cluster.form():.1f} s")
        time.sleep(chosen.settle)
        groups = {"standalone": alone} | {kind: cluster.servers for kind, cluster in clusters.items()}
        for servers in groups.values():
            for server in servers:
                server.disconnect()
        groups = {name: [server.pid for server in servers] for name, servers in groups.items()}
        begun, before = time.monotonic(), {name: thread_times.so_far(processes) for name, processes in groups.items()}
        time.sleep(chosen.idle)
        spent = {name: thread_times.since(before[name], processes) for name, processes in groups.items()}
        seconds = time.monotonic() - begun
        shares = profile(groups, chosen.idle) if chosen.profile else {}
    finally:
        for cluster in clusters.values():
            cluster.end()
    result = {name: above(spent[name], len(processes), seconds) for name, processes in groups.items()}
    base = result["standalone"]["cpu_s"]
    for name, one in result.items():
        if name in shares:
            one["code"] = {owner: round(cpu, 4) for owner, cpu in samples.by_owner(shares[name], one["cpu_s"]).items()}
        one["cpu_s_per_minute"] = round(one.pop("cpu_s") - base, 4)
    result["standalone"]["cpu_s_per_minute"] = round(base, 4)
    ratio = result[list(kinds)[-1]]["cpu_s_per_minute"] / max(result["native"]["cpu_s_per_minute"], 1e-4)
    native.progress(f"  {ratio:.2f} times native")
    return {"nodes": size, "load": os.getloadavg()[0], "ratio": round(ratio, 2)} | result


def main():
    chosen = options.parse_args()
    if any(size < 6 or size % 2 or size > 400 for size in chosen.sizes):
        options.error("--sizes: half of the servers are primaries, at least three; at most 400 servers")
    if chosen.profile:
        samples.require_perf(options)
    kinds = builds.named(chosen.module, options)
    native.enter_namespace()
    from processes import new_folder
    from servers import Server

    alone, folder = [], new_folder()
    for number in range(3):
        server = Server(folder, f"alone{number}", port=native.STANDALONE_PORT + number, version=chosen.server, native=True)
        server.config = {"cluster-enabled": "no"}
        server.start()
        alone.append(server)
    runs = [measure(chosen, kinds, size, alone) for size in chosen.sizes]
    print(json.dumps({"bench": "idle", "server": chosen.server, "idle_s": chosen.idle, "runs": runs}, indent=2))


if __name__ == "__main__":
    main()
