#!/usr/bin/python3
"""Whoever is lost gives its vote to those who are there: a primary goes on when all the others of its shard have gone one after
the other, and shares its vote again when they are back. What CLUSTER INFO says of an automatic failover is tried: the primary is
killed."""
import time

import pytest

from harness import Cluster, check, cli, equal, main, say, wait_until
from resp import RespError

FIELD = "swim_automatic_failover"
KEY = "votes"
SURVIVES_S, WAITS_S = 20, 4


def told(server):
    return server.cluster_info()[FIELD]


def wait_told(server, text, limit_s=30):
    wait_until(lambda: told(server) == text, f"{server} says {text!r}", limit_s)


def witness_of(cluster, server):
    """None: it is dead, or there is none."""
    ids = server.cluster_info()["swim_shard_witnesses"].split(",")
    return next((s for s in cluster.running() if s.id() in ids), None)


def serves(server):
    try:
        return server.ask("SET", KEY, 1) == "OK"
    except (OSError, RespError):
        return False


def one_shard(arbiters=1):
    """Server 0 is the primary, server 1 its replica, the rest is empty. One of those votes."""
    cluster = Cluster(2 + arbiters, config={"swim.tolerated-losses": 1}).start()
    cluster.create_small(cluster[:1], [(cluster[1], cluster[0])])
    return cluster


@pytest.mark.module_only("a native shard has no voters of its own")
def test_all_others_go_one_after_the_other():
    with one_shard(arbiters=3) as cluster:
        primary, replica = cluster[:2]
        wait_told(primary, "yes")
        witness = witness_of(cluster, primary)
        lapses = primary.log().count("lease lost")
        say("a witness is killed, the next one removed by del-node: each time another one votes")
        witness.kill()
        wait_until(lambda: witness_of(cluster, primary), "another witness")
        wait_told(primary, "yes")
        removed = witness_of(cluster, primary)
        removed_id = removed.id()
        done = cli(
            primary.program("valkey-cli"), "--cluster", "del-node", f"{primary.host}:{primary.port}", removed_id, limit_s=60
        )  # fmt: skip
        equal(done.returncode, 0, f"valkey-cli --cluster del-node: {done.stdout}")
        wait_until(lambda: removed_id not in primary.cluster_info()["swim_shard_witnesses"], "and another one")
        wait_told(primary, "yes")
        last = witness_of(cluster, primary)
        say("the replica, then the last witness")
        replica.kill()
        wait_told(primary, "no: no replica is alive")
        wait_until(lambda: primary.cluster_info()["swim_shard_data_voters"] == "1", "the primary votes alone")
        last.kill()
        for _ in range(30):
            check(serves(primary), f"{primary} serves")
            time.sleep(0.1)
        equal(primary.log().count("lease lost"), lapses, "lapses of the primary's lease")
        replica.start()
        last.start()
        wait_told(primary, "yes")
        primary.kill()
        wait_until(lambda: serves(replica), f"{replica} takes over", SURVIVES_S)


@pytest.mark.module_only("native says nothing")
def test_the_field_tells_the_truth():
    """Each case is made, read, and tried by the loss of the primary with its keeper; then everything is as before."""

    def nothing(_primary, _replica, _arbiter):
        return lambda: None

    def replica_dies(_primary, replica, _arbiter):
        replica.kill()
        return replica.start

    def arbiter_dies(_primary, _replica, arbiter):
        arbiter.kill()
        return arbiter.start

    def replica_may_not(_primary, replica, _arbiter):
        replica.call("CONFIG", "SET", "cluster-replica-no-failover", "yes")
        return lambda: replica.call("CONFIG", "SET", "cluster-replica-no-failover", "no")

    cases = (
        (nothing, "yes"),
        (replica_dies, "no: no replica is alive"),
        (arbiter_dies, "no: no node of another shard can be a witness"),
        (replica_may_not, "no: cluster-replica-no-failover is set"),
        (nothing, "yes"),
    )
    with one_shard() as cluster:
        members, arbiter = list(cluster[:2]), cluster[2]
        for make, text in cases:
            primary = next(s for s in members if s.role() == "master")
            replica = next(s for s in members if s is not primary)
            wait_told(primary, "yes")
            equal(told(arbiter), "no: the shard has no slots", f"{FIELD} at a node without slots")
            undo = make(primary, replica, arbiter)
            wait_told(primary, text)
            if replica.alive():
                wait_told(replica, text)
            primary.lose()
            if text == "yes":
                wait_until(lambda: serves(replica), f"{replica} takes over", SURVIVES_S)
            elif replica.alive():
                end = time.monotonic() + WAITS_S
                while time.monotonic() < end:
                    check(not serves(replica), f"{replica} serves although {primary} said {text!r}")
                    time.sleep(0.2)
            say(f"{make.__name__}: {text}")
            undo()
            primary.start()
            wait_until(lambda: any(serves(s) for s in members), "the shard serves", 60)
            cluster.wait_ok()


if __name__ == "__main__":
    main()
