#!/usr/bin/python3
"""Keys that MIGRATE moves one by one, where no failover may lose what was confirmed: at every moment one side has them."""
import pytest

from harness import HOST, check, equal, main, wait_until
from resp import tag_of
from resp3 import Client as Resp3
from test_confirmed_writes import confirmed, pair

pytestmark = [pytest.mark.module_only("only of the module's"), pytest.mark.also_on("8.0")]


def open_slot(slot, source, target):
    equal(target.call("CLUSTER", "SETSLOT", slot, "IMPORTING", source.id()), "OK", "IMPORTING")
    equal(source.call("CLUSTER", "SETSLOT", slot, "MIGRATING", target.id()), "OK", "MIGRATING")


def test_a_key_that_has_moved():
    """Who is sent after it may write it there: after a failover here nobody may find the old one."""
    cluster, primary, replica, key = pair()
    with cluster:
        target = cluster.shards()[1][0]
        slot = primary.call("CLUSTER", "KEYSLOT", key)
        client = confirmed(primary, timeout_s=30)
        equal(client.call("SET", key, "old"), "OK", "SET")
        open_slot(slot, primary, target)
        transaction = confirmed(primary, timeout_s=30)
        replica.stop()
        equal(primary.call("MIGRATE", HOST, target.port, key, 0, 5000), "OK", "MIGRATE")
        client.send(["GET", key])
        equal(transaction.pipeline([["MULTI"], ["GET", key]]), ["OK", "QUEUED"], "MULTI")
        transaction.send(["EXEC"])
        for who in client, transaction:
            check(not who.answers_within(0.3), "the replica has the old one still")
        replica.cont()
        for who in client, transaction:
            check(str(who.read()).startswith("ASK"), "where it is")
        bringer = Resp3(target.port)  # of a key, which waits for the replica: what it writes else does not
        bringer("HELLO", 3)
        check("ERR" in str(bringer.ask("RESTORE", key + "new", 0, "nonsense")), "RESTORE")
        bringer("SUBSCRIBE", "channel")
        equal(bringer("SET", "{" + tag_of(cluster.shards()[1][2][0]) + "}", 1), "OK", "SET")


def test_a_pause_that_begins_while_migrate_waits_for_the_target():
    """The server would end if the key were deleted during the pause."""
    cluster, primary, _, key = pair()
    with cluster:
        target = cluster.shards()[1][0]
        equal(confirmed(primary, timeout_s=30).call("SET", key, "value"), "OK", "SET")
        open_slot(primary.call("CLUSTER", "KEYSLOT", key), primary, target)
        mover = primary.connect(timeout_s=60)
        target.stop()
        mover.send(["MIGRATE", HOST, target.port, key, 0, 60_000])
        wait_until(lambda: primary.fields("INFO", "clients")["blocked_clients"] == "1", "MIGRATE waits", every_s=0)
        primary.call("CLIENT", "PAUSE", 60_000, "WRITE")
        target.cont()
        check(not mover.answers_within(0.5) or primary.call("EXISTS", key) == 1, "the key stays during the pause")
        primary.call("CLIENT", "UNPAUSE")
        check(str(reply := mover.read()).startswith(("OK", "TRYAGAIN")), f"MIGRATE ends: {reply}")


