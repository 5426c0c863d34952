"""The instructions that a server's main thread runs for a load, counted by valgrind's callgrind.

Callgrind writes down and clears the counters of the main thread whenever the server begins an ECHO, so two of those enclose
exactly one slice of the load. What the kernel does for the server is not counted. Most counts repeat within one or two
percent. On an overloaded machine, a slice can last so long that none is free of timers, and a count is then too high.
"""
import argparse
import pathlib
import re
import shutil

import lockstep

# The servers are started through other programs, which callgrind has to follow.
CALLGRIND = [
    "valgrind", "--quiet", "--tool=callgrind", "--trace-children=yes", "--vgdb=no", "--separate-threads=yes",
    "--dump-before=echoCommand", "--dump-line=no",
]  # fmt: skip
# Timers run as rarely as they can, and the lease outlasts the slowness of valgrind, which cannot start the keeper.
CONFIG = {"hz": 1, "swim.lease-ttl-ms": 60000, "swim.keeper": "no"}
TURNS = {1: 16, 16: 1}  # of a slice, for each pipeline
SLICES = 4
ECHO = [(b"*2\r\n$4\r\nECHO\r\n$0\r\n\r\n", b"$0\r\n\r\n")]
READONLY = [(b"*1\r\n$8\r\nREADONLY\r\n", b"+OK\r\n")]


def require_valgrind(options: argparse.ArgumentParser) -> None:
    if not shutil.which("valgrind"):
        options.error("counting instructions needs valgrind (apt-get install valgrind)")


def take_count(folder: pathlib.Path) -> int:
    """Reads and removes what callgrind has just written about the main thread."""
    dumps = list(folder.glob("callgrind.out.*.*-01"))
    if len(dumps) != 1:
        raise RuntimeError(f"callgrind wrote {len(dumps)} files instead of one; does the server export echoCommand?")
    (total,) = re.findall(rb"^totals: (\d+)", dumps[0].read_bytes(), re.M)
    dumps[0].unlink()
    return int(total)


def of_a_turn(
    address: tuple[str, int], pid: int, folder: pathlib.Path, batches: list[tuple[bytes, bytes]], turns: int,
    readonly: bool = False,
) -> float:
    """The average in the cheapest slice: a timer, or a turn that the scheduler has split, can only add instructions."""
    with lockstep.connected(address, pid, len(batches)) as connections:

        def count(length: int) -> int:
            lockstep.drive(connections, batches, length)
            lockstep.drive(connections[:1], ECHO, 1)
            return take_count(folder)

        if readonly:
            lockstep.drive(connections, READONLY * len(connections), 1)
        count(turns)  # This warms up, and discards what came before.
        loaded = min(count(turns) for _ in range(SLICES))
        echo_alone = min(count(0) for _ in range(2))
    return (loaded - echo_alone) / turns
