#!/usr/bin/python3
"""Outages when primaries are lost: a cluster of real servers, three primaries with a replica each (or as the cause wants it),
one loss after another under writers. Prints JSON; progress goes to stderr.

usage: bench/failover.py [--count 10] [--native [--node-timeouts 15000,5000,2000] [--native-count 3]] [--only-native]
                         [--server 8.0|8.1|9.0|9.1] [--replicas 1] [--heap-mb 0] [--patience-ms 50,5000] [--causes kill,...]
  --native       also measures native cluster mode on the same machine, in the same run, once for each node timeout (ms)
  --adaptive-lease  with swim.adaptive-lease; each loss comes 15 s after the one before was mended
  --heap-mb      so much more memory that a primary has when it is lost
  --patience-ms  a writer for each: how long it waits for an answer before it asks another node
  --causes       each a run of its own:
CAUSES
An outage is the time from a writer's last good write at the lost primary to its first good one at another node. `null`: none
within LIMIT s. Isolation and loss of power need root, ip and nft; out of memory needs root and a memory cgroup; container
and sidecar need root.
"""
import argparse
import json
import os
import pathlib
import platform
import statistics
import sys
import time

from causes import CAUSES, Skipped, wait_until
from expect import check
from number_list import numbers
from resp import tag_of
from clusters import new_primary
from writer import ClusterClient, Writer, missing_keys

LIMIT_S = 60  # no failover takes longer: native cluster mode needs its node timeout and some seconds
VALUE_BYTES, FILL_MB = 16_300, 16  # of the data that --heap-mb asks for, and by one command

listed = "\n".join(f"    {name:8} {cause.text}" for name, cause in CAUSES.items())
text = __doc__.replace("CAUSES", listed).replace("LIMIT", str(LIMIT_S))
options = argparse.ArgumentParser(description=text, formatter_class=argparse.RawDescriptionHelpFormatter)
options.add_argument("--count", type=int, default=10, help="failovers in a row")
options.add_argument("--replicas", type=int, default=1, help="replicas of each primary")
options.add_argument("--native", action="store_true")
options.add_argument("--only-native", action="store_true")
options.add_argument("--node-timeouts", type=numbers, default="15000,5000,2000", help="native: ms, each a run of its own")
options.add_argument("--native-count", type=int, default=3, help="failovers in each native run")
options.add_argument("--causes", default="kill")
options.add_argument("--adaptive-lease", action="store_true")
options.add_argument("--heap-mb", type=int, default=0)
options.add_argument("--patience-ms", type=numbers, default="50,5000")
options.add_argument("--server", default=os.environ.get("VSWIM_SERVER_VERSION", "8.0"))


def machine():
    model = ""
    for line in pathlib.Path("/proc/cpuinfo").read_text().splitlines():
        if line.startswith("model name"):
            model = line.split(":", 1)[1].strip()
            break
    return {"cpu": model, "cores": len(os.sched_getaffinity(0)), "kernel": platform.release()}