def test_a_key_whose_arrival_is_not_confirmed():
    """The source keeps it, and the target does not: neither when it says so, nor when MIGRATE has no time to hear it."""
    cluster, primary, _, key = pair()
    with cluster:
        target, (replica,), _ = cluster.shards()[1]
        slot, moved = primary.call("CLUSTER", "KEYSLOT", key), key + "moved"
        target.call("CONFIG", "SET", "swim.min-sync-replicas", 1)
        equal(confirmed(primary, timeout_s=10).call("SET", key, "1"), "OK", "a source that confirms names its keys")
        wait_until(lambda: primary.cluster_info()["swim_in_sync_replicas"] == "1", "it does")
        equal(primary.call("MSET", key, "1", moved, "1"), "OK", "MSET")
        open_slot(slot, primary, target)
        equal(primary.call("MIGRATE", HOST, target.port, moved, 0, 5000), "OK", "MIGRATE")
        both = [["ASKING"], ["MGET", key, moved]]

        def fails(error, timeout_ms):  # at once, if no lease ends on a busy machine
            mover = primary.connect(timeout_s=30)
            replica.stop()
            mover.send(["MIGRATE", HOST, target.port, key, 0, timeout_ms])
            try:
                wait_until(lambda: target.call("CLUSTER", "COUNTKEYSINSLOT", slot) == 2 or mover.answers_within(0), "a copy")
                nobody_gets_it = str(target.connect().pipeline(both)[1]).startswith("TRYAGAIN")
                return error in str(mover.read()) and nobody_gets_it
            finally:
                replica.cont()
                wait_until(lambda: target.cluster_info()["swim_in_sync_replicas"] == "1", "the replica is back", 30)

        for error, timeout_ms in ("IOERR", 300), ("UNCONFIRMED", 20000):
            wait_until(lambda: fails(error, timeout_ms), f"{error}, and nobody gets the copy", 60)
            for server in target, replica:
                wait_until(lambda: server.call("CLUSTER", "GETKEYSINSLOT", slot, 9) == [moved], f"{server} has no copy")
            equal(primary.call("GET", key), "1", "the source has it")
        transaction = [["MULTI"], ["GET", moved], ["GET", key], ["EXEC"]]
        client = confirmed(primary, timeout_s=10)
        check(str(client.pipeline(transaction)[-1]).startswith("TRYAGAIN"), "it is sent nowhere while the keys are apart")
        equal(primary.call("MIGRATE", HOST, target.port, key, 0, 5000), "OK", "MIGRATE")
        equal(target.connect(timeout_s=10).pipeline(both)[1], ["1", "1"], "both have arrived")


def test_a_key_whose_primary_is_replaced():
    """The target has taken its copy, and the source's successor has the key: only that one counts."""
    cluster, primary, successor, key = pair()
    with cluster:
        target, (replica,), _ = cluster.shards()[1]
        successor.call("CONFIG", "SET", "swim.sync-shortage-refuses", "no")
        slot, others = primary.call("CLUSTER", "KEYSLOT", key), key + "other"
        equal(confirmed(primary, timeout_s=10).call("MSET", key, "old", others, "here"), "OK", "MSET")
        open_slot(slot, primary, target)
        mover = primary.connect(timeout_s=60)
        replica.stop()
        mover.send(["MIGRATE", HOST, target.port, key, 0, 50000])
        wait_until(lambda: target.call("CLUSTER", "COUNTKEYSINSLOT", slot) == 1, "the copy is there")
        primary.stop()
        replica.cont()
        wait_until(lambda: successor.nodes()[successor.id()].is_primary, "a successor", 30)
        client = confirmed(successor, timeout_s=30)
        wait_until(lambda: client.ask("SET", key, "new") == "OK", "it serves", 30)
        equal(client.call("DEL", key), 1, "DEL")
        check(str(client.ask("GET", key)).startswith("ASK"), "the target may have it")
        equal(target.connect(timeout_s=10).pipeline([["ASKING"], ["GET", key]])[1], None, "the old copy")
        primary.cont()
        equal(successor.call("MIGRATE", HOST, target.port, others, 0, 5000), "OK", "MIGRATE")
        equal(target.connect(timeout_s=10).pipeline([["ASKING"], ["GET", others]])[1], "here", "what has moved")


def test_a_copy_that_nobody_has_announced():
    """It may be of a MIGRATE that its source has given up."""
    cluster, primary, _, key = pair()
    with cluster:
        target = cluster.shards()[1][0]
        slot = primary.call("CLUSTER", "KEYSLOT", key)
        equal(confirmed(primary, timeout_s=10).call("SET", key, "1"), "OK", "SET")
        dump = primary.call("DUMP", key)
        wait_until(lambda: primary.cluster_info()["swim_in_sync_replicas"] == "1", "the shard keeps what was confirmed")
        open_slot(slot, primary, target)
        late = ["RESTORE", key, 0, dump]
        wait_until(lambda: "has not announced the migration of this key" in str(target.connect().ask(*late)), "it is refused")
        equal(target.call("CLUSTER", "COUNTKEYSINSLOT", slot), 0, "and not written")
        equal(target.connect().pipeline([["ASKING"], late])[1], "OK", "who says ASKING knows that the source has none")


if __name__ == "__main__":
    main()
