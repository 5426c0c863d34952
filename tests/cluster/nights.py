#!/usr/bin/python3
"""Bad nights on real servers, six in a cluster. SWIM.STATUS at a server that is well, the alerts' metrics and
valkey-cli --cluster check are asked; then what the advice says is done word by word, and has to help. Where the cluster
serves on by itself it has to say so.

usage: nights.py [part of a night's name ...]     prints a table: night, what status said, the advice, what came of it
"""
import re
import shlex
import shutil
import subprocess
import sys
import threading
import time
import traceback

from disks import Disk
from harness import NATIVE, ROOT, VERSION, Skipped, check, end_servers, equal, print_logs, say, wait_until
from network import Network
from servers import cli
from stepped_clock import SteppedClock
from test_metrics import Metrics, name_of
from test_status import status

NOTICED_S, HELPS_S, CALM_S = 90, 60, 15
NIGHTS = {}  # by name


def night(name, calm=False, lost_for_good=False, cause=None, **options):
    """Of a generator over (night, victim, others): before the servers start; then it causes the night; then it cleans up.
    `calm`: nothing has to be done. `cause`: status has to name it, and until then may tell of whatever comes of it.
    `options`: of the network."""

    def add(what):
        NIGHTS[name] = what, calm, lost_for_good, cause, options
        return what

    return add


def restart(server):
    server.kill()
    server.start()


# -- the nights --------------------------------------------------------------------------------------------------------


@night("disk full on a primary", config={"save": "3600 1"})
def disk_full(night, victim, _):
    disk = Disk(victim, "tmpfs")
    yield
    disk.fail()
    victim.ask("BGSAVE")
    night.hands["make room on its disk"] = disk.mend
    night.hands["until it is restarted on a disk that works"] = lambda: (disk.mend(), restart(victim))
    yield
    disk.end()


@night("restart on a full disk")
def restart_on_a_full_disk(night, victim, _):
    disk = Disk(victim, "tmpfs")
    yield
    disk.fail()
    restart(victim)
    night.hands["until it is restarted on a disk that works"] = lambda: (disk.mend(), restart(victim))
    yield
    disk.end()


@night("wrong secret")
def wrong_secret(night, victim, others):
    secrets = [night.network.folder / name for name in ("right", "wrong")]
    for number, path in enumerate(secrets):
        path.write_text(f"{number}123456789abcdef0123456789abcdef\n")
        path.chmod(0o600)
    for server in (victim, *others):
        server.config["swim.secret-file"] = secrets[0]

    def mend():
        victim.config["swim.secret-file"] = secrets[0]
        restart(victim)

    yield
    victim.config["swim.secret-file"] = secrets[1]
    restart(victim)
    night.hands["give every node the same swim.secret-file"] = mend
    yield


@night("a clock an hour off", calm=True)
def wrong_clock(_, victim, __):
    clock = SteppedClock(victim)
    yield
    clock.step(3600)
    yield


@night("a sync that never fits the output buffer", config={"client-output-buffer-limit": '"replica 1mb 1mb 1"'})
def endless_sync(night, victim, _):
    yield
    replica = next(s for p, (s, *_), _ in night.network.shards() if p is victim)
    slots = victim.nodes()[victim.id()].slots()
    tag = night.tag_in(slots)
    for number in range(500):
        victim.call("SET", f"{{{tag}}}{number}", "x" * 1000)
    victim.call("CONFIG", "SET", "rdb-key-save-delay", 10_000)  # microseconds a key: the sync takes 5 s
    replica.kill()
    over = threading.Event()

    def write():
        client = victim.connect()
        while not over.is_set():
            client.ask("SET", f"{{{tag}}}", "x" * 300_000)
            time.sleep(0.1)
        client.close()

    writer = threading.Thread(target=write, daemon=True)
    writer.start()
    replica.start()
    yield
    over.set()
    writer.join()


@night("maxmemory reached")
def memory_full(_, victim, __):
    yield
    victim.call("CONFIG", "SET", "maxmemory", 1)
    yield


@night("30 % of datagrams lost", calm=True)
def loss(night, _, __):
    yield
    for place in night.network.places.values():
        place.nft("add rule inet faults arriving meta l4proto udp numgen random mod 100 < 30 drop\n")
    yield


def closed_port(night, victim, protocol, how):
    place = night.network.places[victim]
    place.nft(f"add rule inet faults arriving {protocol} dport {victim.bus_port} {how}\n")
    words = f"open this {protocol.upper()} port to all other servers: {victim.bus_port}"
    night.hands[words] = lambda: place.nft("flush chain inet faults arriving\n")


@night("no UDP", cause="no-udp")
def no_udp(night, victim, _):
    yield
    closed_port(night, victim, "udp", "drop")
    yield


@night("no TCP", cause="no-tcp")
def no_tcp(night, victim, _):
    yield
    closed_port(night, victim, "tcp", "reject with tcp reset")
    yield


