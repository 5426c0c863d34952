#!/usr/bin/python3
"""The commanding server, another follower or a native primary is killed after each step of a takeover. It ends on one side,
no slot ever has two owners, and no acknowledged write is lost. The steps are those of one shard, whose follower reaches its
primary through a gate that holds everything back at that step.

Each victim dies at one step, another one every day. VSWIM_ALL_DEATHS=1 runs the whole table; a row is chosen by its name."""
import contextlib
import datetime
import os
import select
import socket
import threading

import pytest

from expect import HOST, LIMIT_FACTOR
from harness import Cluster, Writer, check, equal, load_keys, main, missing_keys, say, wait_until
from processes import take_port
from resp import SLOTS, Client, tag_of
from test_follow import ON_DISK, command_takeover, follow, list_of, restart_with_module, wait_ready

pytestmark = pytest.mark.module_only("from a native cluster to the module")

KEYS = 200
FIRST_SLOTS = (0, SLOTS // 2)
VICTIMS = ("commander", "follower", "primary")
STEPS = {  # a word of the question to the primary, and whether that has carried it out
    "noted": (b"PAUSE", False),
    "paused": (b"PAUSE", True),
    "caught_up": (b"315360000000", False),
    "barred": (b"315360000000", True),
    "logged": (b"KILL", False),
    "closed": (b"KILL", True),
}


class Gate(threading.Thread):
    """A port that leads to a server's, and is open when that is."""

    def __init__(self, server, port):
        super().__init__(daemon=True)
        self.server, self.port = server, port
        self.step = None
        self.reached, self.released, self.ended = threading.Event(), threading.Event(), threading.Event()
        self.listener, self.others = None, {}

    def mirror(self):
        try:
            socket.create_connection(self.server.address).close()
        except OSError:
            if self.listener:
                self.listener.close()
            self.listener = None
        else:
            self.listener = self.listener or socket.create_server((HOST, self.port))

    def hold(self):
        self.step = None
        self.reached.set()
        self.released.wait()

    def carry(self, one, other):
        """False: the connection ends."""
        data = one.recv(65536)
        if not self.step or self.step[0] not in data or one.getsockname()[1] != self.port:
            other.sendall(data)
            return bool(data)
        done = self.step[1]
        if done:
            other.sendall(data)
            select.select([other], [], [])
        self.hold()
        self.mirror()
        if select.select([one], [], [], 0)[0]:  # who asked is dead, and its question is lost
            return False
        if not done:
            other.sendall(data)
        return True

    def run(self):
        while not self.ended.is_set():
            ready = select.select([*self.others, *filter(None, [self.listener])], [], [], 0.05)[0]
            if not self.listener or self.listener in ready:
                self.mirror()
            for one in ready:
                with contextlib.suppress(OSError):
                    if one is self.listener:
                        near, far = one.accept()[0], socket.create_connection(self.server.address)
                        self.others |= {near: far, far: near}
                    if one not in self.others or self.carry(one, self.others[one]):
                        continue
                if other := self.others.pop(one, None):
                    self.others.pop(other).close()
                    other.close()


@contextlib.contextmanager
def gated_cluster():
    """Two native primaries, their followers, and the gate to the second primary."""
    with Cluster(4, config=ON_DISK) as cluster:
        for server in cluster:
            server.native = True
            server.config["swim.follow"] = list_of(cluster)
        cluster.start().create_small(cluster[:2], list(zip(cluster[2:], cluster[:2])))
        load_keys(cluster.addresses, KEYS, name="early")  # a dump without keys is of no shard
        cluster.wait_replicated()
        gate = Gate(cluster[1], take_port())
        gate.start()
        try:
            cluster[1].config["cluster-announce-port"] = gate.port
            cluster[1].call("CONFIG", "SET", "cluster-announce-port", gate.port)
            wait_until(lambda: all(f":{gate.port}@" in s.call("CLUSTER", "NODES") for s in cluster), "the gate is known")
            for server in cluster[:2]:
                server.config["cluster-node-timeout"] = 86_400_000
                server.call("CONFIG", "SET", "cluster-node-timeout", 86_400_000)
            for server in cluster[2:]:
                restart_with_module(server)
            wait_ready(cluster[2:])
            yield cluster, gate
        finally:
            gate.ended.set()
            gate.released.set()


def serves(server, slot, *command):
    try:
        with contextlib.closing(Client(*server.address, timeout_s=0.5 * LIMIT_FACTOR)) as client:
            return client.ask(command[0], f"{{{tag_of(slot)}}}:probe", *command[1:]) in ("OK", "1", None)
    except OSError:
        return False


def side(cluster):
    """Where all slots are written; nothing while that differs. A primary does not even read once its follower has served."""
    sides = set()
    for primary, follower, slot in zip(cluster[:2], cluster[2:], FIRST_SLOTS):
        here = serves(follower, slot, "SET", 1)
        check(not (here and serves(primary, slot, "GET")), f"slot {slot} has two owners")
        sides.add("here" if here else "there" if serves(primary, slot, "SET", 1) else None)
    return sides.pop() if len(sides) == 1 else None


def takeover_with_a_death(victim, step):
    with gated_cluster() as (cluster, gate):
        _, primary, commander, follower = cluster
        killed = {"commander": commander, "follower": follower, "primary": primary}[victim]
        expected = load_keys(cluster.addresses, KEYS)
        writer = Writer(cluster.addresses, slots=FIRST_SLOTS[:1] if victim == "primary" else FIRST_SLOTS[1:],
                        confirm_every=10**9, pace_s=0.005)  # fmt: skip
        writer.start()
        wait_until(lambda: writer.writes > 5, "the writer writes")
        gate.step, said = STEPS[step], []
        thread = threading.Thread(target=lambda: said.append(command_takeover(commander)))
        thread.start()
        check(gate.reached.wait(30 * LIMIT_FACTOR), f"the step is reached: {said}")
        # Who may have the only copy keeps it on disk. The follower of an open primary has to get it from there again.
        if victim == "commander" or (victim == "follower") == (step == "closed"):
            killed.save()
        killed.kill()
        gate.released.set()
        if victim != "primary":
            killed.start()
        thread.join()
        if victim == "primary" and said != ["OK"]:
            primary.start()
        ended = wait_until(lambda: side(cluster), "all slots are on one side", 60, 0.1)
        say(f"| {victim} | {step} | ended {ended} | {said[0]}")
        check(ended == "here" or not said[0].startswith("OK"), "OK means that it is here")
        if ended == "there":
            wait_until(lambda: command_takeover(commander) == "OK", "another takeover goes through", 60, 0.2)
            wait_until(lambda: side(cluster) == "here", "all slots are here")
        writer.stop()
        equal(missing_keys(cluster.addresses[2:], expected | writer.acknowledged), [], "keys that are lost")
        check(follower.log().count("writes are paused") <= 3, "a pause is logged once for each attempt")


def test_force_says_what_may_be_missing():
    """And the primary that is started again as what it was is closed."""
    with gated_cluster() as (cluster, gate):
        _, primary, commander, follower = cluster
        expected = load_keys(cluster.addresses, KEYS)
        wait_until(lambda: follower.call("DBSIZE") == primary.call("DBSIZE"), f"{follower} has all")
        primary.kill()
        restart_with_module(follower)  # nobody tells it whose data it has
        wait_until(lambda: "has no link to" in str(follow(commander)["missing"]), f"{follower} stays with its shard")
        check("nothing has changed" in command_takeover(commander), "without FORCE")
        said = command_takeover(commander, "FORCE")
        say(said)
        wanted = f"writes to slots 8192-16383 may be missing: those that {HOST}:{gate.port} acknowledged after offset"
        check(said.startswith(f"OK, but {wanted}") and "0-8191" not in said, said)
        check(wanted in str(follow(commander)["notes"]), "SWIM.FOLLOW says it, too")
        equal(missing_keys(cluster.addresses[2:], expected), [], "keys that are lost")
        primary.start(wait=False)
        wait_until(lambda: "was started without this module" in follower.log(), "it is noticed")
        wait_until(lambda: gate.listener is None, f"{primary} is closed")
        equal(side(cluster), "here", "where slots are served")


def rows():
    """CI tries one step for each victim, and a different one every day. The release tier tries all of them."""
    day = datetime.date.today().toordinal()
    for v, victim in enumerate(VICTIMS):
        for s, step in enumerate(STEPS):
            in_ci = os.environ.get("VSWIM_ALL_DEATHS") or s == (day + 2 * v) % len(STEPS)
            yield pytest.param(victim, step, id=f"the_{victim}_dies_when_{step}", marks=() if in_ci else pytest.mark.release)


@pytest.mark.parametrize("victim, step", rows())
def test_takeover(victim, step):
    takeover_with_a_death(victim, step)


if __name__ == "__main__":
    main()
