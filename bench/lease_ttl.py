#!/usr/bin/python3
"""What a shorter lease costs: how often a lease lapses although nobody died, and what it saves. Real servers, a cluster of
three primaries and three replicas for each T (swim.lease-ttl-ms), all side by side, so that they see the same machine at the
same moments. Each server has a network namespace of its own. Prints JSON; progress goes to stderr. Needs root, ip and nft.

usage: bench/lease_ttl.py [--leases 1000,500,250] [--minutes 4] [--conditions idle,busy,save,isolated] [--busy 25]
                          [--heap-mb 1024] [--isolations 5] [--server 9.1] [--adaptive-lease] [--save-every 0]
  idle       nothing but a write every 20 ms in each cluster
  busy       and so many processes a core that compute all the time
  save       and a primary of each cluster saves all the time (BGSAVE), with a heap of so much
  isolated   a primary is cut off from everybody, so many times in each cluster; its writer waits 50 ms for an answer and
             then asks another node. `outage_s`: from its first failed to its next good write

`lapses`: leases that ended at a primary although nobody had died; `refused`: how often a writer was refused, or failed, in a
row; `failovers`: primaries that were named. `leases_ms`: the shortest, median and longest lease of the primaries, looked at
once a second. `steal`: the share of the time that the machine's host took away.
"""
import argparse
import contextlib
import json
import os
import pathlib
import statistics
import sys
import time

from failover import machine
from native import cpu_s
from number_list import numbers

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/cluster"))

PATIENCE_S, PACE_S = 0.05, 0.02
CONDITIONS = ("idle", "busy", "save", "isolated")
CHUNK_MB = 2  # of the heap, a string each


def conditions(text):
    if unknown := [name for name in text.split(",") if name not in CONDITIONS]:
        raise argparse.ArgumentTypeError(f"{unknown[0]!r} is none of {', '.join(CONDITIONS)}")
    return text.split(",")


options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
options.add_argument("--leases", type=numbers, default="1000,500,250", help="ms, a cluster each")
options.add_argument("--minutes", type=float, default=4, help="for each condition but the last")
options.add_argument("--conditions", type=conditions, default=",".join(CONDITIONS))
options.add_argument("--busy", type=int, default=25)
options.add_argument("--heap-mb", type=int, default=1024)
options.add_argument("--save-every", type=float, default=0, help="seconds from one save to the next, at least")
options.add_argument("--adaptive-lease", action="store_true", help="with swim.adaptive-lease")
options.add_argument("--isolations", type=int, default=5)
options.add_argument("--server", default="9.1")


def progress(text):
    print(text, file=sys.stderr, flush=True)


def times_of_the_machine():
    """(all, stolen) in ticks."""
    ticks = [int(word) for word in pathlib.Path("/proc/stat").read_text().split("\n", 1)[0].split()[1:9]]
    return sum(ticks), ticks[7]


def counts(cluster, primaries):
    from history import NAMED

    return {
        "lapses": sum(int(p.fields("INFO", "swim")["swim_lease_lapses"]) for p in primaries),
        "failovers": sum(len(NAMED.findall(server.log())) for server in cluster),
        "cpu_s": sum(map(cpu_s, cluster)),
        "packets": sum(int(server.fields("INFO", "swim")["swim_packets_out"]) for server in cluster),
    }