@night("256 file descriptors")
def few_descriptors(night, victim, _):
    usual = victim.inside
    victim.inside = [*usual, "prlimit", "--nofile=256:256"]

    def mend():
        victim.inside = usual
        victim.terminate()
        victim.wait_exit()
        victim.start()

    night.hands["restart it with a higher limit of file descriptors"] = mend
    yield
    clients = []
    for _ in range(300):
        try:
            clients.append(victim.connect())
        except OSError:
            break
    yield
    for client in clients:
        client.close()


@night("SIGSTOP for 20 s")
def stopped(_, victim, __):
    yield
    victim.stop()
    wakes = threading.Timer(20, lambda: victim.stopped and victim.cont())
    wakes.start()
    yield
    wakes.cancel()


@night("a lost majority", lost_for_good=True, config={"swim.tolerated-losses": 1})
def lost_majority(night, victim, others):
    yield
    ids = [voter["id"] for shard in status(victim)["shards"] for voter in shard["voters"] if shard["primary"] == name_of(victim)]
    dead = [server for server in others if server.id() in ids]
    night.network.kill(dead)

    def another_machine(server):
        shutil.rmtree(server.folder)
        server.folder.mkdir()
        return server.start()

    night.spares += [lambda server=server: another_machine(server) for server in dead]
    yield


@night("a forgotten node that returns")
def forgotten(night, victim, others):
    yield
    replica = next(s for p, (s, *_), _ in night.network.shards() if p is victim)
    node = replica.id()
    replica.kill()
    wait_until(lambda: others[0].nodes()[node].failed, "its death is known")
    equal(others[0].call("CLUSTER", "FORGET", node), "OK", "FORGET")
    replica.start()
    night.spares.append(lambda: replica)
    yield


# -- who is awake ------------------------------------------------------------------------------------------------------


class Night:
    def __init__(self, name):
        self.name = name
        self.what, self.calm, self.lost_for_good, self.cause, options = NIGHTS[name]
        self.network = Network(6, trace=False, **options)
        self.hands = {}  # what an advice or a log asks of somebody at the machine, and how it is done here
        self.spares = []  # functions that give a server outside of the cluster
        self.done = []

    def play(self):
        victim, asked, *others = self.network
        steps = self.what(self, victim, [asked, *others])
        next(steps)
        self.network.start()
        self.network.create(replicas=1)
        self.asked = asked
        wait_until(lambda: status(asked)["verdict"] == "ok", "all is well before")
        next(steps)
        with Metrics(name_of(asked)) as metrics:
            told = self.calm_night() if self.calm else wait_until(self.trouble, "status notices", NOTICED_S)
            alerts = ", ".join(firing(metrics.text()))
        say(f"{self.name}: {told['summary']} {told['findings']}; alerts: {alerts}; --cluster check {self.checked()}")
        self.follow_until_well()
        next(steps, None)
        if not self.lost_for_good:  # who is lost stays listed until it is forgotten
            self.network.wait_ok()
        none = "none: it serves on" if self.calm else "none: it came back by itself"
        return [self.name, told["summary"], "; ".join(self.done) or none, alerts, "worked"]

    def checked(self):
        """It looks for slots without an owner, or open ones, and asks every server."""
        try:
            done = cli(self.asked.program("valkey-cli"), "--cluster", "check", name_of(self.asked), limit_s=3)
        except subprocess.TimeoutExpired:
            return "waits for a server that hangs"
        return "finds nothing" if done.returncode == 0 else "complains"

    def findings(self):
        return [f for f in status(self.asked)["findings"] if f["level"] != "hint"]

    def lasting_findings(self):
        """A failover, and votes that go to others, are over after a few seconds."""
        before = []
        while (now := [(f["cause"], f["nodes"]) for f in self.findings()]) != before:
            before = now
            time.sleep(3)
        return self.findings() if now else []

    def trouble(self):
        first = self.lasting_findings()[:1]
        return status(self.asked) if first and self.cause in (None, first[0]["cause"]) else None

    def calm_night(self):
        until, told = time.monotonic() + CALM_S, status(self.asked)
        while time.monotonic() < until:
            told = status(self.asked)
            check(told["verdict"] == "ok", f"something is to be done: {told['summary']} {told['findings']}")
            time.sleep(0.5)
        return told

    def follow_until_well(self):
        """One advice after the other, the worst first: each has to end what it is about."""
        while findings := self.lasting_findings():
            first = findings[0]
            if first["remedy"] in self.done:
                raise AssertionError(f"this did not help: {first}")
            say(f"  {first['text']}: {first['remedy']}")
            self.done.append(first["remedy"])
            self.follow(first["remedy"])

            def over(cause=(first["cause"], first["nodes"])):
                return cause not in [(f["cause"], f["nodes"]) for f in self.findings()]

            wait_until(over, f"it helps: {first}", HELPS_S)

    def follow(self, advice):
        """What it says first; what it says for the case that servers are lost for good if they are."""
        usual, _, otherwise = advice.partition("lost for good: ")
        if self.lost_for_good and otherwise:
            return self.run(otherwise)
        if self.by_hand(usual):
            return "valkey-cli" in usual and self.run(usual)
        if (found := re.match(r"look again in (\d+) s", usual)) and self.waiting_helps(advice, int(found[1])):
            return None
        if found := re.search(r"start ([^(]*) again", usual):
            for server in self.network:
                if name_of(server) in found[1]:
                    self.start(server)
            return None
        if ("wait" in usual or "look again" in usual) and self.waiting_helps(advice, HELPS_S / 3):
            return None
        return self.run(usual)

    def waiting_helps(self, advice, limit_s):
        try:
            return wait_until(lambda: advice not in [f["remedy"] for f in self.findings()], "waiting helps", limit_s)
        except AssertionError:
            say("  waiting did not help")
            return False

    def by_hand(self, text):
        for words, do in self.hands.items():
            if words in text:
                say(f"  by hand: {words}")
                do()
                return True
        return False

    def start(self, server):
        """Again; of one that runs the log is read, unless it hangs."""
        if server.alive():
            try:
                client = server.connect(timeout_s=2)
                client.ask("PING")
                client.close()
            except OSError:
                say(f"  {server} hangs")
                return restart(server)
            warnings = "\n".join(line for line in server.log().splitlines() if "# <swim>" in line)
            return check(self.by_hand(warnings), f"the log of {server} does not say what to do:\n{warnings}")
        return server.start()

    def run(self, advice):
        """The commands in it."""
        commands = re.findall(r"valkey-cli ([^;()]+)", advice)
        check(commands, f"nothing can be done: {advice}")
        for command in commands:
            for place, value in (("<bytes>", lambda: "1gb"), ("<host:port of an empty server>", self.empty_server)):
                command = command.replace(place, value()) if place in command else command
            say(f"  valkey-cli {command}")
            done = cli(self.asked.program("valkey-cli"), *shlex.split(command))
            check(done.returncode == 0 and "ERR" not in done.stdout, f"{command}: {done.stdout}")

    def empty_server(self):
        """It says itself how it becomes empty."""
        server = self.spares.pop()()
        (told,) = status(server)["findings"]
        for command in re.findall(r"valkey-cli (-h [^;()]+)", told["remedy"]):
            self.done.append(f"there: {command}")
            self.run(f"valkey-cli {command}")
        return name_of(server)

    @staticmethod
    def tag_in(slots):
        from resp import tag_of

        return tag_of(slots[0])


