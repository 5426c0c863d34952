#!/usr/bin/python3
"""A replica that leaves its shard and comes back at once, its commands sent in one go: it is emptied in between, so it
has to be synced anew, and no command's client is cut off by what the one before led to."""
import contextlib
import signal
import threading

import pytest

from harness import Cluster, check, equal, load_keys, main, say, wait_until

ROUNDS = 5


def in_one_go(server, *commands):
    client = server.connect(timeout_s=30)
    for words, answer in zip(commands, client.pipeline(commands)):
        equal(answer, "OK", f"{words} at {server}")
    client.close()


def comes_back(cluster, replica, primary, *commands):
    """`replica` leaves and returns; then it has what `primary` has."""
    keys = primary.call("DBSIZE")
    check(keys > 0, f"{primary} has keys")
    in_one_go(replica, *commands)
    wait_until(lambda: replica.replication().get("master_link_status") == "up", f"{replica} is linked", 30)
    wait_until(lambda: replica.call("DBSIZE") == keys, f"{replica} has {keys} keys again", 30)
    cluster.wait_ok()


@contextlib.contextmanager
def two_pairs():
    """A cluster with keys, a primary of it and its replica."""
    with Cluster(4).start() as cluster:
        primary, replica = cluster[0], cluster[2]
        cluster.create_small(cluster[:2], [(replica, primary), (cluster[3], cluster[1])])
        load_keys(cluster.addresses, 500)
        cluster.wait_replicated()
        yield cluster, primary, replica


@pytest.mark.module_only("REPLICATE NO ONE of 9.x and orders of ours")
def test_a_replica_that_leaves_and_comes_back_is_synced_anew():
    with two_pairs() as (cluster, primary, replica):
        for number in range(ROUNDS):
            comes_back(
                cluster, replica, primary, ["CLUSTER", "REPLICATE", "NO", "ONE"], ["CLUSTER", "REPLICATE", primary.id()]
            )
            say(f"round {number}")


@pytest.mark.module_only("REPLICATE NO ONE of 9.x and orders of ours")
def test_a_replica_that_waits_long_for_its_new_shard_is_not_cut_off():
    """What follows from the first command ends every wait in the server's words, and has to wait for the second."""
    with two_pairs() as (cluster, _, replica):
        other = cluster[1]
        orders = ["CLUSTER", "REPLICATE", "NO", "ONE"], ["CLUSTER", "REPLICATE", other.id()]
        other.signal(signal.SIGSTOP)  # takes nobody in
        later = threading.Timer(0.7, other.signal, [signal.SIGCONT])
        later.start()
        in_one_go(replica, *orders)
        later.join()
        cluster.wait_ok()


@pytest.mark.module_only("natively MEET does not wait")
def test_meet_right_after_reset_is_answered():
    with two_pairs() as (cluster, primary, replica):
        for number in range(ROUNDS):
            say(f"round {number}")
            in_one_go(replica, ["CLUSTER", "RESET"], ["CLUSTER", "MEET", primary.host, primary.port])
            wait_until(lambda: primary.id() in replica.nodes(), f"{replica} knows {primary}", 30)
            comes_back(cluster, replica, primary, ["CLUSTER", "REPLICATE", primary.id()])


@pytest.mark.module_only("natively the keys of the former shard come back and are deleted then")
def test_what_a_replica_left_behind_is_not_in_its_append_only_file():
    with two_pairs() as (cluster, _, replica):
        for server in cluster:
            equal(server.call("CONFIG", "SET", "appendonly", "yes"), "OK", "an append-only file")
        cluster.wait_on_disk()
        with contextlib.closing(replica.connect(timeout_s=30)) as client:  # LOADAOF: as a start at this moment
            orders = ["CLUSTER", "REPLICATE", "NO", "ONE"], ["DEBUG", "LOADAOF"], ["DBSIZE"]
            equal(client.pipeline(orders), ["OK", "OK", 0], "the answers, and the keys in the file")
        in_one_go(cluster[3], ["CLIENT", "PAUSE", 60_000, "WRITE"], ["CLUSTER", "RESET"])
        equal(cluster[3].call("DBSIZE"), 0, "keys, although writes are paused")


if __name__ == "__main__":
    main()
