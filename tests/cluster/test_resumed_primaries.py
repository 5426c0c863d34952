#!/usr/bin/python3
"""Writes after a restart are recognized as new, and keys in the old files of a slot's former owner as old."""
import os
import pathlib
import re
import subprocess

import pytest

from clusters import Cluster
from disks import SICK_DISK
from harness import check, equal, load_keys, main, wait_until
from resp import tag_of
from sets import DataSet
from test_newest_copy import APPEND_ONLY, DUMPS, fail_over, shut_down, write
from test_stale_copies import break_link, serves

pytestmark = pytest.mark.module_only("natively, a primary that restarts overwrites its replicas")

EVERY_SECOND = {"appendonly": "yes", "appendfsync": "everysec"}
SLOT = 0
KEY = f"{{{tag_of(SLOT)}}}key"


def lose(*servers):
    Cluster(0).kill(servers)


def saved_set(servers=2, arbiters=1, config=DUMPS):
    data = DataSet(servers, arbiters, config=config).start()
    write(data, "SET", "key", "old")
    for server in data.servers:
        server.save()
    return data


def resume_and_write(primary):
    """Without a replica it has no backlog, so its offset stands still and its dump names no history."""
    primary.start()
    wait_until(lambda: primary.call("SET", "key", "new"), "the primary has resumed", 60)
    equal(primary.replication()["repl_backlog_active"], "0", "whether it has a backlog")
    primary.save()
    wait_until(lambda: b"served" in (primary.folder / "nodes.conf.swim").read_bytes(), "the log has the primary's version")


def test_a_replica_that_has_missed_uncounted_writes_waits_for_its_primary():
    cluster = Cluster(4, config=DUMPS).start()
    primary, replica = cluster[:2]
    cluster.create_small([primary], [(replica, primary)])
    primary.call("SET", "key", "old")
    cluster.wait_replicated()
    cluster.save()
    wait_until(lambda: primary.cluster_info()["swim_automatic_failover"] == "yes", "the replica could take over")
    cluster.kill()
    for server in cluster[2:]:
        server.start()
    resume_and_write(primary)
    primary.kill()
    replica.start()
    wait_until(lambda: "it was away while the lost primary served" in replica.log(), "the replica waits", 60)
    primary.start()
    wait_until(lambda: replica.replication().get("master_link_status") == "up", "the replica has synced", 60)
    equal(primary.call("GET", "key"), "new", "the key")


@pytest.mark.also_on("8")
@pytest.mark.parametrize("replica_was", ["hanging", "down"])
def test_a_dump_without_a_history_wins_over_an_older_copy_whatever_the_clock_says(replica_was):
    data = saved_set()
    primary, (replica,) = data.primary(), data.replicas()
    replica.stop() if replica_was == "hanging" else lose(replica)
    lose(primary)
    resume_and_write(primary)
    lose(primary)
    dump = primary.folder / "dump.rdb"
    os.utime(dump, (dump.stat().st_mtime - 4,) * 2)
    replica.cont() if replica_was == "hanging" else replica.start()
    data.start()
    serves(data, "key", "new")


def test_a_replica_that_was_suspended_during_a_restart_of_its_primary_takes_over_only_by_force():
    data = saved_set()
    primary, (replica,) = data.primary(), data.replicas()
    replica.stop()
    lose(primary)
    resume_and_write(primary)
    primary.kill()  # It has become the only voter, so the replica needs its keeper in order to read the log.
    replica.cont()
    wait_until(lambda: "CLUSTER FAILOVER FORCE" in str(replica.call("SWIM.STATUS")), "the status advises a forced failover", 60)
    replica.runs_longer_than(5, "it has given the primary time to return")
    equal(replica.role(), "slave", "its role")
    check("no more than" not in str(replica.call("SWIM.STATUS")), "the status ignores the offset from before the restart")
    replica.call("SWIM.CLUSTER", "FAILOVER", "FORCE")
    wait_until(lambda: replica.role() == "master" and replica.call("GET", "key") == "old", "it serves its older data")


