#!/usr/bin/python3
"""The lifecycle fuzzer: an operator stops, kills, restarts and rearranges real servers while clients write.

A seed draws a script (lifecycle_script.py) and a server version. lifecycle_oracle.py says which losses of data are findings.
Further findings are two primaries for one slot, fewer shards than configured, a server that ends by itself, an outage after
SWIM.STATUS has said that any server may fail, a status that stays OK beside an impaired replica, a failover during a permitted
script, a primary that cannot save and does not hand over, a search module that misses keys or nodes, a module's command that
takes data after its client has left, a backup that differs from the data, servers that differ in what SWIM.ALL manages, and a
slot that stays unserved although every server is back with its disk. If a disk was lost, the commands that SWIM.STATUS prints
have to end the outage. lifecycle_regions.py and lifecycle_reads.py add the findings about regions and stale reads.
The timing of real servers never repeats, so a script may not fail every time.
"""
import argparse
import contextlib
import itertools
import json
import pathlib
import random
import re
import shutil
import sys
import tempfile
import time

from guest_modules import api_agrees_with_cluster_nodes
from harness import VERSION, end_servers, say, wait_until
from history import now, wall_clock_offset
from judge import DONE, Finding, done
from judge_clients import Crowd, Subject, Worker
from lifecycle_addresses import AddressActions, addresses_of
from lifecycle_backups import Backups
from lifecycle_copies import Copies
from lifecycle_forgetting import ForgettingActions
from lifecycle_freezes import FreezeActions
from lifecycle_operator import Operator, attempt, happens, is_primary, region_of
from lifecycle_oracle import judge_jobs, without_split_brain
from lifecycle_reads import stale_reads
from lifecycle_regions import RegionActions, unrequested_moves
from lifecycle_script import IF_OK, SLOW_SCRIPT_S, draw, parse, shrink
from lifecycle_users import Administrator
from resp import RespError
from tiers import USABLE

SLOTS = (1000, 7000, 10000, 15000)
RECOVERY_LIMIT_S = 40
DRAIN_LIMIT_S = 120
OK_LIMIT_S = 6
SETTLING_S = 15  # A server settles for 20 s, and a request may take a few.
REMEDY_LIMIT_S, REMEDIES_MAX = 10, 8
OLDER_HOME_S = 4  # The operator gives a home this long to resume by itself.


