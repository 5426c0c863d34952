#!/usr/bin/python3
"""With confirmed writes, no reply reveals a change that the replica does not have yet."""
import contextlib

import pytest

from harness import Cluster, equal, main, wait_until
from resp import slot_of

pytestmark = [pytest.mark.module_only("native cluster mode has no confirmed writes"), pytest.mark.also_on("8")]

# For each command that creates the key K, the writes that then change it. They include all that the server may run directly.
CREATE_OR_CHANGE = {
    "SET K 1": "SET K 2, SET K 2 GET, SET K 2 EX 900 get, GETSET K 2, SETEX K 900 2, PSETEX K 900000 2, MSET K 2, APPEND K 2, "
               "INCR K, INCRBY K 2, DECR K, DECRBY K 2, BITFIELD K SET u8 0 7",
    "HSET K f 1": "HSET K f 2, HMSET K f 2, HINCRBY K f 1",
    "RPUSH K a b": "LPUSH K c, RPUSH K c",
    "SADD K a": "SADD K b",
    "ZADD K 1 a": "ZADD K 2 a, ZADD K INCR 2 a, ZINCRBY K 1 a",
    "XADD K 1-1 f 1": "XADD K * f 2, XADD K MAXLEN 1 * f 2",
}
ONLY_CHANGE = {
    "SET K 1": "GETDEL K, GETEX K EX 900, DEL K, UNLINK K, EXPIRE K 900, EXPIRE K -1, PEXPIRE K 900000, SET K 2 PXAT 1",
    "HSET K f 1": "HDEL K f",
    "RPUSH K a b": "LPOP K, LPOP K 2, RPOP K, RPOP K 2",
    "SADD K a": "SREM K a, SPOP K, SPOP K 5",
    "ZADD K 1 a": "ZREM K a, ZPOPMIN K",
}
ONLY_CREATE = "SETNX K 1, SET K 1 NX, SET K 1 NX GET"


def words(command, key):
    return [key if word == "K" else word for word in command.split()]


@pytest.fixture
def shard():
    with Cluster(3, config={"swim.min-sync-replicas": 1, "swim.lease-ttl-ms": 5000}).start() as cluster:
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


@pytest.mark.parametrize("state", ["present", "absent", "expired"])
def test_writes_wait_for_the_replica(shard, state):
    primary, _ = shard
    primary.call("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    more = ONLY_CHANGE if state == "present" else {"SET K 1": ONLY_CREATE}
    commands = []
    for create, writes in [*CREATE_OR_CHANGE.items(), *more.items()]:
        for write in writes.split(", "):
            key = f"key{len(commands)}"
            if state != "absent":
                primary.call(*words(create, key))
                primary.call("CLUSTER", "GETKEYSINSLOT", slot_of(key), 1)  # The module now looks up keys that are deleted.
            if state == "expired":
                primary.call("PEXPIRE", key, 1)
            commands.append(words(write, key))
    equal(early_replies(shard, commands), [], "writes that were acknowledged without the replica")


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
