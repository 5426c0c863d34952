"""Servers that belong together, and the view they must agree on."""
import pathlib
import re
import signal

from expect import equal, wait_until
from processes import new_folder
from resp import SLOTS, RespError
from servers import Server, cli

class Cluster:
    """Servers that belong together. As a context manager it ends them all; without one it lives until its test ends,
    a `shared` one until the process does."""

    def __init__(
        self, count, config=None, module_arguments=(), folder=None, version=None, die_with_us=True, shared=False
    ):
        self.folder = pathlib.Path(folder) if folder else new_folder()
        self.servers = [
            Server(self.folder, f"n{i}", config=config, module_arguments=module_arguments, version=version)
            for i in range(count)
        ]
        for server in self.servers:
            server.die_with_us, server.shared = die_with_us, shared

    def __enter__(self):
        return self

    def __exit__(self, kind, _value, _trace):
        if kind is None:  # after a failure the runner prints the logs first
            self.end()

    def __getitem__(self, index):
        return self.servers[index]  # a slice, too

    def __iter__(self):
        return iter(self.servers)

    def __len__(self):
        return len(self.servers)

    def start(self):
        for server in self.servers:
            server.start(wait=False)
        for server in self.servers:
            server.wait_for_ping()
        return self

    def kill(self, servers=None):
        """kill -9 of everybody, or of these, at one moment, as by a power loss: nobody hears how the others end."""
        running = [server for server in servers or self if server.alive()]
        for server in running:
            server.kill_keeper()
        for number in (signal.SIGSTOP, signal.SIGKILL):
            for server in running:
                server.signal(number)
        for server in running:
            server.wait_exit()

    def end(self):
        for server in self.servers:
            server.kill_keeper()
            if server.alive():
                server.signal(signal.SIGKILL)
        for server in self.servers:
            server.wait_exit()

    @property
    def addresses(self):
        return [s.address for s in self.servers]

    def running(self):
        """Those that can answer."""
        return [s for s in self.servers if s.alive() and not s.stopped]

    def create(self, replicas, servers=None, limit_s=90):
        """valkey-cli --cluster create over these servers, then a settled cluster. Returns what valkey-cli said."""
        servers = servers or self.servers
        done = cli(
            servers[0].program("valkey-cli"), "--cluster", "create", *[f"{s.host}:{s.port}" for s in servers],
            "--cluster-replicas", replicas, "--cluster-yes", limit_s=limit_s,
        )  # fmt: skip
        if done.returncode != 0:
            raise AssertionError(f"valkey-cli --cluster create ended with {done.returncode}:\n{done.stdout}")
        self.wait_ok(servers, limit_s=limit_s)
        if replicas:  # before that no replica can be elected
            for primary, replicas_here, _ in self.shards():
                wait_until(lambda: survives_a_loss(primary), f"{primary} and {replicas_here} have their third voter", limit_s)
        return done.stdout

    def create_small(self, primaries, pairs, limit_s=60):
        """What valkey-cli refuses (fewer than three primaries): ADDSLOTSRANGE, MEET, REPLICATE by hand.
        `primaries`: servers that share the slots; `pairs`: (replica, its primary); the rest only meets."""
        first = self.servers[0]
        for index, server in enumerate(primaries):
            low, high = SLOTS * index // len(primaries), SLOTS * (index + 1) // len(primaries) - 1
            equal(server.call("CLUSTER", "ADDSLOTSRANGE", low, high), "OK", "ADDSLOTSRANGE")
        for epoch, server in enumerate([*primaries, *(replica for replica, _ in pairs)], 1):
            server.ask("CLUSTER", "SET-CONFIG-EPOCH", epoch)  # As valkey-cli does, so that no two epochs collide.
        for server in self.servers[1:]:
            equal(server.call("CLUSTER", "MEET", first.host, first.port), "OK", "MEET")
        wait_until(
            lambda: all(len([n for n in s.nodes().values() if "handshake" not in n.flags]) == len(self) for s in self),
            "everybody knows everybody", limit_s,
        )  # fmt: skip
        for replica, primary in pairs:
            equal(replica.call("CLUSTER", "REPLICATE", primary.id()), "OK", "REPLICATE")
        if primaries:
            self.wait_ok(limit_s=limit_s)

    def wait_for_shard_ids(self, limit_s=60):
        """Native servers learn each other's shard ids some seconds after they have met. One that stops before that may leave a
        nodes.conf in which a replica and its primary differ, and then refuses to start (valkey-io/valkey#774)."""
        def saved_ids(server):
            server.call("CLUSTER", "SAVECONFIG")
            return dict(re.findall(r"^(\w+) \S*shard-id=(\w+)", (server.folder / "nodes.conf").read_text(), re.MULTILINE))

        def agree():
            first, *others = map(saved_ids, self.running())
            primaries = [node for node in self.servers[0].nodes().values() if "master" in node.flags]
            return all(ids == first for ids in others) and len(set(first.values())) <= len(primaries)

        wait_until(agree, "the servers agree on their shard ids", limit_s, every_s=0.1)

    def wait_ok(self, servers=None, limit_s=60, covered=SLOTS):
        """All of them agree on a whole, healthy cluster: state ok, nobody suspect, every replica's link up."""
        servers = servers or self.running()

        def why_not():
            views = set()
            for server in servers:
                info = server.cluster_info()
                if info["cluster_state"] != "ok" or int(info["cluster_slots_assigned"]) != covered:
                    return f"{server}: {info['cluster_state']}, {info['cluster_slots_assigned']} slots"
                nodes = server.nodes().values()
                if len(nodes) < len(servers):
                    return f"{server} knows {len(nodes)} nodes"
                ports = {s.port for s in servers}
                bad = [n for n in nodes if n.port in ports and {"fail", "fail?", "handshake", "noaddr"} & set(n.flags)]
                if bad:
                    return f"{server} sees {bad}"
                views.add(signature(nodes, ports))
                replication = server.replication()
                if replication["role"] == "slave" and replication["master_link_status"] != "up":
                    return f"{server}: link {replication['master_link_status']}"
                if (replication["role"] == "slave") != ("slave" in next(n for n in nodes if "myself" in n.flags).flags):
                    return f"{server}: engine and CLUSTER NODES disagree about its role"
            if len(views) > 1:
                return "views differ:\n" + "\n--\n".join(map(str, views))
            return None

        reason = [None]

        def fine():
            reason[0] = why_not()
            return reason[0] is None

        try:
            wait_until(fine, "a healthy cluster", limit_s, every_s=0.05)
        except AssertionError as failure:
            raise AssertionError(f"{failure}: {reason[0]}") from None

    def view(self, servers=None):
        """Some running server's CLUSTER NODES."""
        for server in servers or self.running():
            try:
                return server.nodes()
            except (OSError, RespError):
                continue
        raise AssertionError("no server answers CLUSTER NODES")

    def by_port(self, port):
        return next(s for s in self.servers if s.port == port)

    def server_of(self, node):
        """Of a line of CLUSTER NODES; in a network of their own servers may have the same port."""
        found = [s for s in self.servers if s.port == node.port]
        return next((s for s in found if s.host == node.host), found[0])

    def shards(self):
        """[(primary server, [replica servers], [slots])] as the cluster sees it, by lowest slot."""
        nodes = self.view()
        found = []
        for node in nodes.values():
            if node.is_primary and node.ranges and not node.failed:
                replicas = [self.server_of(n) for n in nodes.values() if n.primary == node.id]
                found.append((self.server_of(node), replicas, node.slots()))
        return sorted(found, key=lambda shard: shard[2][0])

    def shard_of(self, slot):
        """The one that serves this slot, once one does: nobody may while its primary is replaced."""
        return wait_until(lambda: next((s for s in self.shards() if slot in s[2]), None), f"a primary of slot {slot}")

    def wait_replicated(self, limit_s=60):
        """Every replica has processed all of what its primary has produced (with no writer running)."""

        def level():
            for primary, replicas, _ in self.shards():
                offset = int(primary.replication()["master_repl_offset"])
                for replica in replicas:
                    if replica.alive() and int(replica.replication()["slave_repl_offset"]) < offset:
                        return False
            return True

        wait_until(level, "replicas have caught up", limit_s)

    def wait_on_disk(self, servers=None, limit_s=120):
        """The servers' data is in their AOFs. A replica's holds nothing of its first sync until it has been rewritten, and until
        then the server refuses to shut down."""

        def on_disk(server):
            info = server.fields("INFO", "persistence")
            return info["aof_enabled"] == "1" and info["aof_rewrite_in_progress"] == info["aof_rewrite_scheduled"] == "0"

        for server in servers or self:
            wait_until(lambda: on_disk(server), f"{server}'s data is on its disk", limit_s)

    def save(self, limit_s=60):
        for server in self:
            server.save(limit_s)


def new_primary(cluster, slots, old):
    """The server that serves these slots now, once everybody who runs says so."""

    def agreed():
        owners = set()
        for server in cluster.running():
            owners |= {n.port for n in server.nodes().values() if n.ranges and not n.failed and slots[0] in n.slots()}
        return len(owners) == 1 and owners != {old.port} and owners

    return cluster.by_port(wait_until(agreed, f"a new primary for {old}'s slots", 60).pop())


def survives_a_loss(server):
    """Its primary may die now (natively nobody says)."""
    return server.cluster_info().get("swim_automatic_failover", "yes") == "yes"


def signature(nodes, ports):
    """What all nodes must agree on: who serves which slots, who replicates whom."""
    return "\n".join(sorted(f"{n.id} {n.port} {n.ranges} {n.primary}" for n in nodes if n.port in ports))