class Jobs(Subject):
    kind = "jobs"
    ADD = "return redis.call('SADD', KEYS[1], ARGV[1])"
    LOOK = "#!lua\nreturn redis.call('SMEMBERS', KEYS[1])"  # It is declared to write, so that only a primary runs it.

    def __init__(self, slot, deployment):
        super().__init__("lifecycle", slot)
        self.added, self.draining, self.has_modules = 0, False, deployment.search == "yes"
        # A write inside a command that is declared as a read is not confirmed.
        self.callers = (["ODD.SOON", "ODD.TIMER"] + ["ODD.NOW"] * (deployment.confirmed == "no")) * self.has_modules
        self.has_databases = not deployment.shards
        self.mailbox = f"{self.key}:mailbox"  # Clients wait for it in another module, and leave.

    def abandon_a_wait(self, worker):
        with contextlib.suppress(OSError, RespError, KeyError):
            address = worker.owner[self.slot]
            client = worker.connection(address)
            client.send([worker.rng.choice(("ODD.POP", "ODD.BPOP")), self.mailbox])
            client.answers_within(worker.rng.choice((0, 0.01, 0.1)))
            worker.drop(address)

    def change_connection(self, worker):
        """With NO-TOUCH, and after a login by another module, commands take other paths through the filter."""
        changes = [["CLIENT", "NO-TOUCH", "on"], ["CLIENT", "NO-TOUCH", "off"], ["TOUCH", self.key]]
        logins = [["ODD.LOGIN", "default", self.key], ["ODD.LATELOGIN", "default", self.key], ["ODD.LOGOUT", self.key]]
        worker.ask(self.key, [worker.rng.choice(changes + logins * self.has_modules)])

    def watch_in_another_database(self, worker):
        """The key may or may not have expired when the next transaction runs."""
        write = ["SET", self.key, "watched", "PX", worker.rng.choice((1, 50, 300))]
        worker.ask(self.key, [["SELECT", 1], write, ["WATCH", self.key], ["SELECT", 0]])

    def step(self, worker):
        if self.has_modules and worker.rng.random() < 0.05:
            self.abandon_a_wait(worker)
        if worker.rng.random() < 0.1:
            self.change_connection(worker)
        if self.has_databases and not self.draining and worker.rng.random() < 0.1:
            self.watch_in_another_database(worker)
        look = self.do(worker, "look", None, ["EVAL", self.LOOK, 1, self.key], result=lambda replies: set(map(int, replies[0])))
        if look.outcome != DONE:
            return
        if look.result and (self.draining or worker.rng.random() < 0.1):
            jobs = frozenset(look.result if self.draining else [min(look.result)])
            self.do(worker, "remove", jobs, ["SREM", self.key, *jobs])
        elif not self.draining:
            self.added += 1
            add = ["SADD", self.key, self.added]
            transaction = [["MULTI"], add, ["EXEC"]]
            scripted = [["MULTI"], ["EVAL", self.ADD, 1, self.key, self.added], ["EXEC"]]
            aborted = [*scripted[:2], ["NOSUCH"], ["EXEC"]]
            forms = [[add], [add], transaction, [["WATCH", self.key], *transaction], scripted, aborted]
            self.do(worker, "add", self.added, *worker.rng.choice(forms + [[[caller, *add]] for caller in self.callers] * 3))

    def looks_since(self, moment):
        return [look for look in done(self.operations, "look") if look.sent > moment]


class Clients:
    """One client for each subject."""

    def __init__(self, deployment):
        self.subjects = [Jobs(slot, deployment) for slot in SLOTS]
        self.workers = [Worker(slot, [], None, random.Random(slot), "as set") for slot in SLOTS]
        self.crowds = [Crowd([subject], [worker]) for subject, worker in zip(self.subjects, self.workers)]

    def use(self, addresses):
        for worker in self.workers:
            worker.addresses = addresses

    def all_see(self, condition, limit_s):
        since = now()
        return happens(lambda: all(any(map(condition, s.looks_since(since))) for s in self.subjects), limit_s)

    def drain(self):
        for subject in self.subjects:
            subject.draining = True
        return self.all_see(lambda look: not look.result, 2)

    def resume(self):
        for subject in self.subjects:
            subject.draining = False


def serves(server, key):
    """Its replication id if it accepts a write to this key. The id changes whenever a server is promoted."""
    with contextlib.suppress(OSError, RespError), contextlib.closing(server.connect(timeout_s=1)) as client:
        client.call("CLIENT", "CAPA", "unconfirmed-writes")
        client.call("SREM", key, "none")
        return next(line for line in client.call("INFO", "replication").split() if line.startswith("master_replid:"))


def two_primaries(servers, key):
    """One server accepts writes both before and after another one does."""
    for one, other in itertools.combinations(servers, 2):
        if (history := serves(one, key)) and serves(other, key) and serves(one, key) == history:
            yield Finding("two_primaries", f"{one} and {other} both serve {key}", [])


def dissolved_shards(server, shards):
    """The module never leaves fewer shards than swim.shards."""
    with contextlib.suppress(OSError, RespError):
        info = server.cluster_info()
        if info["cluster_slots_assigned"] == "16384" and int(info["cluster_size"]) < shards:
            yield Finding("shard_dissolved", f"{server} sees all slots in {info['cluster_size']} of {shards} shards", [])


