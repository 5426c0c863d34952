"""A primary and its replica as applications and operators know them: through three Sentinel ports."""
import contextlib

from expect import HOST, wait_until
from processes import new_folder, spawn
from resp import Client
from servers import Server
from sets import DataSet

NAME = "mymaster"
CONFIRMED = {"swim.min-sync-replicas": 1, "swim.sync-shortage-refuses": "no"}  # else a kill may lose the last writes


def ask(port, *words):
    with contextlib.closing(Client(HOST, port)) as client:
        return client.call("SENTINEL", *words)


def named_port(port):
    return int(wait_until(lambda: ask(port, "GET-MASTER-ADDR-BY-NAME", NAME), f"port {port} names a primary")[1])


def sees_all(port):
    """The replica with its link, and both other sentinels."""
    replicas = [dict(zip(state[::2], state[1::2])) for state in ask(port, "REPLICAS", NAME)]
    linked = [(one["flags"], one["master-link-status"]) for one in replicas] == [("slave", "ok")]
    return linked and len(ask(port, "SENTINELS", NAME)) == 2


def plain_pair(config=None, version=None):
    """A primary and its replica without the module, running."""
    folder, config = new_folder(), {"cluster-enabled": "no"} | (config or {})
    primary, replica = [Server(folder, f"p{i}", config=config, version=version, native=True).start() for i in range(2)]
    replica.call("REPLICAOF", *primary.address)
    wait_until(lambda: replica.replication()["master_link_status"] == "up", "the replica's link")
    return [primary, replica]


class Watched:
    """Has `servers` and the sentinels' `ports`, of which the last is that of the `third`, which is never killed."""

    def named(self):
        port = named_port(self.ports[-1])
        return next(server for server in self.servers if server.port == port)

    def ready(self, primary):
        return primary.role() == "master"

    def settled(self):
        """The primary, once all agree on it and it could be replaced."""
        def agreed():
            primary = self.named()
            linked = all(s.replication()["master_link_status"] == "up" for s in self.servers if s is not primary)
            known = all(named_port(port) == primary.port and sees_all(port) for port in self.ports)
            return linked and known and self.ready(primary) and primary

        return wait_until(agreed, "all agree on a primary that could be replaced", 90)

    def successor(self, old):
        wait_until(lambda: self.named() is not old, f"a sentinel names another than {old}", 90)
        return self.named()

    def fail_over(self, *options):
        wait_until(lambda: ask(self.ports[-1], "FAILOVER", NAME, *options) == "OK", "SENTINEL FAILOVER is accepted")

    def restart(self, server):
        server.start()


class WatchedSet(Watched):
    """Two servers and an arbiter."""

    def __init__(self, config=None, version=None, die_with_us=True):
        self.set = DataSet(config=config, sentinels=True, version=version)
        for server in self.set.all:
            server.die_with_us = die_with_us
        self.servers, self.third = self.set.start().servers, self.set.arbiters[0]
        self.ports = [server.sentinel_port for server in self.set.all]

    def ready(self, primary):
        info = primary.fields("SWIM.CLUSTER", "INFO")
        confirms = not self.set.config.get("swim.min-sync-replicas") or info["swim_in_sync_replicas"] == "1"
        return super().ready(primary) and confirms and info["swim_automatic_failover"] == "yes"


class StockSentinels(Watched):
    """Two servers without the module, and three times valkey-server --sentinel."""

    def __init__(self, down_after_ms, version=None):
        self.servers = plain_pair(version=version)
        folder = new_folder()
        sentinels = [Server(folder, f"sentinel{i}", version=version) for i in range(3)]
        self.ports, self.third = [one.port for one in sentinels], sentinels[-1]
        for one in sentinels:
            (one.folder / "sentinel.conf").write_text(
                f"bind {HOST}\nport {one.port}\nsentinel monitor {NAME} {HOST} {self.servers[0].port} 2\n"
                f"sentinel down-after-milliseconds {NAME} {down_after_ms}\nsentinel failover-timeout {NAME} 10000\n"
            )
            one.process = spawn([one.program(), "sentinel.conf", "--sentinel"], one.log_path, one.folder)

    def restart(self, server):
        """As a chart does: it asks who the primary is."""
        server.config["replicaof"] = f"{HOST} {self.named().port}"
        server.start()
