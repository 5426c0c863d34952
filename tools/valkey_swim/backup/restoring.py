"""Restores a backup: it checks everything that it can, and only then sends each key to the shard that owns it now."""
from __future__ import annotations

import collections
import dataclasses
import pathlib

from ..errors import Failure
from .archive import Manifest, SavedShard, ranges_of
from .progress import Progress, size_text
from .scratch import Program, Scratch, loaded
from .target import Primary, Target, slot_of


@dataclasses.dataclass
class Contents:
    """The figures include the keys that were on their way to another shard, which are in two dumps."""

    keys: int = 0
    memory: int = 0
    databases: set[int] = dataclasses.field(default_factory=set)
    modules: set[str] = dataclasses.field(default_factory=set)  # The private server has loaded these.
    version: str = ""  # It has this version.


def release(version: str) -> tuple[int, int]:
    major, minor = version.split(".")[:2]
    return int(major), int(minor)


def inspect(program: Program, folder: pathlib.Path, manifest: Manifest, progress: Progress) -> Contents:
    """Loads every shard once, which shows that it can be loaded."""
    contents = Contents()
    for shard in manifest.shards:
        with loaded(program, folder, shard, progress) as scratch:
            counts, info = scratch.key_counts(), scratch.info("server", "memory")
            contents.keys += sum(counts.values())
            contents.memory += int(info["used_memory_dataset"])
            contents.databases |= counts.keys()
            contents.modules = scratch.modules() - {"lua"}
            contents.version = info.get("valkey_version") or info["redis_version"]
    return contents


def check_emptiness(target: Target) -> None:
    for primary in target.primaries:
        if primary.has_keys():
            raise Failure(f"{primary.address} has keys. With --replace, all keys and functions of the target are deleted first")


def check_fit(target: Target, manifest: Manifest, contents: Contents) -> None:
    if unserved := frozenset().union(*(shard.slots for shard in manifest.shards)) - target.owners.keys():
        raise Failure("no server of the target owns slots {} to {}".format(*ranges_of(unserved)[0]))
    if target.is_cluster and contents.databases - {0}:
        raise Failure(f"the backup has keys in database {max(contents.databases)}, but a cluster has only database 0")
    for primary in target.primaries:
        # The encoding of values has changed only between major releases.
        if release(primary.info["valkey_version"])[0] < release(contents.version)[0]:
            raise Failure(f"{primary.address} runs Valkey {primary.info['valkey_version']}, which cannot read values from the "
                          f"local server {contents.version}. Name a server of the target's release with --server")
        if missing := contents.modules - primary.modules():
            raise Failure(f"{primary.address} lacks the module '{min(missing)}'")
        primary.select(max(contents.databases, default=0))
    limits = [int(primary.info["maxmemory"]) for primary in target.primaries]
    if all(limits) and sum(limits) < contents.memory:
        raise Failure(f"the backup needs about {size_text(contents.memory)}, but maxmemory allows only {size_text(sum(limits))}")


class Restore:
    def __init__(self, target: Target, expected_keys: int, progress: Progress) -> None:
        self.keys = 0
        self._target = target
        self._expected_keys = expected_keys
        self._progress = progress

    def copy(self, scratch: Scratch, shard: SavedShard) -> None:
        functions = scratch.functions()
        for primary in self._target.primaries:
            primary.add_functions(functions)
        for database in scratch.key_counts():
            for primary in self._target.primaries:
                primary.select(database)
            for keys in scratch.scan(database):
                self._copy_keys(scratch, shard, keys)

    def _copy_keys(self, scratch: Scratch, shard: SavedShard, keys: list[bytes]) -> None:
        """A dump may also have keys of slots that had left its shard, or had not arrived yet. Those are left out."""
        groups: dict[tuple[Primary, bool], list[bytes]] = collections.defaultdict(list)
        for key in keys:
            slot = slot_of(key)
            if slot in shard.slots or slot in shard.importing:
                groups[self._target.owners[slot], slot in shard.slots].append(key)
        for (primary, was_owner), group in groups.items():
            for count, commands in scratch.restore_commands(group, *(["REPLACE"] if was_owner else [])):
                self.keys += primary.restore(count, commands)
                self._progress.update(f"restored {self.keys} of about {self._expected_keys} keys")
