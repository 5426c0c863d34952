"""What the migration fuzzer and the standby fuzzer share: their clients, the check for lost writes, and the command line.

Each fuzzer has a class for one run. It is made from a seed, and has `deployment`, `servers`, `writers`, `play()` and `history()`.
"""
import argparse
import contextlib
import itertools
import pathlib
import random
import tempfile
import threading
import time

from harness import LIMIT_FACTOR, end_servers, say
from lifecycle_operator import attempt, happens, is_primary
from resp import RespError

TAGS = ("b", "a")  # one in each half of the slots
STEPS_SHOWN = 40


class Writer(threading.Thread):
    """It sends its writes to one server, whatever that is at the time."""

    def __init__(self, server):
        super().__init__(daemon=True)
        self.server, self.acknowledged, self.ends = server, {}, threading.Event()  # The values are times.

    def run(self):
        numbers = itertools.count()
        while not self.ends.wait(0.05):
            with contextlib.suppress(OSError, RespError), contextlib.closing(self.server.connect(timeout_s=1)) as client:
                while not self.ends.wait(0.02):
                    number = next(numbers)
                    key = f"{{{TAGS[number % 2]}}}{self.server.port}:{number}"
                    if client.ask("SET", key, 1) == "OK":
                        self.acknowledged[key] = time.strftime("%T")


def acknowledged(writers):
    return {key: at for writer in writers for key, at in list(writer.acknowledged.items())}


def keys_of(servers):
    return set().union(*(attempt(server, "KEYS", "*") or () for server in servers))


def check_writes(written, servers):
    def lost():
        return set(written) - keys_of(filter(is_primary, servers))

    if not happens(lambda: not lost(), 20 * LIMIT_FACTOR):
        missing = sorted((written[key], key) for key in lost())
        raise AssertionError(f"{len(missing)} of {len(written)} writes are lost, from {missing[:1]} to {missing[-1:]}")


def run(kind, seed):
    """Returns the deployment, and a description of the finding if there is one."""
    played = kind(seed)
    try:
        played.play()
        return played.deployment, None
    except AssertionError as finding:
        kept = pathlib.Path(tempfile.mkdtemp(prefix="vswim-cutover-"))
        for server in played.servers:
            (kept / f"{server.name}-{server.port}.log").write_text(server.log())
        return played.deployment, "\n  ".join([str(finding), *played.history()[-STEPS_SHOWN:], f"The logs are in {kept}."])
    finally:
        for writer in played.writers:
            writer.ends.set()
        end_servers()


def main(kind, description):
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 30), help="the first seed; the default is random")
    parser.add_argument("--minutes", type=float, default=0, help="go on with further seeds for so long")
    options = parser.parse_args()
    end, failures = time.monotonic() + 60 * options.minutes, 0
    for seed in itertools.count(options.seed):
        deployment, finding = run(kind, seed)
        say(f"seed {seed}, {deployment}: {f'FOUND {finding}' if finding else 'ok'}")
        failures += bool(finding)
        if time.monotonic() >= end:
            say(f"{failures} of {seed - options.seed + 1} runs had a finding")
            return int(failures > 0)
