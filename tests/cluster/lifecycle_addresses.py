"""The addresses of the lifecycle fuzzer's servers. All are on loopback, and those that a server announces really lead to it."""
import contextlib
import itertools
import select
import socket
import threading

from processes import take_port


class Forwarder:
    """A port that leads to a server's, like one that Docker publishes. It follows the server to a new port."""

    def __init__(self, server):
        self.server, self.port = server, take_port(with_bus=False)
        self.listener = socket.create_server((server.host, self.port))
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError), self.listener:
            while True:
                threading.Thread(target=self.carry, args=self.listener.accept()[:1], daemon=True).start()

    def carry(self, outer):
        with contextlib.suppress(OSError), outer, socket.create_connection(self.server.address) as inner:
            other = {outer: inner, inner: outer}
            poller = select.poll()
            for end in other:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                poller.register(end, select.POLLIN)
            while True:
                for descriptor, _ in poller.poll():
                    source = outer if descriptor == outer.fileno() else inner
                    if not (data := source.recv(65536)):
                        return
                    other[source].sendall(data)

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)


class Announcements:
    """`kind` is one of ANNOUNCED in lifecycle_script.py."""

    def __init__(self, kind):
        self.family, _, self.part = kind.partition("-")
        self.forwarders = []

    def configure(self, server, number):
        setting = f"{self.family}-announce-{self.part}"
        if self.part == "ip":
            server.config |= {setting: f"127.0.1.{number + 1}", "bind": f"{server.host} 127.0.1.{number + 1}"}
        elif self.part == "hostname":
            server.config |= {setting: "localhost", "cluster-preferred-endpoint-type": "hostname"}
        elif self.part == "port":
            self.forwarders.append(Forwarder(server))
            server.config[setting] = self.forwarders[-1].port

    def close(self):
        for forwarder in self.forwarders:
            forwarder.close()


class AddressActions:
    """A part of the operator."""

    def swap_addresses(self, server):
        """All servers lose power, and this one stays down. The next one in its region gets its address, as a container may."""
        at = self.servers.index(server)
        neighbours = self.servers[at + 1:] + self.servers[:at]
        other = next((one for one in neighbours if one.config.get("swim.region") == server.config.get("swim.region")), None)
        if other is None:
            return

        def fail(servers):
            self.with_machine(servers)
            server.port, other.port = other.port, server.port
            self.copies.note_moved(server, other)
            self.publish_addresses()

        self.take_down(self.running(), fail, starting=neighbours)


def addresses_of(server):
    """Every (host, port) by which a redirection or a remedy may name the server."""
    def announced(*endings):
        return [value for name, value in server.config.items() if name.endswith(endings)]

    hosts, ports = announced("-announce-ip", "-announce-hostname"), announced("-announce-port")
    return set(itertools.product([server.host, *hosts], [server.port, *ports]))
