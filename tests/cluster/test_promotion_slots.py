#!/usr/bin/python3
"""What SWIM.REGION PROMOTE does with slots that were moving, or whose move a remote replica has missed."""
import contextlib

import pytest

from expect import check_error
from harness import check, equal, main, wait_until
from region_commands import PROMOTE, check_refusal, move, stop_replicating, wait_for_status
from resp import SLOTS, tag_of
from two_regions import LIMIT_S, TwoRegions, address_text

pytestmark = [pytest.mark.namespaces, pytest.mark.module_only("native cluster mode has no regions")]


def move_first_slot(source, target):
    source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 0, "NODE", target.id())
    wait_until(lambda: target.call("GET", tag_of(0)), "the slot has moved", LIMIT_S)


def move_keys(source, target, slot, keys):
    """Begins a key-by-key migration, and moves only the given keys."""
    wait_until(lambda: target.call("CLUSTER", "SETSLOT", slot, "IMPORTING", source.id()), "the import begins")
    source.call("CLUSTER", "SETSLOT", slot, "MIGRATING", target.id())
    source.call("MIGRATE", target.host, target.port, "", 0, 10_000, "KEYS", *keys)


def write(server, keys, value="old"):
    for key in keys:
        wait_until(lambda: server.call("SET", key, value), "a write", LIMIT_S)


def move_slot_without_replication(cluster):
    """Moves slot 0 between two shards in east, so that west has its key only on the source's copy."""
    source, target, source_copy, target_copy = cluster
    cluster.assemble([source, source_copy], [target, target_copy]).wait_homes(cluster.east, cluster.east)
    write(source, [tag_of(0)])
    write(target, [tag_of(SLOTS - 1)])
    cluster.wait_replicated()
    for copy in cluster.west:
        stop_replicating(copy)
    move_first_slot(source, target)
    return source, target, source_copy


# The source is the first shard, so it has slots 0 and 1.
LOST_SIDES = {"source": ([0, 2], [1]), "target": ([1], [0, 2]), "both": ([0, 2], [1, 3])}


@pytest.mark.parametrize("lost", LOST_SIDES)
def test_a_promotion_ends_key_by_key_migrations_and_no_deleted_key_returns(lost):
    with TwoRegions(2 if lost == "both" else 1, 2, {"cluster-allow-replica-migration": "no"}) as cluster:
        shards = [[list(cluster)[index] for index in shard] for shard in LOST_SIDES[lost]]
        cluster.assemble(*shards).wait_homes(*(cluster.east if len(shard) == 2 else cluster.west for shard in shards))
        source, target = (shard[-1] for shard in shards)
        _, deleted, rewritten, missing = half_moved = [f"{{{tag_of(0)}}}{number}" for number in range(4)]
        write(shards[0][0], [*half_moved, tag_of(1)])
        move_keys(shards[0][0], shards[1][0], 0, half_moved[1:])
        move_keys(shards[0][0], shards[1][0], 1, [tag_of(1)])
        cluster.wait_replicated()
        lost_ids = [server.id() for server in cluster.east]
        for server in cluster.east:
            server.lose()
        move(source, *PROMOTE)
        wait_until(lambda: target.call("GET", tag_of(1)) == "old", "the shard with all keys of a slot serves it", LIMIT_S)
        write(source, [deleted, rewritten], "new")
        source.call("DEL", deleted)
        wait_for_status(source, f"{address_text(target)} has keys in slots 0,")
        for node in lost_ids:
            wait_until(lambda: source.call("CLUSTER", "FORGET", node), "a lost server is forgotten", LIMIT_S)
        wait_until(lambda: len(target.nodes()) == 2, "every server has forgotten them", LIMIT_S)
        source.cli("--cluster", "fix", address_text(source))
        reshard = ("--cluster", "reshard", address_text(source), "--cluster-from", source.id(), "--cluster-to", target.id(),
                   "--cluster-slots", 1, "--cluster-yes")
        check("a promotion has left behind" in source.cli(*reshard).stdout, "the reshard was not refused")
        equal(source.call("MGET", *half_moved), ["old", None, "new", None], "the keys after a fix and a reshard")

        restore = ("MIGRATE", source.host, source.port, "", 0, 10_000)
        check_error(target.ask(*restore, "REPLACE", "KEYS", rewritten), "ERR REPLACE would overwrite", "MIGRATE REPLACE")
        check("BUSYKEY" in str(target.ask(*restore, "KEYS", rewritten, missing)), "the newer key was not reported")
        target.call("CLUSTER", "FLUSHSLOT", 0)
        wait_until(lambda: target.call("CLUSTER", "COUNTKEYSINSLOT", 0) == 0, "the leftover keys are gone", LIMIT_S)
        source.cli(*reshard)
        equal(target.call("MGET", *half_moved), ["old", None, "new", "old"], "the keys after the restore and the reshard")


