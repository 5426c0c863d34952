#!/usr/bin/python3
"""Networks as people have them: addresses that change while servers run, Docker's port maps, address translation, ports that
are open to one protocol, a small MTU, long ways. What docs/installing.md says is shown here."""
import pathlib
import time

import pytest

from harness import NATIVE, RespError, check, equal, main, say, wait_until
from network import PREFIX, Network, run
from processes import spawn
from resp import SLOTS

pytestmark = pytest.mark.namespaces

EVERYWHERE = {"bind": "*"}
INSIDE = "172.18.0.2"


def endpoints(server):
    """What clients are told: {node id: address}, the same in all three views."""
    of_slots = {node[2]: node[0] for entry in server.call("CLUSTER", "SLOTS") for node in entry[2:]}
    of_shards = {}
    for shard in server.call("CLUSTER", "SHARDS"):
        for node in shard[3]:
            node = dict(zip(node[::2], node[1::2]))
            of_shards[node["id"]] = node["ip"]
    of_nodes = {node.id: node.host for node in server.nodes().values()}
    return of_nodes if of_shards == of_nodes and of_slots.items() <= of_nodes.items() else None


def everybody_says(network, server):
    expected = {(s.id(), s.host) for s in network}

    def says(one):  # natively nobody learns its own address
        return (endpoints(one) or {}).items() >= {(i, host) for i, host in expected if not NATIVE or i != one.id()}

    wait_until(lambda: all(map(says, network)), f"everybody knows {server} at {server.host}", 30)


def move(network, server, address):
    """The machine gets another address; its server runs on, and nobody is told."""
    began = time.monotonic()
    network.places[server].move_to(address)
    say(f"{server} has another address")
    server.disconnect()
    server.host = address
    everybody_says(network, server)
    known = time.monotonic() - began
    network.wait_ok(limit_s=30)
    say(f"{server} moved: known after {known:.2f} s, whole after {time.monotonic() - began:.2f} s")


def test_addresses_change():
    """A replica's, then a primary's (DHCP, a moved machine); then one is announced at run time, and no longer."""
    with Network(6, config=EVERYWHERE, trace=False).start() as network:
        network.create(replicas=1)
        (primary, (replica, *_), slots), (other, _, _), *_ = network.shards()
        equal(slots[0], 0, "the first shard's first slot")
        move(network, replica, f"{PREFIX}251")
        move(network, primary, f"{PREFIX}252")
        equal(str(other.ask("SET", "b", 1)), f"MOVED 3300 {PREFIX}252:{primary.port}", "a redirect")
        second = f"{PREFIX}253"
        network.places[other].inside("ip", "address", "add", f"{second}/24", "dev", "eth0")
        first, other.host = other.host, second
        equal(other.call("CONFIG", "SET", "cluster-announce-ip", second), "OK", "CONFIG SET")
        everybody_says(network, other)
        network.wait_ok(limit_s=30)
        network.places[other].inside("sysctl", "-qw", "net.ipv4.conf.all.promote_secondaries=1")
        network.places[other].inside("ip", "address", "del", f"{first}/24", "dev", "eth0")
        other.disconnect()
        network.wait_ok(limit_s=30)


class Container:
    """What `docker run -p` makes of a server's machine: a network of its own behind a translation of addresses."""

    def __init__(self, network, server):
        self.machine = network.places[server]
        folder = pathlib.Path(server.folder)
        self.holder = spawn(["unshare", "--net", "sleep", "infinity"], folder / "container.log", folder)
        wait_until(lambda: self.net() != self.net("self"), "a network of its own")
        inside = ["nsenter", f"--net=/proc/{self.holder.pid}/ns/net"]
        ends = ["docker0", "type", "veth", "peer", "name", "eth0", "netns", self.holder.pid]
        self.machine.inside("ip", "link", "add", *ends)
        self.machine.inside("ip", "address", "add", "172.18.0.1/24", "dev", "docker0")
        self.machine.inside("ip", "link", "set", "docker0", "up")
        self.machine.inside("sysctl", "-qw", "net.ipv4.ip_forward=1")
        for words in (
            ["link", "set", "lo", "up"], ["link", "set", "eth0", "up"],
            ["address", "add", f"{INSIDE}/24", "dev", "eth0"], ["route", "add", "default", "via", "172.18.0.1"],
        ):  # fmt: skip
            run(*inside, "ip", *words)
        self.machine.nft(
            "table ip docker {\n"
            "chain maps { type nat hook prerouting priority -100; }\n"
            "chain leaves { type nat hook postrouting priority 100; ip saddr 172.18.0.0/24 masquerade; }\n"
            "}\n"
        )
        server.inside = inside

    def net(self, process=None):
        return pathlib.Path(f"/proc/{process or self.holder.pid}/ns/net").readlink()

    def publish(self, protocol, port, inner=None):
        """-p port:inner/protocol"""
        self.machine.nft(f"add rule ip docker maps {protocol} dport {port} dnat to {INSIDE}:{inner or port}\n")


