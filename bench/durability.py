#!/usr/bin/python3
"""How many acknowledged writes are lost: servers are killed, cut off and worse under load, while slots move between shards.

usage: bench/durability.py [--server 9.1,8.0] [--kills 10] [--isolations 5] [--mixed 5] [--clients 50]
                           [--ways plain,module,confirmed] [--seed N] [--json FILE]

Three shards with a replica each, every way a cluster of its own:
  plain      native cluster mode; `confirmed by WAIT` are the writes behind which a client's WAIT 1 told 1 or more
  module     this module with its default settings
  confirmed  this module with swim.min-sync-replicas 1 and swim.sync-shortage-refuses no
A write is lost when a later read of its register finds an older one, after the fault or at any time. Every register has one
writer, and its numbers rise: so those are all reads that are not linearizable. Needs root, ip and nft. Exit status 1 when
`confirmed` loses something.
"""
import argparse
import contextlib
import json
import os
import pathlib
import random
import subprocess
import sys
import threading
import time
from typing import Callable

from failover import machine

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests/cluster"))

import faults  # noqa: E402
from expect import MODULE, NATIVE  # noqa: E402
from history import now, read_of, read_too_little  # noqa: E402
from network import Network  # noqa: E402
from resp import RespError  # noqa: E402
from rounds import NoSuccessor, Round  # noqa: E402
from slot_mover import SlotMover  # noqa: E402
from writer import ClusterClient  # noqa: E402

WAYS = {"plain": (), "module": (), "confirmed": ("min-sync-replicas", 1, "sync-shortage-refuses", "no")}
NUMBERS = {"kills": 10, "isolations": 5, "mixed": 5, "clients": 50, "seed": random.randrange(1 << 30)}
MOVED_SLOTS = 12  # in each round: whole, or key by key there and back
KILLS = [faults.kill_primary]
ISOLATIONS = [faults.isolate_primary]


