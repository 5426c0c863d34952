"""The cluster or set into which a backup is restored."""
from __future__ import annotations

import binascii
import contextlib
import itertools
import re
import threading
import time
from typing import Iterator, NamedTuple

from ..connection import Access, Connection, pairs
from ..directory import TIMEOUT_S, Directory, naming, primaries_with_slots
from ..errors import ErrorReply, Failure, NoReply
from ..functions import Library, read_libraries
from ..topology import parse_nodes, slots_in

REPLY_TIMEOUT_S, PING_INTERVAL_S = 120, 0.5
FLUSHES = [["FLUSHALL", "ASYNC"], ["FUNCTION", "FLUSH"]]  # A long synchronous flush would cause a failover.
DEFAULT_SIZE_LIMITS = {"proto-max-bulk-len": 512 << 20, "client-query-buffer-limit": 1 << 30}


def slot_of(key: bytes) -> int:
    _, brace, rest = key.partition(b"{")
    tag, closing, _ = rest.partition(b"}") if brace else (b"", b"", b"")
    return binascii.crc_hqx(tag if closing and tag else key, 0) & 0x3FFF


class Server(NamedTuple):
    address: str
    version: str
    modules: set[str]


def examine(address: str, directory: Directory) -> Server:
    with naming(address), Connection(address, directory.access, TIMEOUT_S) as connection:
        version = connection.fields("INFO", "server")["valkey_version"]
        lines = connection.ask("INFO", "modules").splitlines()
    return Server(address, version, {line.split(",")[0].partition("=")[2] for line in lines if line.startswith("module:")})


def encoding_settings(address: str, access: Access) -> dict[str, str]:
    """With these, the private server needs as much memory for the data as the target does."""
    names = [f"{kind}-max-listpack-{limit}" for kind in ("hash", "set", "zset") for limit in ("entries", "value")]
    with naming(address), Connection(address, access, TIMEOUT_S) as connection:
        try:
            return pairs(connection.ask("CONFIG", "GET", *names, "set-max-intset-entries"))
        except ErrorReply:  # CONFIG is often disabled.
            return {}