def test_port_maps():
    """Servers in containers: Docker's -p maps TCP only, and MEET says what is missing. With both it works, also where the ports
    outside are others, which are announced."""
    with Network(4, config=EVERYWHERE, trace=False) as network:
        first, half, plain, mapped = network
        halfway, container, other = (Container(network, server) for server in (half, plain, mapped))
        for server, where in ((half, halfway), (plain, container)):
            where.publish("tcp", server.port)
            where.publish("tcp", server.bus_port)
        container.publish("udp", plain.bus_port)
        outer, outer_bus = 7000, 17000
        other.publish("tcp", outer, mapped.port)
        for protocol in ("tcp", "udp"):
            other.publish(protocol, outer_bus, mapped.bus_port)
        mapped.config = EVERYWHERE | {
            "cluster-announce-ip": other.machine.address,
            "cluster-announce-port": outer, "cluster-announce-bus-port": outer_bus,
        }  # fmt: skip
        inner, mapped.port = mapped.port, outer
        settings = mapped.settings
        mapped.settings = lambda: settings() | {"port": inner}
        network.start()
        equal(first.call("CLUSTER", "ADDSLOTSRANGE", 0, SLOTS - 1), "OK", "ADDSLOTSRANGE")
        if not NATIVE:
            answer = first.ask("CLUSTER", "MEET", half.host, half.port)
            check(isinstance(answer, RespError) and "by TCP and not by UDP" in str(answer), f"MEET of {half}: {answer}")
            equal([len(s.nodes()) for s in (first, half)], [1, 1], "nodes that each knows")
        half.kill()
        network.servers.remove(half)
        equal(first.call("CLUSTER", "MEET", plain.host, plain.port), "OK", f"MEET of {plain}")
        equal(mapped.call("CLUSTER", "MEET", first.host, first.port), "OK", f"MEET from {mapped}")
        wait_until(lambda: all(len(s.nodes()) == 3 for s in network), "everybody knows everybody", 30)
        for replica in (plain, mapped):
            wait_until(lambda r=replica: r.call("CLUSTER", "REPLICATE", first.id()) == "OK", "REPLICATE", 30, every_s=0.2)
        network.wait_ok(limit_s=30)
        everybody_says(network, first)


@pytest.mark.module_only("natively there are no witnesses")
def test_a_witness_that_tcp_does_not_reach():
    """It is named and gives way; without another one no automatic failover is promised."""
    with Network(4, config=EVERYWHERE, trace=False).start() as network:
        primary, replica, *others = network
        network.create_small([primary], [(replica, primary)])

        def witness():
            ids = primary.cluster_info()["swim_shard_witnesses"]
            return next((s for s in others if s.id() == ids), None)

        first = wait_until(witness, "a witness", 30)
        ids = {s: s.id() for s in others}

        def close(server):
            network.places[server].nft(f"add rule inet faults arriving tcp dport {server.bus_port} reject with tcp reset\n")
            wait_until(lambda: ids[server] in primary.cluster_info()["swim_not_reached_by_tcp"], f"{server} is named", 60)
            told = f"{ids[server]} at {server.host}:{server.bus_port} is reached by UDP and not by TCP"
            check(told in primary.log(), f"the log says: {told}")

        close(first)
        second = wait_until(lambda: (w := witness()) not in (None, first) and w, f"another witness than {first}", 30)
        wait_until(lambda: primary.cluster_info()["swim_automatic_failover"] == "yes", "automatic failover", 30)
        close(second)
        wait_until(lambda: primary.cluster_info()["swim_automatic_failover"] != "yes", "no automatic failover", 30)


def test_a_small_mtu():
    """1 280 bytes, and fragments are lost: none is made, whatever changes and whoever is sealed."""
    with Network(4, config=EVERYWHERE, trace=False) as network:
        secret = network.folder / "secret"
        secret.write_text("0123456789abcdef0123456789abcdef\n")
        for server in network:
            server.config = EVERYWHERE | {"swim.secret-file": secret}
            place = network.places[server]
            place.inside("ip", "link", "set", "eth0", "mtu", 1280)
            place.nft("table ip small {\nchain c { type filter hook prerouting priority -450; "
                      "ip frag-off & 0x3fff != 0 counter drop; }\n}\n")  # fmt: skip
        network.start()
        primary, replica, *_ = network
        network.create_small([primary], [(replica, primary)])
        for count in range(20, 60):  # what they take in the shard's log grows past any datagram
            slots = range(0, 2 * count, 2)
            equal(primary.call("CLUSTER", "DELSLOTS", *slots), "OK", f"DELSLOTS of {count} slots")
            equal(primary.call("CLUSTER", "ADDSLOTS", *slots), "OK", f"ADDSLOTS of {count} slots")
        network.wait_ok(limit_s=30)
        for server in network:
            rules = network.places[server].inside("nft", "list", "table", "ip", "small")
            check("counter packets 0 " in rules, f"fragments came to {server}:\n{rules}")


def test_long_ways():
    """300 ms each way, from everybody to everybody: MEET answers OK, and they are a cluster."""
    with Network(3, jitter_ms="150-151", config=EVERYWHERE, trace=False).start() as network:
        first, *others = network
        for server in others:
            began = time.monotonic()
            equal(server.call("CLUSTER", "MEET", first.host, first.port), "OK", f"MEET from {server}")
            say(f"MEET with a round trip of 600 ms: {time.monotonic() - began:.2f} s")
        wait_until(lambda: all(len(s.nodes()) == 3 for s in network), "everybody knows everybody", 30)


if __name__ == "__main__":
    main()
