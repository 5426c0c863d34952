"""Clients that use the same few keys at once, and write down what judge.py judges: one kind of key per class."""
import re
import threading
import time

from history import now
from judge import DONE, REFUSED, UNKNOWN, Operation
from resp import Client, RespError, address_of_redirect, slot_of, tag_of

PAUSE_MAX_S = 0.06  # between two operations of a client, so that some dozens leave the machine to the servers
ELSEWHERE = ("MOVED", "ASK", "TRYAGAIN")
NOT_NOW = re.compile(r"CLUSTERDOWN|LOADING|READONLY|UNBLOCKED|NOREPLICAS|MASTERDOWN|EXECABORT|BUSY |BUSYGROUP|MISCONF")
WAYS = ("confirmed-writes", "as set", "WAIT")  # how a client has its writes confirmed


class Worker:
    """One client with a connection to each server; `ask` follows redirections."""

    def __init__(self, number, addresses, source, rng, way=None):
        self.number, self.addresses, self.source, self.rng = number, list(addresses), source, rng
        self.way = way or rng.choice(WAYS)
        self.timeout_s = rng.choice((0.5, 2, 6))  # the last one hears UNCONFIRMED
        self.owner, self.connections = {}, {}
        self.stopping = threading.Event()
        self.written = 0

    def new_value(self):
        self.written += 1
        return f"{self.number}-{self.written}"

    def connection(self, address):
        if address not in self.connections:
            made = Client(*address, timeout_s=self.timeout_s, source=self.source)
            try:
                if self.way != "as set":
                    made.call("CLIENT", "CAPA", "confirmed-writes" if self.way == "confirmed-writes" else "unconfirmed-writes")
            except (OSError, RespError):
                made.close()
                raise
            self.connections[address] = made
        return self.connections[address]

    def drop(self, address):
        if address in self.connections:
            self.connections.pop(address).close()

    def close(self):
        for address in list(self.connections):
            self.drop(address)

    def ask(self, key, commands):
        """(outcome, replies or what was said, sent, replied, server)"""
        slot, asking, address = slot_of(key), False, None
        for _ in range(12):
            address = address or self.owner.get(slot) or self.rng.choice(self.addresses)
            sent = now()
            try:
                connection = self.connection(address)
            except (OSError, RespError) as problem:
                self.owner.pop(slot, None)
                return REFUSED, f"no connection: {problem}", sent, now(), address
            try:
                behind = [["WAIT", 1, 1000]] * (self.way == "WAIT")
                replies = connection.pipeline([*[["ASKING"]] * asking, *commands, *behind])[asking:]
            except OSError as problem:
                self.drop(address)
                self.owner.pop(slot, None)
                return UNKNOWN, repr(problem), sent, now(), address
            replied, copies = now(), replies.pop() if behind else 1
            in_transaction = replies[-1] if isinstance(replies[-1], list) else []
            watches = commands[0][0] == "WATCH"  # The transaction may run even if WATCH was refused.
            error = next((r for r in [*replies[watches:], *in_transaction] if isinstance(r, RespError)), None)
            if error is None and commands[-1] == ["EXEC"] and replies[-1] is None:
                return REFUSED, "the watch has failed", sent, replied, address
            if error is None:
                if not asking:
                    self.owner[slot] = address
                if isinstance(copies, RespError) or copies < 1:
                    return UNKNOWN, f"{replies}, WAIT: {copies}", sent, replied, address
                return DONE, replies, sent, replied, address
            asking, said = False, str(error)
            if said.startswith(ELSEWHERE):
                if said.startswith("MOVED"):
                    address = self.owner[slot] = address_of_redirect(error)
                elif said.startswith("ASK"):
                    address, asking = address_of_redirect(error), True
                else:
                    time.sleep(0.01)
                continue
            self.owner.pop(slot, None)
            self.drop(address)  # UNCONFIRMED ends the connection from server 9.0 on
            if said.startswith("UNCONFIRMED"):
                return UNKNOWN, said, sent, replied, address
            if not NOT_NOW.match(said) and ["NOSUCH"] not in commands:
                raise AssertionError(f"{address} says to {commands}: {said}")
            return REFUSED, said, sent, replied, address
        return REFUSED, f"redirected again and again: {said}", sent, replied, address