class Primary:
    """It keeps one connection, and never reconnects. A restart or a failover may lose restored keys, so it ends the restore."""

    def __init__(self, address: str, access: Access, connection: Connection, slots: frozenset[int], has_replicas: bool) -> None:
        self.address = address
        self._access = access
        self._slots = slots
        self._has_replicas = has_replicas
        self._connection = connection
        connection.ask("CLIENT", "CAPA", "unconfirmed-writes")  # finish() waits for the replicas once.
        self.info = connection.fields("INFO", "memory", "keyspace")
        self._database = 0
        self._lock = threading.Lock()

    @contextlib.contextmanager
    def _in_use(self) -> Iterator[None]:
        with self._lock, naming(self.address):
            yield

    def _ping(self, stopping: threading.Event) -> None:
        while not stopping.wait(PING_INTERVAL_S):
            with contextlib.suppress(Failure), self._lock:
                self._connection.ask("PING")

    @contextlib.contextmanager
    def kept_alive(self) -> Iterator[None]:
        """With the setting `timeout`, the server would close the connection while other shards are being restored."""
        stopping = threading.Event()
        thread = threading.Thread(target=self._ping, args=[stopping], daemon=True)
        thread.start()
        try:
            yield
        finally:
            stopping.set()
            thread.join(TIMEOUT_S)

    def has_keys(self) -> bool:
        return any(name.startswith("db") and name[2:].isdecimal() for name in self.info)

    def libraries(self) -> list[Library]:
        with naming(self.address), Connection(self.address, self._access, TIMEOUT_S, binary=True) as connection:
            return read_libraries(connection)

    def managed_libraries(self) -> list[Library]:
        """The server puts these back after a restore."""
        with self._in_use():
            try:
                listing = self._connection.ask("SWIM.ALL", "LIST")
            except ErrorReply:  # The release is older, or the user may not ask.
                return []
        return [own for own in self.libraries() if any(line.startswith(f"library {own.name}:") for line in listing)]

    def size_limits(self) -> dict[str, int]:
        with self._in_use():
            try:
                return {name: int(self._connection.setting(name)) for name in DEFAULT_SIZE_LIMITS}
            except ErrorReply:  # CONFIG is often disabled.
                return DEFAULT_SIZE_LIMITS

    def rehearse(self, replace: bool, has_libraries: bool) -> None:
        """Queues the commands in a transaction that it discards. That shows whether the server would accept them."""
        key = next(key for number in itertools.count() if slot_of((key := f"valkey-swim:{number}").encode()) in self._slots)
        commands = [*(FLUSHES if replace else []), ["RESTORE", key, "0", ""]]
        commands += [["FUNCTION", "LOAD", ""]] if has_libraries else []
        with self._in_use():
            for command in commands:
                self._connection.ask("MULTI")
                try:
                    self._connection.ask(*command)
                except ErrorReply as error:
                    if not (replace and str(error).startswith("OOM")):  # The flush will make room.
                        raise Failure(f"the restore needs {command[0]}: {error}") from error
                self._connection.ask("DISCARD")

    def select(self, database: int) -> None:
        if database != self._database:
            with self._in_use():
                self._connection.ask("SELECT", str(database))
            self._database = database

    def begin(self, replace: bool, libraries: list[bytes]) -> None:
        with self._in_use():
            if replace:
                for command in FLUSHES:
                    self._connection.ask(*command)
                while self._connection.fields("INFO", "memory")["lazyfree_pending_objects"] != "0":
                    time.sleep(0.05)
            self.info = self._connection.fields("INFO", "stats", "replication")
            for code in libraries:
                self._connection.ask("FUNCTION", "LOAD", "REPLACE", code)

    def restore(self, count: int, commands: bytes) -> int:
        """Returns how many keys were written. A command without REPLACE may find that its key is there already."""
        written = 0
        with self._in_use():
            self._connection.send_encoded(commands)
            for _ in range(count):
                try:
                    self._connection.receive()
                    written += 1
                except ErrorReply as error:
                    if not str(error).startswith("BUSYKEY"):
                        raise
        return written

    def _wait_for_replica(self) -> bool:
        """WAIT would not count a replica that may not take over."""
        deadline, wanted = time.monotonic() + REPLY_TIMEOUT_S, 0
        while time.monotonic() < deadline:
            replication = self._connection.fields("INFO", "replication")
            wanted = wanted or int(replication["master_repl_offset"])
            offsets = [int(offset) for offset in re.findall(r"state=online,offset=(\d+)", str(replication))]
            if not offsets or max(offsets) >= wanted:
                return bool(offsets)
            time.sleep(0.1)
        return False

    def finish(self) -> bool:
        """Raises a Failure if keys may have been lost. Returns false if the shard has replicas, and none has the keys."""
        with self._in_use():
            is_confirmed = not self._has_replicas or self._wait_for_replica()
            now = self._connection.fields("INFO", "stats", "replication")
            if now["evicted_keys"] != self.info["evicted_keys"]:
                raise Failure("it has evicted keys, because maxmemory is too small")
            # A server gets a new replication id with its first replica, and a second id with each promotion.
            if now["role"] != "master" or now["master_replid2"] != self.info["master_replid2"]:
                raise Failure("there was a failover, which may have lost restored keys")
        return is_confirmed


class Target:
    def __init__(self, directory: Directory, stack: contextlib.ExitStack) -> None:
        self.is_cluster = directory.command == "CLUSTER"
        self.primaries: list[Primary] = []
        self.servers: list[Server] = []  # Replicas that do not answer are left out.
        self.owners: dict[int, Primary] = {}  # by slot
        for address, shard in primaries_with_slots(directory.shards()).items():
            slots = slots_in(shard.slot_ranges)
            with naming(address):
                connection = stack.enter_context(Connection(address, directory.access, TIMEOUT_S, REPLY_TIMEOUT_S))
                fields = connection.fields(directory.command, "INFO")
                if fields["cluster_state"] != "ok" or fields["swim_primary_here"] != "1":
                    raise Failure("it does not serve its slots at the moment; see `valkey-swim status`")
                nodes = connection.ask(directory.command, "NODES")
                if "->-" in nodes:
                    raise Failure("a slot is moving; wait until that has ended")
                if slots_in(next(node for node in parse_nodes(nodes) if "myself" in node.flags).slot_ranges) != slots:
                    raise Failure("the servers do not agree on which slots it owns")
                self.primaries.append(Primary(address, directory.access, connection, slots, len(shard.members) > 1))
            stack.enter_context(self.primaries[-1].kept_alive())
            self.owners |= dict.fromkeys(slots, self.primaries[-1])
            for member in shard.members.values():
                with contextlib.suppress(NoReply):
                    self.servers.append(examine(member, directory))
