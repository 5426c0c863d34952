#!/usr/bin/python3
"""What grows with the size of a job, and how fast: operations at 1, 10 and 100 times the usual size, in native cluster mode
and with the module, one after the other.

usage: bench/sizes.py [--server 9.1] [--rounds 3] [--times 1,10,100] [--only NAME,...] [--json FILE]
  --server   a version that can move slots natively, 9.1 or later
  --rounds   each with new servers; the table shows medians
  --times    the sizes, as multiples of the usual one
  --only     these operations; an unknown name lists them
  --json     all figures, into this file

Two primaries share the slots. Time is what the client waits. Memory is how much more than before the two processes had at their
peak; of a megabyte or less it says nothing. `others` is the longest that a client of slots which stay where they are waited for a
SET meanwhile, on either server. A row is marked if this machine is virtual and waited for its host a tenth of the time.
"""
import argparse
import json
import multiprocessing
import os
import pathlib
import resource
import statistics
import sys
import time

from failover import machine
from number_list import numbers
from thread_times import stolen_s

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/cluster"))

from clusters import Cluster  # noqa: E402
from expect import MODULE, wait_until  # noqa: E402
from resp import encode, slot_of, tag_of  # noqa: E402
from side_by_side import begun  # noqa: E402

SLOT = 100
STAY = 8_191, 16_383  # slots of the two primaries that no operation touches
LIMIT_S = 300
CONFIG = {"maxclients": 12_000, "save": "", "maxmemory": 0}
MIGRATION_OVER = ("success", "failed", "cancelled")


class Primaries:
    """Two with that build of the module, or native ones; they end with the block."""

    def __init__(self, version, module):
        self.native = module is None
        self.cluster = Cluster(2, config=CONFIG, version=version)
        for server in self.cluster:
            server.native, server.module = self.native, module or server.module

    def __enter__(self):
        self.cluster.start()
        if not self.native:
            begun(self.cluster)
        self.cluster.create_small(self.cluster[:2], [])
        self.source, self.target = self.cluster
        return self

    def __exit__(self, *_):
        self.cluster.end()

    def write(self, slot, keys):
        connection = self.source.connect(timeout_s=LIMIT_S)
        tag = tag_of(slot)
        for first in range(0, keys, 1_000):
            names = range(first, min(first + 1_000, keys))
            connection.call("MSET", *[word for name in names for word in (f"{name}:{{{tag}}}", "v" * 16)])
        connection.close()

    def move(self, first, last):
        """The slots are the target's, which says so itself, and become the source's of what comes next."""
        self.source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", first, last, "NODE", self.target.id())

        def state():
            latest = self.source.call("CLUSTER", "GETSLOTMIGRATIONS")[0]
            return dict(zip(latest[::2], latest[1::2]))

        wait_until(lambda: state()["state"] in MIGRATION_OVER, "the migration ends", LIMIT_S, every_s=0.002)
        if state()["state"] != "success":
            raise AssertionError(f"slots {first}-{last} did not move: {state()}")

    def reshard(self, slots):
        """The source's lowest ones."""
        done = self.source.cli(
            "--cluster", "reshard", f"{self.source.host}:{self.source.port}", "--cluster-from", self.source.id(),
            "--cluster-to", self.target.id(), "--cluster-slots", slots, "--cluster-yes", limit_s=LIMIT_S,
        )  # fmt: skip
        assert done.returncode == 0, done.stdout[-500:]

    def others(self):
        """Starts a process that writes to both all the time; a call ends it and tells its longest wait in seconds."""
        here, there = multiprocessing.Pipe()
        process = multiprocessing.Process(target=keep_writing, args=(self.cluster, there))
        process.start()
        here.recv()  # it has begun

        def end():
            here.send(None)
            longest = here.recv()
            process.join()
            return longest

        return end

    def clients(self, count):
        return [self.source.connect(timeout_s=LIMIT_S) for _ in range(count)]


def keep_writing(cluster, pipe):
    writes = [(server.connect(timeout_s=LIMIT_S), f"{{{tag_of(slot)}}}") for server, slot in zip(cluster, STAY)]
    longest = 0
    pipe.send(None)
    while not pipe.poll(0.002):
        for connection, key in writes:
            asked_at = time.monotonic()
            connection.call("SET", key, "v")
            longest = max(longest, time.monotonic() - asked_at)
    pipe.send(longest)


