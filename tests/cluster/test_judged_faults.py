#!/usr/bin/python3
"""Dozens of clients use the same registers, counters, queues, accounts and streams, with confirmed writes, while servers are
killed, stopped, cut off and run out of disk, and slots, primaries and replicas move. Then judge.py says whether any order of
events explains what they saw.

  --minutes N   (default 2)     --seed N   the same draws again     names of faults and orders (judge_faults.py): only those
"""
import pathlib
import pickle
import random
import shutil
import sys
import tempfile
import time
import traceback
from collections import Counter
from datetime import datetime

import pytest

import judge_faults
from harness import VERSION, Skipped, check, end_servers, main, say
from history import wall_clock_offset
from judge import JUDGES, counted
from judge_clients import KINDS, Crowd, Worker
from network import COMPANION, CROWD, OPERATOR
from rounds import SEED, option

pytestmark = [pytest.mark.module_only("native cluster mode has no confirmed writes"), pytest.mark.namespaces, pytest.mark.busy]

MINUTES = option("minutes", 2)
CLIENTS = 30
OF_EACH_KIND = 3
ROUNDS_OF_A_CLUSTER, FAULTS_OF_A_ROUND = 6, 3
KNOWN = {f.__name__: f for f in (*judge_faults.FAULTS, *judge_faults.ORDERS)}
CHOSEN = [KNOWN[word] for word in sys.argv if word in KNOWN]
sys.argv = [word for word in sys.argv if word not in KNOWN]
FAULTS = [f for f in judge_faults.FAULTS if f in CHOSEN] or judge_faults.FAULTS
CHOSEN_ORDERS = [f for f in judge_faults.ORDERS if f in CHOSEN]
ORDERS = CHOSEN_ORDERS or ([None] if CHOSEN else [None, *judge_faults.ORDERS])


def clock(moment):
    """As in the servers' logs."""
    return datetime.fromtimestamp(wall_clock_offset() + moment).strftime("%H:%M:%S.%f")[:-3]


def line_of(o, about):
    """Of a long result what stands around `about`."""
    when, where, result = f"{clock(o.sent)} to {clock(o.replied)[6:]}", "{}:{}".format(*o.server), str(o.result)
    if len(result) > 200:
        at = max(0, result.find(about) - 60)
        result = f"... {result[at:][:160]} ..."
    return f"   {when} client {o.client} at {where}: {o.kind} {o.value or ''} -> {o.outcome} {result}"


def told(finding, subject, events):
    """The finding's operations among the faults around them."""
    lines = [(o.sent, line_of(o, finding.what.split()[0])) for o in finding.operations]
    since, until = min(o.sent for o in finding.operations) - 2, max(o.replied for o in finding.operations) + 1
    lines += [(at, f"   {clock(at)} -- {text}") for at, text in events if since < at < until]
    return "\n".join([f"{subject.key}: {finding.rule}, {finding.what}", *[line for _, line in sorted(lines)[:60]]])


class Play:
    """One cluster, for some rounds."""

    def __init__(self, seed):
        self.seed, self.rng = seed, random.Random(seed)
        self.scene = judge_faults.Scene(self.rng)
        self.faults, self.number, self.findings = [], 0, []

    def round(self):
        self.number += 1
        slots = self.rng.sample(range(16384), OF_EACH_KIND * len(KINDS))
        subjects = [kind(f"{self.seed}.{self.number}", slot) for kind, slot in zip(KINDS * OF_EACH_KIND, slots)]
        addresses = self.scene.network.addresses
        last = Worker(0, addresses, OPERATOR, random.Random(0), "confirmed-writes")
        for subject in subjects:
            subject.prepare(last)
        sources = (CROWD, COMPANION, OPERATOR)
        seeds = [self.rng.random() for _ in range(CLIENTS)]
        crowd = Crowd(subjects, [Worker(n, addresses, sources[n % 3], random.Random(s)) for n, s in enumerate(seeds, 1)])
        crowd.start()
        try:
            for _ in range(FAULTS_OF_A_ROUND):
                self.fault(slots)
        finally:
            crowd.stop()
        for failure in crowd.failures:
            raise failure
        last.timeout_s = 10
        for subject in subjects:
            subject.finish(last)
        last.close()
        self.judge(subjects)
        for primary, _, _ in self.scene.network.shards():
            primary.ask("FLUSHALL")

    def fault(self, slots):
        self.faults = self.faults or self.rng.sample(FAULTS, len(FAULTS))  # each as often as the others
        fault, order = self.faults.pop(), self.rng.choice(ORDERS)
        order = order and fault not in judge_faults.ALONE and judge_faults.Order(order, self.scene, slots)
        say(f"{fault.__name__}, {order.what.__name__ if order else 'no order'}")
        if order:
            order.start()
            self.scene.nap(0, 1)
        try:
            fault(self.scene)
            self.scene.heal()
        finally:
            if order:
                order.over.set()
        if order:
            order.finish()
        self.scene.wait_whole()

    def judge(self, subjects):
        outcomes = dict(Counter(o.outcome for subject in subjects for o in subject.operations))
        say(f"round {self.number} of seed {self.seed}: {outcomes}")
        found = [(subject, finding) for subject in subjects for finding in JUDGES[subject.kind](subject.operations)]
        if not found:
            return
        kept = self.keep(subjects)
        for subject, finding in sorted(found, key=lambda f: len(f[1].operations))[:10]:
            say("FOUND " + told(finding, subject, self.scene.told))
        say(f"{len(found)} findings; logs and operations are in {kept}")
        self.findings += [(subject.kind, finding) for subject, finding in found]

    def keep(self, subjects=()):
        """The servers' logs, and everything that clients saw."""
        folder = pathlib.Path(tempfile.gettempdir()) / f"vswim-judge-{VERSION}-{self.seed}-{self.number}"
        folder.mkdir(exist_ok=True)
        for server in self.scene.network:
            shutil.copy(server.log_path, folder / f"{server.name}-{server.host}.log")
        (folder / "faults.txt").write_text("".join(f"{clock(at)} {text}\n" for at, text in self.scene.told))
        with open(folder / "operations.pickle", "wb") as file:
            pickle.dump({subject.key: [tuple(o) for o in subject.operations] for subject in subjects}, file)
        return folder


def test_judged_faults():
    findings, broken, rounds, end = [], [], 0, time.monotonic() + 60 * MINUTES
    seed = SEED
    while time.monotonic() < end:
        play = Play(seed)
        try:
            play.scene.start()
            while play.number < ROUNDS_OF_A_CLUSTER and (time.monotonic() < end or not rounds):
                play.round()
                rounds += 1
        except Skipped:
            raise
        except Exception as problem:  # noqa: BLE001 - a long run goes on with another cluster
            traceback.print_exc(file=sys.stdout)
            broken.append(f"seed {seed}, round {play.number}: {problem!r}; logs are in {play.keep()}")
            say(broken[-1])
        play.scene.end()
        end_servers()  # their logs are kept where something was wrong
        findings += play.findings
        seed += 1
    say(f"{rounds} rounds from seed {SEED} on, findings: {counted(findings)}, broken off: {len(broken)}")
    check(not findings and not broken, f"{counted(findings)}\n" + "\n".join(broken))


if __name__ == "__main__":
    main()
