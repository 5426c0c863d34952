"""Reads the shape of a cluster: its shards, their servers, and the settings that decide where the data goes."""
from __future__ import annotations

import collections
import json
from typing import Any, NamedTuple

from ..connection import Connection, pairs
from ..directory import TIMEOUT_S, Directory, naming, primaries_with_slots
from ..topology import parse_nodes


class Server(NamedTuple):
    id: str
    address: str
    hostname: str
    answers: bool
    is_arbiter: bool
    is_draining: bool
    may_be_primary: bool
    keys: int
    has_copy: bool  # It is a primary that serves, or a replica that is in sync.
    has_own_hostname: bool
    has_failed: bool
    region: str = ""

    @property
    def name(self) -> str:
        return self.hostname if self.has_own_hostname else self.address


class Shard(NamedTuple):
    slots: int
    primary: Server | None
    servers: list[Server]
    voters: list[str]  # These are node ids.
    moves: list[dict[str, Any]]  # They have the fields of SWIM.STATUS JSON.


class Survey(NamedTuple):
    shards: list[Shard]  # Only those with slots are listed.
    servers: list[Server]  # Spares that have ended are left out if they were drained or have been replaced.
    settings: dict[str, str]  # They are those of one primary.
    warnings: list[str]
    spares: list[Server]  # Each is the only member and the only voter of a shard without slots.

    @property
    def is_set(self) -> bool:
        return self.settings["swim.slots"] == "no"

    @property
    def rebalances(self) -> bool:
        return not self.is_set and self.settings["swim.rebalance"] == "yes" and self.settings["swim.shards"] != "0"

    @property
    def servers_per_shard(self) -> int:
        return 1 + int(self.settings["swim.replicas"])

    @property
    def copies_needed(self) -> int:
        """A draining server stays in its shard until this many others have the data."""
        names = ["min-replicas-to-write", "swim.min-sync-replicas"]
        return max(self.servers_per_shard, *(1 + int(self.settings[name]) for name in names))

    @property
    def candidates_needed(self) -> int:
        """This many of those must be allowed to become the primary, because no others confirm writes."""
        return 1 + int(self.settings["swim.min-sync-replicas"])

    def without(self, servers: list[Server]) -> Survey:
        shards = [shard._replace(servers=[one for one in shard.servers if one not in servers]) for shard in self.shards]
        return self._replace(shards=shards, servers=[one for one in self.servers if one not in servers])


def read_settings(connection: Connection) -> dict[str, str]:
    return pairs(connection.ask("CONFIG", "GET", "swim.*", "min-replicas-to-write"))


def parse_shard(shard: dict[str, Any], addresses: dict[str, str], own_hostnames: set[str]) -> Shard:
    servers = [
        Server(node["id"], addresses.get(node["id"], node["address"]), node.get("hostname", ""), node["answers"],
               node.get("arbiter", False), node.get("draining", False), not node.get("no_failover"), node.get("keys", 0),
               node.get("serves") or node.get("in_sync", False), node.get("hostname") in own_hostnames,
               node["health"] == "failed" and not node["answers"], node.get("region", ""))
        for node in shard["nodes"]
    ]
    voters = [voter["id"] for voter in shard["voters"] if voter["role"] != "learner"]
    return Shard(shard["slot_count"], servers[0] if shard["primary"] else None, servers, voters, shard["moves"])


def slot_map_at(address: str, directory: Directory) -> dict[str, list[tuple[int, int]]]:
    with naming(address), Connection(address, directory.access, TIMEOUT_S) as connection:
        return {node.id: node.slot_ranges for node in parse_nodes(connection.ask(directory.command, "NODES")) if node.slot_ranges}


def disagreement(survey: Survey, directory: Directory) -> str:
    """A survey is the view of one primary. Until gossip has reached the other servers, they may redirect to a drained one."""
    first, *others = survey.servers
    expected = slot_map_at(first.address, directory)
    differing = next((server for server in others if slot_map_at(server.address, directory) != expected), None)
    return f"Waiting for {first.name} and {differing.name} to agree on who serves the slots" if differing else ""


def take_survey(directory: Directory) -> Survey:
    listed = directory.shards()
    address = next(iter(primaries_with_slots(listed)))
    with naming(address), Connection(address, directory.access, TIMEOUT_S) as connection:
        status = json.loads(connection.ask("SWIM.STATUS", "JSON"))
        settings = read_settings(connection)
    addresses = {node: member for shard in listed for node, member in shard.members.items()}
    hostnames = collections.Counter(node.get("hostname") for shard in status["shards"] for node in shard["nodes"])
    own_hostnames = {name for name, count in hostnames.items() if name and count == 1}
    shards = [parse_shard(shard, addresses, own_hostnames) for shard in status["shards"]]
    running = {server.hostname or server.address for shard in shards for server in shard.servers if server.answers}

    def is_gone(server: Server) -> bool:
        is_replaced = server.has_failed and (server.hostname or server.address) in running
        return is_replaced or (server.is_draining and not server.answers)

    servers = [server for shard in shards for server in shard.servers if shard.slots or not is_gone(server)]
    spares = [shard.servers[0] for shard in shards if not shard.slots and len(shard.servers) == len(shard.voters) == 1]
    return Survey([shard for shard in shards if shard.slots], servers, settings, status["warnings"], spares)
