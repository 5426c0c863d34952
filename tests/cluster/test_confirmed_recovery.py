#!/usr/bin/python3
"""After a crash of several servers, a shard waits for those that may have confirmed writes, and for no others."""
import shutil

import pytest

from harness import check, equal, main, wait_until
from lifecycle_operator import attempt
from sets import DataSet
from test_newest_copy import APPEND_ONLY, DUMPS, shut_down, write

pytestmark = pytest.mark.module_only("a native cluster has no confirmed writes")

CONFIG = DUMPS | {"swim.min-sync-replicas": 1, "swim.keeper": "no"}


def saved_set(arbiters=0):
    """Returns a set of three whose dumps lack all later writes, and its primary and replicas."""
    data = DataSet(3, arbiters, config=CONFIG).start()
    write(data, "SET", "key", "old")
    wait_until(lambda: data.primary().fields("SWIM.CLUSTER", "INFO")["swim_in_sync_replicas"] == "2", "both replicas count")
    for server in data.servers:
        server.save()
    return data, data.primary(), *data.replicas()


def save_confirmed_write(data, holder):
    write(data, "SET", "key", "confirmed")
    holder.save()


def crash(*servers):
    for server in servers:
        server.stop()  # None of them may see the others die.
    for server in servers:
        server.kill()


def check_waits_for(holder, data, primary):
    wait_until(lambda: "restart: waiting for" in primary.log(), "the primary waits", 60)
    primary.runs_longer_than(int(primary.fields("INFO", "server")["uptime_in_seconds"]) + 3, "it could have resumed")
    equal({attempt(server, "SET", "key", "lost") for server in data.running()}, {None}, "the replies to a write")
    holder.start()
    wait_until(lambda: data.primary().call("GET", "key") == "confirmed", "the confirmed write is served", 60)


def test_a_member_at_the_address_of_another_does_not_replace_it():
    data, primary, holder, other = saved_set()
    save_confirmed_write(data, holder)
    crash(*data.servers)
    holder.port, other.port = other.port, holder.port
    primary.start()
    other.start()
    check_waits_for(holder, data, primary)


def test_a_move_to_the_address_of_the_holder_is_remembered_across_a_restart():
    data = DataSet(2, 1, config=CONFIG).start()
    holder, (replica,), (arbiter,) = data.primary(), data.replicas(), data.arbiters
    write(data, "SET", "key", "old")
    replica.save()
    save_confirmed_write(data, holder)
    crash(*data.all)
    holder.port, arbiter.port = arbiter.port, holder.port
    arbiter.start()
    for _ in range(2):
        replica.kill()
        replica.start()
        replica.runs_longer_than(10, "it could have taken over")
        equal(attempt(replica, "SET", "key", "lost"), None, "the reply to a write")
    holder.start()
    wait_until(lambda: data.primary().call("GET", "key") == "confirmed", "the confirmed write is served", 60)


def test_a_former_holder_with_the_newest_file_takes_over_from_a_primary_that_has_lost_its_disk():
    data, primary, holder, other = saved_set()
    save_confirmed_write(data, holder)
    holder.kill()
    write(data, "SET", "unsaved", 1)
    crash(primary, other)
    primary.wipe()
    for server in primary, other, holder:
        server.start()
    wait_until(lambda: holder.role() == "master" and holder.call("GET", "key") == "confirmed", "its data is served", 60)


def set_with_a_replaced_primary():
    """The primary has lost its disk and its old id is forgotten. The replica with the confirmed write is down."""
    data, primary, holder, other = saved_set(arbiters=2)
    save_confirmed_write(data, holder)
    former_id = primary.call("SWIM.CLUSTER", "MYID")
    crash(*data.servers)
    primary.wipe()
    for server in primary, other:
        server.start()
    other.runs_longer_than(8, "it has seen that the primary is replaced")
    wait_until(lambda: data.arbiters[0].call("SWIM.CLUSTER", "FORGET", former_id), "the old id is forgotten")
    return data, holder, other


def test_an_older_replica_does_not_overwrite_a_newer_one_that_cannot_take_over():
    data, holder, other = set_with_a_replaced_primary()
    holder.start()
    holder.runs_longer_than(12, "the other replica could have taken over")
    attempt(holder, "SWIM.CLUSTER", "FAILOVER", "FORCE")
    wait_until(lambda: holder.role() == "master" and holder.call("GET", "key") == "confirmed", "its data is served", 60)


def test_a_server_counts_again_after_it_was_started_with_an_empty_folder_by_mistake():
    data, primary, holder, other = saved_set(arbiters=2)
    holder.kill()
    real_folder = holder.folder.rename(holder.folder.with_name("unmounted"))
    holder.folder.mkdir()
    holder.start()
    wait_until(lambda: holder.replication().get("master_link_status") == "up", "the empty server has joined", 60)
    holder.kill()
    shutil.rmtree(holder.folder)
    real_folder.rename(holder.folder)
    holder.start()
    wait_until(lambda: holder.replication().get("master_link_status") == "up", "the server is back", 60)
    other.call("CONFIG", "SET", "masteruser", "nobody", "masterauth", "wrong")
    other.call("CLIENT", "KILL", "TYPE", "MASTER")
    wait_until(lambda: primary.call("SET", "key", "confirmed"), "the write is confirmed")
    holder.save()
    crash(primary, holder)
    primary.start()
    check_waits_for(holder, data, primary)