def test_a_primary_with_an_old_dump_waits_for_a_suspended_replica():
    data = saved_set()
    primary, (replica,) = data.primary(), data.replicas()
    write(data, "SET", "key", "new")
    replica.stop()
    primary.kill()
    primary.start()
    wait_until(lambda: "asking its replicas" in primary.log(), "the primary asks", 60)
    primary.runs_longer_than(1, "it would have resumed if it did not wait")
    replica.cont()
    serves(data, "key", "new")


def test_a_suspended_replica_waits_although_its_socket_holds_the_first_writes():
    data = DataSet(2, 1, config=EVERY_SECOND | {"repl-ping-replica-period": 1000, "repl-timeout": 2000}).start()
    primary, (replica,) = data.primary(), data.replicas()
    write(data, "SET", "key", "old")

    def set_and_record(value):
        primary.call("SET", "key", value)
        version = "{master_replid}:[0-9]+:{master_repl_offset}".format(**primary.replication())
        wait_until(lambda: re.search(version.encode(), (primary.folder / "nodes.conf.swim").read_bytes()), "it is recorded", 60)

    replica.stop()
    wait_until(lambda: "fail" in primary.call("SWIM.CLUSTER", "NODES"), "the primary misses it")
    set_and_record("in the socket")
    primary.call("CLIENT", "KILL", "TYPE", "REPLICA")
    set_and_record("new")
    primary.kill()
    replica.cont()
    wait_until(lambda: "it was away while the lost primary served" in replica.log(), "the replica waits", 60)
    primary.start()
    serves(data, "key", "new")


def test_a_restarted_replica_that_cannot_sync_waits_for_its_primary():
    data = saved_set()
    primary, (replica,) = data.primary(), data.replicas()
    replica.config["masterauth"] = "wrong"
    shut_down(replica)
    replica.start()
    replica.runs_longer_than(3, "it is a member again")
    primary.call("SET", "key", "new")
    version = "{master_replid}:[0-9]+:[0-9]+".format(**primary.replication()).encode()
    wait_until(lambda: re.search(version, (replica.folder / "nodes.conf.swim").read_bytes()), "the log has a version", 60)
    primary.runs_longer_than(3, "it has recorded the write")
    shut_down(primary)
    wait_until(lambda: "it was away while the lost primary served" in replica.log(), "the replica waits", 60)
    replica.call("CONFIG", "SET", "masterauth", "")
    primary.start()
    serves(data, "key", "new")


def test_an_outdated_replica_does_not_replace_an_empty_primary_while_another_has_more():
    data = DataSet(3, 0, config=DUMPS).start()
    primary, (outdated, newest) = data.primary(), data.replicas()
    newest.call("CONFIG", "SET", "replica-priority", 0)
    write(data, "SET", "key", "old")
    shut_down(outdated)
    wait_until(lambda: "fail" in primary.call("SWIM.CLUSTER", "NODES"), "the primary misses it")
    primary.call("SET", "key", "new")
    wait_until(lambda: b"served" in (newest.folder / "nodes.conf.swim").read_bytes(), "the log has the primary's version")
    primary.kill()
    (primary.folder / "dump.rdb").unlink(missing_ok=True)
    primary.start()
    outdated.start()
    wait_until(lambda: "restarted" in outdated.log(), "the outdated replica knows of the restart", 60)
    outdated.runs_longer_than(3, "it would have taken over")
    advice = f"-p {newest.port} CLUSTER FAILOVER FORCE"
    wait_until(lambda: advice in str(newest.call("SWIM.STATUS")), "the status names the replica with the newest copy")
    newest.call("SWIM.CLUSTER", "FAILOVER", "FORCE")
    serves(data, "key", "new")