def firing(metrics):
    """Alerts whose metric is as their expression has it; how long it has to be so is promtool's affair."""
    rules = (ROOT / "contrib/prometheus/valkey-swim.rules.yml").read_text()
    for name, metric, how, than in re.findall(
        r"alert: Valkey(\w+)\n\s+expr: (?:max by \(protocol\) \()?valkey_swim_(\w+)\)? (==|>) (\d)", rules
    ):
        values = [float(value) for value in re.findall(rf"^valkey_swim_{metric}(?:{{.*}})? (\S+)$", metrics, re.M)]
        if any(value == int(than) if how == "==" else value > int(than) for value in values):
            yield name
    slots, served = (
        set(re.findall(rf'^valkey_swim_{metric}{{shard="(\w+)".*}} [1-9]', metrics, re.M))
        for metric in ("shard_slots", "primary")
    )
    if slots - served:
        yield "ShardWithoutPrimary"


def play(names):
    """The table's rows; nights that went wrong end with why."""
    if NATIVE:
        raise Skipped("native servers give no advice")
    rows = []
    for name in names:
        one = None
        try:
            one = Night(name)
            rows.append(one.play())
            one.network.end()
        except Skipped:
            raise
        except Exception as problem:  # noqa: BLE001 - the other nights are told, too
            traceback.print_exc(file=sys.stdout)
            print_logs()
            rows.append([name, "", "; ".join(one.done if one else []), "", f"WRONG: {problem}"])
        end_servers()
    return rows


def table(rows):
    lines = [["night", "SWIM.STATUS", "advice", "alerts", "it"], ["---"] * 5, *rows]
    short = [[re.sub(r"(\b\w{8})\w{32}\b|\n", r"\1", cell) for cell in line] for line in lines]
    return "\n".join(f"| {' | '.join(line)} |" for line in short)


if __name__ == "__main__":
    say(VERSION)
    chosen = [name for name in NIGHTS if not sys.argv[1:] or any(word in name for word in sys.argv[1:])]
    told = play(chosen)
    print(table(told), flush=True)
    sys.exit(any(row[-1] != "worked" for row in told))
