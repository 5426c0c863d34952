#!/usr/bin/python3
"""A primary without persistence is killed and comes back empty after a pause of up to 200 ms, 20 times: it can never wipe its replica,
no key is lost. Nor when the replica stood still for so long that the empty primary serves."""
import os
import random
import time

import pytest

from harness import Cluster, RespError, Writer, check, equal, load_keys, main, missing_keys, say, wait_until
from resp import tag_of

pytestmark = pytest.mark.module_only("native loses the keys")

ROUNDS = int(os.environ.get("VSWIM_ROUNDS", "20"))


def whole_shard(cluster, slots):
    def whole():
        primary, replicas, _ = cluster.shard_of(slots[0])
        up = [r for r in replicas if r.alive() and r.replication().get("master_link_status") == "up"]
        return len(up) == 1 and primary.alive() and primary.role() == "master" and (primary, up[0])

    return wait_until(whole, "a primary and its linked replica", 60)


def test_an_empty_primary_never_wipes_its_replica():
    with Cluster(6).start() as cluster:
        cluster.create(replicas=1)
        expected = load_keys(cluster.addresses, 1500)
        cluster.wait_replicated()
        shards = [slots for _, _, slots in cluster.shards()]
        for number in range(1, ROUNDS + 1):
            slots = shards[number % 3]
            primary, replica = whole_shard(cluster, slots)
            writer = Writer(cluster.addresses, slots[::37], name=f"r{number}")
            writer.start()
            wait_until(lambda: len(writer.confirmed) >= 60, "confirmed writes")
            down_s = random.uniform(0.0, 0.2)
            began = time.monotonic()
            primary.kill()
            time.sleep(down_s)
            primary.start(wait=False)
            down_s = time.monotonic() - began
            primary.wait_for_ping()
            count = writer.writes
            wait_until(lambda: writer.writes > count + 20, "more writes", 60)
            now, _ = whole_shard(cluster, slots)
            writer.finish()
            expected |= writer.confirmed
            mine = {k: v for k, v in expected.items() if k.startswith(f"r{number}:")}
            equal(missing_keys(cluster.addresses, mine), [], f"round {number}: lost keys")
            say(f"round {number}: down {down_s * 1000:.0f} ms, primary {primary} -> {now}, {writer.outage_since(began)}")
        equal(missing_keys(cluster.addresses, expected), [], "lost keys")
        cluster.wait_ok()


def test_a_replica_that_stood_still_is_not_wiped():
    """Its server asks for a sync before the cluster knows that it lives."""
    with Cluster(6).start() as cluster:
        cluster.create(replicas=1)
        expected = load_keys(cluster.addresses, 300)
        cluster.wait_replicated()
        primary, replicas, slots = cluster.shards()[0]
        replica = replicas[0]
        had = replica.call("DBSIZE")
        check(had > 0, "keys in this shard")
        replica.stop()
        primary.kill()
        primary.start()
        wait_until(lambda: serves(primary, slots[0]), "the empty primary serves", 60)
        replica.cont()
        wait_until(lambda: serves(replica, slots[0]), "the replica has taken over", 60)
        equal(replica.call("DBSIZE"), had, "keys of the replica")
        whole_shard(cluster, slots)
        equal(missing_keys(cluster.addresses, expected), [], "lost keys")


def serves(server, slot):
    try:
        return server.call("GET", f"{{{tag_of(slot)}}}") is None
    except (RespError, OSError):
        return False


if __name__ == "__main__":
    main()