class MovingRound(Round):
    """Clients of one shard, of which some slots are moved to another one meanwhile."""

    def start(self, enough=60):
        target = next(shard for shard in self.network.shards() if shard[0] is not self.primary)
        self.stopping = threading.Event()
        self.mover = SlotMover(self.present_primary)
        self.moving = threading.Thread(target=self.move, args=(self.members, [target[0], *target[1]]), daemon=True)
        super().start(enough)
        self.moving.start()
        return self

    def present_primary(self, members):
        """The thread that moves slots must not share the connection that a server object keeps for the main thread."""
        for server in members:
            if server.alive() and not server.stopped:
                with contextlib.closing(server.connect()) as client:
                    if "role:master" in client.call("INFO", "replication"):
                        return server.address, client.call("CLUSTER", "MYID")
        raise LookupError("no primary")

    def move(self, here, there):
        slots = sorted({register.slot for register in self.registers})[:MOVED_SLOTS]
        try:
            if not NATIVE and self.rng.random() < 0.5:
                return self.move_whole(slots, here, there)
            for source, target in ((here, there), (there, here)):
                for slot in slots:
                    if self.stopping.is_set():
                        return
                    self.mover.move(slot, source, target)
        except (AssertionError, OSError, RespError) as problem:
            print(f"  slots: {problem}", file=sys.stderr)

    def move_whole(self, slots, source, target):
        """By MIGRATESLOTS; after a failover of either shard the successor goes on with it."""
        (address, _), (_, successor) = self.present_primary(source), self.present_primary(target)
        ranges = [word for slot in slots for word in (slot, slot)]
        self.mover.call(address, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", *ranges, "NODE", successor)
        self.mover.moved += len(slots)

    def finish(self, limit_s=180):
        self.stopping.set()
        for client in self.clients:
            client.stop()
        self.moving.join()
        self.network.wait_ok(limit_s=limit_s)
        self.read_everything()
        self.network.wait_replicated()
        history = self.history
        return {
            "acknowledged": len(history.writes),
            "lost": len({(read.register, known[1]) for read, known in read_too_little(history)}),
            "confirmed": sum(map(len, history.confirmed.values())),
            "lost_confirmed": sum(self.lacks_confirmed(read) for read in history.reads),
            "moved": self.mover.moved,
        }

    def lacks_confirmed(self, read):
        confirmed = self.history.confirmed.get(read.register, [])
        return any(at < read.sent and number > read.number for at, number in confirmed)

    def read_everything(self):
        client = ClusterClient([server.address for server in self.network], timeout_s=5)
        for register in self.registers:
            for _ in range(500):
                try:
                    sent = now()
                    value, server = client.call_at(register.key, "GET", register.key)
                    self.history.reads.append(read_of(register, value, server, sent, now()))
                    break
                except (OSError, RespError):
                    time.sleep(0.02)
            else:
                raise AssertionError(f"{register.key} is not served")
        client.close()


def inject(fault: Callable[..., None], this: Round, network: Network, rng: random.Random) -> bool:
    """Returns False if a native cluster did not replace its primary. The fault is then undone, so that the run can go on."""
    try:
        fault(this, network, rng)
    except NoSuccessor as problem:
        if not NATIVE:
            raise
        print(f"  {problem}", file=sys.stderr)
        network.heal()
        for server in network:
            if not server.alive():
                server.start()
        return False
    return True


def play(options, way):
    """One line of JSON: the sums of all rounds."""
    rng = random.Random(options.seed)
    chosen = KILLS * options.kills + ISOLATIONS * options.isolations
    chosen += [fault for _ in range(options.mixed) for fault in [rng.choice(faults.ALL)]]
    rng.shuffle(chosen)
    total = {}
    writers, readers = options.clients * 3 // 5, options.clients // 5
    crowd = {"crowd": writers, "readers": readers, "confirmers": options.clients - writers - readers, "registers": 4}
    config = {"appendonly": "yes", "appendfsync": "always"}
    with Network(6, module_arguments=WAYS[way], config=config, version=options.server).start() as network:
        network.create(replicas=1, limit_s=180)
        for number, fault in enumerate(chosen, 1):
            this = MovingRound(network, rng.choice(network.shards()), rng, **crowd).start()
            time.sleep(rng.random() * 0.5)
            has_failed_over = inject(fault, this, network, rng)
            result = this.finish() | {"without_failover": int(not has_failed_over)}
            total = {name: total.get(name, 0) + value for name, value in result.items()}
            print(f"{options.server} {way} {number}/{len(chosen)} {fault.__name__}: {result}", file=sys.stderr, flush=True)
    print(json.dumps({"server": options.server, "way": way, "rounds": len(chosen), **total}))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", default="9.1,8.0")
    parser.add_argument("--ways", default=",".join(WAYS))
    for name, count in NUMBERS.items():
        parser.add_argument(f"--{name}", type=int, default=count)
    parser.add_argument("--json", type=pathlib.Path)
    parser.add_argument("--play", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.play:
        return play(options, options.play)
    found = []
    print(f"seed {options.seed}", file=sys.stderr)
    print("| server | | acknowledged | lost | confirmed by WAIT | lost | slots moved |\n|---|---|---|---|---|---|---|")
    for server in options.server.split(","):
        for way in options.ways.split(","):
            environment = os.environ | {"VSWIM_SERVER_VERSION": server, "VSWIM_MODULE": str(MODULE)}
            environment["VSWIM_NATIVE"] = str(int(way == "plain"))
            command = [sys.executable, __file__, "--play", way, "--server", server]
            command += [f"--{name}={getattr(options, name)}" for name in NUMBERS]
            played = subprocess.run(command, env=environment, stdout=subprocess.PIPE, text=True, check=True)
            result = json.loads(played.stdout)
            found.append(result)
            shown = [f"{result[name]:,}" for name in ("acknowledged", "lost", "confirmed", "lost_confirmed", "moved")]
            print(f"| {server} | {way} | {' | '.join(shown)} |", flush=True)
    if options.json:
        options.json.write_text(json.dumps({"machine": machine(), "seed": options.seed, "runs": found}, indent=1) + "\n")
    return int(any(result["lost"] for result in found if result["way"] == "confirmed"))


if __name__ == "__main__":
    sys.exit(main())
