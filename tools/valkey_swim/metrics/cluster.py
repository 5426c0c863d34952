"""Discovers the servers of a cluster, and gathers their metrics."""
from __future__ import annotations

import concurrent.futures
import json
import sys
from typing import Any, Iterator, NamedTuple

from ..connection import Access, Connection
from ..errors import Failure
from ..topology import SLOTS, parse_shard
from .catalog import Sample
from .node import Node, read_node
from .regions import region_samples

NODES_AT_ONCE = 32
STATUS_WAIT_S = 1  # SWIM.STATUS waits this long for servers that do not answer.


class Shard(NamedTuple):
    id: str | None  # Servers before 9.1 do not include it in CLUSTER SHARDS.
    slots: int
    members: dict[str, str]  # It maps node ids to addresses.


def measure(entry: list[Any], tls: bool) -> Shard:
    """Converts an entry of CLUSTER SHARDS."""
    shard = parse_shard(entry, tls)
    return Shard(shard.id, sum(last - first + 1 for first, last in shard.slot_ranges), shard.members)


def shards_of_standby(connection: Connection) -> list[Shard]:
    """A standby answers CLUSTER SHARDS with the servers of the cluster that it follows."""
    shards = json.loads(connection.ask("SWIM.STATUS", "JSON"))["shards"]
    return [Shard(shard["id"], shard["slot_count"], {node["id"]: node["address"] for node in shard["nodes"]}) for shard in shards]


class Scrape:
    """One round of questions. Each address that was asked is either in `nodes` or in `problems`."""

    def __init__(self, access: Access, timeout_s: float) -> None:
        self._access = access
        self._timeout_s = timeout_s
        self.nodes: dict[str, Node] = {}
        self.problems: dict[str, str] = {}

    def ask(self, addresses: list[str]) -> None:
        """Asks those servers that have not been asked yet, in parallel."""
        new = [address for address in addresses if address not in self.nodes and address not in self.problems]
        with concurrent.futures.ThreadPoolExecutor(NODES_AT_ONCE) as pool:
            futures = {address: pool.submit(self._read, address) for address in new}
        for address, future in futures.items():
            try:
                self.nodes[address] = future.result()
            except Failure as problem:
                self.problems[address] = str(problem)

    def shards(self) -> list[Shard]:
        """Asks the server that knows most about a healthy cluster. The list is empty if no server answers."""
        for address, node in self._best_informed_first():
            try:
                with Connection(address, self._access, self._timeout_s) as connection:
                    if node.is_standby:
                        return shards_of_standby(connection)
                    entries = connection.ask(node.cluster_command, "SHARDS")
                return [measure(entry, tls=self._access.tls is not None) for entry in entries]
            except Failure as problem:
                del self.nodes[address]
                self.problems[address] = str(problem)
        return []

    def regions(self) -> list[Sample]:
        """Asks nothing in a cluster without regions."""
        for address in [address for address, node in self._best_informed_first() if node.has_region]:
            try:
                with Connection(address, self._access, self._timeout_s + STATUS_WAIT_S) as connection:
                    return list(region_samples(json.loads(connection.ask("SWIM.STATUS", "JSON"))["shards"]))
            except Failure as problem:
                del self.nodes[address]
                self.problems[address] = str(problem)
        return []

    def _best_informed_first(self) -> list[tuple[str, Node]]:
        return sorted(self.nodes.items(), key=lambda item: (item[1].cluster_is_ok, item[1].known_nodes), reverse=True)

    def _read(self, address: str) -> Node:
        with Connection(address, self._access, self._timeout_s) as connection:
            return read_node(connection)


class Cluster:
    """Remembers the members between scrapes, so that a server that is down keeps its labels."""

    def __init__(self, seeds: list[str], only_seeds: bool, access: Access, timeout_s: float) -> None:
        self._seeds = seeds
        self._only_seeds = only_seeds
        self._access = access
        self._timeout_s = timeout_s
        self._addresses = seeds
        self._shard_by_node_id: dict[str, str] = {}
        self._logged_problems: dict[str, str] = {}

    def samples(self) -> Iterator[Sample]:
        scrape = Scrape(self._access, self._timeout_s)
        shards = self._discover(scrape)
        if shards and not any(node.is_standby for node in scrape.nodes.values()):
            yield Sample("unassigned_slots", {}, SLOTS - sum(shard.slots for shard in shards))
        shard_by_address = {address: node.shard for address, node in scrape.nodes.items()}
        for name, shard in self._with_names(shards, scrape):
            shard_by_address = dict.fromkeys(shard.members.values(), name) | shard_by_address
            yield Sample("shard_slots", {"shard": name}, shard.slots)
        yield from scrape.regions()
        for address in self._addresses:
            self._log_change(address, scrape.problems.get(address, ""))
            labels = {"shard": shard_by_address.get(address, ""), "node": address}
            node = scrape.nodes.get(address)
            yield Sample("up", labels, node is not None)
            if node:
                yield from (sample._replace(labels=labels | sample.labels) for sample in node.samples)

    def _discover(self, scrape: Scrape) -> list[Shard]:
        scrape.ask(self._addresses)
        if not scrape.nodes:
            scrape.ask(self._seeds)
        shards = scrape.shards()
        if shards and not self._only_seeds:
            self._addresses = [address for shard in shards for address in shard.members.values()]
            scrape.ask(self._addresses)
        return shards

    def _with_names(self, shards: list[Shard], scrape: Scrape) -> Iterator[tuple[str, Shard]]:
        """A shard without an id gets the one that its members report or have reported, or else the id of a member."""
        current = {node.id: node.shard for node in scrape.nodes.values()}
        self._shard_by_node_id |= current
        for shard in shards:
            reported = [ids[member] for ids in (current, self._shard_by_node_id) for member in shard.members if member in ids]
            if reported or not self._only_seeds:
                yield shard.id or (reported or list(shard.members))[0], shard

    def _log_change(self, address: str, problem: str) -> None:
        if self._logged_problems.get(address, "") != problem:
            print(f"{address} does not answer: {problem}" if problem else f"{address} answers again", file=sys.stderr, flush=True)
        self._logged_problems[address] = problem
