#!/usr/bin/python3
"""The standby fuzzer: two clusters of the module take turns at being each other's standby, while their servers come and go.

A seed draws the deployment, the disturbances, and whether each promotion is orderly or forced by the loss of the serving cluster.
The operator does what docs/standby.md and the replies say. Clients write to every server of both clusters all the time.

The findings are a crash, a step that never succeeds, and a lost write. An orderly promotion may lose nothing. A forced one may
lose what no server of the standby had, and what the old cluster has accepted before it could be demoted.
"""
import dataclasses
import json
import random
import re
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from cutover_fuzzing import TAGS, Writer, acknowledged, check_writes, keys_of, main
from harness import Cluster, Server, check, check_server_logs
from lifecycle_operator import attempt, happens, is_primary
from lifecycle_script import FILES
from resp import SLOTS, slot_of
from test_follow import command_takeover, list_of
from tiers import USABLE

PROMOTIONS = 3
DISTURBANCES = ("restart", "restart", "kill", "kill", "restart_all", "fail_over", "move_slot", "disconnect", "repeat_command")
DISASTERS = ("shutdown", "kill", "freeze", "one survives")
STEP_LIMIT_S, SIGNAL_INTERVAL_S = 90, 15
SOLITUDE_S = 5  # long enough to found a new shard


@dataclasses.dataclass(frozen=True)
class Deployment:
    version: str
    shards: int
    sizes: tuple  # the numbers of servers in the two clusters
    files: str
    requires_full_coverage: str


def draw(rng):
    shards = rng.randint(1, 2)
    sizes = tuple(rng.randint(shards, shards + 2) for _ in range(2))
    version, files = rng.choice(USABLE), rng.choice(("dumps", "dumps", "everysec", "always"))
    return Deployment(version, shards, sizes, files, rng.choice(("yes", "no")))


def report_of(server):
    return json.loads(attempt(server, "SWIM.FOLLOW", "JSON") or "{}")


def ranges_of(slots):
    slots = set(slots)
    return zip(sorted(slot for slot in slots if slot - 1 not in slots), sorted(slot for slot in slots if slot + 1 not in slots))


