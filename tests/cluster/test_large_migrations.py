#!/usr/bin/python3
"""CLUSTER MIGRATESLOTS of what is large, of what keeps changing and into what is full; and who is told of it."""
import os
import threading
import time

import pytest

from harness import Cluster, check, equal, main, say, wait_until
from load import NOT_YET
from resp import RespError, tag_of
from test_migrate_slots import keys_in, migrate, noise, wait_ended

pytestmark = pytest.mark.module_only("8.0 has no MIGRATESLOTS")

LARGE_BYTES = 24_000_000
FIELDS = 260_000  # so many, and twice as many elements of a list, travel in pieces
PIECE = 256 * 1024  # and strings of more bytes
STEP = 10_000


def served(to, *words):
    """The answer to a command, of a server or on a connection, once a busy machine's primary has its lease again."""
    while isinstance(reply := to.ask(*words), RespError):
        if not str(reply).startswith(NOT_YET):
            raise reply
        time.sleep(0.02)
    return reply


class Writer:
    """Calls `change(connection, number)` again and again, until it is redirected or stopped."""

    def __init__(self, server, change):
        self.answered, self._stop, self._failure = 0, threading.Event(), None
        self._connection, self._change = server.connect(timeout_s=30), change
        self._thread = threading.Thread(target=self._run)
        self._thread.start()

    def _run(self):
        try:
            while not self._stop.is_set():
                self._change(self._connection, self.answered)
                self.answered += 1
        except (RespError, OSError) as error:
            self._failure = error

    def end(self):
        """How many changes were answered."""
        self._stop.set()
        self._thread.join()
        check(self._failure is None or str(self._failure).startswith("MOVED "), f"a writer: {self._failure}")
        return self.answered


def shards_of(cluster):
    """[(primary, its slots)] of two servers."""
    cluster.create_small(cluster[:2], [])
    return [(primary, slots) for primary, _, slots in cluster.shards()]


def test_large_values_move_while_they_change():
    with Cluster(2).start() as cluster:
        (source, slots), (target, _) = shards_of(cluster)
        tag = tag_of(slots[0])
        value, table, counter = f"value{{{tag}}}", f"table{{{tag}}}", f"counter{{{tag}}}"
        served(source, "SET", value, os.urandom(LARGE_BYTES))
        still = [value, *(f"{name}{{{tag}}}" for name in ("list", "zset", "hash"))]
        for name, text in enumerate(["", "12345", "text", os.urandom(PIECE), os.urandom(PIECE + 1)]):
            for expires in (False, True):
                still.append(f"{name}.{expires}{{{tag}}}")
                served(source, "SET", still[-1], text)
                if expires:
                    served(source, "PEXPIRE", still[-1], 3_600_000)
        for first in range(0, 2 * FIELDS, STEP):
            numbers = range(first, first + STEP)
            served(source, "RPUSH", still[1], *numbers)
            if first < FIELDS:
                served(source, "HSET", still[3], *[x for n in numbers for x in (f"field{n}", n)])
                served(source, "ZADD", still[2], *[x for n in numbers for x in (n / 7, n)])
        served(source, "HSET", table, *[x for n in range(STEP) for x in (f"field{n}", noise(20))])
        served(source, "PEXPIRE", still[2], 3_600_000)

        def digests(server):
            patient = server.connect(timeout_s=60)
            return [patient.call("DEBUG", "DIGEST-VALUE", *still), [served(patient, "PEXPIRETIME", key) for key in still]]

        before = digests(source)
        writers = [
            Writer(source, lambda to, n: served(to, "HSET", table, f"new{n}", n)),
            Writer(source, lambda to, n: served(to, "INCR", counter)),
        ]
        try:
            wait_ended(source, migrate(source, target, (slots[0], slots[0])))
        finally:
            fields, increments = [writer.end() for writer in writers]
        equal(served(target, "HLEN", table), STEP + fields, "fields of the hash")
        equal(int(served(target, "GET", counter)), increments, "increments that were answered")
        equal(digests(target), before, "what did not change")
        say(f"{LARGE_BYTES} bytes moved, {fields} changes of a hash with them")
        cluster.wait_ok()


def test_nobody_is_told_of_deletions_that_are_none():
    with Cluster(2, config={"notify-keyspace-events": "KEA"}).start() as cluster:
        (source, slots), (target, _) = shards_of(cluster)
        tag = tag_of(slots[0])
        count = 100
        for number in range(count):
            served(source, "SET", f"{number}{{{tag}}}", "v")
        heard = [server.connect() for server in (source, target)]
        for connection in heard:
            equal(connection.call("SUBSCRIBE", "__keyevent@0__:del", "end")[0], "subscribe", "SUBSCRIBE")
            connection.read()
        equal(source.call("DEBUG", "SLOTMIGRATION", "PREVENT-PAUSE", 1), "OK", "hold")
        name = migrate(source, target, (slots[0], slots[0]))
        wait_until(lambda: keys_in(target, slots[0]) == count, "the copy is there", 30)
        source.call("CLUSTER", "CANCELSLOTMIGRATIONS")
        wait_ended(source, name, "cancelled")
        wait_until(lambda: keys_in(target, slots[0]) == 0, "the target has dropped the copy", 30)
        equal(source.call("DEBUG", "SLOTMIGRATION", "PREVENT-PAUSE", 0), "OK", "go on")
        wait_ended(source, migrate(source, target, (slots[0], slots[0])))
        wait_until(lambda: keys_in(source, slots[0]) == 0, "the source has dropped the keys", 30)
        served(target, "DEL", f"1{{{tag}}}")
        for server in (source, target):
            equal(server.call("CONFIG", "GET", "notify-keyspace-events")[1], "AKE", "the setting")
            server.call("PUBLISH", "end", "")
        told = [[], []]
        for connection, messages in zip(heard, told):
            while (message := connection.read())[1] != "end":
                messages.append(message[2])
        equal(told, [[], [f"1{{{tag}}}"]], "deletions at the source and at the target")


def test_a_full_target_evicts_or_refuses():
    with Cluster(2).start() as cluster:
        (source, slots), (target, others) = shards_of(cluster)
        tag, other = tag_of(slots[0]), tag_of(others[0])
        for number in range(2_000):
            served(source, "SET", f"{number}{{{tag}}}", noise(5_000))
        for number in range(3_000):
            served(target, "SET", f"{number}{{{other}}}", noise(5_000))
        limit = int(target.fields("INFO", "memory")["used_memory"])
        target.call("CONFIG", "SET", "maxmemory", limit)
        why = wait_ended(source, migrate(source, target, (slots[0], slots[0])), "failed")["message"]
        check("memory" in why, f"why it failed: {why}")
        equal([keys_in(source, slots[0]), keys_in(target, others[0])], [2_000, 3_000], "nothing is lost")
        wait_until(lambda: keys_in(target, slots[0]) == 0, "the target has dropped the copy", 30)
        target.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
        wait_ended(source, migrate(source, target, (slots[0], slots[0])))
        equal(int(target.call("CONFIG", "GET", "maxmemory")[1]), limit, "the setting")
        wait_until(lambda: keys_in(target, others[0]) < 3_000, "others were evicted", 10)
        check(keys_in(target, slots[0]) > 0, "keys have arrived")


if __name__ == "__main__":
    main()
