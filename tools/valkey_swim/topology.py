"""Reads what a server says about the shards and nodes of its cluster."""
from __future__ import annotations

from typing import Any, Iterable, NamedTuple

from .connection import Connection, pairs
from .errors import Failure

SLOTS = 16384


class NodeLine(NamedTuple):
    """A line of CLUSTER NODES."""

    id: str
    endpoint: str
    flags: list[str]
    primary_id: str  # A primary has "-" here.
    link: list[str]  # These are the times of the last ping and pong, the epoch, and the state of the link.
    slots: list[str]

    @property
    def address(self) -> str:
        return self.endpoint.partition("@")[0]

    @property
    def slot_ranges(self) -> list[tuple[int, int]]:
        """Slots that are being migrated key by key are listed once more in brackets, which this leaves out."""
        ranges = [slots.split("-") for slots in self.slots if not slots.startswith("[")]
        return [(int(bounds[0]), int(bounds[-1])) for bounds in ranges]


def parse_nodes(text: str) -> list[NodeLine]:
    """Leaves out nodes that have no address or have not completed their handshake."""
    lines = [line.split() for line in text.splitlines()]
    nodes = [NodeLine(words[0], words[1], words[2].split(","), words[3], words[4:8], words[8:])
             for words in lines if len(words) >= 8]
    return [node for node in nodes if not {"noaddr", "handshake"} & set(node.flags)]


def slots_in(ranges: Iterable[Iterable[int]]) -> frozenset[int]:
    return frozenset(slot for first, last in ranges for slot in range(first, last + 1))


class Shard(NamedTuple):
    id: str | None  # Servers before 9.1 do not include it in CLUSTER SHARDS.
    slot_ranges: list[tuple[int, int]]
    members: dict[str, str]  # It maps node ids to addresses.
    primary: str | None  # This is its address. A primary that has failed does not count.


def parse_shard(entry: list[Any], tls: bool) -> Shard:
    """Converts an entry of CLUSTER SHARDS."""
    shard = pairs(entry)
    preferred_port, other_port = ("tls-port", "port") if tls else ("port", "tls-port")
    members, primary = {}, None
    for node in map(pairs, shard["nodes"]):
        host = node["endpoint"] if node["endpoint"] not in (None, "", "?") else node["ip"]
        members[node["id"]] = f"{host}:{node.get(preferred_port) or node.get(other_port)}"
        if node["role"] == "master" and node["health"] != "fail":
            primary = members[node["id"]]
    return Shard(shard.get("id"), list(zip(shard["slots"][::2], shard["slots"][1::2])), members, primary)


def module_fields(connection: Connection) -> dict[str, str]:
    """Returns INFO swim."""
    fields = connection.fields("INFO", "swim")
    if not fields:
        if "sentinel_masters" in connection.fields("INFO", "sentinel"):
            raise Failure("this is a Sentinel port; name the port at which a server answers data commands")
        raise Failure("the server runs without the module valkey-swim")
    return fields


def cluster_command(fields: dict[str, str]) -> str:
    """In a set, the CLUSTER command has another name. The fields are those of INFO swim."""
    return "SWIM.CLUSTER" if fields.get("swim_slots") == "no" else "CLUSTER"
