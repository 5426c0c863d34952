"""A cluster or a set in two regions, east and west, with one slow link between them that can be cut.

Each region is a network namespace with one address, so nothing is delayed within it. The test itself stays in the hub
(network.py), from where it reaches all servers without delay, even while the link is cut.
"""
import contextlib
import json
import os
import re
import sys

import relay
from clusters import Cluster
from expect import check, equal, settles, wait_until
from network import Place, enter_hub
from processes import spawn
from sets import DataSet

ROUND_TRIP_MS = 80
LIMIT_S = 60
CONFIG = {"cluster-require-full-coverage": "no", "repl-diskless-sync-delay": 0}
CONFIRMED = {"swim.min-sync-replicas": 1}


def info(server):
    """Returns CLUSTER INFO, in a set too."""
    return server.fields("SWIM.CLUSTER" if server.config.get("swim.slots") == "no" else "CLUSTER", "INFO")


def ask_patiently(server, *command):
    """Returns an error as a value, and a reply of several lines as one text."""
    with contextlib.closing(server.connect(LIMIT_S)) as client:
        reply = client.ask(*command)
    return "\n".join(reply) if isinstance(reply, list) else reply


def report(server, command="SWIM.REGION"):
    reply = ask_patiently(server, command, "JSON")
    if isinstance(reply, Exception):
        raise reply
    return json.loads(reply)


def address_text(server):
    return f"{server.host}:{server.port}"


def loss_time(reply):
    """Returns the Unix time in seconds after which, according to PROMOTE, writes may be lost."""
    found = re.search(r"Unix time (\d+) ms", str(reply))
    check(found, f"PROMOTE reports no time: {reply!r}")
    return int(found[1]) / 1000


class Region(list):
    """The servers of a region."""

    def __init__(self, name, servers, folder):
        super().__init__(servers)
        self.name, self.place = name, Place(folder)
        for server in self:
            server.host, server.inside = self.place.address, self.place.entering
            server.config["swim.region"] = name

    @contextlib.contextmanager
    def entered(self):
        """Connections that are opened and threads that are started in this block stay in the region."""
        outside = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        try:
            relay.enter(f"/proc/{self.place.holder.pid}/ns/net")
            yield
        finally:
            relay.enter(f"/proc/self/fd/{outside}")
            os.close(outside)

    def start(self):
        for server in self:
            server.start(wait=False)
        for server in self:
            server.wait_for_ping()

    def primaries(self):
        return [server for server in self if server.alive() and server.role() == "master"]

    def primary(self):
        return wait_until(self.primaries, f"a primary in {self.name}", LIMIT_S)[0]

    def replica(self):
        return wait_until(lambda: [s for s in self if s.alive() and s.role() == "slave"], f"a replica in {self.name}")[0]


class TwoRegions(Cluster):
    def __init__(self, east, west, config=None):
        enter_hub()
        super().__init__(east + west, config=CONFIG | (config or {}))
        self.east, self.west = Region("east", self[:east], self.folder), Region("west", self[east:], self.folder)
        self._directions = [(self.east.place, self.west.place), (self.west.place, self.east.place)]
        arguments = ["wan", str(self.west.place.holder.pid), f"{ROUND_TRIP_MS / 2}-{ROUND_TRIP_MS / 2}", "wan"]
        command = [*self.east.place.entering, sys.executable, relay.__file__, *arguments]
        self.relay = spawn(command, self.folder / "relay.log", self.folder)
        wait_until(lambda: "wan:" in self.west.place.inside("ip", "-o", "link"), "the link exists")
        for here, there in self._directions:
            # With the same hardware address at both ends, no packet has to wait for ARP.
            here.inside("ip", "link", "set", "wan", "address", "02:00:00:00:00:01", "arp", "off", "up")
            here.inside("ip", "route", "add", there.address, "dev", "wan", "src", here.address)

    def end(self):
        super().end()
        for process in (self.relay, self.east.place.holder, self.west.place.holder):
            process.kill()
            process.wait()

    def cut(self):
        for here, there in self._directions:
            here.nft(f"add element inet faults cut {{ {there.address} . {here.address} }}")

    def block_bus(self):
        """Only replication still crosses the link."""
        ports = ", ".join(str(server.bus_port) for server in self)
        for here, there in self._directions:
            for end in ("sport", "dport"):
                here.nft(f"add rule inet faults arriving ip saddr {there.address} th {end} {{ {ports} }} drop")

    def restore(self):
        for here, _ in self._directions:
            here.nft("flush set inet faults cut")

    def assemble(self, *shards):
        """Starts a cluster from lists of servers that begin with the primary. By default it is one shard at home in east."""
        shards = shards or [self.servers]
        self.start().create_small([shard[0] for shard in shards], [(one, shard[0]) for shard in shards for one in shard[1:]])
        return self

    def form(self, shards):
        """Starts a cluster that forms itself."""
        seeds = ",".join(map(address_text, self))
        for server in self:
            server.config |= {"swim.seeds": seeds, "swim.shards": shards, "swim.replicas": len(self) // shards - 1}
        return self.start()

    def form_set(self):
        """Starts a set that is at home in east."""
        data_set = DataSet(len(self.east), arbiters=0, of=self.east).start()
        for server in self.west:
            server.config |= data_set.config
        self.west.start()
        return self

    def wait_homes(self, *homes):
        """Waits until the shards have these homes, in any order, with their votes there and all running replicas in sync."""
        def check_homes():
            for home in homes:
                equal(len(home.primaries()), homes.count(home), f"the number of primaries in {home.name}")
                for fields in map(info, home.primaries() if len(home) >= 3 else []):
                    equal(fields["swim_automatic_failover"], "yes", f"automatic failover in {home.name}")
            with_data = [server for server in self.running() if "swim.arbiter" not in server.config]
            for server in with_data:
                equal(server.replication().get("master_link_status", "up"), "up", f"the link of {server}")
            for observer in (region[0] for region in (self.east, self.west) if region and region[0].alive()):
                shards = [shard for shard in report(observer, "SWIM.STATUS")["shards"] if shard["slots"]]
                equal(sorted(shard["home"] for shard in shards), sorted(home.name for home in homes), f"homes at {observer}")
                nodes = {node["address"]: node for shard in shards for node in shard["nodes"]}
                for node in (nodes[address_text(server)] for server in with_data):
                    check((node.get("serves") or node.get("in_sync")) and node["lease_ms"], f"not ready: {node}")
                    check("age_ms" in node or not node["remote"], f"of unknown age: {node}")
                for shard in shards:
                    voting = {nodes[voter["address"]]["region"] for voter in shard["voters"] if voter["role"] != "learner"}
                    equal(voting, {shard["home"]}, "the regions that vote")
            return True

        wait_until(lambda: settles(check_homes, limit_s=LIMIT_S), "the servers answer", LIMIT_S)

    def hash_tag(self, home):
        def tags():
            return [shard["hash_tag"] for shard in report(home[0])["shards"] if shard["home"] == home.name]

        return wait_until(tags, f"a shard is at home in {home.name}")[0]

    def wait_partition_noticed(self):
        def noticed(observer):
            return all({"fail", "fail?"} & set(node.flags) for node in observer.nodes().values() if node.host != observer.host)

        wait_until(lambda: noticed(self.east[0]) and noticed(self.west[0]), "the regions miss each other", LIMIT_S, 0.1)

    def full_syncs(self):
        return sum(int(server.fields("INFO", "stats")["sync_full"]) for server in self)
