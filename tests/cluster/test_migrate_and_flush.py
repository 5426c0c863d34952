#!/usr/bin/python3
"""What empties a node while slots move between two shards: FLUSHALL takes all of a slot or nothing, on either side; a
copy that came to nothing leaves no keys behind, also when the primary that gave it up dies before it dropped them."""
import signal
import time

import pytest

from harness import Cluster, check, equal, main, say, wait_until
from resp import tag_of
from test_migrate_slots import hold, migrate, noise, two_shards, wait_ended, wait_state

pytestmark = [pytest.mark.module_only("8.0 has no MIGRATESLOTS"), pytest.mark.also_on("8.0")]

KEYS = 300
TRIES = 150


def fill(server, slot, count=KEYS, size=20):
    tag = tag_of(slot)
    connection = server.connect()
    for at in range(0, count, 500):
        batch = range(at, min(count, at + 500))
        connection.pipeline([("SET", f"k{number}{{{tag}}}", noise(size)) for number in batch])
    connection.close()


def keys_in(server, slot):
    return server.call("CLUSTER", "COUNTKEYSINSLOT", slot)


def settled(read):
    """What is read once it does not change any more: what had been sent has arrived."""
    last = read()
    while True:
        time.sleep(0.3)
        now = read()
        if now == last:
            return now
        last = now


def test_flushall_waits_behind_the_fence():
    """Natively the pause at the end of a slot's migration holds FLUSHALL as every other write."""
    with Cluster(4).start() as cluster:
        (source, slots), (target, _) = two_shards(cluster)
        slot, other = slots[0], tag_of(slots[1])
        fill(source, slot)
        source.call("SET", f"other{{{other}}}", "1")
        hold(cluster, "PREVENT-FAILOVER", True)
        wait_state(source, migrate(source, target, (slot, slot)), "failover-granted")
        held = source.connect(timeout_s=60)
        held.send(("GET", f"k0{{{tag_of(slot)}}}"))
        try:
            flush, script, queued, watched = (source.connect(timeout_s=60) for _ in range(4))
            flush.send(("FLUSHALL",))
            script.send(("EVAL", "return server.call('FLUSHALL')", 0))
            queued.send(("MULTI",), ("FLUSHDB",), ("EXEC",))
            equal([queued.read(), queued.read()], ["OK", "QUEUED"], "FLUSHDB in MULTI")
            watched.send(("WATCH", f"other{{{other}}}"), ("MULTI",), ("FLUSHALL",), ("EXEC",))
            equal([str(watched.read()) for _ in range(3)], ["OK", "OK", "QUEUED"], "FLUSHALL in MULTI with WATCH")
            equal(watched.read(), None, "EXEC, which cannot wait after WATCH")
            inner = source.ask("EVAL", "return server.call('FLUSHALL')", 1, f"other{{{other}}}")
            check("TRYAGAIN" in str(inner), f"FLUSHALL in a script with a key: {inner}")
            equal(source.call("GET", f"other{{{other}}}"), "1", "other slots are served")
            for waiting, what in ((held, "GET"), (flush, "FLUSHALL"), (script, "a script's"), (queued, "in a transaction")):
                check(not waiting.answers_within(0.05), f"{what} waits for the end of the fence")
        finally:
            hold(cluster, "PREVENT-FAILOVER", False)
        found = held.read()
        equal(flush.read(), "OK", "FLUSHALL")
        equal(script.read(), "OK", "the script")
        equal(queued.read(), ["OK"], "the transaction")
        cluster.wait_ok()
        now, _, _ = cluster.shard_of(slot)
        # A machine so busy that the target did not complete in time: then the slot stayed, and is flushed.
        stayed = now is source
        check(stayed or "MOVED" in str(found), f"who waited for the slot: {found}")
        equal(keys_in(now, slot), 0 if stayed else KEYS, f"keys of the slot at {now}")
        say(f"the slot {'stayed' if stayed else 'left with all of its keys'}")
        equal(source.call("DBSIZE"), 0, "keys of the flushed")


