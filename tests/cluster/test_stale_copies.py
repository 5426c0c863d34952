#!/usr/bin/python3
"""An old copy is recognized as old, whatever its offset, and whatever was done to its files or settings."""
import shutil

import pytest

from harness import Cluster, Server, check, equal, main, new_folder, wait_until
from resp import slot_of
from sentinels import plain_pair
from sets import DataSet
from test_newest_copy import APPEND_ONLY, DUMPS, dropped, fail_over, shut_down, write

pytestmark = pytest.mark.module_only("natively, a primary that restarts overwrites its replicas")


def break_link(primary, replica):
    replica.call("CONFIG", "SET", "masterauth", "wrong")
    primary.call("CLIENT", "KILL", "TYPE", "REPLICA")


def test_a_dump_keeps_its_version_when_it_is_saved_again_by_a_server_that_has_not_served():
    data = DataSet(3, 0, config=DUMPS).start()
    write(data, "SET", "key", "older")
    first, replicas = data.primary(), data.replicas()
    for replica in replicas:
        replica.save()
    write(data, "SET", "key", "newer")
    first.connect().send(["SHUTDOWN", "NOW"])
    first.wait_exit()
    successor = data.primary()
    for replica in replicas:
        replica.stop()
    for replica in replicas:
        replica.lose()
    shut_down(first.start())
    first.start()
    successor.start()
    wait_until(lambda: data.primary().call("GET", "key") == "newer", "the newest dump is served")


def test_deleted_keys_do_not_return_when_the_primary_restarts_without_a_file():
    data = DataSet(3, 0, config=DUMPS).start()
    write(data, "SET", "job", "waiting")
    primary, (older, newer) = data.primary(), data.replicas()
    older.save()
    write(data, "DEL", "job")
    newer.save()
    for server in data.all:
        server.stop()
    for server in data.all:
        server.lose()
    (primary.folder / "dump.rdb").unlink(missing_ok=True)
    for server in newer, older:  # A copy counts only if its server has started by the time of the election.
        server.start()
    equal(data.start().primary().call("EXISTS", "job"), 0, "the deleted key")


def test_a_history_that_could_not_be_recorded_is_recorded_later():
    data = DataSet(3, 0).start()
    write(data, "SET", "key", "value")
    successor, replica = data.replicas()
    obstacle = replica.folder / "nodes.conf.swim.histories.swim-tmp"
    wait_until(lambda: (obstacle / "content").mkdir(parents=True) or True, "the file can no longer be replaced")
    fail_over(data, successor)
    wait_until(lambda: "could not be written beside the state file" in replica.log(), "the replica fails to record it")
    shutil.rmtree(obstacle)
    history = successor.replication()["master_replid"]
    wait_until(lambda: history in obstacle.with_suffix("").read_text(), "the replica has recorded the history")


def serves(data, key, value):
    wait_until(lambda: data.primary().call("GET", key) is not None, f"the primary has {key}")
    equal(data.primary().call("GET", key), value, key)


def test_a_shutdown_does_not_hand_over_to_a_replica_of_an_earlier_history():
    data = DataSet(2, 1, config=APPEND_ONLY).start()
    primary, (replica,) = data.primary(), data.replicas()
    write(data, "SET", "key", "old" * 10_000)  # The primary's offset starts again below this one.
    replica.call("CONFIG", "SET", "cluster-replica-no-failover", "yes")
    break_link(primary, replica)
    primary.kill()
    primary.start()
    wait_until(lambda: primary.call("SET", "key", "new"), "the primary serves again")
    replica.call("CONFIG", "SET", "cluster-replica-no-failover", "no")
    shut_down(primary)
    check("handing primaryship" not in primary.log(), "it has not handed over")


@pytest.mark.parametrize("files, leave", [(DUMPS, shut_down), (APPEND_ONLY, Server.kill)], ids=["shut_down", "killed"])
def test_a_replica_that_was_down_during_writes_waits_for_its_primary(files, leave):
    data = DataSet(2, 1, config=files).start()
    primary, (replica,) = data.primary(), data.replicas()
    write(data, "SET", "key", "old")
    wait_until(lambda: replica.fields("INFO", "persistence")["aof_rewrite_in_progress"] == "0", "no rewrite runs")
    shut_down(replica)
    wait_until(lambda: "fail" in primary.call("SWIM.CLUSTER", "NODES"), "the primary misses it")
    primary.call("SET", "key", "new")
    if leave is not shut_down:
        wait_until(lambda: b"served" in (primary.folder / "nodes.conf.swim").read_bytes(), "the log has the primary's version")
    leave(primary)
    replica.start()
    wait_until(lambda: "if it is lost for good" in str(replica.call("SWIM.STATUS")), "the status says that it waits", 60)
    wait_until(lambda: "it was away while the lost primary served" in replica.log(), "its log says why")
    primary.start()
    serves(data, "key", "new")


