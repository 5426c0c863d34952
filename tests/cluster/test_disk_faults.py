#!/usr/bin/python3
"""The disk under a node's state file is full, read-only, fails to sync or is slow. A node that cannot write down what it
promises stops at once and says so; its shard goes on. --rounds N: so many more turns of each."""
import random
import time

import pytest

from disks import Disk
from harness import check, equal, main, say, wait_until
from history import now
from network import Network, run
from rounds import ROUNDS, SEED, Round, Tally
from test_routine_operations import wait_verdict

pytestmark = [pytest.mark.namespaces, pytest.mark.busy]

SAYS = "the state file cannot be written any more"


def witness_of(network, server):
    """Returns a witness that keeps its vote. A primary may lose it to a replica that has just restarted."""
    wait_until(lambda: server.cluster_info()["swim_shard_data_voters"] == "2", "a primary and a replica vote")
    ids = server.cluster_info()["swim_shard_witnesses"].split(",")
    return next(s for s in network if s.id() in ids and s.role() == "slave")


def write_to_the_log(this, network, until, what):
    """Slot states of the shard, written to its log at whoever is its primary, until that has happened."""
    other = next(n.id for n in network.view().values() if n.is_primary and n.ranges and this.slots[0] not in n.slots())
    slot = this.slots[0]

    def once():
        for server in this.members:
            if server.alive() and not server.stopped:
                server.ask("CLUSTER", "SETSLOT", slot, "MIGRATING", other)
                server.ask("CLUSTER", "SETSLOT", slot, "STABLE")
        return until()

    wait_until(once, what, 60, every_s=0.001)  # on a full disk the room that the file has set aside lasts for 700 turns


def failed_disk_rounds(kind):
    rng, tally = random.Random(SEED), Tally(f"failed disk: {kind}")
    network = Network(6)
    with network:
        disks = {server: Disk(server, kind) for server in network}
        network.start()
        network.create(replicas=1)
        for number in range(3 + ROUNDS):
            shard = rng.choice(network.shards())
            this = Round(network, shard, rng).start()
            role = ("primary", "replica", "witness")[number % 3]
            victim = {"primary": this.primary, "replica": this.replicas[0], "witness": witness_of(network, this.primary)}[role]
            lines = victim.log().count(SAYS)
            say(f"the disk of {victim}, the {role}")
            since = now()
            disks[victim].fail()
            write_to_the_log(this, network, lambda: victim.log().count(SAYS) > lines, f"{victim} says so")
            noticed = now()
            first = None
            if role == "primary":
                first = this.wait_for_successor(noticed)
            time.sleep(1)
            writes = [since] + sorted(w.replied for w in this.history.writes if w.replied > since) + [now()]
            silence = max(b - a for a, b in zip(writes, writes[1:]))
            victim.disconnect()  # a server that stops being primary ends who waits, and the connection
            equal(victim.cluster_info()["cluster_state"], "fail", f"cluster_state at {victim}")
            equal(victim.fields("INFO", "swim")["swim_halted"], "1", f"swim_halted at {victim}")
            victim.kill()
            disks[victim].mend()
            victim.start()
            tally.add(
                this.finish(), f"{victim}, the {role}",
                **{f"silence, {role}": silence, "outage_s": first and first.replied - noticed},
            )  # fmt: skip
    for disk in disks.values():
        disk.end()
    tally.end()


@pytest.mark.module_only("a native cluster ends its process when it cannot write nodes.conf")
@pytest.mark.smoke
def test_full_disk():
    failed_disk_rounds("tmpfs")


@pytest.mark.module_only("a native cluster ends its process when it cannot write nodes.conf")
def test_disk_that_turns_read_only():
    failed_disk_rounds("ext4")


@pytest.mark.module_only("a native cluster ends its process when it cannot write nodes.conf")
def test_fsync_that_fails():
    failed_disk_rounds("preload")


@pytest.mark.module_only("native does not wait for nodes.conf's fsync in its failovers")
def test_slow_fsync():
    """300 ms for each sync of every state file: nothing fails over by itself, a failover takes a little longer."""
    rng, tally = random.Random(SEED), Tally("fsync takes 300 ms")
    network = Network(6)
    with network:
        disks = [Disk(server, "preload") for server in network]
        network.start()
        network.create(replicas=1)
        for _ in range(1 + ROUNDS):
            for disk in disks:
                disk.orders.write_text("slow 300")
            this = Round(network, rng.choice(network.shards()), rng).start()
            time.sleep(3)
            equal([w.server for w in this.history.writes if w.server != this.primary.address], [], "a failover without a cause")
            killed_at = now()
            this.primary.kill()
            first = this.wait_for_successor(killed_at)
            this.primary.start()
            for disk in disks:
                disk.orders.write_text("")
            tally.add(this.finish(), f"{this.primary}", outage_s=first.replied - killed_at)
    tally.end()


@pytest.mark.module_only("a native cluster ends its process when it cannot write nodes.conf")
def test_start_on_a_full_disk():
    """It is out of the cluster until there is room, and says so."""
    network = Network(3)
    with network:
        disk = Disk(network[0], "tmpfs")
        network.start()
        network.create(replicas=0)
        victim = network[0]
        victim.kill()
        disk.fail()
        victim.start()
        wait_until(lambda: victim.fields("INFO", "swim")["swim_halted"] == "1", "it is halted")
        check(SAYS in victim.log(), f"it does not say why:\n{victim.log_tail(10)}")
        wait_until(lambda: victim.cluster_info()["cluster_state"] == "fail", "it sees that it serves nobody")
        victim.kill()
        disk.mend()
        victim.start()
        network.wait_ok()
    disk.end()


@pytest.mark.module_only("a native cluster has no such status")
@pytest.mark.parametrize("persistence", [{"save": "3600 1"}, {"appendonly": "yes"}])
def test_status_is_not_ok_while_a_replica_has_no_room_for_its_next_save(persistence):
    network = Network(3, config=persistence)
    with network:
        primary, replica = network[0], network[1]
        disk = Disk(replica, "tmpfs")
        network.start()
        network.create_small([primary], [(replica, primary)])
        wait_verdict(primary, "ok")
        disk.fail()
        (finding,) = wait_verdict(primary, "at-risk", "replica-refuses")["findings"]
        check("make room" in finding["remedy"], finding["remedy"])
        disk.mend()
        wait_verdict(primary, "ok")
    disk.end()


@pytest.mark.module_only("only of the module's state file")
def test_start_on_a_read_only_disk():
    """It refuses to start, and says why."""
    network = Network(1)
    with network:
        server = network[0]
        disk = Disk(server, "tmpfs")
        run("mount", "-o", "remount,ro", disk.path)
        server.start(wait=False)
        wait_until(lambda: not server.alive(), "it ends")
        check("Read-only file system" in server.log(), f"it does not say why:\n{server.log_tail(10)}")
        run("mount", "-o", "remount,rw", disk.path)
        server.start()
    disk.end()


if __name__ == "__main__":
    main()
