#!/usr/bin/python3
"""Backups during kills, failovers and reshards are never torn. One client writes a number to three slots in turn, and each
backup is restored to see whether it has a write without the one before it.
Environment: VSWIM_BACKUPS, how many (default 12); VSWIM_SEED."""
import concurrent.futures
import itertools
import os
import random
import re
import shutil
import statistics
import sys
import threading

import pytest

from backups import NO_DELAY, restore, run, single_server
from clusters import Cluster, survives_a_loss
from expect import ROOT, check, equal, say, wait_until
from harness import main
from processes import new_folder
from resp import RespError, tag_of
from slot_mover import SlotMover
from test_migrate_slots import FINAL, migrate, migrations
from writer import ClusterClient

sys.path.append(str(ROOT / "tools"))
from valkey_swim.backup.cut import Primaries  # noqa: E402
from valkey_swim.connection import Access, Connection  # noqa: E402

pytestmark = pytest.mark.module_only("the tool needs the module")

BACKUPS, SEED = int(os.environ.get("VSWIM_BACKUPS", "12")), int(os.environ.get("VSWIM_SEED", "1"))
SLOTS, OTHER_KEYS = (1000, 7000, 15000), 300
CHAIN = [f"{{{tag_of(slot)}}}chain" for slot in SLOTS]


class Chain:
    def __init__(self, cluster):
        self.client, self.confirmed = ClusterClient(cluster.addresses, timeout_s=10), 0
        for key in CHAIN:
            self.write(key, "MSET", key, 0, *(word for number in range(OTHER_KEYS) for word in (f"{key}{number}", number)))

    def write(self, key, *command):
        def attempt():
            try:
                return self.client.call(key, *command)
            except RespError as error:
                if not (redirect := re.fullmatch(r"ASK \d+ (.*):(\d+)", str(error))):
                    raise
                return self.client.connection((redirect[1], int(redirect[2]))).pipeline([["ASKING"], command])[-1]

        wait_until(lambda: attempt() == "OK", f"{key} is written", 60, every_s=0.005)

    def run(self, stopping):
        while not stopping.is_set():
            for key in CHAIN:
                self.write(key, "SET", key, self.confirmed + 1)
            self.confirmed += 1


def disturb(cluster, stopping):
    rng = random.Random(SEED)
    mover = SlotMover(lambda primary: (primary.address, primary.id()))
    while not stopping.wait(rng.random()):
        slot = rng.choice(SLOTS)
        primary, (replica,), _ = next(shard for shard in cluster.shards() if slot in shard[2])
        other = rng.choice([shard[0] for shard in cluster.shards() if shard[0] is not primary])
        action = rng.choice(("kill", "failover", "whole slot", "key by key"))
        if action == "kill":
            primary.kill()
            primary.start()
        elif action == "failover":
            replica.call("CLUSTER", "FAILOVER")
        elif action == "whole slot":
            migrate(primary, other, (slot, slot))
            wait_until(lambda: all(migration["state"] in FINAL for migration in migrations(primary)), "the slot has moved", 60)
        else:
            mover.move(slot, primary, other, stop=lambda: cluster.running() != cluster[:])
        if action in ("kill", "failover"):
            wait_until(lambda: replica.role() == "master" and survives_a_loss(replica), f"{replica} has taken over", 60)
        equal(cluster.running(), cluster[:], "the servers that run")
        cluster.wait_ok()


def back_up_and_check(cluster, chain, reader, stopping):
    """Returns the pauses of the backups that have succeeded, and the errors of the others."""
    pauses, failures = [], []
    try:
        for server in itertools.islice(itertools.cycle(cluster), BACKUPS):
            folder, before = new_folder(), chain.confirmed
            if (done := run("backup", server, folder, stopping=stopping)).returncode != 0:
                failures.append(done.stderr)
                continue
            pauses.append(int(re.search(r"paused for (\d+) ms", done.stdout)[1]))
            restore(reader, folder, "--replace")
            first, second, third = values = list(map(int, reader.call("MGET", *CHAIN)))
            check(first >= second >= third >= max(first - 1, before), f"{folder} has {values}, after {before} was confirmed")
            equal(reader.call("DBSIZE"), len(CHAIN) * (OTHER_KEYS + 1), f"the keys in {folder}")
            shutil.rmtree(folder)
    finally:
        stopping.set()
    return pauses, failures


def test_no_backup_is_torn():
    cluster, reader = Cluster(6, config=NO_DELAY | {"swim.min-sync-replicas": 1}).start(), single_server()
    cluster.create(replicas=1)
    chain, stopping = Chain(cluster), threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writing, checking = pool.submit(chain.run, stopping), pool.submit(back_up_and_check, cluster, chain, reader, stopping)
        try:
            disturb(cluster, stopping)  # Servers end with the thread that has started them.
        finally:
            stopping.set()
    pauses, failures = checking.result()
    writing.result()
    needed = [pause for pause in pauses if pause]
    say(f"{len(pauses)} backups; {len(needed)} needed a pause, of {statistics.median(needed or [0])} ms in the median")
    say(f"{len(failures)} failed: {failures}")
    check(len(failures) <= BACKUPS // 4, "a backup fails only if the server that it names has just been killed")


def test_a_write_between_the_two_rounds_spoils_the_cut():
    """A pause may end too early, so the cut must not rely on it."""
    cluster = Cluster(2).start()
    cluster.create_small(cluster[:], [])
    cluster[0].connect().send(["PSYNC", "?", "-1"])  # A primary counts its writes only once it has had a replica.

    class Disturbed(Primaries):
        def ask_all(self, commands):
            cluster[0].call("INCR", "{b}counter")
            return super().ask_all(commands)

    connections = {str(server): Connection(f"{server.host}:{server.port}", Access(), 30) for server in cluster}
    wait_until(lambda: Primaries(connections, "CLUSTER").ask_twice(0)[0], "a cut of the quiet cluster")
    equal(Disturbed(connections, "CLUSTER").ask_twice(0)[0], None, "the positions")


if __name__ == "__main__":
    main()
