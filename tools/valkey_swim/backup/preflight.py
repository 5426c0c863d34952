"""Finds out, before anything is deleted or written, whether a backup can be restored into a target."""
from __future__ import annotations

import dataclasses
import pathlib

from ..errors import Failure
from ..functions import Library
from ..progress import Progress, size_text
from .archive import Manifest, SavedShard, ranges_of
from .scratch import Program, loaded
from .target import Primary, Target


@dataclasses.dataclass
class Contents:
    """The figures include the keys that were on their way to another shard, which are in two dumps."""

    keys: int = 0
    memory: int = 0
    largest: tuple[int, bytes] = (0, b"")  # This is the size of the largest value, and its key.
    databases: set[int] = dataclasses.field(default_factory=set)
    libraries: list[Library] = dataclasses.field(default_factory=list)
    modules: set[str] = dataclasses.field(default_factory=set)  # The private server has loaded these.
    version: str = ""  # It has this version.

    def add_libraries(self, libraries: list[Library], shard: SavedShard, progress: Progress) -> None:
        """Every shard of the target gets all libraries. Of two that conflict, it gets the first."""
        for library in libraries:
            rivals = list(filter(library.overlaps, self.libraries))
            if not rivals:
                self.libraries.append(library)
            elif rivals != [library]:
                progress.say(f"warning: the function library '{library.name}' of {shard.server} is left out, because it "
                             f"conflicts with the library '{rivals[0].name}' of another shard")

    def give_way_to(self, managed: list[Library], progress: Progress) -> None:
        for own in managed:
            for library in [library for library in self.libraries if library != own and library.overlaps(own)]:
                self.libraries.remove(library)
                progress.say(f"warning: the function library '{library.name}' is left out, because it conflicts with the library "
                             f"'{own.name}', which SWIM.ALL manages")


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
            contents.add_libraries(scratch.libraries(), shard, progress)
            for database in counts:
                for value in scratch.largest_values(database):
                    contents.largest = max(contents.largest, value)
                    progress.update(f"checking {shard.dump}")
    return contents


def major_release(version: str) -> int:
    return int(version.split(".")[0])


def check_emptiness(primary: Primary, contents: Contents) -> None:
    advice = "With --replace, all keys and functions of the target are deleted first"
    if primary.has_keys():
        raise Failure(f"{primary.address} has keys. {advice}")
    for own in primary.libraries():
        if any(library != own and library.overlaps(own) for library in contents.libraries):
            raise Failure(f"the function library '{own.name}' of {primary.address} conflicts with one of the backup. {advice}")


def check_servers(target: Target, contents: Contents) -> None:
    """A replica silently skips the values that it cannot read."""
    for server in target.servers:
        # The encoding of values has changed only between major releases.
        if major_release(server.version) < major_release(contents.version):
            raise Failure(f"{server.address} runs Valkey {server.version}, which cannot read values from the local server "
                          f"{contents.version}. Name a server of the target's oldest release with --server")
        if missing := contents.modules - server.modules:
            raise Failure(f"{server.address} lacks the module '{min(missing)}'")


def check_target(target: Target, manifest: Manifest, contents: Contents, replace: bool) -> None:
    if unserved := frozenset().union(*(shard.slots for shard in manifest.shards)) - target.owners.keys():
        raise Failure("no server of the target owns slots {} to {}".format(*ranges_of(unserved)[0]))
    if target.is_cluster and contents.databases - {0}:
        raise Failure(f"the backup has keys in database {max(contents.databases)}, but a cluster has only database 0")
    check_servers(target, contents)
    limits = [int(primary.info["maxmemory"]) for primary in target.primaries]
    if all(limits) and sum(limits) < contents.memory:
        raise Failure(f"the backup needs about {size_text(contents.memory)}, but maxmemory allows only {size_text(sum(limits))}")
    size, key = contents.largest
    for primary in target.primaries:
        if not replace:
            check_emptiness(primary, contents)
        primary.select(max(contents.databases, default=0))
        primary.rehearse(replace, bool(contents.libraries))
        for setting, limit in primary.size_limits().items():
            if size >= limit:
                raise Failure(f"the key {key.decode(errors='replace')!r} needs {size_text(size)}, which is more than "
                              f"{setting} allows at {primary.address}")
