#!/usr/bin/python3
"""contrib/kubernetes with servers instead of pods: its configuration, its names, addresses that are never the same again, and
volumes that stay or are lost."""
import shutil

import pytest

from clusters import survives_a_loss
from harness import MODULE, ROOT, check, equal, main, missing_keys, say, wait_until
from network import PREFIX, Network, run
from writer import load_keys

pytestmark = [pytest.mark.module_only("the manifest is about the module"), pytest.mark.namespaces]

CONTRIB = ROOT / "contrib/kubernetes"
VOLUME = ("appendonlydir", "nodes.conf.swim", "nodes.conf.swim.histories", "nodes.conf.swim.lock", "nodes.conf.swim.marks")
LIMIT_S = 120


class Pods(Network):
    """Pod n is valkey-n.valkey, for itself and all others, wherever it is; and valkey is all of them. `most`: that there will
    ever be."""

    def __init__(self, count, most):
        super().__init__(most, trace=False)
        self.all = self.servers
        self.servers = self.all[:count]
        self.moves = 0
        self.hosts = self.folder / "hosts"
        (self.folder / "cluster-secret").write_text("0123456789abcdef" * 4 + "\n")
        self.names = {server: f"valkey-{number}.valkey" for number, server in enumerate(self.all)}
        self.resolve()
        run("mount", "--bind", self.hosts, "/etc/hosts")  # this process' own view, and the servers'
        for server in self.all:
            server.port = 6379
            server.write_config = lambda server=server: self.configuration(server)

    def resolve(self):
        lines = [f"{server.host} {self.names[server]} valkey\n" for server in self]
        self.hosts.write_text("127.0.0.1 localhost\n" + "".join(lines))

    def configuration(self, server):
        """The pods' own, with the places of this machine."""
        text = (CONTRIB / "valkey.conf").read_text()
        for there, here in {
            "dir /data": f"dir {server.folder}", "/etc/swim": self.folder,
            "/usr/lib/valkey/modules/libvalkey_swim.so": MODULE,
        }.items():  # fmt: skip
            equal(text.count(there), 1, f"lines with {there}")
            text = text.replace(there, str(here))
        path = server.folder / "valkey.conf"
        path.write_text(f"{text}cluster-announce-hostname {self.names[server]}\n")
        return str(path)

    def end(self):
        self.servers = self.all
        super().end()

    def address(self, server):
        return f"{self.names[server]}:{server.port}"

    def move(self, server):
        """Its next pod has another address."""
        self.moves += 1
        self.places[server].move_to(f"{PREFIX}{150 + self.moves}")
        server.host = self.places[server].address
        self.resolve()


def replace(pods, servers, keep=True):
    """These pods end without a word. The next ones have other addresses, and the same volumes or, without `keep`, empty ones."""
    for server in servers:
        server.kill()
        pods.move(server)
        for name in () if keep else VOLUME:
            path = server.folder / name
            shutil.rmtree(path) if path.is_dir() else path.unlink()
    for server in servers:
        server.start(wait=False)
    for server in servers:
        server.wait_for_ping()


def update(pods):
    """`kubectl rollout restart`: one after the other, the last one first, each told to end once."""
    for server in reversed(list(pods)):
        pods.wait_on_disk()  # what preStop waits for
        wait_until(lambda: all(pod.call("SWIM.READY") == "OK" for pod in pods), "all pods are ready", LIMIT_S)
        server.terminate()
        equal(server.wait_exit(LIMIT_S), 0, f"exit code of {server}")
        pods.move(server)
        server.start()
    pods.wait_ok(limit_s=LIMIT_S)


def scale(pods, count):
    """`kubectl scale`: the last ones begin and end together. Their volumes stay."""
    leaving, coming = pods.all[count:len(pods)], pods.all[len(pods):count]
    for server in leaving:
        server.terminate()
    for server in leaving:
        equal(server.wait_exit(LIMIT_S), 0, f"exit code of {server}")
    pods.servers = pods.all[:count]
    for server in coming:
        pods.move(server)
    pods.resolve()
    for server in coming:
        server.start(wait=False)
    wait_whole(pods)


def wait_whole(pods):
    """Three shards for six pods, four for eight, each with its replica."""

    def whole():
        sizes = [(len(replicas), len(slots)) for _, replicas, slots in pods.shards()]
        shards = len(pods) // 2
        even = all(replicas == 1 and abs(slots - 16384 // shards) <= 1 for replicas, slots in sizes)
        return len(sizes) == shards and even

    wait_until(whole, f"{len(pods)} pods are {len(pods) // 2} shards", LIMIT_S, every_s=0.2)
    wait_until(lambda: all(s.cluster_info()["cluster_state"] == "ok" for s in pods), "all of them say so", LIMIT_S)
    pods.wait_on_disk()


def test_pods():
    """They form a cluster. All pods are replaced at once; a replica loses its volume, and a primary; six become eight, six
    again, and eight; then all are replaced one after the other. Nobody types a command."""
    with Pods(6, most=8) as pods:
        pods.start()
        wait_whole(pods)
        keys = load_keys(pods.addresses, 500)
        pods.wait_replicated()

        def nothing_is_lost(after):
            equal(missing_keys(pods.addresses, keys, 60), [], f"keys that are lost after {after}")
            say(f"healed: {after}")

        replace(pods, list(pods))
        pods.wait_ok(limit_s=LIMIT_S)
        nothing_is_lost("all pods were replaced")
        (primary, (replica, *_), _), *_ = pods.shards()
        for server, kind in ((replica, "replica"), (primary, "primary")):
            wait_until(lambda: survives_a_loss(primary), f"{primary} and {replica} have their third voter", LIMIT_S)
            old = server.id()
            replace(pods, [server], keep=False)
            check(server.id() != old, f"{server} is a new node")
            wait_until(lambda: all(map(survives_a_loss, pods)), f"{server} has found a place", LIMIT_S)
            nothing_is_lost(f"a {kind} lost its volume")
        wait_until(lambda: all(len(s.nodes()) == len(pods) for s in pods), "the lost servers are forgotten", LIMIT_S)
        for count in (8, 6, 8):
            scale(pods, count)
            nothing_is_lost(f"there are {count} pods")
        update(pods)
        nothing_is_lost("a rolling update")


if __name__ == "__main__":
    main()