# Each is a generator: what comes before its `yield` prepares, what comes after it is measured.


def read_keys(pair, count):
    pair.write(SLOT, count)
    yield
    assert len(pair.source.call("CLUSTER", "GETKEYSINSLOT", SLOT, count)) == count


def flush_slot(pair, count):
    pair.write(SLOT, count)
    yield
    pair.source.call("CLUSTER", "FLUSHSLOT", SLOT, "SYNC")


def move_keys(pair, count):
    pair.write(SLOT, count)
    yield
    pair.move(SLOT, SLOT)


def move_value(pair, count):
    connection = pair.source.connect(timeout_s=LIMIT_S)
    connection.call("SET", f"{{{tag_of(SLOT)}}}", os.urandom(count))
    connection.close()
    yield
    pair.move(SLOT, SLOT)


def move_fields(pair, count):
    connection = pair.source.connect(timeout_s=LIMIT_S)
    for first in range(0, count, 1_000):
        fields = range(first, min(first + 1_000, count))
        connection.call("HSET", f"{{{tag_of(SLOT)}}}", *[word for field in fields for word in (field, "v" * 16)])
    connection.close()
    yield
    pair.move(SLOT, SLOT)


def move_slots(pair, count):
    for slot in range(count):
        pair.write(slot, 10)
    yield
    pair.move(0, count - 1)