class Subject:
    """A key, or some in one slot, that is judged. `step`: what a client does to it; `finish`: what is read of it when all is
    over."""

    kind = None

    def __init__(self, name, slot):
        self.slot = slot
        self.key = f"{self.kind}:{name}:{{{tag_of(slot)}}}"
        self.operations = []

    def do(self, worker, kind, value, *commands, result=lambda replies: replies[0]):
        outcome, said, sent, replied, server = worker.ask(self.key, commands)
        told = result(said) if outcome == DONE else said
        one = Operation(kind, value, told, outcome, sent, replied, f"{worker.number} ({worker.way})", server)
        if worker.way != "WAIT" or told or kind == "swap":  # who wrote nothing is told by WAIT of what it wrote before
            self.operations.append(one)
        return one

    def until_done(self, worker, *words, **more):
        """For a client that reads everything at the end."""
        while True:
            one = self.do(worker, *words, **more)
            if one.outcome == DONE:
                return one
            if worker.stopping.wait(0.05):
                raise AssertionError(f"{self.key} is not served: {one}")

    def prepare(self, worker):
        pass


class Register(Subject):
    kind = "register"
    SWAP = "local old = redis.call('GET', KEYS[1]) redis.call('SET', KEYS[1], ARGV[1]) return old"

    def step(self, worker):
        what = worker.rng.random()
        if worker.way != "WAIT" and what < 0.5:
            self.do(worker, "get", None, ["GET", self.key])
        elif what < 0.8:
            value = worker.new_value()
            self.do(worker, "set", value, ["SET", self.key, value])
        else:
            value = worker.new_value()
            self.do(worker, "swap", value, ["EVAL", self.SWAP, 1, self.key, value])

    def finish(self, worker):
        self.until_done(worker, "get", None, ["GET", self.key])


class Count(Subject):
    kind = "counter"

    def step(self, worker):
        if worker.way != "WAIT" and worker.rng.random() < 0.3:
            self.do(worker, "read", None, ["GET", self.key], result=lambda replies: int(replies[0] or 0))
        else:
            self.do(worker, "increment", None, ["INCR", self.key])

    def finish(self, worker):
        self.until_done(worker, "read", None, ["GET", self.key], result=lambda replies: int(replies[0] or 0))


class Queue(Subject):
    kind = "queue"

    def step(self, worker):
        what = worker.rng.random()
        if what < 0.48:
            value = worker.new_value()
            self.do(worker, "push", value, ["RPUSH", self.key, value])
        elif what < 0.75:
            seconds = 0.1 if worker.timeout_s < 1 else worker.rng.choice((0.1, 1))
            self.do(worker, "pop", None, ["BLPOP", self.key, seconds], result=lambda replies: replies[0] and replies[0][1])
        else:
            self.do(worker, "pop", None, ["LPOP", self.key])

    def finish(self, worker):
        while self.until_done(worker, "pop", None, ["LPOP", self.key]).result is not None:
            pass


