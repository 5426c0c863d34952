"""Makes a backup. It receives a dump and the later writes from each primary, and then cuts all of them at one moment."""
from __future__ import annotations

import collections
import contextlib
import datetime
import itertools
import pathlib
import re
import signal
import time
from typing import Iterator

from ..directory import Directory, primaries_with_slots
from ..errors import ErrorReply, Failure
from ..progress import Progress, size_text
from ..topology import slots_in
from .archive import CHECKSUMS, MANIFEST, Manifest, SavedShard, seal
from .cut import Cut, MissingTargets, take_cut
from .stream import Stream

RETRY_S = 0.2
TRANSFERS_PER_SERVER = 3  # Each one makes a primary fork, so they are not repeated without end.
LASTING_ERROR = re.compile(r"NOAUTH|WRONGPASS|NOPERM|ERR unknown")


@contextlib.contextmanager
def uninterrupted() -> Iterator[None]:
    """Delays interrupts, so that none comes between creating a file and noting that it has to be removed."""
    caught: list[int] = []
    handlers = {number: signal.signal(number, lambda received, _: caught.append(received))
                for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)}
    try:
        yield
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)
        for received in caught:
            signal.raise_signal(received)


class Backup:
    """It gives up after `patience_s` without a cut. The time that dumps take to arrive does not count."""

    def __init__(self, directory: Directory, folder: pathlib.Path, patience_s: float, progress: Progress) -> None:
        self._directory = directory
        self._folder = folder
        self._patience_s = patience_s
        self._progress = progress
        self._streams: dict[str, Stream] = {}
        self._targets: set[str] = set()  # Slots are moving to the nodes with these ids.
        self._slots: frozenset[int] = frozenset()  # These have had an owner since the backup began.
        self._numbers = itertools.count(1)
        self._lost_transfers: collections.Counter[str] = collections.Counter()  # by address
        self._deadline = time.monotonic() + patience_s

    def make(self) -> tuple[Manifest, int]:
        """Also returns for how many milliseconds writes were paused. If it fails, it removes what it has written."""
        with contextlib.ExitStack() as on_failure:
            with uninterrupted():
                (self._folder / MANIFEST).touch(exist_ok=False)  # A second backup into this folder fails from now on.
                on_failure.callback(self._remove_files)
            cut, moment = self._cut_with_retries()
            manifest = Manifest(moment, [self._finish(self._streams[address], cut) for address in cut.positions])
            seal(self._folder, manifest, self._progress)
            on_failure.pop_all()
        return manifest, cut.pause_ms

    def _remove_files(self) -> None:
        for name in CHECKSUMS, f"{CHECKSUMS}.new", MANIFEST:
            (self._folder / name).unlink(missing_ok=True)
        for stream in self._streams.values():
            stream.discard()

    def _cut_with_retries(self) -> tuple[Cut, str]:
        while True:
            try:
                self._follow_primaries()
                self._wait_for_dumps()
                cut = take_cut(list(self._streams), self._directory)
                if lost := self._slots.difference(*(position.slots for position in cut.positions.values())):
                    raise Failure(f"slot {min(lost)} has lost its owner during the backup")
                moment = datetime.datetime.now(datetime.timezone.utc).isoformat(timespec="seconds")
                self._wait_for_writes(cut)
                return cut, moment
            except Failure as problem:
                if isinstance(problem, MissingTargets):
                    self._targets |= problem.ids
                is_lasting = isinstance(problem, ErrorReply) and LASTING_ERROR.search(str(problem))
                if is_lasting or self._has_used_up_transfers() or time.monotonic() > self._deadline:
                    raise
                self._progress.update(f"trying again: {problem}")
            time.sleep(RETRY_S)

    def _has_used_up_transfers(self) -> bool:
        return any(stream.error and stream.history and self._lost_transfers[address] + 1 >= TRANSFERS_PER_SERVER
                   for address, stream in self._streams.items())

    def _follow_primaries(self) -> None:
        """Only a shard whose primary has changed is transferred again."""
        shards = self._directory.shards()
        wanted = set(primaries_with_slots(shards))
        self._slots |= slots_in(span for shard in shards for span in shard.slot_ranges)
        wanted |= {shard.primary for shard in shards if shard.primary and not self._targets.isdisjoint(shard.members)}
        for address, stream in list(self._streams.items()):
            if stream.error or address not in wanted:
                self._streams.pop(address).discard()
                self._lost_transfers[address] += bool(stream.history)  # Without one, the server has refused and has not forked.
        for address in sorted(wanted - self._streams.keys()):
            stream = Stream(address, self._directory.access, self._folder / f"shard-{next(self._numbers)}")
            with uninterrupted():
                stream.start()
                self._streams[address] = stream

    def _wait_for_dumps(self) -> None:
        streams = self._streams.values()
        while waiting := [stream for stream in streams if not stream.has_dump]:
            raise_errors(waiting)
            size = size_text(sum(stream.received_bytes for stream in streams))
            self._progress.update(f"received {size}; {len(streams) - len(waiting)} of {len(streams)} dumps are complete")
            time.sleep(0.02)
            if any(stream.received_bytes and not stream.error for stream in waiting):
                self._deadline = time.monotonic() + self._patience_s
        raise_errors(list(streams))

    def _wait_for_writes(self, cut: Cut) -> None:
        for address, position in cut.positions.items():
            stream = self._streams[address]
            if stream.history != position.history:
                stream.error = Failure(f"{address} has restarted or has been a replica since its dump")
            while not stream.has_reached(position.offset) or stream.history != position.history:
                raise_errors([stream])
                if time.monotonic() > self._deadline:
                    raise Failure(f"{address}: its last writes have not arrived")
                self._progress.update(f"receiving the last writes of {address}")
                time.sleep(0.02)

    def _finish(self, stream: Stream, cut: Cut) -> SavedShard:
        position = cut.positions[stream.address]
        stream.end_at(position.offset)
        return SavedShard(stream.dump.name, stream.writes.name, stream.address, stream.version, position.slots,
                          position.importing)


def raise_errors(streams: list[Stream]) -> None:
    for stream in streams:
        if stream.error:
            raise stream.error