def test_a_replica_does_not_overwrite_a_newer_one_that_waits_for_the_primary():
    data = DataSet(3, 2, config=EVERY_SECOND).start()
    primary, (newer, older) = data.primary(), data.replicas()
    write(data, "SET", "key", "old")
    break_link(primary, older)
    primary.call("SET", "key", "newer")
    wait_until(lambda: newer.call("GET", "key") == "newer", "one replica has the write")
    shut_down(newer)
    wait_until(lambda: "fail" in primary.call("SWIM.CLUSTER", "NODES"), "the primary misses it")
    primary.call("SET", "key", "newest")
    wait_until(lambda: b"served" in (older.folder / "nodes.conf.swim").read_bytes(), "the log has the primary's version")
    lose(primary)
    newer.start()
    for replica in newer, older:
        wait_until(lambda r=replica: "it was away while the lost primary served" in r.log(), f"{replica} waits", 60)
    older.call("CONFIG", "SET", "masterauth", "")
    primary.start()
    serves(data, "key", "newest")


def test_a_primary_waits_for_a_replica_that_loads_a_full_sync():
    slow = {"repl-backlog-size": 16384, "loading-process-events-interval-bytes": 1024, "rdbcompression": "no"}
    data = saved_set(config=DUMPS | slow)
    primary, (replica,) = data.primary(), data.replicas()
    replica.call("CONFIG", "SET", "key-load-delay", 100_000)
    break_link(primary, replica)
    primary.call("EVAL", "for i = 1, 3000 do redis.call('SET', i, string.rep('x', 2000)) end", 0)
    replica.call("CONFIG", "SET", "masterauth", "")
    wait_until(lambda: replica.fields("INFO", "persistence")["loading"] == "1", "the replica loads")
    primary.kill()
    primary.start()
    wait_until(lambda: "waiting for a replica that is loading" in primary.log(), "the primary waits")
    replica.call("CONFIG", "SET", "key-load-delay", 0)
    data.wait_whole()
    equal(data.primary().call("DBSIZE"), 3001, "the keys")


def test_a_replica_returns_to_a_primary_that_has_resumed_from_an_empty_dump():
    data = DataSet(2, 1, config={"save": '""'}).start()
    replica, (primary,) = data.primary(), data.replicas()
    write(data, "SET", "key", "value")
    fail_over(data, primary)
    check((primary.folder / "dump.rdb").exists(), "its first sync has left a dump")
    replica.stop()
    primary.kill()
    primary.start()
    wait_until(lambda: primary.role() == "master", "it serves without its replica", 60)
    replica.cont()
    serves(data, "key", "value")


@pytest.mark.parametrize("newer", ["primary", "replica"])
def test_dumps_from_before_a_takeover_are_compared(newer):
    data = saved_set(3, 0)
    lost, (primary, replica) = data.primary(), data.replicas()
    write(data, "SET", "key", "new")
    (primary if newer == "primary" else replica).save()
    lose(lost, replica)
    primary.call("SWIM.CLUSTER", "FAILOVER", "TAKEOVER")
    wait_until(lambda: primary.role() == "master", "the takeover", 60)
    replica.start()
    wait_until(lambda: replica.replication().get("master_link_status") == "up", "the replica has returned", 60)
    lose(primary, replica)
    for server in replica, primary:
        server.start()
    serves(data, "key", "new")


def test_a_synced_file_of_the_primary_wins_although_its_marks_are_old():
    data = DataSet(2, 1, config=APPEND_ONLY).start()
    primary, (replica,) = data.primary(), data.replicas()
    write(data, "SET", "key", "old")
    wait_until(lambda: primary.call("WAIT", 1, 1000) == 1, "the replica is listed as in sync")
    wait_until(lambda: replica.fields("INFO", "persistence")["aof_rewrite_in_progress"] == "0", "no rewrite runs")
    primary.runs_longer_than(1, "it has written a mark")
    marks = primary.folder / "nodes.conf.swim.marks"
    old_marks = marks.read_bytes()
    primary.call("PUBLISH", "news", "x" * 10_000)  # This is replicated, but not appended.
    write(data, "SET", "key", "older")
    shut_down(replica)
    wait_until(lambda: "fail" in primary.call("SWIM.CLUSTER", "NODES"), "the primary misses it")
    primary.call("SET", "key", "new")
    wait_until(lambda: b"served" in (primary.folder / "nodes.conf.swim").read_bytes(), "the log has the primary's version")
    lose(primary)
    marks.write_bytes(old_marks)
    replica.start()
    data.start()
    serves(data, "key", "new")


