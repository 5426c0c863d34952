"""Reads at replicas during a run of the lifecycle fuzzer, and the check that they keep to swim.replica-max-age-ms."""
import contextlib
import math
import random
import threading

from history import now
from judge import DONE, Finding, Operation, done
from lifecycle_oracle import undone_changes

PAUSE_S = 0.05


def read_commands(key):
    plain = ["SMEMBERS", key]
    return random.choice(([plain], [["MULTI"], plain, ["EXEC"]], [["EVAL_RO", "return redis.call('SMEMBERS', KEYS[1])", 1, key]]))


def stale_reads(key, operations, reads, max_age_s):
    """The bound does not cover lost changes. The oracle judges those, and the next look at a primary tells which they are."""
    lost = {change.sent for change, _ in undone_changes(operations)}
    changes = [change for change in done(operations, "add", "remove") if change.sent not in lost]
    first_removal = {job: o.sent for o in reversed(operations) if o.kind == "remove" for job in o.value}
    last_look = max((look.sent for look in done(operations, "look")), default=0)

    def lacks(read, change):
        if change.kind == "remove":
            return change.value & read.result
        return change.value not in read.result and read.replied < first_removal.get(change.value, math.inf)

    for read in done(reads, "read"):
        for change in changes if read.replied < last_look else ():
            if (age_s := read.sent - change.replied) >= max_age_s and lacks(read, change):
                yield Finding("stale_read", f"{key} lacks {change.kind} {change.value} after {age_s:.3f} s", [change, read])
                return


class Reader(threading.Thread):
    """It asks every server with data, whatever its role, and follows no redirection."""

    def __init__(self, operator):
        super().__init__(daemon=True)
        self.operator, self.stopping = operator, threading.Event()
        self.reads = {key: [] for key in operator.copies.keys}

    def run(self):
        while not self.stopping.wait(PAUSE_S):
            server = random.choice(self.operator.servers)
            if server not in self.operator.arbiters and not server.stopped:
                with contextlib.suppress(OSError), contextlib.closing(server.connect(timeout_s=1)) as client:
                    self.receive(client, *self.send(client))

    def send(self, client):
        sent, commands = now(), {key: read_commands(key) for key in self.reads}
        client.send(["READONLY"], *(command for some in commands.values() for command in some))
        return sent, commands

    def receive(self, client, sent, commands):
        client.read()
        for key, some in commands.items():
            reply = [client.read() for _ in some][-1]
            jobs = reply[0] if some[-1] == ["EXEC"] and isinstance(reply, list) else reply
            if isinstance(jobs, list) and self.operator.copies.unbounded_until.get(client.address, 0) < sent:
                self.reads[key].append(Operation("read", None, set(map(int, jobs)), DONE, sent, now(), "reader", client.address))

    def stop(self):
        self.stopping.set()
        if self.is_alive():
            self.join()