def test_a_promoted_copy_deletes_the_keys_of_a_slot_that_has_moved_away():
    with TwoRegions(1, 2) as cluster:
        lost, target, copy = cluster
        cluster.assemble([lost, copy], [target]).wait_homes(cluster.east, cluster.west)
        for slot in (0, 1):
            wait_until(lambda: lost.call("SET", tag_of(slot), "value"), "a write")
        cluster.wait_replicated()
        stop_replicating(copy)
        move_first_slot(lost, target)
        equal(copy.call("DBSIZE"), 2, "the number of keys in the outdated copy")
        lost.lose()
        move(target, *PROMOTE)
        wait_until(lambda: copy.call("KEYS", "*") == [tag_of(1)], "only the key that has not moved is left", LIMIT_S)
        wait_for_status(copy, "its data was older than the move")


def test_the_only_copy_of_a_moved_slot_is_served_if_the_keepers_survive():
    with TwoRegions(2, 2, {"cluster-allow-replica-migration": "no"}) as cluster:
        _, _, source_copy = move_slot_without_replication(cluster)
        for server in cluster.east:
            server.kill()
        move(source_copy, *PROMOTE)
        cluster.wait_homes(cluster.west, cluster.west)
        wait_until(lambda: source_copy.call("GET", tag_of(0)) == "old", "the only copy is served", LIMIT_S)


@pytest.mark.parametrize("command", [("EVAL", "while true do end", 0), ("DEBUG", "SLEEP", LIMIT_S)], ids=["script", "sleep"])
def test_the_only_copy_of_a_moved_slot_is_served_if_the_old_primary_is_stuck(command):
    config = {"cluster-allow-replica-migration": "no", "busy-reply-threshold": 100, "enable-debug-command": "yes"}
    with TwoRegions(2, 2, config) as cluster:
        source, target, source_copy = move_slot_without_replication(cluster)
        with contextlib.closing(source.connect()) as client:
            client.send(command)
            target.kill()
            move(source_copy, *PROMOTE, "FORCE")
            wait_until(lambda: source_copy.call("GET", tag_of(0)) == "old", "the only copy is served", LIMIT_S)
            source.kill()


@pytest.mark.parametrize("moves_empty", [False, True])
def test_the_reply_lists_only_the_slot_that_has_moved_while_the_bus_was_blocked(moves_empty):
    with TwoRegions(2, 2, {"cluster-allow-replica-migration": "no"}) as cluster:
        source, target, source_copy, target_copy = cluster
        cluster.assemble([source, source_copy], [target, target_copy]).wait_homes(cluster.east, cluster.east)
        write(source, [] if moves_empty else [tag_of(0)])
        cluster.block_bus()
        cluster.wait_partition_noticed()
        write(source, [tag_of(1)])
        write(target, [tag_of(SLOTS - 1)])
        source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 0, "NODE", target.id())
        write(target, [tag_of(0)])
        wait_until(lambda: [copy.call("DBSIZE") for copy in cluster.west] == [1, 2], "the copies have the keys", LIMIT_S)
        for server in cluster.east:
            server.lose()
        reply = move(source_copy, *PROMOTE)
        check("Slots 0 may have been moving" in reply, reply)
        wait_until(lambda: target_copy.call("GET", tag_of(0)) == "old", "the moved key is served", LIMIT_S)


def test_a_forced_promotion_that_leaves_a_shard_out_is_not_called_complete():
    with TwoRegions(2, 1, {"cluster-allow-replica-migration": "no"}) as cluster:
        copied, alone, copy = cluster
        cluster.assemble([copied, copy], [alone]).wait_homes(cluster.east, cluster.east)
        reply = move(copy, *PROMOTE, "FORCE")
        check("is left out" in reply and "is complete" not in reply, reply)