def shut_down(servers):
    """Valkey ignores the signal while it writes its first append-only file, so the signal is repeated."""
    for _ in range(STEP_LIMIT_S // SIGNAL_INTERVAL_S):
        for server in filter(Server.alive, servers):
            server.process.terminate()
        if happens(lambda: not any(map(Server.alive, servers)), SIGNAL_INTERVAL_S):
            break
    for server in servers:
        server.wait_exit()


def revive(servers):
    for server in servers:
        server.cont() if server.alive() else server.start()


class Run:
    def __init__(self, seed):
        self.rng, self.events = random.Random(seed), []
        self.deployment = deployment = draw(self.rng)
        config = FILES[deployment.files] | {"cluster-require-full-coverage": deployment.requires_full_coverage}
        self.serving, self.standby = (Cluster(size, config, version=deployment.version) for size in deployment.sizes)
        self.servers = [*self.serving, *self.standby]
        for server in self.standby:
            server.config["swim.follow"] = list_of(self.serving)
        self.writers = [Writer(server) for server in self.servers]
        self.excused = set()
        self.has_moved_keys = False  # since the standby was last in step
        self.killed = set()  # since the standby was last in step
        self.has_diverged = False  # The standby may have far more keys than its source, and then asks before it drops them.

    def history(self):
        return self.events

    def note(self, text):
        if not self.events or self.events[-1].partition(" ")[2] != text:
            self.events.append(f"{time.strftime('%T')} {text}")

    def insist(self, step, what):
        if not happens(step, STEP_LIMIT_S):
            reports = (f"{server}: {attempt(server, 'SWIM.FOLLOW')}" for server in self.servers if not server.stopped)
            raise AssertionError("\n".join([f"dead end: {what}", *reports]))
        self.note(what)

    # -- disturbances; none of them loses a write by itself

    def restart(self, server):
        shut_down([server])
        server.start()

    def kill(self, server):
        """A replica of the serving cluster may be about to take over, so it is paused before its role is read."""
        if server in self.serving and not is_primary(server):
            server.call("CLIENT", "PAUSE", 1000, "WRITE")
        if server in self.standby or not is_primary(server):
            server.kill()
            self.killed.add(server)
            server.start()

    def restart_all(self, server):
        cluster = self.serving if server in self.serving else self.standby
        shut_down(cluster)
        cluster.start()

    def fail_over(self, server):
        attempt(server, "CLUSTER", "FAILOVER")

    def move_slot(self, _):
        slot = slot_of(self.rng.choice(TAGS)) + self.rng.choice((0, 0, 1))
        self.has_moved_keys |= slot in map(slot_of, TAGS)
        primaries = [server for server in self.serving if is_primary(server)]
        for source, target in zip(primaries, reversed(primaries)):
            if attempt(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", attempt(target, "CLUSTER", "MYID")):
                return

    def disconnect(self, server):
        attempt(server, "CLIENT", "KILL", "TYPE", "REPLICA" if is_primary(server) else "MASTER")

    def repeat_command(self, _):
        """Both are typed at the wrong cluster, where they must change nothing."""
        server = self.rng.choice(self.serving.servers)
        if self.rng.random() < 0.5:
            command_takeover(server)
        else:
            check(self.demote(server, self.standby) != "OK", f"{server} has been demoted although its cluster has slots")

    def disturb(self, most):
        for _ in range(self.rng.randint(0, most)):
            name, server = self.rng.choice(DISTURBANCES), self.rng.choice(self.servers)
            self.note(f"{name} ({server})")
            getattr(self, name)(server)
            time.sleep(self.rng.choice((0, 0.1, 0.5, 2)))

    # -- the operator's steps

    def resync_where_asked(self):
        for server in self.standby:
            if "SWIM.FOLLOW RESYNC" in str(report_of(server).get("missing")) and attempt(server, "SWIM.FOLLOW", "RESYNC"):
                self.note(f"RESYNC ({server})")

    def is_in_step(self):
        def has_its_place(server):
            has_met_all = f"cluster_known_nodes:{len(self.standby)}\r" in (attempt(server, "CLUSTER", "INFO") or "")
            return has_met_all and "master_link_status:up" in (attempt(server, "INFO", "replication") or "")

        if self.has_diverged:
            self.resync_where_asked()
        return all(has_its_place(server) and report_of(server).get("state") == "ready" for server in self.standby)

    def await_keys(self):
        """A follower that restarts without a single key cannot show that it has a copy, and FORCE rightly refuses it."""
        self.insist(lambda: len(set(map(slot_of, keys_of(self.serving)))) == len(TAGS), "every shard has keys")

    def await_standby(self):
        self.insist(self.is_in_step, "the standby is in step")
        self.has_diverged = self.has_moved_keys = False
        self.killed.clear()

    def take_over(self, *force):
        reply = command_takeover(self.rng.choice(self.standby.servers), *force)
        self.note(f"TAKEOVER {' '.join(force)}: {reply}")
        if named := re.search(r":(\d+) \(\w+\) has a newer copy", reply):
            newer = self.standby.by_port(int(named[1]))
            self.note(f"CLUSTER FAILOVER TAKEOVER ({newer}): {attempt(newer, 'CLUSTER', 'FAILOVER', 'TAKEOVER')}")
        # A follower that has missed the move of most of its keys cannot tell that from a loss of data at its source.
        if self.has_moved_keys and "RESYNC" in reply and not force:
            self.resync_where_asked()
        # Its follower may have been on the way to another shard. A write that any server had still counts as lost.
        if missing := re.search(r"a copy of slots ([\d,-]+)\. Start their follower", reply):
            bounds = [bound for part in missing[1].split(",") for bound in (part.split("-") * 2)[:2]]
            for server in list(filter(is_primary, self.standby))[:1]:
                self.note(f"ADDSLOTSRANGE ({server}): {attempt(server, 'CLUSTER', 'ADDSLOTSRANGE', *bounds)}")
        return reply.startswith("OK")

    def demote(self, server, other):
        try:
            return str(server.connect(timeout_s=30).ask("SWIM.FOLLOW", "DEMOTE", list_of(other).strip('"')))
        except OSError as problem:
            return str(problem)

    def demote_standby(self):
        reply = self.demote(self.rng.choice(list(filter(Server.alive, self.standby))), self.serving)
        self.note(f"DEMOTE: {reply}")
        return reply == "OK"

    def demote_without_a_server(self):
        absent = self.rng.choice(self.standby.servers)
        self.note(f"down during the demotion ({absent})")
        shut_down([absent])
        is_demoted = self.demote_standby()
        absent.start()
        return is_demoted

    def disturb_in_pause(self, action):
        """The window is a few milliseconds long, so this watches the logs of the followers."""
        def pauses():
            return sum(server.log().count("writes are paused at") for server in self.standby)

        victim, delay_s = self.rng.choice(list(filter(is_primary, self.serving)) or self.serving.servers), self.rng.random() / 300
        before = pauses()
        with ThreadPoolExecutor() as pool:
            attempted = pool.submit(self.take_over)
            while pauses() == before and not attempted.done():
                time.sleep(0.0005)
            time.sleep(delay_s)
            action(victim)
            attempted.result()
        self.note(f"{action.__name__} during the takeover ({victim})")

    def promote_in_order(self):
        if (chance := self.rng.random()) < 0.7:
            self.disturb_in_pause(self.restart if chance < 0.4 else self.move_slot)
        self.insist(self.take_over, "the standby takes over")
        self.serving, self.standby = self.standby, self.serving

    def empty_standby_refuses(self):
        """It may take over only if it has copied a surviving server in the meantime."""
        reply = command_takeover(self.rng.choice(self.standby.servers), "FORCE")
        self.note(f"TAKEOVER FORCE without a copy: {reply}")
        check(not reply.startswith("OK") or keys_of(self.standby), "a standby without keys has been promoted")
        return not reply.startswith("OK")

    def restore_source(self):
        self.note("the source is restored")
        revive(self.serving)
        self.await_keys()
        self.await_standby()

    def promote_by_force(self):
        disaster, old = self.rng.choice(DISASTERS), self.serving
        self.has_diverged = True
        self.note(f"disaster: {disaster}")
        if disaster == "shutdown":
            shut_down(old)
        elif disaster == "kill":
            old.kill()
        elif disaster == "one survives":
            for server in self.rng.sample(old.servers, len(old) - 1):
                server.lose()
        else:
            for server in old:
                server.stop()
        written_before = set(acknowledged(self.writers))
        copied = keys_of(self.standby)
        is_emptied = not copied and self.deployment.files == "dumps" and self.killed.intersection(self.standby)
        if is_emptied and self.empty_standby_refuses():
            if disaster in ("kill", "one survives"):  # The killed servers have only their last dumps.
                self.excused |= written_before
            self.restore_source()
            return self.promote_by_force()
        self.excused |= written_before - copied
        if self.rng.random() < 0.3:
            self.note("the standby restarts")
            shut_down(self.standby)
            self.standby.start()
        self.insist(lambda: self.take_over("FORCE"), "the standby takes over by force")
        self.serving, self.standby = self.standby, old
        if self.rng.random() < 0.3:
            self.empty_a_shard()
        if self.rng.random() < 0.3:
            self.lose_majority()
        revive(old)
        return written_before

    def empty_a_shard(self):
        """The shard that gets its slots has to fence their old owner afterwards."""
        def slots_of(server):
            return server.nodes()[server.id()].slots()

        def move():
            """The primaries are looked up each time, because an earlier CLUSTER FAILOVER may still take effect."""
            owners = sorted(filter(slots_of, filter(is_primary, self.serving)), key=lambda server: len(slots_of(server)))
            for giver in owners[:-1]:
                for first, last in ranges_of(slots_of(giver)):
                    attempt(giver, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", first, last, "NODE", owners[-1].id())
            return len(owners) == 1 and len(slots_of(owners[0])) == SLOTS

        self.insist(move, "one shard gets all slots")

    def lose_majority(self):
        """A primary of the promoted cluster goes on alone, and still has to fence the old cluster afterwards."""
        primaries = happens(lambda: list(filter(is_primary, self.serving)), STEP_LIMIT_S)
        check(primaries, "the promoted cluster has no primary")
        survivor = self.rng.choice(primaries)
        others = [server for server in self.serving if server is not survivor]
        for server in others:
            server.stop()
        self.note(f"CLUSTER FAILOVER TAKEOVER ({survivor}): {attempt(survivor, 'CLUSTER', 'FAILOVER', 'TAKEOVER')}")
        time.sleep(SOLITUDE_S)
        for server in others:
            server.cont()

    def promote(self):
        is_forced = self.rng.random() < 0.5
        written_before = self.promote_by_force() if is_forced else self.promote_in_order()
        self.disturb(2)
        is_demoted = len(self.standby) > 1 and self.rng.random() < 0.3 and self.demote_without_a_server()
        if not is_demoted:
            self.insist(self.demote_standby, "the old cluster is demoted")
        if is_forced:
            self.excused |= set(acknowledged(writer for writer in self.writers if writer.server in self.standby)) - written_before
        self.disturb(1)

    def check_writes(self):
        check_writes({key: at for key, at in acknowledged(self.writers).items() if key not in self.excused}, self.serving)

    def play(self):
        shards = self.deployment.shards
        self.serving.start()
        self.serving.create_small(self.serving[:shards], [(one, self.serving[i % shards])
                                                          for i, one in enumerate(self.serving[shards:])])
        for writer in self.writers:
            writer.start()
        self.await_keys()
        self.standby.start()
        for _ in range(PROMOTIONS):
            self.await_standby()
            self.disturb(3)
            self.promote()
            self.check_writes()
        self.await_standby()
        self.check_writes()
        check_server_logs()


if __name__ == "__main__":
    sys.exit(main(Run, __doc__))
