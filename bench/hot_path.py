#!/usr/bin/python3
"""What a command costs: CPU time of a server's main thread, in native cluster mode and with the module, side by side.

usage: bench/hot_path.py [--server 8.0,9.1] [--module FILE]... [--rounds 5] [--only GET,SET,MSET,MULTI,...]
                         [--set] [--io-threads N] [--slow MICROSECONDS] [--waiting N] [--instructions] [--json FILE]
  --server     versions, one after another
  --module     the build to measure ($VSWIM_MODULE or build/release/libvalkey_swim.so); several are compared in one run and
               named after their folders
  --rounds     each with new servers
  --only       these commands
  --set        the module with swim.slots no; "native" is then a plain server, without a cluster
  --io-threads of each server; they share the other cores, and the table shows requests a second, too
  --slow       the load works so long on something else before each turn: shows how little its speed matters
  --waiting    instead of all that: the memory of each of N clients that wait in BLPOP, each for a list of its own
  --instructions
               instead of time: the instructions of the main thread, without the kernel's. It needs valgrind, and runs one round
  --json       all figures, into this file

Each server is one primary with all slots. In every round all of them get the same load in turn, several times. It has 16
connections, and in each turn of the server's event loop each of them sends one request or a pipeline of 16. One request is:
MSET: 10 keys of one slot; MULTI: MULTI, SET, GET, EXEC; BLPOP: RPUSH, and BLPOP, which is served at once; PUBLISH: to nobody;
EVAL: a script that reads its key; WATCH: the MULTI request after a WATCH; SCRIPT: MULTI, that EVAL, EXEC.
The table shows medians of the rounds, and of the ratios the lowest and the highest too.
"""
import argparse
import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import resource
import socket
import statistics
import sys
import time

import builds
import instructions
import lockstep
from failover import machine

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/cluster"))

from expect import SERVERS, wait_until  # noqa: E402
from processes import new_folder  # noqa: E402
from resp import SLOTS, encode  # noqa: E402
from servers import Server, servers_of_this_test  # noqa: E402

KEYS = [f"key:{number}" for number in range(16)]  # one for each connection
TURNS = {1: 300, 16: 100}  # of a slice, for each pipeline
SLICES = 5  # of a round, for each server
SETTLE_S = 3  # the server gives an idle client's buffers back after a moment
START_S = 180  # for each step of a start, which is slow under valgrind
VALUE = "v" * 16
OK, QUEUED = b"+OK\r\n", b"+QUEUED\r\n"


def bulk(text):
    return b"$%d\r\n%s\r\n" % (len(text), text.encode())


# What a connection sends for one request, and what has to come back.
REQUESTS = {
    "GET": lambda key: [(["GET", key], bulk(VALUE))],
    "SET": lambda key: [(["SET", key, VALUE], OK)],
    "MSET": lambda key: [(["MSET", *[word for i in range(10) for word in (f"{{{key}}}{i}", VALUE)]], OK)],
    "MULTI": lambda key: [
        (["MULTI"], OK),
        (["SET", key, VALUE], QUEUED),
        (["GET", key], QUEUED),
        (["EXEC"], b"*2\r\n" + OK + bulk(VALUE)),
    ],
    "WATCH": lambda key: [(["WATCH", key], OK), *REQUESTS["MULTI"](key)],
    "SCRIPT": lambda key: [(["MULTI"], OK), (REQUESTS["EVAL"](key)[0][0], QUEUED), (["EXEC"], b"*1\r\n" + bulk(VALUE))],
    "BLPOP": lambda key: [
        (["RPUSH", "list:" + key, VALUE], b":1\r\n"),
        (["BLPOP", "list:" + key, "0"], b"*2\r\n" + bulk("list:" + key) + bulk(VALUE)),
    ],
    "PUBLISH": lambda key: [(["PUBLISH", key, VALUE], b":0\r\n")],
    "EVAL": lambda key: [(["EVAL", "return redis.call('GET', KEYS[1])", "1", key], bulk(VALUE))],
}


def servers(text):
    for version in text.split(","):
        if not (SERVERS / version / "valkey-server").exists():
            there = sorted(path.parent.name for path in SERVERS.glob("*/valkey-server"))
            raise argparse.ArgumentTypeError(f"no server {version!r}, there are: {', '.join(there) or 'none (tools/setup)'}")
    return text.split(",")


def commands(text):
    names = text.upper().split(",")
    if unknown := [name for name in names if name not in REQUESTS]:
        raise argparse.ArgumentTypeError(f"{unknown[0]!r} is none of {', '.join(REQUESTS)}")
    return names


def positive(text):
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"{text!r} is not a whole number from 1 on")
    return int(text)


