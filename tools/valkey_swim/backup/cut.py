"""Finds replication offsets that all primaries had at the same moment.

It asks all primaries, waits for all replies, and asks again. If no reply has changed, they were all true at the moment between
the two rounds. That needs no clock. A short pause of writes makes success likely, but correctness does not depend on the pause.
"""
from __future__ import annotations

import contextlib
import math
import re
import time
from typing import NamedTuple

from ..connection import Connection, parse_fields
from ..directory import TIMEOUT_S, Directory, naming
from ..errors import Failure
from ..topology import parse_nodes, slots_in

PAUSE_LIMIT_MS = 500


class Position(NamedTuple):
    id: str
    history: str
    offset: int
    slots: frozenset[int]
    importing: frozenset[int]
    targets: frozenset[str]  # Slots are moving key by key to the nodes with these ids.
    slots_in_cluster: int


class Cut(NamedTuple):
    positions: dict[str, Position]  # by address
    pause_ms: int


class MissingTargets(Failure):
    """Some keys may be on servers that own no slots yet."""

    def __init__(self, ids: set[str]) -> None:
        super().__init__("a slot is moving to a server that the backup does not include")
        self.ids = ids


def parse_position(replication_text: str, nodes_text: str, cluster_text: str) -> Position:
    replication, cluster = parse_fields(replication_text), parse_fields(cluster_text)
    if replication["role"] != "master" or cluster["swim_primary_here"] != "1" or cluster["swim_lease_ms"] == "0":
        raise Failure("it is not a primary with a lease")
    own = next(node for node in parse_nodes(nodes_text) if "myself" in node.flags)
    marks = " ".join(own.slots)
    return Position(own.id, replication["master_replid"], int(replication["master_repl_offset"]), slots_in(own.slot_ranges),
                    frozenset(map(int, re.findall(r"(\d+)-<-", marks))), frozenset(re.findall(r"->-(\w+)", marks)),
                    int(cluster["cluster_slots_assigned"]))


def check_coverage(positions: list[Position]) -> None:
    claimed = sum(len(position.slots) for position in positions)
    distinct = len(frozenset().union(*(position.slots for position in positions)))
    if any(count != claimed for count in (distinct, *(position.slots_in_cluster for position in positions))):
        raise Failure("the primaries do not agree on who owns which slots")
    if missing := {target for position in positions for target in position.targets} - {position.id for position in positions}:
        raise MissingTargets(missing)


class Primaries:
    def __init__(self, connections: dict[str, Connection], command: str) -> None:
        self._connections = connections
        self._questions = [["INFO", "replication"], [command, "NODES"], [command, "INFO"]]

    def ask_all(self, commands: list[list[str]]) -> dict[str, list[str]]:
        for address, connection in self._connections.items():
            with naming(address):
                connection.send(*commands)
        replies = {}
        for address, connection in self._connections.items():
            with naming(address):
                replies[address] = [connection.receive() for _ in commands]
        return replies

    def ask_twice(self, pause_ms: int) -> tuple[dict[str, Position] | None, float]:
        """Returns the positions if they have not changed, and how many milliseconds the two rounds have taken."""
        began = time.monotonic()
        pause = [["CLIENT", "PAUSE", str(pause_ms), "WRITE"]] if pause_ms else []
        first = self.ask_all([*pause, *self._questions])
        pause_end = time.monotonic() + pause_ms / 1000
        second = first if len(first) == 1 else self.ask_all(self._questions)
        took_ms = (time.monotonic() - began) * 1000
        if pause_ms:
            time.sleep(max(pause_end - time.monotonic(), 0))
            # A server notices only every 100 ms that a pause is over. UNPAUSE would also end somebody else's pause.
            self.ask_all([["CLIENT", "PAUSE", "0", "WRITE"]])
        positions = {}
        for address in first:
            with naming(address):
                positions[address] = parse_position(*first[address][-3:])
                if parse_position(*second[address][-3:]) != positions[address]:
                    return None, took_ms
        return positions, took_ms


def take_cut(addresses: list[str], directory: Directory) -> Cut:
    """This is one attempt. It pauses writes only if they are in the way, and for about as long as the questions take."""
    with contextlib.ExitStack() as stack:
        connections = {}
        for address in addresses:
            with naming(address):
                connections[address] = stack.enter_context(Connection(address, directory.access, TIMEOUT_S))
        primaries = Primaries(connections, directory.command)
        pause_ms = 0
        positions, took_ms = primaries.ask_twice(pause_ms)
        if positions is None:
            pause_ms = min(math.ceil(1.5 * took_ms) + 1, PAUSE_LIMIT_MS)
            positions, _ = primaries.ask_twice(pause_ms)
    if positions is None:
        raise Failure(f"data or slots have changed during a pause of {pause_ms} ms")
    check_coverage(list(positions.values()))
    return Cut(positions, pause_ms)
