#!/usr/bin/python3
"""A server that becomes primary again does not resume what it was ordered to do in its earlier term."""
import pytest

from harness import Cluster, RespError, equal, main, wait_until
from resp import tag_of
from test_migrate_slots import keys_in, migrate, two_shards, wait_ended

pytestmark = pytest.mark.module_only("8.0 has no MIGRATESLOTS")

KEYS = 100_000


def promote(cluster, replica, key):
    replica.call("CLUSTER", "FAILOVER")
    wait_until(lambda: replica.call("SET", key, 1), f"{replica} accepts writes")
    cluster.wait_ok()


def test_keys_of_a_slot_that_has_returned_are_kept():
    """The first failover interrupts the deletion of the keys of a slot that has moved away."""
    with Cluster(4).start() as cluster:
        (first, (slot, other_slot, *_)), (target, _) = two_shards(cluster)
        successor, prefix, other_key = cluster[2], f"{{{tag_of(slot)}}}", tag_of(other_slot)
        for start in range(0, KEYS, 1000):
            first.call("MSET", *[word for n in range(start, start + 1000) for word in (f"{prefix}{n}", n)])
        cluster.wait_replicated()

        migrate(first, target, (slot, slot))
        wait_until(lambda: isinstance(first.ask("GET", prefix), RespError), "the slot has left", 120, every_s=0.001)
        promote(cluster, successor, other_key)
        wait_until(lambda: keys_in(first, slot) == 0, "the successor deletes the remaining keys")

        wait_ended(target, migrate(target, successor, (slot, slot)), limit_s=120)
        wait_until(lambda: keys_in(target, slot) == 0 and keys_in(first, slot) == KEYS, "the slot has returned")
        promote(cluster, first, other_key)
        equal(keys_in(first, slot), KEYS, "keys after the failback")


if __name__ == "__main__":
    main()