@pytest.mark.also_on("8")
def test_the_backlog_does_not_expire():
    data = DataSet(2, 1, config=DUMPS | {"repl-backlog-ttl": 1}).start()
    primary, (replica,) = data.primary(), data.replicas()
    write(data, "SET", "key", "old")
    replica.call("CONFIG", "SET", "cluster-replica-no-failover", "yes")
    break_link(primary, replica)
    wait_until(lambda: int(replica.replication()["master_link_down_since_seconds"]) > 3, "the link has been down for a while")
    primary.call("SET", "key", "new")
    shut_down(primary)
    replica.stop()
    primary.start()
    equal(primary.replication()["repl_backlog_active"], "1", "its dump names a history")


def test_an_append_only_file_that_was_switched_off_for_a_moment_gives_way():
    with Cluster(3) as cluster:
        data = DataSet(2, 1, config=APPEND_ONLY, of=cluster.servers).start()
        primary = data.primary()
        write(data, "SET", "key", "old")
        cluster.wait_on_disk()
        wait_until(lambda: primary.fields("INFO", "persistence")["aof_rewrite_in_progress"] == "0", "no rewrite runs")
        settings = [("rdb-key-save-delay", 600_000_000), ("appendonly", "no"), ("appendonly", "yes")]
        equal(primary.connect().pipeline([["CONFIG", "SET", *setting] for setting in settings]), ["OK"] * 3, "off and on")
        client = primary.connect(60)
        equal(client.pipeline([["SET", "key", "new"], ["WAITAOF", 0, 1, 0]])[1][1], 1, "the replica's file has the write")
        primary.kill_children()
        cluster.kill()
        cluster.start()
        serves(data, "key", "new")


def test_a_primary_that_saved_to_another_file_waits_for_confirmed_writes():
    data = DataSet(2, 1, config=DUMPS | {"swim.min-sync-replicas": 1, "enable-protected-configs": "yes"}).start()
    primary, (replica,) = data.primary(), data.replicas()
    write(data, "SET", "key", "old")
    primary.save()
    primary.call("CONFIG", "SET", "dbfilename", "other.rdb")
    write(data, "SET", "key", "new")
    for server in replica, primary:
        shut_down(server)
    primary.start()
    wait_until(lambda: "may have writes that were confirmed" in primary.log(), "the primary waits")
    replica.start()
    serves(data, "key", "new")


def test_an_append_only_file_in_a_former_folder_gives_way():
    with Cluster(3) as cluster:
        data = DataSet(2, 1, config=APPEND_ONLY | {"enable-protected-configs": "yes"}, of=cluster.servers).start()
        primary = data.primary()
        write(data, "SET", "key", "old")
        cluster.wait_on_disk()
        primary.call("CONFIG", "SET", "dir", new_folder())
        primary.call("BGREWRITEAOF")
        cluster.wait_on_disk()
        equal(primary.connect(60).pipeline([["SET", "key", "new"], ["WAITAOF", 0, 1, 0]])[1][1], 1, "the replica's file has it")
        cluster.kill()
        cluster.start()
        serves(data, "key", "new")


@pytest.mark.also_on("8")
def test_a_new_set_confirms_writes_before_its_first_ping():
    data = DataSet(2, 1, config={"swim.min-sync-replicas": 1, "repl-ping-replica-period": 3600, "repl-timeout": 7200}).start()
    write(data, "SET", "key", "value")


@pytest.mark.parametrize("announced", ["replica-announce-port", "replica-announce-ip"])
def test_an_empty_primary_does_not_wipe_a_replica_that_announces_another_address(announced):
    data = DataSet(3, 0, config=DUMPS)
    for number, server in enumerate(data.all, 1):
        server.config[announced] = number if announced.endswith("port") else f"pod-{number}"
    write(data.start(), "SET", "key", "value")
    primary, replicas = data.primary(), data.replicas()
    for server in *replicas, primary:
        shut_down(server)
    (primary.folder / "dump.rdb").unlink()
    primary.start()
    wait_until(lambda: primary.call("GET", "key") is None, "the empty primary serves")
    first = replicas[0].start()
    wait_until(lambda: first.role() == "master" or first.replication()["master_link_status"] == "up", "it has its role")
    serves(data, "key", "value")


