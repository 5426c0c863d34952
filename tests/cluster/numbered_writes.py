"""A writer whose writes are numbered, and a reader that measures how stale a replica's answers are.

Write n sets bit n of one key. So a write can be repeated safely, and a single BITPOS finds the first one that a server lacks.
A write is timed after its reply and a read before it is sent, so a slow machine never makes an answer seem older than it is.
"""
import collections
import contextlib
import itertools
import threading
import time

from expect import wait_until
from resp import RespError, address_of_redirect
from writer import ClusterClient

LIMIT_S = 60


def reading_client(server):
    client = server.connect(LIMIT_S)
    client.ask("READONLY")  # A set does not need it.
    return client


class Repeater(threading.Thread):
    """Calls step() for the duration of a `with` block, from within the region if one is given."""

    def __init__(self, region, interval_s):
        super().__init__(daemon=True)
        self._region, self._interval_s = region, interval_s
        self._stopping, self._failure = threading.Event(), None
        self._connections = ClusterClient([], timeout_s=10)
        self.errors = collections.Counter()

    def __enter__(self):
        with self._region.entered() if self._region else contextlib.nullcontext():
            self.start()
        return self

    def __exit__(self, *_):
        self._stopping.set()
        self.join()
        self._connections.close()
        if self._failure:
            raise self._failure

    def run(self):
        try:
            while not self._stopping.wait(self._interval_s):
                self.step()
        except Exception as failure:
            self._failure = failure

    def _ask(self, address, *commands):
        """Returns the last reply. Errors are counted and returned too."""
        try:
            reply = self._connections.connection(address).pipeline(commands)[-1]
        except OSError as problem:
            self._connections.drop(address)
            reply = problem
        if isinstance(reply, Exception):
            self.errors[str(reply).split()[0] if isinstance(reply, RespError) else type(reply).__name__] += 1
        return reply


class NumberedWriter(Repeater):
    """Follows MOVED, and tries the next of its servers after any other error."""

    def __init__(self, servers, key, region=None, interval_s=0.005):
        super().__init__(region, interval_s)
        self.key, self.acknowledged_at = key, []
        self._addresses = itertools.cycle([server.address for server in servers])
        self._address = next(self._addresses)

    @property
    def count(self):
        return len(self.acknowledged_at)

    def step(self):
        reply = self._ask(self._address, ("SETBIT", self.key, self.count, 1))
        if isinstance(reply, Exception):
            self._address = address_of_redirect(reply) if str(reply).startswith("MOVED") else next(self._addresses)
        else:
            self.acknowledged_at.append(time.monotonic())

    def wait_for_writes(self, more=5):
        wanted = self.count + more
        wait_until(lambda: self.count >= wanted, f"{more} more writes of {self.key}", LIMIT_S)

    def longest_pause_s(self, since_count):
        return max(after - before for before, after in itertools.pairwise(self.acknowledged_at[since_count - 1:]))

    def first_missing(self, primary):
        """Returns the number of the first acknowledged write that the primary lacks, or None."""
        count = self.count
        (number,) = wait_until(lambda: [primary.call("BITPOS", self.key, 0)], f"{primary} serves {self.key}", LIMIT_S)
        return number if number < count else None

    def unix_time(self, number):
        # In this order, a delay between reading the clocks makes the write seem later, which cannot fail a check of PROMOTE.
        return self.acknowledged_at[number] - time.monotonic() + time.time()


class AgeReader(Repeater):
    """`oldest_ms` is the greatest age of a write that an answer has lacked."""

    def __init__(self, replica, writer, region=None, interval_s=0.005):
        super().__init__(region, interval_s)
        self._replica, self._writer = replica, writer
        self.answers, self.oldest_ms = 0, 0.0

    def step(self):
        sent_at = time.monotonic()
        missing = self._ask(self._replica.address, ("READONLY",), ("BITPOS", self._writer.key, 0))
        if isinstance(missing, Exception):
            return
        if missing < self._writer.count:
            self.oldest_ms = max(self.oldest_ms, 1000 * (sent_at - self._writer.acknowledged_at[missing]))
        self.answers += 1

    def wait_for_answers(self):
        wanted = self.answers + 3
        wait_until(lambda: self.answers >= wanted, f"{self._replica} answers reads", LIMIT_S)

    def wait_for_refusals(self):
        wanted = self.errors["MOVED"] + 3
        wait_until(lambda: self.errors["MOVED"] >= wanted, f"{self._replica} redirects reads", LIMIT_S)
