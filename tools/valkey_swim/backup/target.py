"""The cluster or set into which a backup is restored."""
from __future__ import annotations

import binascii
import contextlib
import time

from ..connection import Connection
from ..errors import ErrorReply, Failure
from ..topology import slots_in
from .directory import TIMEOUT_S, Directory, naming, primaries_with_slots

REPLY_TIMEOUT_S = 120


def slot_of(key: bytes) -> int:
    _, brace, rest = key.partition(b"{")
    tag, closing, _ = rest.partition(b"}") if brace else (b"", b"", b"")
    return binascii.crc_hqx(tag if closing and tag else key, 0) & 0x3FFF


class Primary:
    """It keeps one connection, and never reconnects. A restart or a failover may lose restored keys, so it ends the restore."""

    def __init__(self, address: str, connection: Connection) -> None:
        self.address = address
        self._connection = connection
        connection.ask("CLIENT", "CAPA", "unconfirmed-writes")  # finish() waits for the replicas once.
        self.info = connection.fields("INFO", "server", "memory", "stats", "keyspace")
        self._database = 0

    def has_keys(self) -> bool:
        return any(name.startswith("db") and name[2:].isdecimal() for name in self.info)

    def modules(self) -> set[str]:
        with naming(self.address):
            lines = self._connection.ask("INFO", "modules").splitlines()
        return {line.split(",")[0].partition("=")[2] for line in lines if line.startswith("module:")}

    def select(self, database: int) -> None:
        if database != self._database:
            with naming(self.address):
                self._connection.ask("SELECT", str(database))
            self._database = database

    def begin(self, replace: bool) -> None:
        with naming(self.address):
            if replace:
                self._connection.ask("FLUSHALL", "ASYNC")  # A long synchronous flush would cause a failover.
                self._connection.ask("FUNCTION", "FLUSH")
                while self._connection.fields("INFO", "memory")["lazyfree_pending_objects"] != "0":
                    time.sleep(0.05)
            self.info = self._connection.fields("INFO", "stats", "replication")

    def add_functions(self, payload: bytes) -> None:
        with naming(self.address):
            self._connection.ask("FUNCTION", "RESTORE", payload, "REPLACE")

    def restore(self, count: int, commands: bytes) -> int:
        """Returns how many keys were written. A command without REPLACE may find that its key is there already."""
        written = 0
        with naming(self.address):
            self._connection.send_encoded(commands)
            for _ in range(count):
                try:
                    self._connection.receive()
                    written += 1
                except ErrorReply as error:
                    if not str(error).startswith("BUSYKEY"):
                        raise
        return written

    def finish(self) -> None:
        """Raises a Failure if keys may have been lost, or would be lost by the next failover."""
        with naming(self.address):
            has_replica = "state=online" in str(self._connection.fields("INFO", "replication"))
            if has_replica and self._connection.ask("WAIT", "1", str(REPLY_TIMEOUT_S * 1000 // 2)) == 0:
                raise Failure("no replica has confirmed the restored keys")
            now = self._connection.fields("INFO", "stats", "replication")
            if now["evicted_keys"] != self.info["evicted_keys"]:
                raise Failure("it has evicted keys, because maxmemory is too small")
            # A server gets a new replication id with its first replica, and a second id with each promotion.
            if now["role"] != "master" or now["master_replid2"] != self.info["master_replid2"]:
                raise Failure("there was a failover, which may have lost restored keys")


class Target:
    def __init__(self, directory: Directory, stack: contextlib.ExitStack) -> None:
        self.is_cluster = directory.command == "CLUSTER"
        self.primaries: list[Primary] = []
        self.owners: dict[int, Primary] = {}  # by slot
        for address, shard in primaries_with_slots(directory.shards()).items():
            with naming(address):
                connection = stack.enter_context(Connection(address, directory.access, TIMEOUT_S, REPLY_TIMEOUT_S))
                fields = connection.fields(directory.command, "INFO")
                if fields["cluster_state"] != "ok" or fields["swim_primary_here"] != "1":
                    raise Failure("it does not serve its slots at the moment; see `valkey-swim status`")
                if "->-" in connection.ask(directory.command, "NODES"):
                    raise Failure("a slot is moving; wait until that has ended")
                self.primaries.append(Primary(address, connection))
            self.owners |= dict.fromkeys(slots_in(shard.slot_ranges), self.primaries[-1])
