#!/usr/bin/python3
"""A primary that is killed is replaced long before its lease has ended, sealed and not, with a child that saves and keeps
copies of its sockets; and nothing is lost that a replica had confirmed."""
import random
import time

import pytest

from clusters import new_primary
from faults import kill_primary
from harness import Cluster, Writer, check, equal, load_keys, main, missing_keys, say, wait_until
from history import EXECUTED, REPLICATED, executions, now
from network import Network
from rounds import ROUNDS, SEED, Round, Tally, option
from test_mixed_faults import longest_silence

LEASE_S = 10
WRITERS = option("writers", 8)


def replaced_before_its_lease_ends(**config):
    with Cluster(6, config={"swim.lease-ttl-ms": LEASE_S * 1000, "rdb-key-save-delay": 500} | config).start() as cluster:
        cluster.create(replicas=1)
        expected = load_keys(cluster.addresses, 20000)
        victim, replicas, slots = cluster.shards()[0]
        writer = Writer(cluster.addresses, slots[::37], timeout_s=3 * LEASE_S)  # it waits until its connection ends
        writer.start()
        wait_until(lambda: len(writer.confirmed) >= 200, "confirmed writes before the kill")
        victim.call("BGSAVE")
        killed_at = time.monotonic()
        victim.kill()
        outage = wait_until(lambda: writer.outage_since(killed_at), "a write after the kill", 60)
        say(f"{outage}")
        check(outage.seconds < LEASE_S / 2, f"{outage}, with a lease of {LEASE_S} s")
        check(new_primary(cluster, slots, victim) in replicas, "its replica has taken over")
        writer.finish()
        survivors = [server.address for server in cluster.running()]
        equal(missing_keys(survivors, expected | writer.confirmed), [], "confirmed keys that are lost")


@pytest.mark.module_only("native clusters wait for their node timeout")
@pytest.mark.smoke
def test_killed_while_a_child_saves():
    replaced_before_its_lease_ends()


@pytest.mark.module_only("native clusters wait for their node timeout")
def test_the_same_with_a_secret():
    replaced_before_its_lease_ends(**{"swim.secret": "a-cluster-secret-0001"})


def missing_of_the_last_turn(this):
    """How long before its last write the killed primary ran the first one that its successor lacks, in ms. What had left it is
    there: so that is within one turn of its event loop."""
    there = {e.register: e.number for e in executions(this.replicas[0], this.began) if e.kind == REPLICATED}  # rising
    ran = [e for e in executions(this.primary, this.began) if e.kind == EXECUTED]
    return max((1000 * (ran[-1].at - e.at) for e in ran if e.number > there.get(e.register, 0)), default=0)


def kill_under_writers(network, rng, tally):
    this = Round(network, rng.choice(network.shards()), rng, crowd=WRITERS // 4, confirmers=WRITERS).start()
    time.sleep(rng.random() * 0.3)
    since = now()
    kill_primary(this, network, rng)
    silence = longest_silence(this.history.writes, since)
    tally.add(this.finish(), f"{this.primary}", silence=silence, last_turn_ms=missing_of_the_last_turn(this))


@pytest.mark.module_only("native servers have no keeper")
@pytest.mark.namespaces
def test_killed_under_writers():
    """Each has its writes confirmed by WAIT, and there are some more that do not ask. With a keeper and without one in turn: so
    both see the same machine."""
    rng = random.Random(SEED)
    with Network(6).start() as told, Network(6, config={"swim.keeper": "no"}).start() as silent:
        series = [(network, Tally(f"kill -9, {what}")) for network, what in ((told, "with a keeper"), (silent, "without one"))]
        for network, _ in series:
            network.create(replicas=1)
        for _ in range(ROUNDS or 2):
            for network, tally in series:
                kill_under_writers(network, rng, tally)
    for _, tally in series:
        tally.end()


if __name__ == "__main__":
    main()
