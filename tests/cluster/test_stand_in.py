#!/usr/bin/python3
"""The keeper of a killed server votes in its place, and is in nobody's way. Leases are so long here that none ends by itself,
nor does a stand-in."""
import os
import shutil
import signal

import pytest

from clusters import survives_a_loss
from disks import Disk
from harness import Cluster, Server, check, equal, main, new_folder, wait_until

pytestmark = pytest.mark.module_only("native servers have no keeper")

LONG_LEASE = {"swim.lease-ttl-ms": 20_000}
STANDS_IN = "its keeper votes in its place"


def shard(servers, replicas, config):
    """One primary with so many replicas; the other servers have no data."""
    return formed(Cluster(servers, config=config), replicas)


def formed(cluster, replicas):
    cluster.start().create_small(cluster[:1], [(replica, cluster[0]) for replica in cluster[1:1 + replicas]])
    equal(cluster[0].call("SET", "key", "value"), "OK", "a write")
    cluster.wait_replicated()
    if len(cluster) > 2:
        wait_until(lambda: survives_a_loss(cluster[0]), "the shard has its voters", 60)
    return cluster


def kill(*servers):
    """At one moment; their stand-ins. A server is silent until its start is on its disk, and leaves none before."""
    wait_until(lambda: all(server.fields("INFO", "swim")["swim_packets_out"] != "0" for server in servers), "they have spoken")
    before = [server.log().count(STANDS_IN) for server in servers]
    for number in (signal.SIGSTOP, signal.SIGKILL):
        for server in servers:
            server.signal(number)
    for server, count in zip(servers, before):
        server.wait_exit()
        wait_until(lambda: server.log().count(STANDS_IN) > count, f"the keeper of {server} stands in")
    return [server.keeper() for server in servers]


def takes_over(server):
    wait_until(lambda: server.ask("SET", "other", "value") == "OK", f"{server} takes writes", 15)
    equal(server.call("GET", "key"), "value", "what was written before")


def commits(primary, slot):
    """A majority writes to the shard's log."""
    equal(primary.call("CLUSTER", "DELSLOTS", slot), "OK", "DELSLOTS")
    equal(primary.call("CLUSTER", "ADDSLOTS", slot), "OK", "ADDSLOTS")


def ends(server, why):
    wait_until(lambda: server.keeper() is None, f"the stand-in of {server} ends {why}", 15)


def test_it_makes_way():
    with shard(3, 1, LONG_LEASE) as cluster:
        primary, replica, witness = cluster
        kill(replica, witness)
        commits(primary, 1)
        for server in (replica, witness):
            server.start()
            check("another process uses the state file" in server.log(), f"the log of {server} says why its stand-in ended")
        commits(primary, 2)  # by the servers, long before their silence is over

        for _ in range(5):  # while its stand-in begins
            witness.kill()
            witness.start()
        state = witness.folder / "nodes.conf.swim"
        ways = {
            "at SIGTERM": lambda: os.kill(witness.keeper(), signal.SIGTERM),
            "when a copy is taken": lambda: shutil.copy(state, witness.folder / "copy"),
            "when its file is moved": lambda: (state.rename(state.with_name("moved")), state.with_name("moved").rename(state)),
        }
        for why, way in ways.items():
            commits(primary, 3)
            kill(witness)
            way()
            ends(witness, why)
            witness.start()

        commits(primary, 4)
        before = witness.log().count(STANDS_IN)
        witness.terminate()
        witness.wait_exit()
        ends(witness, "with a server that is shut down")
        equal(witness.log().count(STANDS_IN), before, "stand-ins after a shutdown")
        witness.start()

        commits(primary, 5)
        kill(witness)
        Server(new_folder(), "successor", port=witness.port).start()
        ends(witness, "for a server with another folder")
        equal(primary.cluster_info()["swim_lease_lapses"], "0", "leases that the primary lost")


def test_it_has_the_newest_secret():
    secrets = new_folder() / "secrets"
    secrets.write_text("the-first-cluster-secret\n")
    secrets.chmod(0o600)
    with shard(3, 1, LONG_LEASE | {"swim.secret-file": secrets}) as cluster:
        primary, replica, witness = cluster
        secrets.write_text("the-second-cluster-secret\nthe-first-cluster-secret\n")
        old = primary.fields("INFO", "swim")["swim_keys"].strip()
        (new,) = {server.call("CLUSTER", "KEYRING", "INSTALL")[0] for server in cluster}
        for words in (("USE", new), ("REMOVE", old)):
            for server in cluster:
                wait_until(lambda: server.ask("CLUSTER", "KEYRING", *words) == "OK", f"{words} at {server}")
        kill(primary, witness)
        takes_over(replica)


@pytest.mark.smoke
def test_two_servers_alone():
    """The primary has the only vote. Its keeper hands that over, and ends by itself."""
    with shard(2, 1, {"swim.lease-ttl-ms": 500}) as cluster:
        kill(cluster[0])
        takes_over(cluster[1])
        ends(cluster[0], "when its vote has gone")
        check("its vote is no longer needed" in cluster[0].log(), "the log says so")
        takes_over(cluster[1])


def test_its_disk_fails():
    """It gives no vote that it cannot write down, and ends. The server that comes back on a sound disk has that vote."""
    cluster = Cluster(3, config={"swim.lease-ttl-ms": 2_000})
    disk = Disk(cluster[2], "preload")
    with formed(cluster, 1):
        primary, replica, witness = cluster
        kill(witness)
        disk.fail()
        primary.lose()
        ends(witness, "when it cannot write")
        check("cannot be written any more" in witness.log(), "the log says why")
        equal(replica.role(), "slave", "the role of the replica, with one vote of three")
        disk.mend()
        witness.start()
        takes_over(replica)


if __name__ == "__main__":
    main()
