#!/usr/bin/python3
"""Rolling restarts under writers whose writes are confirmed: how many of those are lost, and the longest pause. Prints JSON.

Each server in turn gets SIGTERM and is started again, as soon as SWIM.STATUS says OK. A set has three servers, and a cluster has
two shards of two servers. With disks they keep append-only files. Without disks each one comes back with an empty folder.
"""
import argparse
import itertools
import json
import pathlib
import shutil
import sys

from failover import machine

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/cluster"))

from clusters import Cluster  # noqa: E402
from expect import equal, wait_until  # noqa: E402
from servers import Server  # noqa: E402
from writer import ClusterClient, Writer, missing_keys  # noqa: E402

CONFIRMED = {"swim.min-sync-replicas": 1, "swim.sync-shortage-refuses": "no"}
KINDS: dict[str, tuple[int, dict[str, object]]] = {
    "set": (3, {"swim.slots": "no"}),
    "cluster": (4, {"swim.shards": 2, "swim.replicas": 1}),
}
SLOTS = (1000, 15000)  # There is one writer for each.


class SetClient(ClusterClient):
    """It tries the next server after each error."""

    def refresh(self) -> None:
        pass


def wait_for_ok(server: Server) -> None:
    def is_ok() -> bool:
        status = json.loads(server.call("SWIM.STATUS", "JSON"))
        in_sync = all(node.get("in_sync", True) for shard in status["shards"] for node in shard["nodes"])
        return bool(status["verdict"] == "ok" and in_sync)

    wait_until(is_ok, f"{server} says OK", 120, every_s=0.1)


def restart(server: Server, with_disk: bool) -> None:
    server.terminate()
    equal(server.wait_exit(90), 0, f"the exit code of {server}")
    if not with_disk:
        shutil.rmtree(server.folder)
        server.folder.mkdir()
    server.start()
    wait_for_ok(server)


def measure(kind: str, with_disks: bool, rounds: int, version: str) -> dict[str, object]:
    size, config = KINDS[kind]
    with Cluster(size, config=config | CONFIRMED | {"appendonly": "yes" if with_disks else "no"}, version=version) as cluster:
        for server in cluster:
            server.config["swim.seeds"] = ",".join(f"{seed.host}:{seed.port}" for seed in cluster)
        cluster.start()
        wait_for_ok(cluster[0])
        writers = [Writer(cluster.addresses, [slot], f"w{slot}", confirm_every=sys.maxsize, pace_s=0.005) for slot in SLOTS]
        for writer in writers:
            if kind == "set":
                writer.client = SetClient(cluster.addresses)
            writer.start()
        for number in range(rounds):
            for server in cluster:
                restart(server, with_disks)
            print(f"{kind}: round {number + 1} of {rounds}", file=sys.stderr, flush=True)
        for writer in writers:
            writer.stop()
        primaries = [server.address for server in cluster if server.role() == "master"]
        pauses = [after - before for writer in writers for before, after in itertools.pairwise(writer.acknowledged_at.values())]
        return {
            "kind": kind,
            "disks": with_disks,
            "rounds": rounds,
            "confirmed": sum(writer.writes for writer in writers),
            "lost": sum(len(missing_keys(primaries, writer.acknowledged)) for writer in writers),
            "longest_pause_s": round(max(pauses), 3),
        }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--kind", choices=KINDS, help="the default is both")
    parser.add_argument("--disks", choices=("yes", "no"), help="the default is both")
    parser.add_argument("--rounds", type=int, default=50, help="each round restarts every server")
    parser.add_argument("--server", default="9.1")
    options = parser.parse_args()
    kinds = [options.kind] if options.kind else list(KINDS)
    disks = [options.disks == "yes"] if options.disks else [True, False]
    runs = [measure(kind, with_disks, options.rounds, options.server) for kind in kinds for with_disks in disks]
    print(json.dumps({"machine": machine(), "server": options.server, "runs": runs}, indent=1))


if __name__ == "__main__":
    main()
