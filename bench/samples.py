"""Where threads spend their time, by the samples of perf (Debian's package linux-perf)."""
import argparse
import collections
import contextlib
import pathlib
import shutil
import signal
import subprocess
import tempfile
from typing import ContextManager, Iterator

Shares = dict[tuple[str, str], float]  # of (whose code, function); their sum is 1
OWNERS = "server", "libraries", "kernel", "module"


def require_perf(options: argparse.ArgumentParser) -> None:
    if not shutil.which("perf"):
        options.error("perf is not installed: it is in Debian's package linux-perf")


def owner(library: str) -> str:
    if library.startswith("[kernel"):
        return "kernel"
    if library.startswith("libvalkey_swim"):
        return "module"
    return "server" if library.startswith(("valkey", "libvalkey")) else "libraries"


def read(path: pathlib.Path) -> Shares:
    text = subprocess.run(["perf", "script", "-i", path, "-F", "ip,sym,dso"], capture_output=True, text=True, check=True).stdout
    found: collections.Counter[tuple[str, str]] = collections.Counter()
    for line in text.splitlines():
        function, library = line.split(None, 1)[1].rsplit(" (", 1)
        found[owner(pathlib.Path(library[:-1]).name), function] += 1
    total = found.total()
    return {where: count / total for where, count in found.items()}


def by_owner(shares: Shares, whole: float) -> dict[str, float]:
    return {one: whole * sum(share for (whose, _), share in shares.items() if whose == one) for one in OWNERS}


def of_thread(thread: int) -> ContextManager[Shares]:
    return recorded(["-t", str(thread)])


def of_processes(processes: list[int]) -> ContextManager[Shares]:
    return recorded(["-p", ",".join(map(str, processes))])


@contextlib.contextmanager
def recorded(whom: list[str]) -> Iterator[Shares]:
    """The result is filled when the block ends."""
    shares: Shares = {}
    with tempfile.TemporaryDirectory() as folder:
        path = pathlib.Path(folder) / "samples"
        command = ["perf", "record", "-q", "-N", "-e", "cpu-clock", "-F", "10000", *whom, "-o", str(path)]
        # It obeys when it has begun.
        with subprocess.Popen([*command, "--control", "fd:0,1"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as perf:
            assert perf.stdin and perf.stdout
            try:
                perf.stdin.write(b"enable\n")
                perf.stdin.flush()
                if not perf.stdout.readline():
                    raise OSError("perf cannot watch the server")
                yield shares
            finally:
                perf.send_signal(signal.SIGINT)
                perf.wait()
        shares.update(read(path))
