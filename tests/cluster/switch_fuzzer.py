#!/usr/bin/python3
"""The migration fuzzer: a careless operator migrates real servers to the module, back, and to the module again.

A seed draws the deployment and the operator's mistakes. Clients write to every server all the time, so a second primary shows as
lost writes. The findings are an acknowledged write that is missing after a migration, a crash, and a tool that never says Done.
The mistakes lose no data by themselves: a primary is restarted only if it keeps files, and killed only if it syncs each write.
"""
import argparse
import contextlib
import dataclasses
import itertools
import pathlib
import random
import sys
import tempfile
import threading
import time

from expect import SERVERS
from harness import LIMIT_FACTOR, Cluster, check_server_logs, end_servers, say, wait_until
from lifecycle_operator import attempt, happens, is_primary
from lifecycle_script import FILES
from processes import take_port
from resp import RespError
from switch_operator import Operator
from test_follow import follows
from tiers import PRESENT

MISTAKES = ("early takeover", "restart", "restart", "kill", "kill", "new configuration", "old configuration", "failover")
TAGS = ("b", "a")  # one in each half of the slots
REDIS = ("redis-6.2", "redis-7.0", "redis-7.2")
STALL_LIMIT_S = 60 * LIMIT_FACTOR  # The tool has no new advice for so long.
STEPS_MAX = 150
MISTAKES_MAX = 4  # in each direction


@dataclasses.dataclass(frozen=True)
class Deployment:
    kind: str
    replicas: int
    files: str
    source: str
    version: str
    announces_names: bool


def draw(rng):
    version, kind = rng.choice(sorted(PRESENT)), rng.choice(("plain", "sentinel", "cluster"))
    source = rng.choice((version, rng.choice(REDIS)))
    return Deployment(
        kind, 1 if kind == "cluster" else rng.randint(1, 3), rng.choice(("dumps", "dumps", "everysec", "always", "none")),
        source if (SERVERS / source).exists() else version, version, kind == "plain" and rng.random() < 0.3,
    )  # fmt: skip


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
                    key = f"{{{TAGS[number % 2]}}}{self.server.name}:{number}"
                    if client.ask("SET", key, 1) == "OK":
                        self.acknowledged[key] = time.strftime("%T")


def start(deployment):
    is_cluster = deployment.kind == "cluster"
    config = FILES[deployment.files] | ({} if is_cluster else {"cluster-enabled": "no"})
    if deployment.announces_names:
        config["replica-announce-ip"] = "localhost"
    servers = Cluster(4 if is_cluster else 1 + deployment.replicas, config=config, version=deployment.source)
    for server in servers:
        server.native = True
    servers.start()
    if is_cluster:
        for server, slots in zip(servers, (range(8192), range(8192, 16384))):
            server.call("CLUSTER", "ADDSLOTS", *slots)
            server.call("CLUSTER", "SET-CONFIG-EPOCH", slots[0] + 1)
        servers.create_small([], list(zip(servers[2:], servers[:2])))
        servers.wait_ok()
    for replica in () if is_cluster else servers[1:]:
        replica.call("REPLICAOF", *servers[0].address)
        wait_until(lambda r=replica: follows(r, servers[0]), f"{replica} follows the primary")
    return servers


