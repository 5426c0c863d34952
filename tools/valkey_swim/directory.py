"""Finds the primaries of a cluster or a set."""
from __future__ import annotations

import contextlib
from typing import Iterator

from .connection import Access, Connection
from .errors import Failure
from .topology import Shard, cluster_command, module_fields, parse_shard

TIMEOUT_S = 5


@contextlib.contextmanager
def naming(address: str) -> Iterator[None]:
    """Adds the address to the text of a failure."""
    try:
        yield
    except Failure as failure:
        raise type(failure)(f"{address}: {failure}") from failure


class Directory:
    """It remembers all members, so that it does not depend on the server that the operator has named."""

    def __init__(self, address: str, access: Access) -> None:
        self.access = access
        self._addresses = [address]
        self._node_ids: set[str] = set()
        with naming(address), Connection(address, access, TIMEOUT_S) as connection:
            self.command = cluster_command(module_fields(connection))
            if followed := connection.fields(self.command, "INFO").get("swim_follows"):
                raise Failure(f"this cluster follows another one ({followed}); name a server of that one")

    def shards(self) -> list[Shard]:
        """Each call asks another member first, because one that is cut off may have an old view."""
        while True:
            address = self._addresses.pop(0)
            try:
                with naming(address), Connection(address, self.access, TIMEOUT_S) as connection:
                    shards = [parse_shard(entry, self.access.tls is not None) for entry in connection.ask(self.command, "SHARDS")]
                    node_ids = {node for shard in shards for node in shard.members}
                    if self._node_ids and self._node_ids.isdisjoint(node_ids):  # It may have the address of a lost member.
                        raise Failure("it belongs to another cluster now")
            except Failure:
                if self._addresses:
                    continue
                self._addresses.append(address)
                raise
            self._node_ids |= node_ids
            members = [member for shard in shards for member in shard.members.values()]
            self._addresses = list(dict.fromkeys([*self._addresses, *members, address]))
            return shards


def primaries_with_slots(shards: list[Shard]) -> dict[str, Shard]:
    """The result maps addresses to shards."""
    primaries = {}
    for shard in shards:
        if shard.slot_ranges and shard.primary is None:
            raise Failure(f"the shard with slot {shard.slot_ranges[0][0]} has no primary")
        if shard.slot_ranges and shard.primary:
            primaries[shard.primary] = shard
    if not primaries:
        raise Failure("no server has any slots yet")
    return primaries
