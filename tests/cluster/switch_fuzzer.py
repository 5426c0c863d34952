#!/usr/bin/python3
"""The migration fuzzer: a careless operator migrates real servers to the module, back, and to the module again.

A seed draws the deployment and the operator's mistakes. Clients write to every server all the time, so a second primary shows as
lost writes. The findings are an acknowledged write that is missing after a migration, a crash, and a tool that never says Done.
The mistakes lose no data by themselves: a primary is restarted only if it keeps files, and killed only if it syncs each write.
"""
import dataclasses
import itertools
import random
import sys
import time

from cutover_fuzzing import Writer, acknowledged, check_writes, main
from expect import SERVERS
from harness import LIMIT_FACTOR, Cluster, check, check_server_logs, wait_until
from lifecycle_operator import attempt, happens, is_primary
from lifecycle_script import FILES
from processes import take_port
from switch_operator import Operator
from test_follow import follows
from tiers import USABLE

MISTAKES = ("early takeover", "restart", "restart", "kill", "kill", "new configuration", "old configuration", "failover")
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
    version, kind = rng.choice(USABLE), rng.choice(("plain", "sentinel", "cluster"))
    source = rng.choice((version, rng.choice(REDIS)))
    return Deployment(
        kind, 1 if kind == "cluster" else rng.randint(1, 3), rng.choice(("dumps", "dumps", "everysec", "always", "none")),
        source if (SERVERS / source).exists() else version, version, kind == "plain" and rng.random() < 0.3,
    )  # fmt: skip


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
        servers.wait_for_shard_ids()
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

    def restart(self, server, back):
        """A rollback is not complete while a primary of a cluster is down, with or without the module."""
        is_needed = back and self.deployment.kind == "cluster" and is_primary(server) and attempt(server, "DBSIZE")
        self.operator.stop(server)
        if is_needed:
            text = self.operator.run_tool("--back")
            check("Done" not in text and "Traceback" not in text, f"the tool overlooks that {server} is down:\n{text}")
        server.start()

    def make_mistake(self, back):
        operator, server = self.operator, self.rng.choice(self.servers.servers)
        mistake = self.rng.choice(MISTAKES)
        if mistake == "early takeover":
            operator.run_tool(*["--back"] * back, "--takeover")
        elif not self.may_restart(server):
            return
        elif mistake == "restart" and not (back and "replicaof" in server.config and is_primary(server)):
            self.restart(server, back)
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

    def history(self):
        return [next(same) for _, same in itertools.groupby(self.operator.events, lambda event: event.partition(" ")[2])]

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
            check_writes(acknowledged(self.writers), self.servers)
        check_server_logs()


if __name__ == "__main__":
    sys.exit(main(Run, __doc__))
