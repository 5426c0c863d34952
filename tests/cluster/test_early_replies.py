#!/usr/bin/python3
"""With confirmed writes, no reply reveals a change that the replica does not have yet."""
import contextlib
import itertools
import time

import pytest

from command_forms import forms_of, write_commands
from harness import Cluster, Server, equal, main, wait_until
from resp import RespError, slot_of
from sets import DataSet

pytestmark = [pytest.mark.module_only("native cluster mode has no confirmed writes"), pytest.mark.also_on("8")]

CONFIRMING = {"swim.min-sync-replicas": 1, "swim.lease-ttl-ms": 5000}
STATES = ("absent", "present", "expiring", "expired")
LIBRARY = "#!lua name=library\nredis.register_function('one', function() return 1 end)"
# The commands that create the key K, by the group of the command that is tried on it.
CREATE = {
    "list": ["RPUSH K 2 1 3"], "set": ["SADD K 1 2"], "sorted-set": ["ZADD K 2 1 2 2"], "hash": ["HSET K 1 2 2 2"],
    "geo": ["GEOADD K 1.001 1 1"], "hyperloglog": ["PFADD K 2"], "sort": ["RPUSH K 1 2 3"],
    "stream": ["XADD K 1-1 f 1", "XADD K 1-2 f 1", "XGROUP CREATE K g 0", "XREADGROUP GROUP g c COUNT 1 STREAMS K >"],
}  # fmt: skip
# Arguments for which the general values of command_forms.py would be invalid, or would change nothing.
VALUES = {
    "migrate": {"host": "HOST", "port": "PORT", "destination-db": "0", "timeout": "5000"},
    "function|load": {"function-code": LIBRARY.replace("library", "second").replace("one", "two")},
    "function|delete": {"library-name": "library"},
    "function|restore": {"serialized-value": "DUMP_OF_FUNCTIONS"},
    "cluster|flushslot": {"slot": str(slot_of("key"))},
    "swapdb": {"index1": "0"},
    "pfdebug": {"subcommand": "TODENSE"},
    "zremrangebylex": {"min": "-", "max": "+"},
    "xreadgroup": {"id": ">", "milliseconds": "1"},
    "xgroup|create": {"group": "new"},
    "xgroup|createconsumer": {"consumer": "new"},
}
NEED_SEVERAL_DATABASES = {"move", "swapdb"}


@pytest.fixture
def shard():
    with Cluster(3, config=CONFIRMING).start() as cluster:
        primary, replica, _ = cluster
        cluster.create_small([primary], [(replica, primary)])
        wait_until(lambda: primary.call("SET", "ready", 1), "writes are confirmed")
        yield primary, replica


def early_replies(shard, commands):
    """Sends each command on its own connection while the replica is frozen, and returns those that succeed nevertheless."""
    primary, replica = shard
    clients = [primary.connect() for _ in commands]
    replica.stop()
    for client, command in zip(clients, commands):
        client.send(command)
        primary.call("PING")
    primary.call("PING")  # The server has now sent every reply that it does not hold.
    early = []
    for client, command in zip(clients, commands):
        with contextlib.closing(client):
            if client.answers_within(0) and not str(client.read()).startswith(("NOREPLICAS", "UNCONFIRMED")):
                early.append(command)
    return early


@pytest.fixture
def data_set():
    data = DataSet(2, 1, config=CONFIRMING).start()
    wait_until(lambda: data.primary().call("SET", "ready", 1), "writes are confirmed")
    return data.primary(), *data.replicas()


class Walk:
    """Tries commands on a primary whose replica is frozen meanwhile."""

    def __init__(self, primary, replica):
        self.primary, self.replica, self.client = primary, replica, primary.connect(timeout_s=30)
        self.target = Server(primary.folder, "target", native=True, config={"cluster-enabled": "no"}).start()
        primary.call("DEBUG", "SET-ACTIVE-EXPIRE", 0)
        self.words = {"K": "{key}", "D": "{key}destination", "HOST": self.target.host, "PORT": self.target.port}
        self.target.call("SET", "key", 1)
        self.target.call("FUNCTION", "LOAD", LIBRARY)
        for word, command in (("DUMP_OF_A_KEY", ["DUMP", "key"]), ("DUMP_OF_FUNCTIONS", ["FUNCTION", "DUMP"])):
            self.words[word] = self.target.call(*command)

    def command(self, form):
        return [self.words.get(word, word) for word in form]

    def run(self, *commands):
        return [self.primary.ask(*self.command(command.split())) for command in commands]

    def contents(self):
        return self.run("DUMP K", "PEXPIRETIME K", "DUMP D", "FUNCTION DUMP")

    def prepare(self, name, group, state):
        """Returns the contents that the next command will find."""
        self.run("DEL K D", *["FUNCTION FLUSH"] * (group == "scripting"))
        self.target.call("FLUSHALL")
        without_key = self.contents()
        if state == "absent":
            return without_key
        if group == "scripting":
            self.primary.call("FUNCTION", "LOAD", LIBRARY)
        # The module looks up the deleted keys of a slot that has been listed, and that causes notifications.
        self.run(*CREATE.get(name, CREATE.get(group, ["SET K 1"])), f"CLUSTER GETKEYSINSLOT {slot_of('key')} 1")
        if state == "expiring":
            self.run("EXPIRE K 500", "HEXPIRE K 500 FIELDS 1 1")
        if state != "expired":
            return self.contents()
        self.run("PEXPIRE K 1")
        time.sleep(0.002)
        return without_key

    def replies_early(self, form):
        """Whether the command succeeds without the replica."""
        self.replica.stop()
        self.client.send(self.command(form))
        for _ in range(3):  # The server has then sent every reply that it does not hold.
            self.primary.call("PING")
        early = self.client.answers_within(0)
        self.replica.cont()
        return not isinstance(self.client.read(), RespError) and early


@pytest.mark.parametrize("deployment", ["shard", "data_set"])
def test_every_write_command_waits_for_the_replica(request, deployment):
    walk = Walk(*request.getfixturevalue(deployment))
    documented, covered, early = write_commands(walk.target), set(), []
    for name, documentation in documented.items():
        for form, state in itertools.product(forms_of(name, documentation, VALUES.get(name)), STATES):
            before = walk.prepare(name, documentation["group"], state)
            replied = walk.replies_early(form)
            if walk.contents() != before:
                covered.add(name)
                early += [f"{' '.join(form)} ({state})"] * replied
    refused = NEED_SEVERAL_DATABASES if deployment == "shard" else {"cluster|flushslot"}
    equal(set(documented) - covered - refused, set(), "write commands that never changed anything: add them to CREATE or VALUES")
    equal(early, [], "writes that were acknowledged without the replica")


def test_reads_of_a_consumer_group_wait_for_the_replica(shard):
    for command in ("XADD s 1-1 f 1", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >"):
        shard[0].call(*command.split())
    commands = [command.split() for command in ("XACK s g 1-1", "XPENDING s g", "XINFO GROUPS s", "DUMP s")]
    equal(early_replies(shard, commands), [], "replies that reveal an unconfirmed XACK")


def test_a_write_that_changes_nothing_does_not_affect_later_commands(shard):
    client = shard[0].connect()
    for command in ("DEL nothing", "CLIENT CAPA unconfirmed-writes", "WATCH a", "MULTI", "INCR a"):
        client.call(*command.split())
    equal(client.call("EXEC"), [1], "EXEC")


if __name__ == "__main__":
    main()