def grow(server, slots, heap_mb):
    from expect import wait_until
    from resp import tag_of

    for number in range(heap_mb // CHUNK_MB):
        words = ("SETRANGE", f"heap:{{{tag_of(slots[0])}}}:{number}", CHUNK_MB * 2**20 - 1, "x")
        wait_until(lambda: server.call(*words), "a larger heap")


def watch(clusters, condition, chosen, saving):
    """The same minutes for all of them."""
    from harness import Writer

    writers = {lease: Writer(cluster.addresses, pace_s=PACE_S, timeout_s=30) for lease, cluster in clusters.items()}
    for writer in writers.values():
        writer.start()
    primaries = {lease: [primary for primary, _, _ in cluster.shards()] for lease, cluster in clusters.items()}
    before = {lease: counts(cluster, primaries[lease]) for lease, cluster in clusters.items()}
    machine_before, began = times_of_the_machine(), time.monotonic()
    lengths, look_at, save_at = {lease: [] for lease in clusters}, began, began
    while (now := time.monotonic()) < began + chosen.minutes * 60:
        if now >= save_at:
            save_at = now + chosen.save_every
            for server in saving:
                with contextlib.suppress(OSError):  # cut off with its lease
                    server.ask("BGSAVE")  # refused while the last one is under way
        if now >= look_at:
            look_at = now + 1
            for lease, some in primaries.items():
                with contextlib.suppress(OSError):
                    lengths[lease] += [int(primary.fields("INFO", "swim")["swim_lease_ms"]) for primary in some]
        time.sleep(0.1)
    spent, machine_after = time.monotonic() - began, times_of_the_machine()
    steal = (machine_after[1] - machine_before[1]) / (machine_after[0] - machine_before[0])
    found = []
    for lease, cluster in clusters.items():
        changed = {name: value - before[lease][name] for name, value in counts(cluster, primaries[lease]).items()}
        writers[lease].stop()
        outages = [outage.seconds for outage in writers[lease].outages if outage.seconds is not None]
        found.append({
            "condition": condition, "lease_ms": lease, "seconds": round(spent, 1),
            "leases_ms": [which(lengths[lease]) for which in (min, statistics.median, max)],
            "lapses": changed["lapses"], "lapses_per_hour": round(changed["lapses"] / spent * 3600, 1),
            "failovers": changed["failovers"], "writes": writers[lease].writes, "refused": len(outages),
            "longest_refusal_s": round(max(outages, default=0), 3),
            "cpu_s_per_node_minute": round(changed["cpu_s"] / len(cluster) / spent * 60, 3),
            "packets_per_node_s": round(changed["packets"] / len(cluster) / spent, 1),
            "load": os.getloadavg()[0], "steal": round(steal, 4),
        })  # fmt: skip
        progress(f"{found[-1]}")
    return found


def isolate(cluster, number):
    from harness import Writer, wait_until
    from network import OPERATOR

    victim, _, slots = cluster.shards()[number % 3]
    writer = Writer(cluster.addresses, slots[::37], name=f"i{number}", retry_s=0.002, timeout_s=PATIENCE_S)
    writer.start()
    wait_until(lambda: len(writer.acknowledged) >= 100, "writes before the cut")
    began = time.monotonic()
    cluster.cut([victim], [server for server in cluster if server is not victim] + [OPERATOR])
    outage = wait_until(lambda: writer.outage_since(began), "a write after the cut", 60)
    writer.stop()
    cluster.heal()
    cluster.wait_ok()
    return outage.seconds


def isolations(clusters, count):
    outages = {lease: [] for lease in clusters}
    for number in range(count):
        for lease, cluster in clusters.items():
            outages[lease].append(round(isolate(cluster, number), 3))
    found = [
        {"condition": "isolated", "lease_ms": lease, "outage_s": each, "median_s": statistics.median(each), "max_s": max(each)}
        for lease, each in outages.items()
    ]  # fmt: skip
    progress("\n".join(map(str, found)))
    return found


def measure(chosen):
    from network import Network
    from processes import new_folder, spawn

    config = {"swim.adaptive-lease": "yes"} if chosen.adaptive_lease else {}
    clusters = {lease: Network(6, trace=False, config=config | {"swim.lease-ttl-ms": lease}) for lease in chosen.leases}
    for lease, cluster in clusters.items():
        cluster.start().create(replicas=1)
        progress(f"T = {lease} ms: formed")
    found = []
    for condition in chosen.conditions:
        if condition == "isolated":
            found += isolations(clusters, chosen.isolations)
            continue
        busy, saving = [], []
        if condition == "busy":
            log = new_folder() / "log"
            count = chosen.busy * len(os.sched_getaffinity(0))
            busy = [spawn(["sh", "-c", "while :; do :; done"], log, log.parent) for _ in range(count)]
        if condition == "save":
            for cluster in clusters.values():
                primary, _, slots = cluster.shards()[0]
                grow(primary, slots, chosen.heap_mb)
                cluster.wait_replicated()
                saving.append(primary)
        found += watch(clusters, condition, chosen, saving)
        for process in busy:
            process.kill()
            process.wait()
    for cluster in clusters.values():
        cluster.end()
    return found


def main():
    chosen = options.parse_args()
    if chosen.minutes <= 0 or chosen.isolations <= 0:
        options.error("--minutes and --isolations are above 0")
    os.environ["VSWIM_SERVER_VERSION"] = chosen.server
    from expect import Skipped

    report = {"bench": "lease_ttl", "server": chosen.server, "machine": machine(), "heap_mb": chosen.heap_mb, "busy": chosen.busy}
    try:
        print(json.dumps(report | {"adaptive": chosen.adaptive_lease, "runs": measure(chosen)}, indent=2))
    except Skipped as reason:
        sys.exit(f"{reason}")


if __name__ == "__main__":
    main()
