"""One of the two clusters that are compared, and the connections that the present sequence has to it."""
import re
import time

from alike import Names
from clusters import signature
from expect import LIMIT_FACTOR, wait_until
from replies import MONITORED, Wire
from resp import Client, RespError
from servers import Node
from side_by_side import start

MOVING_SLOT = 7233  # {g}: on its way from n0 to n1
CONFIG = {"notify-keyspace-events": "KEA"}
USER = ("harness", "harness")  # whose connections sequences neither restrict nor pause
RESTORED = {  # what CONFIG SET of a sequence may have changed
    "requirepass": "",
    "maxmemory": "0",
    "maxmemory-samples": "5",
    "hash-max-listpack-entries": "512",
    "set-max-listpack-entries": "128",
    "list-max-listpack-size": "-2",
    "list-compress-depth": "0",
    "lazyfree-lazy-user-del": "yes",
    "cluster-allow-reads-when-down": "no",
    "min-replicas-to-write": "0",
    "client-output-buffer-limit": "normal 0 0 0 pubsub 33554432 8388608 60",
    "client-query-buffer-limit": "1073741824",
    "proto-max-bulk-len": "536870912",
    "maxmemory-clients": "0",
}


class Ended(Exception):
    """A server is no more, or might as well be."""

    def __init__(self, side, why, dead=False):
        super().__init__(why)
        self.side, self.dead = side, dead


