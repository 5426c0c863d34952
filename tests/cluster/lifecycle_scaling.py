"""The lifecycle fuzzer's actions that drain servers. They do not wait, so later actions meet a drain that is under way."""
import contextlib

from resp import RespError


def configure(server, name, value):
    """The setting also holds after a restart."""
    server.config[name] = value
    with contextlib.suppress(OSError, RespError):
        server.call("CONFIG", "SET", name, value)


def is_draining(server):
    return server.config.get("swim.drain") == "yes"


class ScalingActions:
    """A part of the Operator."""

    def least_shards(self):
        return min(server.config.get("swim.shards", 0) for server in self.servers)

    def present_shards(self):
        for server in self.running():
            with contextlib.suppress(OSError, RespError):
                return int(server.cluster_info()["cluster_size"])
        return 1

    def shards_to_keep(self):
        """Without swim.rebalance, a spare to which the operator has moved a slot remains a shard."""
        keeps_all = self.deployment.shards and self.deployment.rebalance == "no"
        return max(self.least_shards(), self.present_shards() if keeps_all else 1)

    def drain_server(self, server):
        configure(server, "swim.drain", "yes")

    def undrain_server(self, server):
        configure(server, "swim.drain", "no")

    def swap_server(self, server):
        self.add(beside=server)
        self.drain_server(server)

    def scale_up(self, number):
        """Adds the servers of a shard. The bits of the number choose their regions, which need not be balanced."""
        one_per_region = list({server.config.get("swim.region"): server for server in self.servers}.values())
        for bit in range(1 + self.deployment.replicas):
            self.add(beside=one_per_region[(number >> bit) % len(one_per_region)])

    def scale_down(self, server):
        """Drains this server, and as many of the last ones as make up a shard with it."""
        shards = self.least_shards() - 1
        if shards < 1 or self.deployment.rebalance == "no":
            return self.swap_server(server)
        self.config = self.config | {"swim.shards": shards}
        for one in self.servers:
            configure(one, "swim.shards", shards)
        others = [one for one in reversed(self.servers) if one is not server and not is_draining(one)]
        for one in [server, *others[:self.deployment.replicas]]:
            self.drain_server(one)

    def servers_that_can_be_drained(self):
        """There are none unless the others suffice for all shards."""
        staying = [server for server in self.running() if not is_draining(server) and server not in self.arbiters]
        has_enough = len(staying) >= self.shards_to_keep() * (1 + self.deployment.replicas)
        return list(filter(is_draining, self.running())) if has_enough else []