def percentile(values, share):
    """Nearest rank: the smallest value that at least this share of all do not exceed."""
    ordered = sorted(values)
    return ordered[max(0, -(-len(ordered) * share // 100) - 1)]


class NotingClient(ClusterClient):
    """Knows when which node last answered."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.answers = []  # (when, address)

    def call_at(self, key, *arguments):
        answered = super().call_at(key, *arguments)
        self.answers.append((time.monotonic(), answered[1]))
        return answered


class ShardWriter(Writer):
    """Writes into one shard."""

    def __init__(self, cluster, slots, name, patience_ms):
        super().__init__(cluster.addresses, slots[::37], name=name, retry_s=0.002, pace_s=0.0005)
        self.client, self.patience_ms = NotingClient(cluster.addresses, patience_ms / 1000), patience_ms

    def outage_s(self, lost):
        """None before another node than this one has taken a write."""
        at_lost = [when for when, address in self.client.answers if address == lost.address]
        check(at_lost, f"{lost} was no primary any more when it was lost")
        later = [when for when, address in self.client.answers if address != lost.address and when > at_lost[-1]]
        return later[0] - at_lost[-1] if later else None


def fill(server, slot, size_mb):
    """Only this server's memory: its replicas hear nothing of it."""
    client = server.connect(timeout_s=60)
    for part in range(size_mb // FILL_MB):
        client.call("DEBUG", "POPULATE", (FILL_MB << 20) // VALUE_BYTES, f"{{{tag_of(slot)}}}:{part}", VALUE_BYTES)
    client.close()


def lose(cluster, cause, shards, chosen, number):
    """One loss, until all is well again: {patience: outages}, one of each shard that was hurt."""
    primaries = {slots[0]: primary for primary, _, slots in cluster.shards()}
    victims, patiences_ms = [primaries[slots[0]] for slots in shards], chosen.patience_ms
    for victim, slots in zip(victims, shards):
        fill(victim, slots[0], chosen.heap_mb)
    if chosen.adaptive_lease and not cluster[0].native:
        time.sleep(15)  # votes return within seconds, and ten leases later the lease may shrink
        print(f"{number}: lease of {victims[0].fields('INFO', 'swim')['swim_lease_ms']} ms", file=sys.stderr)
    writers = [
        (ShardWriter(cluster, slots, f"w{number}-{slots[0]}-{patience}", patience), victim)
        for slots, victim in zip(shards, victims)
        for patience in patiences_ms
    ]
    for writer, _ in writers:
        writer.start()
    for writer, _ in writers:
        wait_until(lambda: len(writer.confirmed) >= 100, "confirmed writes")
    cause.strike(cluster, victims, shards[0])
    deadline = time.monotonic() + LIMIT_S
    while time.monotonic() < deadline and not all(writer.outage_s(victim) for writer, victim in writers):
        time.sleep(0.1)
    outages = {patience: [w.outage_s(v) for w, v in writers if w.patience_ms == patience] for patience in patiences_ms}
    if None not in sum(outages.values(), []):
        for slots, victim in zip(shards, victims):
            new_primary(cluster, slots, victim)
    cause.mend(cluster, victims)
    cluster.wait_ok(limit_s=120)
    for writer, _ in writers:
        writer.finish()
        lost = missing_keys(cluster.addresses, writer.confirmed)
        if lost and cluster[0].native:  # without a successor a primary comes back empty, and its replica follows
            print(f"{number}: {len(lost)} of {len(writer.confirmed)} confirmed keys are gone", file=sys.stderr)
        elif lost:
            raise AssertionError(f"loss {number}: confirmed keys are gone: {lost[:5]}")
    print(f"{number}: {cause.text}, {victims}: {outages}", file=sys.stderr, flush=True)
    return outages


def figures(patience_ms, outages):
    known = [outage for outage in outages if outage is not None]
    median, longest, p99 = None, None, None
    if len(known) == len(outages):
        median, longest, p99 = statistics.median(known), max(known), percentile(known, 99)
    seconds = {"outage_s": outages, "median_s": median, "max_s": longest, "p99_s": p99}
    return {"patience_ms": patience_ms} | json.loads(json.dumps(seconds), parse_float=lambda number: round(float(number), 4))


def measure(chosen, name, count, native_timeout_ms=None):
    cause, native = CAUSES[name], native_timeout_ms is not None
    load, outages = os.getloadavg()[0], {patience: [] for patience in chosen.patience_ms}
    cluster = cause.cluster(cause.primaries * (1 + chosen.replicas), version=chosen.server)
    for server in cluster:
        server.native = native
        if native:
            server.config["cluster-node-timeout"] = native_timeout_ms
        elif chosen.adaptive_lease:
            server.config["swim.adaptive-lease"] = "yes"
    ours = "valkey-swim, adaptive lease" if chosen.adaptive_lease else "valkey-swim, default settings"
    try:
        cluster.start()
        cluster.create(replicas=chosen.replicas)
        shards = [slots for _, _, slots in cluster.shards()]
        for number in range(count):
            hurt = [shards[(number + other) % len(shards)] for other in range(cause.victims)]
            for patience, some in lose(cluster, cause, hurt, chosen, number).items():
                outages[patience] += some
    except AssertionError:
        for server in cluster:
            print(f"---- {server}\n{server.log_tail(40)}", file=sys.stderr)
        raise
    finally:
        cluster.end()
    return {
        "mode": f"native, cluster-node-timeout {native_timeout_ms} ms" if native else ours,
        "cause": name,
        "nodes": len(cluster),
        "heap_mb": chosen.heap_mb,
        "losses": count,
        "writers": [figures(*entry) for entry in outages.items()],
        "load_before": load,
    }


def main():
    chosen = options.parse_args()
    names = chosen.causes.split(",")
    if unknown := set(names) - set(CAUSES):
        options.error(f"unknown causes {sorted(unknown)}; there are:\n{listed}")
    runs = []
    for name in names:
        try:
            if not chosen.only_native:
                runs.append(measure(chosen, name, chosen.count))
            if chosen.native or chosen.only_native:
                runs += [measure(chosen, name, chosen.native_count, timeout) for timeout in chosen.node_timeouts]
        except Skipped as reason:
            print(f"{name} is left out: {reason}", file=sys.stderr)
            runs.append({"cause": name, "left_out": str(reason)})
    print(json.dumps({"bench": "failover", "server": chosen.server, "machine": machine(), "runs": runs}, indent=2))


if __name__ == "__main__":
    main()
