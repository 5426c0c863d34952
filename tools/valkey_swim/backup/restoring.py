"""Sends each key of a backup to the shard that owns it now."""
from __future__ import annotations

import collections

from ..progress import Progress
from .archive import SavedShard
from .scratch import Scratch
from .target import Primary, Target, slot_of


class Restore:
    def __init__(self, target: Target, expected_keys: int, progress: Progress) -> None:
        self.keys = 0
        self._target = target
        self._expected_keys = expected_keys
        self._progress = progress

    def copy(self, scratch: Scratch, shard: SavedShard) -> None:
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