def record_syncs(server):
    """Returns a function that lists the names of the files that the server has synced."""
    record = server.folder / "synced"
    record.touch()
    server.preloads.append(SICK_DISK)
    server.environment["SYNCED_FILES"] = record
    return lambda: [pathlib.Path(line).name for line in record.read_text().splitlines()]


def test_marks_and_histories_are_synced():
    data = DataSet(2, 1, config=EVERY_SECOND)
    synced = {server: record_syncs(server) for server in data.servers}
    primary = data.start().primary()
    wait_until(lambda: "nodes.conf.swim.histories" in synced[primary](), "the histories are synced")
    for number in range(3):
        before = synced[primary]().count("nodes.conf.swim.marks")
        primary.call("SET", "key", number)
        wait_until(lambda b=before: synced[primary]().count("nodes.conf.swim.marks") > b, "the new mark is synced")


def two_shards(config=DUMPS):
    return Cluster(2, config=config | {"cluster-allow-replica-migration": "no"})


def owns_slot(server):
    return SLOT in server.nodes()[server.id()].slots()


def test_the_target_of_a_migration_syncs_its_file_before_it_takes_the_slot():
    source, target = cluster = two_shards({"appendonly": "yes", "appendfsync": "no"})
    synced = record_syncs(target)
    cluster.start().create_small(cluster[:], [])
    source.call("SET", KEY, "value")
    source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", SLOT, SLOT, "NODE", target.id())
    wait_until(lambda: owns_slot(target), "the slot has moved")
    wait_until(lambda: any(name.endswith(".incr.aof") for name in synced()), "the append-only file is synced")


def restart_and_wait_until_empty(server):
    server.kill()
    server.start()
    wait_until(lambda: server.role() == "master" and not server.fields("INFO", "keyspace"), "the keys of its dump are gone", 60)


def test_keys_that_have_moved_one_by_one_do_not_return_from_an_old_dump():
    source, target = cluster = two_shards().start()
    cluster.create_small(cluster[:], [])
    source.call("SET", KEY, "value")
    source.save()
    words = ["--cluster-from", source.id(), "--cluster-to", target.id(), "--cluster-slots", "1", "--cluster-yes"]
    subprocess.run([source.program("valkey-cli"), "--cluster", "reshard", f"{source.host}:{source.port}", *words],
                   check=True, capture_output=True)  # fmt: skip
    wait_until(lambda: b"LOST" in (source.folder / "nodes.conf.swim").read_bytes(), "the old owner has recorded the move")
    restart_and_wait_until_empty(source)


def test_a_copy_from_a_cancelled_migration_does_not_return_from_a_dump():
    source, target = cluster = two_shards().start()
    cluster.create_small(cluster[:], [])
    load_keys(cluster.addresses, 1000, name=KEY, value=os.urandom(1000).hex())
    source.call("CONFIG", "SET", "swim.migration-bytes-per-second", 10_000)
    source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", SLOT, SLOT, "NODE", target.id())
    wait_until(lambda: target.fields("INFO", "keyspace"), "the first keys have arrived")
    target.save()
    source.call("CLUSTER", "CANCELSLOTMIGRATIONS")
    wait_until(lambda: not target.fields("INFO", "keyspace"), "the copy has been deleted")
    target.runs_longer_than(3, "the migration has been forgotten")
    restart_and_wait_until_empty(target)


if __name__ == "__main__":
    main()