class Run:
    def __init__(self, seed):
        self.rng = random.Random(seed)
        self.deployment = draw(self.rng)
        self.servers = start(self.deployment)
        self.operator = Operator(self.servers, self.deployment.version, self.deployment.kind != "cluster")
        self.writers = [Writer(server) for server in self.servers]

    def may_restart(self, server):
        """An old primary whose port is closed must not be restarted as it was, of which the tool has to warn."""
        if attempt(server, "PING") is None:
            return False
        return not is_primary(server) or self.deployment.files != "none"

    def survives_a_kill(self, primary):
        """With Sentinels, or with the module, a replica might take over without the last writes."""
        return primary.native and self.deployment.files == "always" and self.deployment.kind != "sentinel"

    def fail_over(self, replica):
        """The source hands over to a replica without the module, and the operator's files are kept up to date."""
        primary = next((one for one in self.servers if one.native and is_primary(one) and follows(replica, one)), None)
        if primary is None or self.deployment.kind == "sentinel":
            return
        if self.deployment.kind == "cluster":
            attempt(replica, "CLUSTER", "FAILOVER")
        else:
            host = replica.config.get("replica-announce-ip", replica.host)
            attempt(primary, "FAILOVER", "TO", host, replica.port, "TIMEOUT", 3000)
        if not happens(lambda: is_primary(replica) and not is_primary(primary), 8 * LIMIT_FACTOR):
            return
        for other in self.servers if self.deployment.kind == "plain" else ():
            if other.native and other is not replica:
                attempt(other, "REPLICAOF", *replica.address)
        self.operator.note_primaries()

    def make_mistake(self, back):
        operator, server = self.operator, self.rng.choice(self.servers.servers)
        mistake = self.rng.choice(MISTAKES)
        if mistake == "early takeover":
            operator.run_tool(*["--back"] * back, "--takeover")
        elif not self.may_restart(server):
            return
        elif mistake == "restart" and not (back and "replicaof" in server.config and is_primary(server)):
            operator.stop(server)
            server.start()
        elif mistake == "kill" and (not is_primary(server) or (not back and self.survives_a_kill(server))):
            server.kill()
            server.start()
        elif mistake == "failover" and not back and server.native and not is_primary(server):
            self.fail_over(server)
        elif mistake == "new configuration" and not back and server.native and server in operator.lines:
            operator.with_module(server)
        elif mistake == "old configuration" and not back and not any("The slots are here" in text for text in operator.told):
            operator.without_module(server)
        else:
            return
        operator.note(f"mistake: {mistake} ({server})")

    def migrate(self, back):
        operator, mistakes = self.operator, self.rng.randint(0, MISTAKES_MAX)
        operator.told.clear()
        seen, progress_at = set(), time.monotonic()
        for _ in range(STEPS_MAX):
            if operator.step(*["--back"] * back):
                return
            if (advice := operator.events[-1].partition(" ")[2]) not in seen:
                seen.add(advice)
                progress_at = time.monotonic()
            if time.monotonic() > progress_at + STALL_LIMIT_S:
                break
            if mistakes and self.rng.random() < 0.5:
                mistakes -= 1
                self.make_mistake(back)
                seen.clear()
        raise AssertionError(f"dead end:\n{operator.told[-1]}")

    def check_writes(self):
        written = {key: at for writer in self.writers for key, at in list(writer.acknowledged.items())}

        def lost():
            primaries = [server for server in self.servers if is_primary(server)]
            return set(written).difference(*(attempt(server, "KEYS", "*") or () for server in primaries))

        if not happens(lambda: not lost(), 20 * LIMIT_FACTOR):
            missing = sorted((written[key], key) for key in lost())
            raise AssertionError(f"{len(missing)} of {len(written)} writes are lost, from {missing[:1]} to {missing[-1:]}")

    def play(self):
        if self.deployment.kind == "sentinel":
            self.operator.watch_with_sentinels([take_port() for _ in self.servers])
            count = ("PUBSUB", "NUMSUB", "__sentinel__:hello")
            wait_until(lambda: self.servers[0].call(*count)[1] == len(self.servers), "all Sentinels have subscribed")
        for writer in self.writers:
            writer.start()
        for back in (False, True, False):
            if not back:
                self.operator.begin()
            self.migrate(back)
            self.check_writes()
        check_server_logs()


def run(seed):
    """Returns the deployment, and a description of the finding if there is one."""
    played = Run(seed)
    try:
        played.play()
        return played.deployment, None
    except AssertionError as finding:
        kept = pathlib.Path(tempfile.mkdtemp(prefix="vswim-switch-"))
        for server in played.servers:
            (kept / f"{server.name}-{server.port}.log").write_text(server.log())
        steps = [next(same) for _, same in itertools.groupby(played.operator.events, lambda event: event.partition(" ")[2])][-40:]
        return played.deployment, "\n  ".join([str(finding), *steps, f"The logs are in {kept}."])
    finally:
        for writer in played.writers:
            writer.ends.set()
        end_servers()


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 30), help="the first seed; the default is random")
    parser.add_argument("--minutes", type=float, default=0, help="go on with further seeds for so long")
    options = parser.parse_args()
    end, failures = time.monotonic() + 60 * options.minutes, 0
    for seed in itertools.count(options.seed):
        deployment, finding = run(seed)
        say(f"seed {seed}, {deployment}: {f'FOUND {finding}' if finding else 'ok'}")
        failures += bool(finding)
        if time.monotonic() >= end:
            say(f"{failures} of {seed - options.seed + 1} runs had a finding")
            return int(failures > 0)


if __name__ == "__main__":
    sys.exit(main())