def migrate_a_part(source, target, slot):
    """The migration's name, while it goes on."""
    name = migrate(source, target, (slot, slot))
    wait_until(lambda: keys_in(target, slot) > KEYS // 3, "a part of the copy is there")
    return name


def test_flushall_of_the_target_ends_the_migration():
    with Cluster(4, config={"swim.migration-bytes-per-second": 300_000}).start() as cluster:
        (source, slots), (target, others) = two_shards(cluster)
        slot = slots[0]
        fill(source, slot, size=2_000)
        target.call("SET", f"own{{{tag_of(others[0])}}}", "1")
        name = migrate_a_part(source, target, slot)
        if not target.native:
            check("being imported" in str(target.ask("CLUSTER", "FLUSHSLOT", slot)), "FLUSHSLOT is refused")
        equal(target.call("FLUSHALL"), "OK", "FLUSHALL at the target")
        check("Data was flushed" in wait_ended(target, name, "failed")["message"], "the target says why")
        wait_ended(source, name, "failed")
        equal(keys_in(source, slot), KEYS, "keys that stayed")
        equal(target.call("DBSIZE"), 0, "keys of the target")


def test_flushall_of_the_source_ends_the_migration():
    """All of the keys go, on both sides, and what is written afterwards stays at the source."""
    with Cluster(4, config={"swim.migration-bytes-per-second": 300_000}).start() as cluster:
        (source, slots), (target, _) = two_shards(cluster)
        slot = slots[0]
        fill(source, slot, size=2_000)
        name = migrate_a_part(source, target, slot)
        equal(source.call("FLUSHALL"), "OK", "FLUSHALL at the source")
        equal(source.call("SET", f"after{{{tag_of(slot)}}}", "1"), "OK", "what comes afterwards")
        check("Data was flushed" in wait_ended(source, name, "failed")["message"], "the source says why")
        wait_ended(target, name, "failed")
        equal((keys_in(source, slot), keys_in(target, slot)), (1, 0), "keys at the source and at the target")


def stored_keys(server):
    """COUNTKEYSINSLOT leaves out the keys that are about to be deleted."""
    return int(server.fields("INFO", "keyspace").get("db0", "keys=0").split(",")[0].removeprefix("keys="))


def test_an_abandoned_copy_is_dropped_by_the_successor():
    """The target runs out of memory, gives up, and dies while it drops what it has of the copy."""
    count = 40_000
    with Cluster(4, config={"swim.migration-bytes-per-second": 2_000_000}).start() as cluster:
        (source, slots), (target, _) = two_shards(cluster)
        heir = next(replicas[0] for primary, replicas, _ in cluster.shards() if primary is target)
        slot = slots[0]
        fill(source, slot, count)
        for _ in range(TRIES):
            name = migrate(source, target, (slot, slot))
            wait_until(lambda: stored_keys(target) > count // 2, "a part of the copy is there", 60)
            had = stored_keys(target)
            target.call("CONFIG", "SET", "maxmemory", 1)
            wait_until(lambda h=had: stored_keys(target) < h, "the target drops the copy", every_s=0.001)
            target.stop()
            left = settled(lambda: stored_keys(heir))
            if left > 0:
                break
            target.cont()
            wait_ended(source, name, "failed")
            wait_until(lambda: stored_keys(target) == 0, "nothing is left of the copy", 30)
            target.call("CONFIG", "SET", "maxmemory", 0)
        check(left > 0, "the target was never stopped in the middle of dropping")
        say(f"the primary is killed when {left} keys of the copy are left")
        target.signal(signal.SIGKILL)
        wait_until(lambda: heir.role() == "master", "the replica takes over", 30)
        wait_until(lambda: stored_keys(heir) == 0, "it drops what it has no slot for", 60)
        equal(keys_in(source, slot), count, "the source has all of its keys")


if __name__ == "__main__":
    main()
