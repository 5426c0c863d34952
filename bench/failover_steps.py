#!/usr/bin/python3
"""Where the time of a failover goes: primaries of a real cluster (three, with a replica each) die by kill -9, one after another,
under a writer, and every step is timed by what the servers then say to each other. Prints JSON; progress goes to stderr.
Needs root, for a network namespace of its own.

usage: bench/failover_steps.py [--count 30] [--server 8.0|8.1|9.0|9.1] > bench/results/failover_steps.json

Times are milliseconds since the kill. Beside each step, in the same run, its floor: so many one-way datagrams and fdatasyncs of
the folder that the servers write to, which it cannot do without.
"""
import argparse
import json
import os
import pathlib
import re
import select
import signal
import socket
import statistics
import sys
import time

from bus_capture import Capture
from causes import Cluster, wait_until
from failover import ShardWriter, machine, percentile
from network import enter_hub
from clusters import new_primary

WATCH_S = 1.0
PACE_S = 0.002  # of the questions to the other nodes

# What is over with each step, by its floor: datagrams, fdatasyncs.
STEPS = {
    "notice": ("the replica knows that the primary is dead", 1, 0),
    "elected": ("a voter has promised its vote", 2, 2),
    "opened": ("the new leader's first entry is committed", 2, 1),
    "stands": ("the replica has all last writes and asks to be primary", 0, 0),
    "named": ("the shard's voters have made it primary", 2, 1),
    "settled": ("nobody can hold an older lease", 0, 0),
    "serves": ("promoted, and the first write is acknowledged", 0, 0),
}

options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
options.add_argument("--count", type=int, default=30)
options.add_argument("--server", default=os.environ.get("VSWIM_SERVER_VERSION", "9.1"))


class Redirects:
    """Asks the other nodes for a key until all of them name its new primary."""

    def __init__(self, servers, slot_key):
        self.clients = [server.connect() for server in servers]
        self.question = ("GET", slot_key)

    def follow(self, old, until):
        waiting = {client._socket: client for client in self.clients}
        for client in self.clients:
            client.send(self.question)
        while waiting and time.monotonic() < until:
            ready, _, _ = select.select(list(waiting), [], [], PACE_S)
            again = [client for client in (waiting[one] for one in ready) if str(client.read()).endswith(f":{old.port}")]
            for one in ready:
                if waiting[one] not in again:
                    del waiting[one]
            time.sleep(PACE_S)
            for client in again:
                client.send(self.question)
        for client in self.clients:
            client.close()


def steps_of(segments, killed_at, victim, successor):
    """{step: ms since the kill}"""
    found = {}

    def passed(step, seconds):
        found.setdefault(step, round((seconds - killed_at) * 1000, 3))

    first = named = None  # entries of the new leader
    for one in segments:
        to_it, from_it = one.target == successor.bus_port, one.source == successor.bus_port
        for part in one.parts:
            if to_it and part.name == "Died":
                passed("notice", one.at)
            elif "notice" in found and to_it and part.name == "Promised":
                passed("elected", one.at)
            elif "elected" in found and from_it and part.name == "Append":
                if part.revision and not first:
                    first = part.revision
                if "primaryship" in part.keys:
                    named = part.revision
                    passed("stands", one.at)
                if named and part.settled >= named:
                    passed("settled", one.at)
            elif to_it and part.name == "Appended":
                if first and part.revision >= first:
                    passed("opened", one.at)
                if named and part.revision >= named:
                    passed("named", one.at)
            elif one.source == victim.port and part.name in ("FIN", "RST"):
                passed("hung_up", one.at)
        if one.source == successor.port and one.bytes.startswith(b"+OK"):
            passed("serves", one.at)
        if re.match(rb"-MOVED \d+ \S+:%d\r" % successor.port, one.bytes):
            found.setdefault("redirects", {}).setdefault(one.source, round((one.at - killed_at) * 1000, 3))
    found["redirects"] = sorted(found.get("redirects", {}).values())
    return found


def one_failover(cluster, number):
    victim, replicas, slots = cluster.shards()[number % 3]
    writer = ShardWriter(cluster, slots, f"w{number}", 50)
    writer.start()
    wait_until(lambda: len(writer.confirmed) >= 100, "confirmed writes")
    others = Redirects([s for s in cluster if s is not victim and s not in replicas], next(iter(writer.confirmed)))
    capture, killed_at = Capture(), time.time()
    victim.signal(signal.SIGKILL)
    others.follow(victim, time.monotonic() + WATCH_S)
    outage = wait_until(lambda: writer.outage_s(victim), "a write at the successor", 60)
    segments = capture.take()
    successor = new_primary(cluster, slots, victim)
    writer.stop()
    found = steps_of(segments, killed_at, victim, successor) | {"outage": round(outage * 1000, 3)}
    victim.kill()
    victim.start()
    cluster.wait_ok()
    return found


def echo(inside):
    while True:
        data, address = inside.recvfrom(2048)
        inside.sendto(data, address)


def datagram_ms():
    """One way, between two processes."""
    inside, outside = (socket.socket(socket.AF_INET, socket.SOCK_DGRAM) for _ in range(2))
    inside.bind(("127.0.0.1", 0))
    child = os.fork()
    if child == 0:
        echo(inside)
    took = []
    for _ in range(1000):
        began = time.perf_counter()
        outside.sendto(b"x" * 200, inside.getsockname())
        outside.recv(2048)
        took.append((time.perf_counter() - began) * 500)
    os.kill(child, signal.SIGKILL)
    os.waitpid(child, 0)
    return statistics.median(took)


def sync_ms(folder):
    took = []
    with open(pathlib.Path(folder) / "floor", "wb", buffering=0) as file:
        for _ in range(200):
            file.write(b"x" * 200)
            began = time.perf_counter()
            os.fdatasync(file.fileno())
            took.append((time.perf_counter() - began) * 1000)
    return statistics.median(took)


def main():
    chosen = options.parse_args()
    enter_hub()
    load = os.getloadavg()[0]
    with Cluster(6, version=chosen.server).start() as cluster:
        cluster.create(replicas=1)
        datagram, sync = datagram_ms(), sync_ms(cluster.folder)
        failovers = []
        for number in range(chosen.count):
            failovers.append(one_failover(cluster, number))
            print(f"{number}: {failovers[-1]}", file=sys.stderr, flush=True)
    whole = [one for one in failovers if set(STEPS) <= set(one)]
    steps, began = [], [0] * len(whole)
    for name, (text, datagrams, syncs) in STEPS.items():
        over = [one[name] for one in whole]
        took = [end - begin for begin, end in zip(began, over)]
        began = over
        steps.append({
            "step": name, "text": text, "median_ms": statistics.median(took), "p90_ms": percentile(took, 90),
            "over_median_ms": statistics.median(over), "datagrams": datagrams, "syncs": syncs,
            "floor_ms": datagrams * datagram + syncs * sync,
        })  # fmt: skip
    report = {
        "bench": "failover_steps",
        "server": chosen.server,
        "machine": machine(),
        "load_before": load,
        "datagram_ms": datagram,
        "fdatasync_ms": sync,
        "steps": steps,
        "failovers": failovers,
    }
    print(json.dumps(json.loads(json.dumps(report), parse_float=lambda number: round(float(number), 3)), indent=1))


if __name__ == "__main__":
    main()