class Side:
    def __init__(self, native, version, modules=(), config=None):
        self.native, self.version, self.modules = native, version, modules
        self.config = CONFIG | (config or {})
        self.begin()

    def begin(self):
        self.cluster = start(self.native, self.config, self.version, self.modules)
        self.names = Names(self.cluster)
        self.hang_up()
        self.wires = {}
        self.changed = False  # the shape of the cluster, by the present sequence: the next one gets a new cluster
        for server in self.cluster:
            server.call("ACL", "SETUSER", USER[0], "on", f">{USER[1]}", "~*", "&*", "+@all")
        self.ask(0, ("SET", "{b}", "1"), ("DEL", "{b}"))  # a replica is listed when it has something
        for node in range(len(self.cluster)):
            wait_until(lambda: str(self.cluster[2].port) in str(self.ask(node, ("CLUSTER", "SLOTS"))), "n2 is listed")
        source, target = self.cluster[:2]
        target.call("CLUSTER", "SETSLOT", MOVING_SLOT, "IMPORTING", source.known_id)
        source.call("CLUSTER", "SETSLOT", MOVING_SLOT, "MIGRATING", target.known_id)

    def end(self):
        self.cluster.end()

    # -- the comparison's own commands

    def hang_up(self):
        self.controls = [None] * len(self.cluster)

    def control(self, node):
        if self.controls[node] is None:
            self.controls[node] = Client(*self.cluster[node].address, timeout_s=10 * LIMIT_FACTOR)
            self.controls[node].call("AUTH", *USER)
        return self.controls[node]

    def ask(self, node, *commands):
        """All replies, errors as values; a sequence may have killed the connection."""
        for _ in range(5):
            try:
                return self.control(node).pipeline(commands)
            except OSError:
                self.controls[node] = None
                time.sleep(0.05)
            if not self.cluster[node].alive():
                break
        server = self.cluster[node]
        if server.alive():
            raise Ended(self, f"n{node} does not answer")
        raise Ended(self, f"n{node} ended: {last_words(server)}", dead=True)

    def ended(self):
        """What has become of a server, or None if all answer."""
        try:
            for node in range(len(self.cluster)):
                self.ask(node, ("PING",), ("PING",))
        except Ended as ended:
            return ended
        return None

    def ping(self, node):
        try:
            self.control(node).send(("PING",))
        except OSError:
            self.controls[node] = None

    def pong(self, node):
        try:
            if self.controls[node] is not None:
                return self.controls[node].read()
        except OSError:
            self.controls[node] = None
        return self.ask(node, ("PING",))

    def keys(self, node):
        """{key: (digest of its value, when it expires)}"""
        (keys,) = self.ask(node, ("KEYS", "*"))
        replies = self.ask(node, *[c for key in keys for c in (("DEBUG", "DIGEST-VALUE", key), ("PEXPIRETIME", key))])
        times = [-2 if isinstance(reply, RespError) else reply for reply in replies[1::2]]  # of a key that is another node's
        return dict(zip(keys, zip(replies[::2], times)))

    def offset(self, node):
        (info,) = self.ask(node, ("INFO", "replication"))
        return int(re.search(r"master_repl_offset:(\d+)", info)[1])

    def level(self):
        """n2 has what n0 has."""
        wanted = self.offset(0)
        end = time.monotonic() + 10 * LIMIT_FACTOR
        while self.offset(2) < wanted:
            if time.monotonic() > end:
                raise Ended(self, "the replica does not follow")
            time.sleep(0.0005)

    def view(self):
        """Who has which slots and whom as its primary, if all nodes say the same."""
        ports = {server.port for server in self.cluster}
        views = set()
        for node in range(len(self.cluster)):
            (text,) = self.ask(node, ("CLUSTER", "NODES"))
            views.add(signature(map(Node, text.splitlines()), ports))
        return views.pop() if len(views) == 1 else None

    def wait_for_another(self, view):
        """Until all agree on it, as after CLUSTER FAILOVER."""
        end = time.monotonic() + 15 * LIMIT_FACTOR
        while self.view() in (None, view):
            if time.monotonic() > end:
                raise Ended(self, "the nodes do not agree on the change")
            time.sleep(0.01)

    def clean(self):
        """Fresh keys, users, settings and connections."""
        for node in range(len(self.cluster)):
            self.ask(node, ("CLIENT", "UNPAUSE"))
        if self.changed or self.native and self.version == "9.1" and self.scripts_are_stuck():
            self.end()
            self.begin()
        self.close()
        for node in range(len(self.cluster)):
            commands = [
                ("CONFIG", "SET", *[word for pair in RESTORED.items() for word in pair]),
                ("ACL", "SETUSER", "default", "reset", "on", "nopass", "~*", "&*", "+@all"),
                ("ACL", "DELUSER", "few"),
            ]
            self.ask(node, *commands, *[("FLUSHALL",), ("FUNCTION", "FLUSH"), ("SCRIPT", "FLUSH")][: 3 if node < 2 else 0])

    def scripts_are_stuck(self):
        """A native 9.1 refuses all calls of scripts once one of them had keys of several slots."""
        return any("non local key" in str(self.ask(n, ("EVAL", "return redis.call('PING')", 0))) for n in range(3))

    # -- the sequence's

    def wire(self, name):
        if name not in self.wires:
            self.wires[name] = wire = Wire(self.cluster[int(name[-1])].address)
            self.names.clients[f"127.0.0.1:{wire.port}"] = name
            wire.wanted = self.is_monitored
        return self.wires[name]

    def is_monitored(self, line):
        """Not what the comparison itself asks."""
        address = MONITORED.match(line)[1]
        return address in self.names.clients or address == "lua"

    def close(self):
        for wire in self.wires.values():
            wire.close()
        self.wires, self.names.clients = {}, {}
        for node in range(len(self.cluster)):
            self.ask(node, ("PING",), ("PING",))

    def send(self, line):
        self.wire(line.connection).send([self.word(word) for word in line.words])

    def word(self, text):
        """%id0, %port0: a node's; %b0: the id of the client b0"""
        kind, number = text[1:-1], text[-1:]
        if text[:1] == "%" and number.isdigit():
            if kind in ("id", "port"):
                return {"id": self.cluster[int(number)].known_id, "port": self.cluster[int(number)].port}[kind]
            if len(kind) == 1:
                return self.client_id(text[1:])
        return text.encode("latin-1")

    def client_id(self, name):
        port = self.wire(name).port
        (clients,) = self.ask(int(name[-1]), ("CLIENT", "LIST"))
        found = next((line.split()[0][3:] for line in clients.splitlines() if f":{port} laddr" in line), "0")
        self.names.clients[found] = f"%{name}"
        return found


def last_words(server):
    """What its log says of its end: the failed assertion or the signal, and where it was."""
    log = server.log()
    why = re.findall(r"==> .*|crashed by signal.*", log)[:1]
    thread = re.search(r"\d+ [^\n]* \*\n(.*?)\n\n", log, re.S)  # the one that did it
    where = re.findall(r"\((\w+)\+0x", thread[1] if thread else log)
    return " ".join(why + [" < ".join(where[:9])])