def test_a_former_holder_that_returns_without_its_disk_is_not_awaited():
    data, primary, lost, other = saved_set()
    lost.lose()
    write(data, "SET", "key", "new")
    crash(primary, other)
    lost.wipe()
    data.start()
    wait_until(lambda: data.primary().call("SET", "key", "later"), "the set accepts writes", 60)


def test_a_server_that_has_to_learn_its_own_address_replaces_the_one_that_has_lost_its_disk():
    data, primary, lost, _ = saved_set()
    former_id = lost.call("SWIM.CLUSTER", "MYID")
    lost.kill()
    lost.wipe()
    lost.config |= {"bind": f"{lost.host} 127.0.1.1"}
    lost.start()
    wait_until(lambda: lost.replication().get("master_link_status") == "up", "the empty server has joined", 60)
    lost.kill()
    lost.start()
    wait_until(lambda: former_id not in primary.call("SWIM.CLUSTER", "NODES"), "the old id is forgotten", 60)


def test_the_cost_of_a_takeover_names_a_stopped_replica_that_has_no_vote():
    data, primary, holder, other = saved_set(arbiters=2)
    write(data, "SET", "key", "confirmed")
    shut_down(holder)
    crash(primary, other, *data.arbiters)
    primary.start()

    def advice():
        text = " ".join(primary.call("SWIM.STATUS"))
        return text if "CLUSTER FAILOVER TAKEOVER" in text else None

    text = wait_until(advice, "the status offers a takeover", 60)
    check("hold no data" not in text and f":{holder.port}" in text.partition("continues with")[2], text)


def test_a_takeover_keeps_protecting_writes_that_wait_has_confirmed():
    data = DataSet(3, 1, config=DUMPS | {"swim.keeper": "no"}).start()
    lost, (founder, holder) = data.primary(), data.replicas()
    write(data, "SET", "key", "old")
    founder.save()
    lost.call("SET", "key", "confirmed")
    wait_until(lambda: lost.call("WAIT", 2, 1000) == 2, "the write is confirmed")
    crash(lost, holder, *data.arbiters)
    wait_until(lambda: founder.fields("SWIM.CLUSTER", "INFO")["cluster_state"] == "fail", "the quorum is lost")
    wait_until(lambda: founder.call("SWIM.CLUSTER", "FAILOVER", "TAKEOVER"), "the takeover is accepted")
    wait_until(lambda: "creates a new shard" in founder.log() and founder.role() == "master", "it serves a new shard")
    for server in holder, *data.arbiters:
        server.start()
    wait_until(lambda: founder.replication()["connected_slaves"] == "1", "it has a replica", 60)
    data.wait_whole()
    shut_down(holder)
    crash(founder)
    founder.start()
    check_waits_for(holder, data, founder)


@pytest.mark.parametrize("files", [APPEND_ONLY, {}], ids=["rewritten", "switched_on"])
def test_an_append_only_file_that_a_waiting_replica_writes_keeps_its_version(files):
    data = DataSet(2, 1, config=CONFIG).start()
    primary, (holder,) = data.primary(), data.replicas()
    holder.config |= files
    holder.kill()
    holder.start()
    data.wait_whole()
    write(data, "SET", "key", "old")
    primary.save()
    save_confirmed_write(data, holder)
    holder.runs_longer_than(int(holder.fields("INFO", "server")["uptime_in_seconds"]) + 1, "it has recorded its exact offset")
    crash(*data.all)
    holder.start()
    holder.config |= APPEND_ONLY
    holder.call(*(["BGREWRITEAOF"] if files else ["CONFIG", "SET", "appendonly", "yes"]))
    wait_until(lambda: holder.fields("INFO", "persistence")["aof_rewrite_in_progress"] == "0", "the file is written")
    holder.kill()
    data.start()
    equal(data.primary().call("GET", "key"), "confirmed", "the value after the restart")


@pytest.mark.parametrize("restarts", [True, False], ids=["restarted", "suspended"])
def test_a_forgotten_holder_that_is_met_again_keeps_its_writes(restarts):
    data = DataSet(2, 3, config=CONFIG).start()
    primary, (holder,) = data.primary(), data.replicas()
    write(data, "SET", "key", "old")
    primary.save()
    save_confirmed_write(data, holder)
    holder_id = holder.call("SWIM.CLUSTER", "MYID")
    holder.kill() if restarts else holder.stop()
    crash(primary)
    primary.start()
    wait_until(lambda: "restart: waiting for" in primary.log(), "the primary waits", 60)
    wait_until(lambda: primary.call("SWIM.CLUSTER", "FORGET", holder_id), "the holder is forgotten")
    holder.start() if restarts else holder.cont()
    wait_until(lambda: "has forgotten this node" in holder.log(), "the holder has learned that", 60)
    holder.runs_longer_than(int(holder.fields("INFO", "server")["uptime_in_seconds"]) + 1, "it may have created a shard")
    wait_until(lambda: primary.call("SWIM.CLUSTER", "MEET", holder.host, holder.port), "the holder is added again")
    wait_until(lambda: data.primary().call("GET", "key") == "confirmed", "the confirmed write is served", 60)


def test_a_forgotten_server_that_had_lost_its_disk_is_not_awaited_after_a_restart():
    data, holder, other = set_with_a_replaced_primary()
    other.runs_longer_than(int(other.fields("INFO", "server")["uptime_in_seconds"]) + 2, "it has heard of that")
    crash(*data.running())
    data.start()
    wait_until(lambda: data.primary().call("GET", "key") == "confirmed", "the confirmed write is served", 60)


if __name__ == "__main__":
    main()