def is_formed(operator):
    replicas = [s for s in operator.servers if s not in operator.arbiters and not is_primary(s)]
    wanted = operator.deployment.data_servers() - max(operator.deployment.shards, 1)
    linked = len(replicas) == wanted and all(s.replication().get("master_link_status") == "up" for s in replicas)
    if operator.deployment.regions != "no":
        return linked and operator.homes_have_formed()
    protected = all("swim_automatic_failover:yes" in s.call(operator.cluster, "INFO") for s in replicas)
    return linked and (protected or len(operator.servers) < 3)


class FullOperator(ForgettingActions, RegionActions, FreezeActions, AddressActions, Operator):
    """The operator with the actions that build on its basic ones."""


class Run:
    def __init__(self, script, version):
        self.script, self.clients = script, Clients(script.deployment)
        self.replaced = None, 0  # The last action has replaced this server, at this time.
        self.keys = [subject.key for subject in self.clients.subjects]
        self.operator = FullOperator(script, version, self.clients, Copies(self.keys, script.deployment.cluster_command()))
        self.findings, self.events = self.operator.findings, self.operator.events

    def watch(self, seconds):
        end = now() + seconds
        while True:
            self.operator.reap()
            primaries = [server for server in self.operator.running() if is_primary(server)]
            self.findings += two_primaries(primaries, random.choice(self.keys))
            for server in primaries[:1] if self.script.deployment.shards else ():
                self.findings += dissolved_shards(server, self.operator.least_shards())
            if now() >= end:
                return
            time.sleep(min(0.2, max(end - now(), 0)))

    def status(self, *form):
        told = next(filter(None, (attempt(server, "SWIM.STATUS", *form) for server in self.operator.running())), "")
        return told if isinstance(told, str) else "\n".join(told)

    def all_are_served(self):
        primaries = [server for server in self.operator.running() if is_primary(server)]
        return all(any(serves(server, key) for server in primaries) for key in self.keys)

    def expect_script_reply(self, server):
        """A handover that was under way refuses the script at once. Only a lost lease withholds the reply of one that has run."""
        began = now()
        try:
            if client := self.operator.scripts.pop(server, None):
                client.read()
        except OSError:
            if now() > began + SLOW_SCRIPT_S / 2:
                self.findings.append(Finding("needless_failover", f"a permitted script has deposed {server}", []))

    def impairs(self, name, server):
        lacks_room = name == "fill_disk" and server in self.operator.disks.full and self.script.deployment.files != "none"
        may_take_over = server not in self.operator.arbiters and not self.operator.is_remote(server)
        return (lacks_room or name == "stale_password") and may_take_over

    def expect_risk(self, name, server):
        """The replica still works, but would not after a failover."""
        def is_noticed():
            is_replica = (attempt(server, "ROLE") or ["slave"])[0] == "slave"  # A drained server has left its shard.
            has_failed = not server.alive() or self.operator.is_out_of_cluster(server)
            return has_failed or not is_replica or not self.status().startswith("OK")

        if not happens(is_noticed, RECOVERY_LIMIT_S):
            self.findings.append(Finding("hidden_risk", f"the status is still OK after {name} at the replica {server}", []))

    def expect_handover(self):
        """The primary of a set hands over if only its disk has failed, whether or not a replica is connected at that time."""
        operator, deployment = self.operator, self.script.deployment
        is_slow = any(map(self.script.has, ("slow_saves", "slow_loads", "interrupt_sync")))
        if deployment.shards or deployment.confirmed == "yes" or is_slow or len(operator.disks.failed) != 1:
            return
        (failed,) = operator.disks.failed
        others = [s for s in operator.servers if s not in (failed, *operator.arbiters) and region_of(s) == region_of(failed)]

        def is_stuck():
            can_log_in = any((attempt(server, "CONFIG", "GET", "masterauth") or [None])[-1] == "" for server in others)
            refuses = "MISCONF" in self.status() and is_primary(failed)
            return operator.running() == operator.servers and can_log_in and refuses

        if not happens(lambda: not is_stuck(), RECOVERY_LIMIT_S):
            self.findings.append(Finding("no_handover", f"{failed} cannot save, and stays the primary:\n{self.status()}", []))

    def expect_complete_searches(self):
        """The clients have stopped. In a cluster every server finds the keys of all primaries, and in a set it finds its own."""
        def is_complete(server):
            if not self.script.deployment.shards:
                return sorted(server.call("FIND.SEARCH")) == sorted(server.call("KEYS", "*"))
            primaries = list(filter(is_primary, self.operator.running()))
            stored = [key for key in self.keys if any(attempt(primary, "EXISTS", key) for primary in primaries)]
            found = [key for key in server.call("FIND.SEARCH") if key in self.keys]
            return sorted(found) == sorted(stored) and api_agrees_with_cluster_nodes(server)

        for server in self.operator.running():
            if not happens(lambda: is_complete(server), RECOVERY_LIMIT_S):
                told = [attempt(server, *command.split()) for command in ("FIND.SEARCH", "KEYS *", "FIND.CLUSTER")]
                return self.findings.append(Finding("incomplete_search", f"{server} has {told}", []))

    def expect_no_abandoned_waits(self):
        """The clients have stopped, so nobody may take what is put into a mailbox."""
        for mailbox in (subject.mailbox for subject in self.clients.subjects):
            for server in self.operator.running():
                if attempt(server, "RPUSH", mailbox, "mail") == 1 and attempt(server, "LLEN", mailbox) == 0:
                    self.findings.append(Finding("abandoned_wait", f"{mailbox} was emptied at {server}", []))

    def expect_drained_servers(self):
        """A lost server that is not forgotten still counts, so the cluster may keep a shard for which it has too few."""
        def can_confirm(shard, nodes):
            """No server leaves a shard whose home would be left with too few servers to confirm writes."""
            if "home" not in shard or self.script.deployment.confirmed == "no":
                return True
            staying = [node for node in nodes
                       if node.get("region") == shard["home"] and not node.get("draining") and not node.get("arbiter")]
            return len(staying) >= 2

        def is_stuck():
            shards = json.loads(self.status("JSON") or "{}").get("shards", [])
            nodes = [node for shard in shards for node in shard["nodes"]]
            placed = {node["id"] for shard in shards if shard["slot_count"] and can_confirm(shard, nodes)
                      for node in shard["nodes"]}
            draining = {attempt(server, self.operator.cluster, "MYID") for server in self.operator.servers_that_can_be_drained()}
            return all(node["answers"] for node in nodes) and placed & draining

        def finishes():
            return happens(lambda: not is_stuck(), DRAIN_LIMIT_S)

        if not finishes() and not (self.operator.follow_drain_advice(self.status() or "") and finishes()):
            self.findings.append(Finding("not_drained", f"a draining server still has data:\n{self.status()}", []))

    def may_move_on(self):
        """During a rollout, only the last new server is asked, as long as its readiness covers the whole cluster."""
        server, since = self.replaced
        if server and now() < since + SETTLING_S:
            return attempt(server, "SWIM.READY") == "OK"
        return self.status().startswith("OK")

    def perform_if_ok(self, name, *arguments):
        """Returns whether the action was performed and survived."""
        if not happens(self.may_move_on, OK_LIMIT_S):
            return False
        began = now()
        server = self.perform(name, *arguments)
        self.replaced = (server if name == "replace" else None), began
        if name == "slow_script":
            self.expect_script_reply(server)
        elif server and self.impairs(name, server):
            self.expect_risk(name, server)
        self.watch(2)  # The leases of before have ended.
        if not (served := self.clients.all_see(lambda look: True, RECOVERY_LIMIT_S)):
            self.findings.append(Finding("not_ok", f"the status was OK, but {name} has caused an outage:\n{self.status()}", []))
        return served

    def rollout(self):
        """Replaces each server by an empty one, for as long as each new one becomes ready soon."""
        for number in range(len(self.operator.running())):
            if not self.perform_if_ok("replace", "any", str(number)):
                return

    def perform(self, name, *arguments):
        if name == "rollout":
            return self.rollout()
        if name.endswith(IF_OK):
            return self.perform_if_ok(name.removesuffix(IF_OK), *arguments)
        began, self.replaced = now(), (None, 0)
        chosen = self.watch(float(*arguments)) if name == "wait" else self.operator.perform(name, *arguments)
        self.events.append((began, " ".join([name, *arguments, f"({chosen})" if chosen else ""])))
        return chosen

    def recovers(self):
        """A home that has restarted with older data than another region waits for the operator."""
        for _ in range(REMEDIES_MAX if self.script.deployment.regions != "no" else 0):
            if self.clients.all_see(lambda look: True, OLDER_HOME_S):
                return True
            self.operator.move_older_homes()
        return self.clients.all_see(lambda look: True, RECOVERY_LIMIT_S)

    def play(self):
        self.operator.start_all()
        wait_until(lambda: is_formed(self.operator), "the deployment has formed", 120, every_s=0.2)
        for crowd in self.clients.crowds:
            crowd.start()
        backups, administrator = Backups(self.operator), Administrator(self.operator)
        if self.script.deployment.users == "yes":
            administrator.start()
        if self.script.deployment.backups == "yes":
            backups.start()
        if self.script.deployment.max_age:
            self.operator.reader.start()
        try:
            wait_until(lambda: all(done(s.operations, "add") for s in self.clients.subjects), "the first writes", 60)
            for action in self.script.actions:
                self.perform(*action)
            self.expect_handover()
            self.perform("repair")
            served = self.recovers()
            if served and self.operator.servers_that_can_be_drained():
                self.expect_drained_servers()
            self.watch(1)
        finally:
            for crowd in self.clients.crowds:
                crowd.stop()
            self.operator.reader.stop()
            backups.stop()
            administrator.stop()
        if served and self.script.deployment.users == "yes":
            self.findings += administrator.findings()
        if served and self.script.deployment.backups == "yes":
            backups.check_last(self.keys)
        self.findings += backups.findings
        if served and self.script.deployment.search == "yes":
            self.expect_complete_searches()
            self.expect_no_abandoned_waits()
        if not served and not self.operator.lost_a_disk:
            last = [str(one) for subject in self.clients.subjects for one in subject.operations[-8:]]
            text = "\n".join([f"a slot is not served after {RECOVERY_LIMIT_S} s:", self.status(), *last])
            self.findings.append(Finding("outage", text, []))
        elif not served and not any(self.follow_advice() for _ in range(REMEDIES_MAX)):
            self.findings.append(Finding("no_remedy", f"the printed remedies have not ended the outage:\n{self.status()}", []))

    def follow_advice(self):
        """The clients have stopped, so the oracle does not see what such a command discards."""
        findings = json.loads(self.status("JSON") or "{}").get("findings", [])
        remedies = "\n".join(finding["remedy"] for finding in findings if finding["level"] == "down")
        for server in self.operator.running():
            names = "|".join(re.escape(f"-h {host} -p {port}") for host, port in addresses_of(server))
            for command in re.findall(rf"valkey-cli (?:{names}) ([^;(\n]+)", remedies):
                self.events.append((now(), f"{command} ({server}): {attempt(server, *command.split())}"))
        return happens(self.all_are_served, REMEDY_LIMIT_S)

    def judge_subject(self, key, operations):
        operator, deployment = self.operator, self.script.deployment
        operations, reads = (without_split_brain(some, operator.promotions) for some in (operations, operator.reader.reads[key]))
        yield from judge_jobs(key, operations, operator.losses, deployment.confirmed == "yes", operator.promotions)
        yield from stale_reads(key, operations, reads, deployment.max_age / 1000)
        if deployment.regions != "no":
            yield from unrequested_moves(key, operations, operator.regions, operator.requests)

    def judge(self):
        self.operator.reap()
        for server in self.operator.running():
            self.operator.note_crash_report(server)
        for subject in self.clients.subjects:
            self.findings += self.judge_subject(subject.key, subject.operations)
        self.findings += [Finding("unexpected_reply", str(f), []) for crowd in self.clients.crowds for f in crowd.failures]
        self.findings += [Finding("crash", f"{server} has ended by itself", []) for server in self.operator.crashed]

    def report(self):
        finding = self.findings[0]
        lines = self.events + [(o.sent, f"  {o.kind} {o.value or ''} at port {o.server[1]}") for o in finding.operations]
        clock = wall_clock_offset()
        stamped = [f"  {time.strftime('%T', time.localtime(clock + at))}.{(clock + at) % 1 * 1000:03.0f} {text}"
                   for at, text in sorted(lines)]
        # These may be the cause. For example, a client that stops at an unexpected reply looks like an outage.
        others = [f"also {other.rule}: {other.what}" for other in self.findings[1:6]]
        return "\n".join([f"{finding.rule}: {finding.what}", *others, *stamped])

    def keep_logs(self):
        folder = pathlib.Path(tempfile.mkdtemp(prefix="vswim-lifecycle-"))
        for server in self.operator.servers + self.operator.retired:
            (folder / f"{server.name}-{server.port}.log").write_text(server.log())
        (folder / "script.txt").write_text(str(self.script))
        (folder / "finding.txt").write_text(self.report())
        return folder