def test_a_backup_from_before_a_takeover_is_restored_on_a_replica():
    with Cluster(3) as cluster:
        data = DataSet(3, 0, config=DUMPS, of=cluster.servers).start()
        write(data, "SET", "key", "saved")
        holder, (heir, _) = data.primary(), data.replicas()
        holder.save()
        backup = shutil.copy(holder.folder / "dump.rdb", cluster.folder)
        fail_over(data, heir)
        cluster.kill([server for server in cluster if server is not heir])
        wait_until(lambda: heir.call("SWIM.CLUSTER", "FAILOVER", "TAKEOVER"), "TAKEOVER is accepted")
        wait_until(lambda: heir.call("SET", "key", "later"), "the heir serves")
        data.start()
        cluster.kill()
        for server in cluster:
            (server.folder / "dump.rdb").unlink(missing_ok=True)
        shutil.copy(backup, holder.folder)
        cluster.start()
        serves(data, "key", "saved")


def test_keys_that_are_loaded_after_their_slot_has_moved_are_reported():
    with Cluster(2).start() as cluster:
        source, target = cluster
        cluster.create_small([source, target], [])
        source.call("SET", "b", "value")
        source.save()
        source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot_of("b"), slot_of("b"), "NODE", target.id())
        wait_until(lambda: target.call("GET", "b") and source.call("DBSIZE") == 0, "the slot has moved")
        equal(dropped(source), [], "reports after a migration")
        cluster.kill()
        cluster.start()
        (event,) = wait_until(lambda: dropped(source), "the source reports the key")
        equal((event["keys"], event["slots"]), (1, str(slot_of("b"))), "what it has deleted")


def test_keys_that_are_lost_in_a_dispute_over_a_slot_are_reported():
    cluster, slot = Cluster(2, config=DUMPS | {"cluster-require-full-coverage": "no"}).start(), slot_of("b")
    for number, server in enumerate(cluster):
        server.call("CLUSTER", "ADDSLOTS", number)
    cluster.create_small([], [])
    for server in cluster:
        shut_down(server)
    for server in cluster:  # Each takes the slot while the other is down.
        server.start()
        wait_until(lambda s=server: s.call("CLUSTER", "ADDSLOTS", slot), f"{server} takes the slot", 60)
        wait_until(lambda s=server: s.call("SET", "b", s.name), f"{server} serves it")
        shut_down(server)
    cluster.start()
    (event,) = wait_until(lambda: dropped(cluster[0]), "the loss is reported", 60)
    equal((event["keys"], event["slots"]), (1, str(slot)), "what was deleted")
    check("higher claim" in event["cause"], event)


@pytest.mark.also_on("8")
def test_a_set_forms_around_the_newest_dump_of_one_history():
    data = DataSet(3, 0)
    primary, _ = plain_pair({"repl-diskless-sync-delay": 0})
    for value, server in zip(("oldest", "newest", "newest"), data.servers):
        primary.call("SET", "key", value)
        primary.save()
        shutil.copy(primary.folder / "dump.rdb", server.folder)
    data.servers[0].config["replica-priority"] = 1
    equal(data.start().primary(), data.servers[2], "the first primary")
    equal([server.call("GET", "key") for server in data.servers], ["newest"] * 3, "the copies")


def test_a_set_that_has_lost_all_state_files_forms_around_the_latest_term():
    with Cluster(3) as cluster:
        data = DataSet(3, 0, of=cluster.servers).start()
        write(data, "SET", "key", "old")
        for server in cluster:
            server.save()
        fail_over(data, data.replicas()[0])
        write(data, "SET", "key", "new")
        newest = data.replicas()[0]
        newest.save()
        cluster.kill()
        for server in cluster:
            (server.folder / "nodes.conf.swim").unlink()
        equal(data.start().primary(), newest, "the first primary")
        equal([server.call("GET", "key") for server in cluster], ["new"] * 3, "the copies")


if __name__ == "__main__":
    main()
