#!/usr/bin/python3
"""WATCH loops of real cluster clients count correctly through planned failovers (--failovers N) and a reshard.

A program of watch_loops/ gets a host, a port and a key. It increments the key with WATCH, GET, MULTI, SET and EXEC until its
folder has a file named `stop`. It prints `version NUMBER`, and then `ok`, `failed` (the watch) or `error TEXT` for each attempt.

Each loop has its own key. A library may follow a redirect without repeating the WATCH, so two loops on one key can overwrite each
other, as those of ioredis do on a native cluster.
"""
import collections
import pathlib
import shutil

import pytest

from expect import NODE_MODULES
from harness import HOST, Cluster, Skipped, check, equal, main, new_folder, say, wait_until
from processes import spawn
from resp import tag_of
from rounds import option
from test_migrate_slots import migrate, wait_ended
from test_stale_multi import PYTHON_REDIS
from test_watch import fail_over

FAILOVERS = option("failovers", 6)
SLOT = 0  # valkey-cli moves the lowest slots first.
TAG = "{" + tag_of(SLOT) + "}"
OTHER_KEYS = 2000  # They keep the slot half moved for a while.

PROGRAMS = pathlib.Path(__file__).resolve().with_name("watch_loops")
LIBRARIES = {"redis-py": ("/usr/bin/python3", "loop.py"), "ioredis": ("node", "loop.js"), "phpredis": ("php", "loop.php")}
FOLDERS = {"redis-py": PYTHON_REDIS / "redis", "ioredis": NODE_MODULES / "ioredis"}
CONFIGS = {"default": {}, "confirmed": {"swim.min-sync-replicas": 1}, "fallback": {"swim.server-transactions": "no"}}
CASES = [
    ("redis-py", "default"), ("ioredis", "confirmed"), ("phpredis", "default"),
    pytest.param("redis-py", "confirmed", marks=pytest.mark.release),
    pytest.param("redis-py", "fallback", marks=pytest.mark.release),
    pytest.param("ioredis", "default", marks=pytest.mark.release),
    pytest.param("phpredis", "confirmed", marks=pytest.mark.release),
]  # fmt: skip
# A native cluster gives these errors to the application, too (VSWIM_NATIVE=1): at any change, or only while a slot is half moved.
PHPREDIS_ERRORS = ("Error processing EXEC across the cluster", "Can't process MULTI sequence when cluster is resharding")
NATIVE_ERRORS = {"phpredis": PHPREDIS_ERRORS}
NATIVE_RESHARD_ERRORS = NATIVE_ERRORS | {"redis-py": ("MovedError(", "AskError(")}


class Loop:
    def __init__(self, library, server, key):
        interpreter, program = LIBRARIES[library]
        if not shutil.which(interpreter) or (library in FOLDERS and not FOLDERS[library].exists()):
            raise Skipped(f"no {library} (tools/setup)")
        self.key, self.folder = key, new_folder()
        paths = f"NODE_PATH={NODE_MODULES}", f"PYTHONPATH={PYTHON_REDIS}"
        command = ["env", *paths, interpreter, PROGRAMS / program, HOST, str(server.port), key]
        self.process = spawn(command, self.folder / "output", self.folder)

    def lines(self):
        return collections.Counter((self.folder / "output").read_text().splitlines())

    def wait_for_progress(self):
        before = self.lines()["ok"]
        wait_until(lambda: self.process.poll() is not None or self.lines()["ok"] > before + 5, f"{self.key} grows")
        check(self.process.poll() is None, f"the loop has ended: {self.lines()}")

    def check_errors(self, tolerated):
        expected = ("version ", "ok", "failed", *(f"error {text}" for text in tolerated))
        equal([line for line in self.lines() if not line.startswith(expected)], [], "errors")

    def stop(self):
        (self.folder / "stop").touch()
        wait_until(lambda: self.process.poll() is not None, "the loop ends")
        equal(self.process.returncode, 0, "the loop's exit code")


def reshard(source, target):
    chosen = "--cluster-from", source.id(), "--cluster-to", target.id(), "--cluster-slots", 1, "--cluster-yes"
    done = source.cli("--cluster", "reshard", f"{HOST}:{source.port}", *chosen)
    check(done.returncode == 0, done.stdout)


@pytest.mark.parametrize(("library", "config"), CASES)
def test_loops_count_through_failovers_and_a_reshard(library, config):
    # The spare replica confirms writes while the old primary becomes a replica.
    old, other, new, spare, others_replica = cluster = Cluster(5, config=CONFIGS[config]).start()
    cluster.create_small([old, other], [(new, old), (spare, old), (others_replica, other)])
    keys = [f"{TAG}{number}" for number in range(2 + OTHER_KEYS)]
    wait_until(lambda: old.call("MSET", *[word for key in keys for word in (key, 0)]), "the keys are written")
    loops = []

    def wait_for_progress():
        for loop in loops:
            loop.wait_for_progress()

    def wait_for_owner(server):
        wait_until(lambda: cluster.shard_of(SLOT)[0] is server, f"{server} has the slot")
        cluster.wait_ok()
        wait_for_progress()

    try:
        loops.extend(Loop(library, other, key) for key in keys[:2])
        wait_for_progress()
        for _ in range(FAILOVERS):
            fail_over(old, new)
            old, new = new, old
            wait_for_owner(old)
        wait_ended(old, migrate(old, other, (SLOT, SLOT)))
        wait_for_owner(other)
        for loop in loops:
            loop.check_errors(NATIVE_ERRORS.get(library, ()))
        reshard(other, old)
        wait_for_owner(old)
        for loop in loops:
            loop.stop()
    finally:
        for loop in loops:
            loop.process.kill()
            say(f"{library}, {loop.key}: {dict(loop.lines())}")
    for loop in loops:
        loop.check_errors(NATIVE_RESHARD_ERRORS.get(library, ()))
        equal(int(old.call("GET", loop.key)), loop.lines()["ok"], f"the counter {loop.key}")


if __name__ == "__main__":
    main()