def spread(pair, keys, slots):
    for slot in range(slots):
        pair.write(slot, keys // slots)


def move_share(pair, count):
    slots = 2_731  # a sixth of all
    spread(pair, count, slots)
    yield
    pair.move(0, slots - 1)


def list_slots(pair, count):
    slots = 8_190
    spread(pair, count, slots)
    connection = pair.source.connect(timeout_s=LIMIT_S)
    yield
    for slot in range(slots):
        assert len(connection.call("CLUSTER", "GETKEYSINSLOT", slot, count)) == count // slots
    connection.close()


def reshard(pair, count):
    for slot in range(count):
        pair.write(slot, 10)
    yield
    pair.reshard(count)


def redirect_waiting(pair, count):
    clients = pair.clients(count)
    for number, client in enumerate(clients):
        client.send(["BLPOP", f"{number}:{{{tag_of(SLOT)}}}", 0])
    wait_until(lambda: int(pair.source.fields("INFO", "clients")["blocked_clients"]) == count, "all wait", LIMIT_S)
    yield
    pair.move(SLOT, SLOT)
    for client in clients:
        assert str(client.read()).startswith("MOVED"), "a waiting client hears where its slot is"
        client.close()


def serve_waiting(pair, count):
    clients = pair.clients(count)
    keys = [f"{number}:{{{tag_of(SLOT)}}}" for number in range(count)]
    for client, key in zip(clients, keys):
        client.send(["BLPOP", key, 0])
    wait_until(lambda: int(pair.source.fields("INFO", "clients")["blocked_clients"]) == count, "all wait", LIMIT_S)
    pushes = b"".join(encode(["RPUSH", key, "v"]) for key in keys)
    pusher = pair.source.connect(timeout_s=LIMIT_S)
    yield
    pusher._socket.sendall(pushes)
    for client, key in zip(clients, keys):
        assert client.read() == [key, "v"]
    for client in [*clients, pusher]:
        client.close()


def connected(pair, count):
    clients = pair.clients(count)
    yield
    pair.move(SLOT, SLOT)
    for client in clients:
        client.close()


OPERATIONS = {  # name: (what is done, the usual size, of what)
    "read-keys": (read_keys, 1_000, "keys in one slot, listed with GETKEYSINSLOT"),
    "flush-slot": (flush_slot, 1_000, "keys in one slot, deleted with FLUSHSLOT"),
    "move-keys": (move_keys, 10_000, "keys in a slot that moves"),
    "move-value": (move_value, 1_000_000, "bytes of one string in a slot that moves"),
    "move-fields": (move_fields, 10_000, "fields of one hash in a slot that moves"),
    "move-slots": (move_slots, 80, "slots that move, ten keys in each"),
    "move-share": (move_share, 10_000, "keys in a sixth of all slots, which move"),
    "list-slots": (list_slots, 30_000, "keys in half of all slots, listed with GETKEYSINSLOT"),
    "reshard": (reshard, 40, "slots that valkey-cli --cluster reshard moves key by key"),
    "redirect-waiting": (redirect_waiting, 100, "clients in BLPOP whose slot moves"),
    "serve-waiting": (serve_waiting, 100, "clients in BLPOP that are served"),
    "connected": (connected, 100, "idle connections while an empty slot moves"),
}


def operations(text):
    if unknown := [name for name in text.split(",") if name not in OPERATIONS]:
        raise argparse.ArgumentTypeError(f"{unknown[0]!r} is none of {', '.join(OPERATIONS)}")
    return text.split(",")


options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
options.add_argument("--server", default="9.1")
options.add_argument("--rounds", type=int, default=3)
options.add_argument("--times", type=numbers, default="1,10,100")
options.add_argument("--only", type=operations, default=",".join(OPERATIONS))
options.add_argument("--json", type=argparse.FileType("w"))


def memory_kb(server, name):
    status = pathlib.Path(f"/proc/{server.pid}/status").read_text()
    return int(status.split(f"{name}:")[1].split()[0])


def measure(version, module, name, size):
    """Seconds, peak MB beyond what was there before, and how long others waited, with new servers."""
    with Primaries(version, module) as pair:
        steps = OPERATIONS[name][0](pair, size)
        next(steps)
        before = {server: memory_kb(server, "VmRSS") for server in pair.cluster}
        for server in pair.cluster:
            pathlib.Path(f"/proc/{server.pid}/clear_refs").write_text("5")  # the peak counts from here
        others = pair.others()
        stolen, begun_at = stolen_s(), time.monotonic()
        for _ in steps:
            pass
        seconds = time.monotonic() - begun_at
        stolen = stolen_s() - stolen
        waited = others()
        more = sum(max(0, memory_kb(server, "VmHWM") - kb) for server, kb in before.items())
    figures = {"seconds": round(seconds, 4), "mb": round(more / 1024, 1), "others_ms": round(waited * 1_000, 1)}
    return figures | {"stolen_s": round(stolen, 2)}


def median(rounds):
    return {field: statistics.median(found[field] for found in rounds) for field in rounds[0]}


def main():
    chosen = options.parse_args()
    assert slot_of(tag_of(SLOT)) == SLOT
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    load, rows = os.getloadavg()[0], []
    columns = "".join(f"{kind + ': s':>11}{'MB':>8}{'others ms':>11}" for kind in ("native", "module"))
    print(f"{'operation':18}{'size':>12}{columns}{'ratio':>7}")
    for name in chosen.only:
        _, usual, what = OPERATIONS[name]
        for times in chosen.times:
            size = min(usual * times, 8_192) if name == "move-slots" else usual * times
            row = {"operation": name, "of": what, "size": size}
            rounds = [[measure(chosen.server, module, name, size) for module in (None, MODULE)] for _ in range(chosen.rounds)]
            row["native"], row["module"] = (median(of_kind) for of_kind in zip(*rounds))
            row["ratio"] = round(row["module"]["seconds"] / max(row["native"]["seconds"], 1e-4), 2)
            rows.append(row)
            cells = "".join("{seconds:11.3f}{mb:8.1f}{others_ms:11.1f}".format(**row[kind]) for kind in ("native", "module"))
            busy = any(row[kind]["stolen_s"] > 0.02 + row[kind]["seconds"] / 10 for kind in ("native", "module"))
            print(f"{name:18}{size:12}{cells}{row['ratio']:7.2f}{'  the host was busy' if busy else ''}", flush=True)
    if chosen.json:
        json.dump({"bench": "sizes", "server": chosen.server, "machine": machine(), "load_before": load, "rows": rows},
                  chosen.json, indent=2)  # fmt: skip
        chosen.json.write("\n")


if __name__ == "__main__":
    main()
