"""The files of a backup. docs/backups.md describes their format."""
from __future__ import annotations

import dataclasses
import hashlib
import itertools
import json
import os
import pathlib
import re
from typing import Any, Iterable

from ..errors import Failure
from ..progress import Progress
from ..topology import slots_in

FORMAT = 1
MANIFEST, CHECKSUMS = "manifest.json", "SHA256SUMS"


def ranges_of(slots: Iterable[int]) -> list[tuple[int, int]]:
    runs = ([slot for _, slot in run] for _, run in itertools.groupby(enumerate(sorted(slots)), lambda pair: pair[1] - pair[0]))
    return [(run[0], run[-1]) for run in runs]


@dataclasses.dataclass(frozen=True)
class SavedShard:
    dump: str  # This file is an RDB file.
    writes: str  # This one has the commands from the dump until the moment of the backup.
    server: str
    version: str
    slots: frozenset[int]
    importing: frozenset[int]  # These slots were moving here key by key. Their owner's copy of a key has precedence.


@dataclasses.dataclass(frozen=True)
class Manifest:
    time: str
    shards: list[SavedShard]

    def files(self) -> list[str]:
        return [name for shard in self.shards for name in (shard.dump, shard.writes)]


def checksum(path: pathlib.Path, progress: Progress) -> str:
    digest = hashlib.sha256()
    with path.open("rb") as file:
        while block := file.read(2**20):
            digest.update(block)
            progress.update(f"computing the checksum of {path.name}")
    return digest.hexdigest()


def flush_to_disk(path: pathlib.Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def seal(folder: pathlib.Path, manifest: Manifest, progress: Progress) -> None:
    """The file with the checksums appears last, so a backup that has it is complete."""
    content = {"format": FORMAT, **dataclasses.asdict(manifest)}
    (folder / MANIFEST).write_text(json.dumps(content, default=ranges_of) + "\n")
    names = [*manifest.files(), MANIFEST]
    draft = folder / f"{CHECKSUMS}.new"
    draft.write_text("".join(f"{checksum(folder / name, progress)}  {name}\n" for name in names))
    for name in (*names, draft.name):
        flush_to_disk(folder / name)
    draft.rename(folder / CHECKSUMS)
    flush_to_disk(folder)


def parse_manifest(content: Any) -> Manifest:
    if content["format"] != FORMAT:
        raise Failure(f"the backup has format {content['format']}, which needs a newer release of this tool")
    shards = [
        SavedShard(shard["dump"], shard["writes"], shard["server"], shard["version"], slots_in(shard["slots"]),
                   slots_in(shard["importing"]))
        for shard in content["shards"]
    ]
    return Manifest(content["time"], shards)


def open_verified(folder: pathlib.Path, progress: Progress) -> Manifest:
    """Raises a Failure unless every file of the backup is there, and is unchanged."""
    if not folder.is_dir():
        raise Failure(f"{folder} is not a folder")
    if not (folder / CHECKSUMS).exists():
        raise Failure(f"{folder} is not a complete backup: it has no file {CHECKSUMS}")
    lines = re.findall(r"([0-9a-f]{64}) [ *]([\w.-]+)", (folder / CHECKSUMS).read_text(errors="replace"))
    expected = {name: digest for digest, name in lines}

    def verify(name: str) -> None:
        if name not in expected:
            raise Failure(f"the backup is damaged: {CHECKSUMS} does not list {name}")
        if not (folder / name).is_file():
            raise Failure(f"the backup is incomplete: {name} is missing")
        if checksum(folder / name, progress) != expected[name]:
            raise Failure(f"the backup is damaged: {name} does not match its checksum")

    verify(MANIFEST)
    try:
        manifest = parse_manifest(json.loads((folder / MANIFEST).read_bytes()))
    except (ValueError, KeyError, TypeError) as error:
        raise Failure(f"the backup is damaged: {MANIFEST} cannot be read ({error!r})") from error
    for name in manifest.files():
        verify(name)
    return manifest