def test_the_reply_lists_a_slot_whose_migration_only_a_surviving_shard_knows_of():
    with TwoRegions(1, 2) as cluster:
        lost, source, copy = cluster
        cluster.assemble([source], [lost, copy]).wait_homes(cluster.east, cluster.west)
        write(lost, [tag_of(SLOTS - 1)])
        cluster.wait_replicated()
        source.call("CLUSTER", "SETSLOT", 0, "MIGRATING", lost.id())
        lost.lose()
        reply = move(source, *PROMOTE)
        check("Slots 0 may have been moving" in reply, reply)


def test_a_promoted_shard_keeps_the_keys_of_an_abandoned_import():
    with TwoRegions(1, 2) as cluster:
        lost, source, copy = cluster
        cluster.assemble([lost, copy], [source]).wait_homes(cluster.east, cluster.west)

        def import_key(target, slot):
            write(source, [tag_of(slot)])
            move_keys(source, target, slot, [tag_of(slot)])
            source.call("CLUSTER", "SETSLOT", slot, "STABLE")

        import_key(lost, SLOTS - 1)
        cluster.wait_replicated()
        lost.lose()
        move(source, *PROMOTE)
        cluster.wait_homes(cluster.west, cluster.west)
        import_key(copy, SLOTS - 2)
        copy.call("CLUSTER", "SETSLOT", SLOTS - 2, "STABLE")
        wait_for_status(source, f"{address_text(copy)} has keys in slots {SLOTS - 2}-{SLOTS - 1}", "CLUSTER FLUSHSLOT")
        equal(copy.call("DBSIZE"), 2, "the number of imported keys")
        copy.call("CLUSTER", "FLUSHSLOT", SLOTS - 1)
        wait_for_status(source, f"{address_text(copy)} has keys in slots {SLOTS - 2},")


def test_a_promotion_waits_for_a_shard_that_may_have_received_slots():
    with TwoRegions(1, 2, {"appendonly": "yes", "appendfsync": "always"}) as cluster:
        lost, target, copy = cluster
        cluster.assemble([lost, copy], [target]).wait_homes(cluster.east, cluster.west)
        wait_until(lambda: lost.call("SET", tag_of(0), "old"), "a write")
        cluster.wait_replicated()
        copy.lose()
        move_first_slot(lost, target)
        target.call("SET", tag_of(0), "new")
        lost.lose()
        target.lose()
        copy.start()
        check_refusal(copy, PROMOTE, "may take back slots")
        target.start()
        move(copy, *PROMOTE)
        wait_until(lambda: copy.call("SET", tag_of(1), "value"), "the copy serves", LIMIT_S)
        equal(target.call("GET", tag_of(0)), "new", "the key in the slot that has moved")


def test_the_only_copy_of_a_moved_slot_is_served_after_two_promotions():
    with TwoRegions(2, 2, {"appendonly": "yes", "cluster-allow-replica-migration": "no"}) as cluster:
        source, target, source_copy, target_copy = cluster
        cluster.assemble([source, source_copy], [target, target_copy]).wait_homes(cluster.east, cluster.east)
        for slot, primary in ((0, source), (SLOTS - 1, target)):
            wait_until(lambda: primary.call("SET", tag_of(slot), "value"), "a write")
        cluster.wait_replicated()
        for copy in cluster.west:
            stop_replicating(copy)
        move_first_slot(source, target)
        wait_until(lambda: any(entry[:2] == [0, 0] for entry in source_copy.call("CLUSTER", "SLOTS")), "west knows of the move")
        for server in (source, target, target_copy):
            server.lose()
        move(source_copy, *PROMOTE, "FORCE")
        wait_until(lambda: source_copy.call("SET", tag_of(1), "value"), "the first copy serves", LIMIT_S)
        target_copy.start()
        reply = move(target_copy, *PROMOTE)
        check("Slots 0 may have been moving" in reply, reply)
        cluster.wait_homes(cluster.west, cluster.west)
        wait_until(lambda: source_copy.call("GET", tag_of(0)) == "value", "the only copy is served", LIMIT_S)


if __name__ == "__main__":
    main()