def run(script, version=VERSION):
    played = Run(script, version)
    try:
        played.play()
        played.judge()
        if played.findings:
            played.kept = played.keep_logs()
    finally:
        for server in played.operator.running():
            played.operator.fail_save(server)
        end_servers()
        played.operator.close()
    return played


def shrunk(failed, version):
    def still_fails(script):
        again = run(script, version)
        if again.findings:
            shutil.rmtree(again.kept)
        return any(finding.rule == failed.findings[0].rule for finding in again.findings)

    return shrink(failed.script, still_fails)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 30), help="the first seed; the default is random")
    parser.add_argument("--minutes", type=float, default=0, help="go on with further seeds for so long")
    parser.add_argument("--play", type=pathlib.Path, metavar="FILE", help="run this script instead of drawing one")
    parser.add_argument("--server", choices=USABLE, help="use this version instead of drawing one")
    parser.add_argument("--regions", action="store_true", help="skip the seeds whose deployments have no regions")
    parser.add_argument("--shrink", action="store_true", help="shorten each script that fails, which takes many runs")
    options = parser.parse_args()
    try:
        given = options.play and parse(options.play.read_text(encoding="utf-8-sig"))
    except (OSError, ValueError) as problem:
        parser.error(f"{options.play}: {problem}")
    end, failures = time.monotonic() + 60 * options.minutes, 0
    seeds = (seed for seed in itertools.count(options.seed) if not options.regions or draw(seed).deployment.regions != "no")
    for runs, seed in enumerate(seeds, 1):
        version = options.server or random.Random(seed).choice(USABLE)
        played = run(given or draw(seed), version)
        verdict = f"FOUND {played.report()}\n  The script and the logs are in {played.kept}." if played.findings else "ok"
        say(f"seed {seed} on {version}, {str(played.script).splitlines()[0]}: {verdict}")
        if played.findings and options.shrink:
            say(f"the shortest script that failed:\n{shrunk(played, version)}")
        failures += bool(played.findings)
        if time.monotonic() >= end:
            say(f"{failures} of {runs} runs had a finding")
            return int(failures > 0)


if __name__ == "__main__":
    sys.exit(main())