class Accounts(Subject):
    kind = "accounts"
    COUNT = 4
    HALVE = """
        local half = math.floor(tonumber(redis.call('GET', KEYS[1]) or 0) / 2)
        redis.call('DECRBY', KEYS[1], half) redis.call('INCRBY', KEYS[2], half)
        return redis.call('RPUSH', KEYS[3], ARGV[1] .. string.format('%d', half))"""

    def __init__(self, name, slot):
        super().__init__(name, slot)
        self.balances, self.journal = [f"{self.key}:{n}" for n in range(self.COUNT)], f"{self.key}:journal"

    def step(self, worker):
        what, value = worker.rng.random(), worker.new_value()
        source, target = worker.rng.sample(range(self.COUNT), 2)
        keys = [self.balances[source], self.balances[target], self.journal]
        if worker.way != "WAIT" and what < 0.3:
            self.look(worker)
        elif what < 0.7:
            amount = worker.rng.randint(1, 1000)
            self.do(
                worker, "pay", value, ["MULTI"], ["DECRBY", keys[0], amount], ["INCRBY", keys[1], amount],
                ["RPUSH", keys[2], f"{value}:{source}:{target}:{amount}"], ["EXEC"], result=lambda replies: replies[-1][2],
            )  # fmt: skip
        else:
            self.do(worker, "halve", value, ["EVAL", self.HALVE, 3, *keys, f"{value}:{source}:{target}:"])

    def look(self, worker, do=None):
        (do or self.do)(
            worker, "look", None, ["MULTI"], ["MGET", *self.balances], ["LLEN", self.journal], ["EXEC"],
            result=lambda replies: (replies[-1][1], [int(n or 0) for n in replies[-1][0]]),
        )  # fmt: skip

    def finish(self, worker):
        self.look(worker, self.until_done)
        self.until_done(worker, "journal", None, ["LRANGE", self.journal, 0, -1])


def jobs(entries):
    return {name: fields[1] for name, fields in entries or []}


class Stream(Subject):
    kind = "stream"
    GROUP = "workers"

    def __init__(self, name, slot):
        super().__init__(name, slot)
        self.mine = {}  # worker -> ids that it was handed out

    def prepare(self, worker):
        while "BUSYGROUP" not in str(worker.ask(self.key, [["XGROUP", "CREATE", self.key, self.GROUP, "0", "MKSTREAM"]])[1]):
            worker.stopping.wait(0.05)

    def take(self, worker, do=None):
        return (do or self.do)(
            worker, "take", None, ["XREADGROUP", "GROUP", self.GROUP, worker.number, "COUNT", 3, "STREAMS", self.key, ">"],
            result=lambda replies: jobs(replies[0] and replies[0][0][1]),
        )  # fmt: skip

    def step(self, worker):
        what, mine = worker.rng.random(), self.mine.setdefault(worker, [])
        if what < 0.35:
            value = worker.new_value()
            self.do(worker, "add", value, ["XADD", self.key, "*", "job", value])
        elif mine and what < 0.75:
            name = mine.pop(0)
            if self.do(worker, "acknowledge", name, ["XACK", self.key, self.GROUP, name]).outcome != DONE:
                mine.append(name)
        else:
            if what < 0.95:
                one = self.take(worker)
            else:
                one = self.do(
                    worker, "claim", None, ["XAUTOCLAIM", self.key, self.GROUP, worker.number, 100, "0-0", "COUNT", 3],
                    result=lambda replies: jobs(replies[0][1]),
                )  # fmt: skip
            if one.outcome == DONE:
                mine += one.result

    def finish(self, worker):
        self.until_done(worker, "entries", None, ["XRANGE", self.key, "-", "+"], result=lambda replies: jobs(replies[0]))
        while self.take(worker, self.until_done).result:
            pass
        self.until_done(
            worker, "pending", None, ["XPENDING", self.key, self.GROUP, "-", "+", 1_000_000],
            result=lambda replies: {name: owner for name, owner, *_ in replies[0]},
        )  # fmt: skip


KINDS = (Register, Count, Queue, Accounts, Stream)


class Crowd:
    """Clients that all use the same subjects."""

    def __init__(self, subjects, workers):
        self.subjects, self.workers, self.failures = subjects, workers, []
        self.threads = [threading.Thread(target=self.run, args=(worker,), name="client", daemon=True) for worker in workers]

    def run(self, worker):
        try:
            while not worker.stopping.wait(worker.rng.random() * PAUSE_MAX_S):
                worker.rng.choice(self.subjects).step(worker)
        except Exception as problem:  # noqa: BLE001 - handed to whoever stops us
            self.failures.append(problem)
        worker.close()

    def start(self):
        for thread in self.threads:
            thread.start()

    def stop(self):
        for worker in self.workers:
            worker.stopping.set()
        for thread in self.threads:
            thread.join(60)