options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
options.add_argument("--server", type=servers, default="8.0,9.1")
options.add_argument("--module", action="append")
options.add_argument("--rounds", type=positive, default=5)
options.add_argument("--only", type=commands, default=",".join(REQUESTS))
options.add_argument("--set", action="store_true")
options.add_argument("--io-threads", type=positive, default=1)
options.add_argument("--slow", type=positive, default=0)
instead = options.add_mutually_exclusive_group()
instead.add_argument("--waiting", type=positive)
instead.add_argument("--instructions", action="store_true")
options.add_argument("--json", type=argparse.FileType("w"))


class Primaries:
    """{name: server}, one of each kind, with all slots or, `slotless`, with none; they end with the block.

    `inside` is a command that runs each server."""

    def __init__(self, version, kinds, config=None, slotless=False, inside=()):
        self.version, self.kinds, self.config, self.slotless = version, kinds, config, slotless
        self.inside = inside

    def __enter__(self):
        folder = new_folder()
        self.servers = {}
        for name, path in self.kinds.items():
            server = Server(folder, name, version=self.version, native=path is None, config=self.config)
            server.module, server.inside = path, self.inside
            if self.slotless:
                server.config |= {"cluster-enabled": "no", "swim.slots": "no"}
            self.servers[name] = server.start(limit_s=START_S)
            if path or not self.slotless:  # one server alone forms no set by itself
                with contextlib.closing(server.connect(START_S)) as client:
                    client.call("SWIM.CLUSTER" if self.slotless else "CLUSTER", "ADDSLOTSRANGE", 0, SLOTS - 1)
        for server in self.servers.values():
            wait_until(lambda: all(server.ask("SET", key, VALUE) == "OK" for key in KEYS), f"{server} serves", START_S)
        return self.servers

    def __exit__(self, *_):
        for server in self.servers.values():
            server.kill()
            servers_of_this_test.remove(server)


def batches_of(name, pipeline):
    """For each connection, what it sends in one turn and what has to come back."""
    batches = []
    for key in KEYS:
        request, reply = zip(*REQUESTS[name](key))
        batches.append((b"".join(map(encode, request)) * pipeline, b"".join(reply) * pipeline))
    return batches


def requests_ns(load, primaries, name, pipeline, slow_s):
    """{kind: nanoseconds of one request, of the main thread and by the clock}, the medians of the slices."""
    batches, turns = batches_of(name, pipeline), TURNS[pipeline]
    spent = {kind: [] for kind in primaries}
    for number in range(SLICES):
        for kind in sorted(primaries, reverse=number % 2):
            server = primaries[kind]
            ns = load.submit(lockstep.spent_ns, server.address, server.pid, batches, turns, slow_s).result()
            spent[kind].append([one / (turns * len(batches) * pipeline) for one in ns])
    return {kind: [statistics.median(one) for one in zip(*ns)] for kind, ns in spent.items()}


def measure(chosen, version, kinds):
    """A row for each command and pipeline."""
    found = {(name, pipeline): [] for name in chosen.only for pipeline in TURNS}
    with concurrent.futures.ProcessPoolExecutor(1) as load:
        for number in range(chosen.rounds):
            print(f"{version}: round {number + 1} of {chosen.rounds}", file=sys.stderr, flush=True)
            with Primaries(version, kinds, {"io-threads": chosen.io_threads}, chosen.set) as primaries:
                for (name, pipeline), rounds in found.items():
                    rounds.append(requests_ns(load, primaries, name, pipeline, chosen.slow / 1e6))
    for (name, pipeline), rounds in found.items():
        row = {"server": version, "command": name, "pipeline": pipeline, "io_threads": chosen.io_threads}
        for kind in kinds:
            ns, elapsed_ns = (statistics.median(one[kind][i] for one in rounds) for i in range(2))
            row[kind] = {"ns": round(ns), "requests_s": round(1e9 / elapsed_ns)}
            if kind != "native":
                ratios = [round(one[kind][0] / one["native"][0], 3) for one in rounds]
                row[kind] |= {"ratio": statistics.median(ratios), "lowest": min(ratios), "highest": max(ratios)}
        yield row


def show(rows, kinds):
    print("\nmicroseconds of the main thread for one request, and how many times native that is")
    print("server  command  pipeline" + "".join(f"{kind:>28}" if kind != "native" else f"{kind:>10}" for kind in kinds))
    for row in rows:
        line = f"{row['server']:8}{row['command']:9}{row['pipeline']:8}{row['native']['ns'] / 1000:10.2f}"
        for kind in [kind for kind in kinds if kind != "native"]:
            found = row[kind]
            line += f"{found['ns'] / 1000:10.2f}{found['ratio']:6.2f} ({found['lowest']:.2f}-{found['highest']:.2f})"
        if row["io_threads"] > 1:
            line += "   requests/s: " + ", ".join(f"{row[kind]['requests_s']:,}" for kind in kinds)
        print(line)


