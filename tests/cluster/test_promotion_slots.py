#!/usr/bin/python3
"""What SWIM.REGION PROMOTE does with slots that were moving, or whose move a remote replica has missed."""
import pytest

from harness import check, equal, main, wait_until
from region_commands import PROMOTE, check_refusal, move, wait_for_status
from resp import SLOTS, tag_of
from two_regions import LIMIT_S, TwoRegions, address_text

pytestmark = [pytest.mark.namespaces, pytest.mark.module_only("native cluster mode has no regions")]


def stop_replicating(replica):
    replica.call("CONFIG", "SET", "masterauth", "wrong")
    replica.call("CLIENT", "KILL", "TYPE", "MASTER")


def move_first_slot(source, target):
    source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 0, "NODE", target.id())
    wait_until(lambda: target.call("GET", tag_of(0)), "the slot has moved", LIMIT_S)


def test_the_status_says_how_to_close_a_slot_that_was_moving_to_a_lost_region():
    with TwoRegions(1, 2) as cluster:
        lost, source, copy = cluster
        cluster.assemble([source], [lost, copy]).wait_homes(cluster.east, cluster.west)
        lost.call("CLUSTER", "SETSLOT", 0, "IMPORTING", source.id())
        source.call("CLUSTER", "SETSLOT", 0, "MIGRATING", lost.id())
        lost.lose()
        move(source, *PROMOTE)
        wait_for_status(source, "slots 0 accept no new keys", f"{source.port} CLUSTER SETSLOT <slot> STABLE")
        source.call("CLUSTER", "SETSLOT", 0, "STABLE")
        equal(wait_until(lambda: source.call("SET", tag_of(0), "value"), "a write"), "OK", "the reply")


def test_the_status_says_how_to_get_back_the_keys_that_were_arriving_from_a_lost_region():
    with TwoRegions(1, 2) as cluster:
        lost, target, copy = cluster
        cluster.assemble([lost, copy], [target]).wait_homes(cluster.east, cluster.west)
        key, lost_id = tag_of(0), lost.id()
        wait_until(lambda: lost.call("SET", key, "value"), "a write")
        target.call("CLUSTER", "SETSLOT", 0, "IMPORTING", lost_id)
        lost.call("CLUSTER", "SETSLOT", 0, "MIGRATING", target.id())
        lost.call("MIGRATE", target.host, target.port, key, 0, 10_000)
        cluster.wait_replicated()
        lost.lose()
        move(target, *PROMOTE)
        cluster.wait_homes(cluster.west, cluster.west)
        wait_for_status(target, "slots 0 are still open", f"valkey-cli --cluster fix {address_text(target)}")
        wait_until(lambda: target.call("CLUSTER", "FORGET", lost_id), "the lost server is forgotten", LIMIT_S)
        wait_until(lambda: lost_id not in copy.nodes(), "every server has forgotten it", LIMIT_S)
        said = target.cli("--cluster", "fix", address_text(target)).stdout
        check("value" in (copy.ask("GET", key), target.ask("GET", key)), f"the key is missing after:\n{said}")
        check("-<-" not in target.call("CLUSTER", "NODES"), "the slot is still open")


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


def test_a_promoted_shard_keeps_the_keys_of_an_abandoned_import():
    with TwoRegions(1, 2) as cluster:
        lost, source, copy = cluster
        cluster.assemble([lost, copy], [source]).wait_homes(cluster.east, cluster.west)

        def import_key(target, slot):
            wait_until(lambda: source.call("SET", tag_of(slot), "value"), "a write")
            wait_until(lambda: target.call("CLUSTER", "SETSLOT", slot, "IMPORTING", source.id()), "the import begins")
            source.call("CLUSTER", "SETSLOT", slot, "MIGRATING", target.id())
            source.call("MIGRATE", target.host, target.port, tag_of(slot), 0, 10_000)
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


def test_the_only_copy_of_a_moved_slot_survives_two_promotions_and_can_be_merged():
    with TwoRegions(2, 2, {"appendonly": "yes", "cluster-allow-replica-migration": "no"}) as cluster:
        source, target, source_copy, target_copy = cluster
        cluster.assemble([source, source_copy], [target, target_copy]).wait_homes(cluster.east, cluster.east)
        for slot, primary in ((0, source), (SLOTS - 1, target)):
            wait_until(lambda: primary.call("SET", tag_of(slot), "value"), "a write")
        cluster.wait_replicated()
        lost_ids = [server.id() for server in cluster.east]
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
        fix = ("--cluster", "fix", address_text(source_copy), "--cluster-search-multiple-owners")
        wait_for_status(target_copy, "has keys in slots 0,", " ".join(fix))
        for node in lost_ids:
            wait_until(lambda: source_copy.call("CLUSTER", "FORGET", node), "a lost server is forgotten", LIMIT_S)
        wait_until(lambda: len(target_copy.nodes()) == 2, "every server has forgotten them", LIMIT_S)
        said = source_copy.cli(*fix).stdout
        check("value" in [copy.ask("GET", tag_of(0)) for copy in cluster.west], f"the key is missing after:\n{said}")


if __name__ == "__main__":
    main()