def measure_instructions(chosen, version, kinds):
    """A row for each command and pipeline."""
    primaries = Primaries(version, kinds, instructions.CONFIG, chosen.set, instructions.CALLGRIND)
    with concurrent.futures.ProcessPoolExecutor(1) as load, primaries as started:
        for name in chosen.only:
            print(f"{version}: {name}", file=sys.stderr, flush=True)
            for pipeline, turns in instructions.TURNS.items():
                row = {"server": version, "command": name, "pipeline": pipeline}
                for kind, server in started.items():
                    arguments = server.address, server.pid, server.folder, batches_of(name, pipeline), turns
                    count = load.submit(instructions.of_a_turn, *arguments).result() / (len(KEYS) * pipeline)
                    row[kind] = {"instructions": round(count)}
                    row[kind]["ratio"] = round(row[kind]["instructions"] / row["native"]["instructions"], 3)
                yield row


def show_instructions(rows, kinds):
    print("\ninstructions of the main thread for one request, and how many times native that is")
    print("server  command  pipeline" + "".join(f"{kind:>18}" for kind in kinds))
    for row in rows:
        cells = "".join(f"{row[kind]['instructions']:11}{row[kind]['ratio']:7.2f}" for kind in kinds)
        print(f"{row['server']:8}{row['command']:9}{row['pipeline']:8}{cells}")


def private_bytes(pid):
    return int(re.search(r"Private_Dirty:\s+(\d+)", pathlib.Path(f"/proc/{pid}/smaps_rollup").read_text())[1]) * 1024


def memory(server):
    """As the server counts it, and what its process alone has; what the module allocates is in the second only."""
    return {"used_memory": int(server.fields("INFO", "memory")["used_memory"]), "private": private_bytes(server.pid)}


def waiting(server, count):
    """Bytes of each client that waits in BLPOP, its connection included."""
    before = memory(server)
    clients = [socket.create_connection(server.address) for _ in range(count)]
    for number, client in enumerate(clients):
        client.sendall(encode(["BLPOP", f"waiting:{number}", "0"]))
    wait_until(lambda: int(server.fields("INFO", "clients")["blocked_clients"]) == count, f"{count} clients wait")
    time.sleep(SETTLE_S)
    after = memory(server)
    for client in clients:
        client.close()
    return {name: round((after[name] - before[name]) / count) for name in before}


def measure_waiting(chosen, version, kinds):
    with Primaries(version, kinds, {"maxclients": chosen.waiting + 100}, chosen.set) as primaries:
        bytes_each = {kind: waiting(server, chosen.waiting) for kind, server in primaries.items()}
    for name in ("used_memory", "private"):
        row = {"server": version, "memory": name, "clients": chosen.waiting}
        for kind, found in bytes_each.items():
            row[kind] = {"bytes": found[name], "ratio": round(found[name] / bytes_each["native"][name], 2)}
        yield row


def show_waiting(rows, kinds):
    print("\nbytes of each client that waits in BLPOP, and how many times native that is")
    print(f"{'server  memory':28}" + "".join(f"{kind:>18}" for kind in kinds))
    for row in rows:
        print(f"{row['server']:8}{row['memory']:20}" + "".join(f"{row[k]['bytes']:11}{row[k]['ratio']:7.2f}" for k in kinds))


def main():
    chosen = options.parse_args()
    kinds = builds.named(chosen.module, options)
    if chosen.waiting and chosen.waiting + 200 > resource.getrlimit(resource.RLIMIT_NOFILE)[1]:
        options.error(f"--waiting: {chosen.waiting} connections are more than this process may have (ulimit -Hn)")
    measure_rows, show_rows = (measure_waiting, show_waiting) if chosen.waiting else (measure, show)
    if chosen.instructions:
        if chosen.io_threads > 1 or chosen.slow:
            options.error("--instructions cannot be combined with --io-threads or --slow")
        instructions.require_valgrind(options)
        measure_rows, show_rows = measure_instructions, show_instructions
    load, rows = os.getloadavg()[0], []
    for version in chosen.server:
        rows += measure_rows(chosen, version, kinds)
    show_rows(rows, kinds)
    if chosen.json:
        about = {"bench": "hot_path", "set": chosen.set, "machine": machine(), "load_before": load}
        json.dump(about | {"rows": rows}, chosen.json, indent=2)
        chosen.json.write("\n")


if __name__ == "__main__":
    main()
