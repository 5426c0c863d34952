#!/usr/bin/python3
"""Restarts, shutdowns and healed partitions never replace the newest copy of a shard's data with an older one."""
import contextlib
import json
import os
import re
import resource
import shutil
import signal

import pytest

from clusters import survives_a_loss
from harness import Cluster, Server, check, equal, load_keys, main, missing_keys, wait_until
from network import Network
from resp import tag_of
from sets import DataSet

pytestmark = pytest.mark.module_only("natively, a primary that restarts overwrites its replicas")

DUMPS = {"save": "3600 1"}
APPEND_ONLY = {"appendonly": "yes", "appendfsync": "always"}


def write(data, *command):
    primary = data.primary()
    wait_until(lambda: primary.call(*command), f"{primary} accepts {command[0]}")
    data.wait_replicated()


def shut_down(server):
    """Valkey refuses to exit while it writes its first append-only file, so the signal is then repeated."""
    def refusals():
        return server.log().count("Writing initial AOF, can't exit")

    def has_exited():
        before = refusals()
        server.terminate()
        wait_until(lambda: not server.alive() or refusals() > before, f"{server} exits", 90)
        return not server.alive()

    wait_until(has_exited, f"{server} has written its append-only file", 90)
    equal(server.wait_exit(90), 0, f"exit code of {server}")


def fail_over(data, replica):
    replica.call("SWIM.CLUSTER", "FAILOVER")
    wait_until(lambda: replica.role() == "master", f"{replica} is promoted")
    data.wait_whole()


def fail_over_without_last_write(data):
    """Returns the killed primary, which alone has the key `last` in its files, and its successor."""
    primary, (replica,) = data.primary(), data.replicas()
    write(data, "SET", "key", "old")
    replica.call("CONFIG", "SET", "masterauth", "wrong")
    primary.call("CLIENT", "KILL", "TYPE", "REPLICA")
    primary.call("SET", "last", "x" * 1000)
    primary.save()
    primary.kill()
    wait_until(lambda: replica.role() == "master", f"{replica} is promoted")
    return primary, replica


def dropped(server):
    return [event for event in json.loads(server.call("SWIM.EVENTS", "JSON")) if event["event"] == "dropped"]


def bring_dump(server, *command):
    """Gives the server the dump of a plain one that has run this command."""
    plain = Server(server.folder.parent, "plain", native=True, config={"cluster-enabled": "no"}).start()
    plain.call(*command)
    plain.save()
    shutil.copy(plain.folder / "dump.rdb", server.folder)


def restart(cluster, data):
    cluster.kill()
    cluster.start()
    data.wait_whole()


@pytest.mark.also_on("8")
@pytest.mark.parametrize("promoted_after_dump", [False, True])
def test_a_replica_with_a_newer_dump_takes_over(promoted_after_dump):
    with Cluster(3) as cluster:
        data = DataSet(2, 1, config=DUMPS, of=cluster.servers).start()
        write(data, "SET", "key", "old")
        cluster.save()
        if promoted_after_dump:  # The two dumps then belong to different replication histories.
            fail_over(data, *data.replicas())
        write(data, "SET", "key", "new")
        shut_down(*data.replicas())
        restart(cluster, data)
        equal([server.call("GET", "key") for server in data.servers], ["new", "new"], "values after the restart")


@pytest.mark.parametrize("others_saved", [False, True])
@pytest.mark.parametrize("confirming_replicas", [0, 1])
def test_the_newest_dump_wins_although_its_replica_left_first(confirming_replicas, others_saved):
    with Cluster(3) as cluster:
        data = DataSet(3, 0, config=DUMPS | {"swim.min-sync-replicas": confirming_replicas}, of=cluster.servers).start()
        write(data, "SET", "key", "old")
        if others_saved:
            cluster.save()
        write(data, "SET", "key", "new")
        primary, (leaving, _) = data.primary(), data.replicas()
        shut_down(leaving)
        wait_until(lambda: primary.call("SET", "other", "value"), "a write without that replica")
        restart(cluster, data)
        equal([server.call("GET", "key") for server in data.servers], ["new"] * 3, "values after the restart")


def test_a_replica_that_fell_behind_does_not_replace_the_append_only_file_of_its_primary():
    with Cluster(2) as cluster:
        data = DataSet(2, 0, config=APPEND_ONLY, of=cluster.servers).start()
        cluster.wait_on_disk()
        write(data, "SET", "key", "old")
        primary, (replica,) = data.primary(), data.replicas()
        replica.call("CONFIG", "SET", "masterauth", "wrong")
        primary.call("CLIENT", "KILL", "TYPE", "REPLICA")
        primary.call("SET", "key", "new" * 100)
        primary.kill_keeper()  # Without its vote there is no failover before the primary is back.
        primary.kill()
        primary.start()
        replica.call("CONFIG", "SET", "masterauth", "")
        data.wait_whole()
        equal([server.call("GET", "key") for server in data.servers], ["new" * 100] * 2, "values after the restart")


@pytest.mark.also_on("8")
@pytest.mark.parametrize("marks", ["kept", "lost"])
def test_a_primary_whose_append_only_file_was_never_rewritten_gives_way(marks):
    with Cluster(3) as cluster:
        data = DataSet(3, 0, config=APPEND_ONLY | {"aof-use-rdb-preamble": "no"}, of=cluster.servers).start()
        cluster.wait_on_disk()
        write(data, "SET", "key", "old")
        stale = data.replicas()[0]
        shut_down(stale)
        if marks == "lost":
            (stale.folder / "nodes.conf.swim.marks").unlink()
        write(data, "SET", "key", "newer")
        stale.config["rdb-key-save-delay"] = 600_000_000  # The rewrite after its full sync does not finish.
        data.start()
        fail_over(data, stale)
        write(data, "SET", "key", "newest")
        cluster.kill()
        os.killpg(stale.pid, signal.SIGKILL)  # The child that rewrites the file is still there.
        del stale.config["rdb-key-save-delay"]
        restart(cluster, data)
        equal([server.call("GET", "key") for server in data.servers], ["newest"] * 3, "values after the restart")


@pytest.mark.parametrize("files", [DUMPS, APPEND_ONLY], ids=["dumps", "append_only"])
def test_consumed_jobs_do_not_come_back(files):
    with Cluster(3) as cluster:
        data = DataSet(3, 0, config=files, of=cluster.servers).start()
        if files is APPEND_ONLY:
            cluster.wait_on_disk()
        primary, (early, late) = data.primary(), data.replicas()
        write(data, "RPUSH", "jobs", "a", "b")
        shut_down(early)
        write(data, "LPOP", "jobs", 2)
        shut_down(late)
        shut_down(primary)
        restart(cluster, data)
        equal([server.call("LLEN", "jobs") for server in data.servers], [0] * 3, "jobs after the restart")


@pytest.mark.parametrize("files", [DUMPS, APPEND_ONLY], ids=["dumps", "append_only"])
def test_a_newer_file_wins_although_it_has_no_keys(files):
    with Cluster(3) as cluster:
        data = DataSet(2, 1, config=DUMPS, of=cluster.servers).start()
        primary, (replica,) = data.primary(), data.replicas()
        replica.config |= files
        shut_down(replica)
        data.start()
        if files is APPEND_ONLY:
            cluster.wait_on_disk([replica])
        write(data, "RPUSH", "jobs", "a")
        primary.save()
        write(data, "LPOP", "jobs")
        shut_down(replica)
        restart(cluster, data)
        equal([server.call("LLEN", "jobs") for server in data.servers], [0, 0], "jobs after the restart")


def test_a_replica_that_ran_on_wins_although_it_has_no_keys():
    data = DataSet(2, 0, config=DUMPS).start()
    primary = data.primary()
    write(data, "RPUSH", "jobs", "a")
    primary.save()
    write(data, "LPOP", "jobs")
    primary.kill_keeper()  # Without its vote there is no failover before the primary is back.
    primary.kill()
    primary.start()
    data.wait_whole()
    equal([server.call("LLEN", "jobs") for server in data.servers], [0, 0], "jobs after the restart")


@pytest.mark.parametrize("newest_mark", ["kept", "lost"])
def test_an_append_only_file_that_was_cut_short_gives_way(newest_mark):
    with Cluster(3) as cluster:
        data = DataSet(2, 1, config=APPEND_ONLY, of=cluster.servers).start()
        cluster.wait_on_disk(data.servers)
        write(data, "SET", "key", "old")
        (log,) = data.primary().folder.glob("appendonlydir/*.incr.aof")
        (marks,) = data.primary().folder.glob("*.marks")
        length = log.stat().st_size
        wait_until(lambda: f" {length} ".encode() in marks.read_bytes(), "the first write is marked")
        old_marks = marks.read_bytes()
        write(data, "SET", "key", "new" * 100)
        wait_until(lambda: f" {log.stat().st_size} ".encode() in marks.read_bytes(), "the write is marked")
        cluster.kill()
        os.truncate(log, length + 10)
        if newest_mark == "lost":
            marks.write_bytes(old_marks)
        restart(cluster, data)
        equal([server.call("GET", "key") for server in data.servers], ["new" * 100] * 2, "values after the restart")


@pytest.mark.also_on("8")
def test_an_old_mark_does_not_make_an_append_only_file_seem_older():
    with Cluster(3) as cluster:
        data = DataSet(2, 1, config=APPEND_ONLY | {"repl-ping-replica-period": 3600}, of=cluster.servers).start()
        cluster.wait_on_disk(data.servers)
        write(data, "SET", "key", "old")
        (replica,) = data.replicas()
        (log,), marks = replica.folder.glob("appendonlydir/*.incr.aof"), replica.folder / "nodes.conf.swim.marks"
        wait_until(lambda: f" {log.stat().st_size} ".encode() in marks.read_bytes(), "the first write is marked")
        old_marks = marks.read_bytes()
        transaction = [["MULTI"], ["INCR", "one"], ["SELECT", 1], ["INCR", "two"], ["EXEC"], ["SELECT", 0]]
        data.primary().connect().pipeline(transaction * 10)
        data.wait_replicated()
        offset = replica.replication()["slave_repl_offset"]
        cluster.kill()
        marks.write_bytes(old_marks)
        replica.start()
        equal(wait_until(lambda: re.findall(r"up to offset (\d+)", replica.log()), "the file is loaded"), [offset], "its offset")


@pytest.mark.parametrize("replica_ends", ["in order", "with the primary"])
def test_an_append_only_file_that_could_not_grow_gives_way(replica_ends):
    with Cluster(3) as cluster:
        for server in cluster:
            server.inside = ["env", "--ignore-signal=XFSZ"]  # A write beyond the size limit then fails, as on a full disk.
        data = DataSet(2, 1, config={"appendonly": "yes"}, of=cluster.servers).start()
        primary = data.primary()
        write(data, "SET", "key", "old" * 1_000_000)  # The server's other files stay below this size.
        cluster.wait_on_disk(data.servers)
        (log,) = primary.folder.glob("appendonlydir/*.incr.aof")
        wait_until(lambda: log.stat().st_size > 3_000_000, "the write is appended")
        resource.prlimit(primary.pid, resource.RLIMIT_FSIZE, (log.stat().st_size,) * 2)
        write(data, "SET", "key", "new" * 100)
        wait_until(lambda: "MISCONF" in " ".join(primary.call("SWIM.STATUS")), "the primary refuses writes")
        if replica_ends == "in order":
            shut_down(*data.replicas())
        restart(cluster, data)
        equal([server.call("GET", "key")[:3] for server in data.servers], ["new", "new"], "values after the restart")


@pytest.mark.parametrize("files", [DUMPS, APPEND_ONLY], ids=["dumps", "append_only"])
def test_a_promotion_alone_makes_no_data_newer(files):
    with Cluster(3) as cluster:
        data = DataSet(2, 1, config=files, of=cluster.servers).start()
        if files is APPEND_ONLY:
            cluster.wait_on_disk(data.servers)
        _, promoted = fail_over_without_last_write(data)
        shut_down(promoted)
        restart(cluster, data)
        equal([len(server.call("GET", "last") or "") for server in data.servers], [1000] * 2, "the last write after the restart")


@pytest.mark.also_on("8")
def test_a_restarted_primary_waits_for_a_replica_that_is_loading():
    with Cluster(3) as cluster:
        data = DataSet(2, 1, config=DUMPS, of=cluster.servers).start()
        primary, (replica,) = data.primary(), data.replicas()
        primary.save()
        write(data, "MSET", *(word for number in range(100) for word in (number, os.urandom(1000).hex())))
        shut_down(replica)
        cluster.kill()
        replica.config |= {"key-load-delay": 100_000, "loading-process-events-interval-bytes": 1024}
        for server in cluster:
            server.start(wait=False)
        wait_until(lambda: replica.ask("DBSIZE") == 100 and primary.ask("DBSIZE") == 100, "both have the keys", 120)


@pytest.mark.parametrize("older_is", ["primary", "replica"])
def test_a_replica_is_awaited_before_it_can_report_that_it_is_loading(older_is):
    """The dump takes 12 s to load, and is too small for the server to process any events meanwhile."""
    with Cluster(3) as cluster:
        data = DataSet(3, 0, config=DUMPS | {"swim.core-stall-limit-ms": 60_000}, of=cluster.servers).start()
        primary, (newer, other) = data.primary(), data.replicas()
        older = primary if older_is == "primary" else other
        write(data, "SET", 0, "old")
        older.save()
        write(data, "MSET", *(word for number in range(12) for word in (number, "new")))
        newer.save()
        cluster.kill()
        newer.config["key-load-delay"] = 1_000_000
        for server in (newer, older):
            server.start(wait=False)
        wait_until(lambda: newer.ask("DBSIZE") == 12 and older.ask("DBSIZE") == 12, "both have the keys", 120)


def test_a_dump_from_before_the_first_replica_gives_way():
    with Cluster(3).start() as cluster:
        primary, replica, other = cluster
        cluster.create_small([primary, other], [])
        key = f"{{{tag_of(0)}}}"
        wait_until(lambda: primary.call("SET", key, "old"), "a write")
        primary.save()
        wait_until(lambda: replica.call("CLUSTER", "REPLICATE", primary.id()), f"{replica} joins")
        wait_until(lambda: survives_a_loss(primary), "the shard has its voters", 60)
        primary.call("SET", key, "new")
        cluster.wait_replicated()
        replica.save()
        cluster.kill()
        cluster.start()
        wait_until(lambda: replica.role() == "master" and replica.call("GET", key) == "new", "the newer dump is served", 60)


def test_a_replica_keeps_its_data_when_the_primary_crashes_during_a_full_sync():
    data = DataSet(2, 1, config=DUMPS | {"repl-backlog-size": "16kb"}).start()
    primary, (replica,) = data.primary(), data.replicas()
    write(data, "SET", "key", "old")
    primary.save()
    write(data, "SET", "key", "new")
    primary.call("CONFIG", "SET", "rdb-key-save-delay", 600_000_000)
    replica.call("CONFIG", "SET", "masterauth", "wrong")
    primary.call("CLIENT", "KILL", "TYPE", "REPLICA")
    for _ in range(30):
        primary.call("SET", "filler", "x" * 50_000)
    replica.call("CONFIG", "SET", "masterauth", "")
    wait_until(lambda: replica.replication()["master_sync_in_progress"] == "1", "the full sync has begun")
    os.killpg(primary.pid, signal.SIGKILL)
    primary.wait_exit()
    data.start()
    equal([server.call("GET", "key") for server in data.servers], ["new", "new"], "values after the restart")


@pytest.mark.parametrize("meanwhile", ["nothing", "failover", "restart", "write"])
def test_a_late_replica_takes_over_from_a_shard_without_data_until_somebody_writes(meanwhile):
    with Cluster(3) as cluster:
        data = DataSet(3, 0, config=DUMPS, of=cluster.servers).start()
        primary, (other, late) = data.primary(), data.replicas()
        write(data, "SET", "key", "old")
        late.save()
        cluster.kill()
        for server in (primary, other):
            (server.folder / "dump.rdb").unlink(missing_ok=True)
            server.start()
        wait_until(lambda: [s.replication().get("master_link_status") for s in data.replicas()] == ["up"], "two are empty", 60)
        if meanwhile == "failover":
            (replica,) = data.replicas()
            wait_until(lambda: replica.role() == "master" or not replica.call("SWIM.CLUSTER", "FAILOVER"), "a failover")
        elif meanwhile == "restart":
            for server in (primary, other):
                shut_down(server)
            for server in (primary, other):
                server.start()
        elif meanwhile == "write":
            write(data, "SET", "key", "new")
        expected = "new" if meanwhile == "write" else None
        wait_until(lambda: data.primary().call("GET", "key") == expected, "the shard serves", 60)
        data.start()
        wait_until(lambda: [server.call("GET", "key") for server in cluster] == [expected or "old"] * 3, "all have the key")


def test_the_dump_that_a_set_was_formed_around_gives_way_to_a_newer_one():
    with Cluster(3) as cluster:
        data = DataSet(2, 1, of=cluster.servers)
        bring_dump(data.servers[0], "SET", "key", "old")
        write(data.start(), "SET", "key", "new")
        data.servers[1].save()
        restart(cluster, data)
        equal([server.call("GET", "key") for server in data.servers], ["new", "new"], "values after the restart")


def test_a_replica_with_a_broken_link_lets_its_primary_restart():
    data = DataSet(2, 1, config=DUMPS).start()
    primary, (replica,) = data.primary(), data.replicas()
    write(data, "SET", "key", "old")
    replica.call("CONFIG", "SET", "masterauth", "wrong")
    primary.call("CLIENT", "KILL", "TYPE", "REPLICA")
    primary.call("SET", "key", "new")
    wait_until(lambda: int(replica.replication()["master_link_down_since_seconds"]) > 3, "the link has been down for a while")
    shut_down(primary)
    wait_until(lambda: "gives it 3 s to come back" in replica.log(), "the replica waits for the primary")


def test_the_append_only_file_of_the_later_term_substitutes():
    with Cluster(5) as cluster:
        data = DataSet(5, 0, config=APPEND_ONLY | {"swim.serve-without-majority": "yes"}, of=cluster.servers).start()
        cluster.wait_on_disk()
        write(data, "SET", "key", "old" * 10_000)  # The older file has the higher offset.
        old = data.replicas()[0]
        cluster.kill()
        for server in cluster:
            if server is not old:
                server.start()
        data.wait_whole()
        cluster.wait_on_disk(data.running())
        write(data, "SET", "key", "new")
        new = data.replicas()[0]
        shut_down(new)
        cluster.kill()
        old.start()
        new.start()
        wait_until(lambda: old.replication().get("master_link_status") == "up", "the older copy is replaced", 60)
        equal(new.call("GET", "key"), "new", "the substitute's value")


def test_a_takeover_after_a_restart_serves_and_the_newer_file_reports_its_loss():
    with Cluster(3) as cluster:
        data = DataSet(3, 0, config=APPEND_ONLY, of=cluster.servers).start()
        cluster.wait_on_disk()
        write(data, "SET", "key", "old")
        primary, (survivor, _) = data.primary(), data.replicas()
        cluster.kill([survivor])
        write(data, "SET", "key", "x" * 1000)
        cluster.kill()
        survivor.start()
        wait_until(lambda: survivor.call("SWIM.CLUSTER", "FAILOVER", "TAKEOVER"), "TAKEOVER is accepted")
        wait_until(lambda: survivor.call("SET", "other", "value"), "the survivor serves", 60)
        primary.start()
        (event,) = wait_until(lambda: dropped(survivor), "the loss is reported", 60)
        check(event["bytes"] > 900, str(event))  # An append-only file gives only an estimate of its offset.


def test_writes_that_a_failover_discards_are_reported():
    data = DataSet(2, 1, config=DUMPS).start()
    primary, _ = fail_over_without_last_write(data)
    write(data, "SET", "key", "new")
    primary.start()
    (event,) = wait_until(lambda: dropped(data.arbiters[0]), "every server hears of the loss")
    equal(event["nodes"], [f"{primary.host}:{primary.port}"], "who dropped writes")
    check(1000 < event["bytes"] < 1200 and "never received" in event["text"] and event["text"] in primary.log(), str(event))


def test_a_replica_that_hung_through_a_restart_of_its_primary_reports_what_it_drops():
    data = DataSet(2, 1, config=DUMPS).start()
    primary, (replica,) = data.primary(), data.replicas()
    write(data, "SET", "key", "old")
    primary.save()
    write(data, "SET", "key", "x" * 1000)
    replica.stop()
    primary.kill()
    primary.start()
    wait_until(lambda: primary.call("SET", "other", "value"), "the primary serves its older dump", 60)
    replica.cont()
    (event,) = wait_until(lambda: dropped(primary), "the loss is reported", 60)
    check(event["nodes"] == [f"{replica.host}:{replica.port}"] and event["bytes"] > 1000, str(event))


@pytest.mark.parametrize("holder", range(3))
def test_a_set_forms_around_a_dump_that_has_only_functions(holder):
    data = DataSet(3, 0)
    library = "#!lua name=library\nredis.register_function('one', function() return 1 end)"
    bring_dump(data.servers[holder], "FUNCTION", "LOAD", library)
    equal(data.start().primary().call("FCALL", "one", 0), 1, "FCALL")


@pytest.fixture
def cluster_that_rebalances():
    cluster = Cluster(4, config={"swim.shards": 2, "swim.replicas": 1, "swim.rebalance": "yes"})
    for server in cluster:
        server.config["swim.seeds"] = f"{cluster[0].host}:{cluster[0].port}"
    cluster.start()
    wait_until(lambda: len(cluster.shards()) == 2 and all(map(survives_a_loss, cluster)), "two shards with replicas", 90)
    cluster.wait_ok()
    return cluster


def test_a_primary_that_is_stopped_waits_for_its_syncing_replica(cluster_that_rebalances):
    cluster = cluster_that_rebalances
    keys = load_keys(cluster.addresses, 100)
    primary, (replica,), slots = cluster.shards()[0]
    primary.call("CONFIG", "SET", "rdb-key-save-delay", 600_000_000)
    shut_down(replica)
    replica.start()
    wait_until(lambda: primary.fields("INFO", "persistence")["rdb_bgsave_in_progress"] == "1", "the full sync has begun")
    primary.terminate()
    wait_until(lambda: "a replica is still syncing" in primary.log(), "the primary postpones its shutdown")
    keys |= load_keys(cluster.addresses, 100, name="meanwhile")
    attempts = primary.log().count("Background RDB transfer started")
    primary.kill_children()
    wait_until(lambda: primary.log().count("Background RDB transfer started") > attempts, "the failed sync is tried again")
    equal(primary.log().count("shutdown: writes are held"), 1, "attempts to hand over")
    primary.call("CONFIG", "SET", "rdb-key-save-delay", 0)
    primary.kill_children()  # The next attempt to sync is fast.
    equal(primary.wait_exit(90), 0, "exit code")
    wait_until(lambda: cluster.shard_of(slots[0])[::2] == (replica, slots), "the replica has all slots of its shard")
    equal(missing_keys([server.address for server in cluster.running()], keys), [], "lost keys")


def test_a_shutdown_never_leaves_fewer_shards_than_configured(cluster_that_rebalances):
    (primary, (replica,), _), (other, _, slots) = cluster_that_rebalances.shards()
    shut_down(replica)
    shut_down(primary)
    equal(other.nodes()[other.id()].slots(), slots, "slots of the other shard")


def test_an_automatic_migration_evicts_nothing():
    config = {"swim.shards": 1, "swim.replicas": 0, "swim.rebalance": "yes", "maxmemory-policy": "allkeys-lru"}
    cluster = Cluster(2, config=config)
    for server in cluster:
        server.config["swim.seeds"] = f"{cluster[0].host}:{cluster[0].port}"
    cluster.start()
    wait_until(lambda: [len(slots) for _, _, slots in cluster.shards()] == [8192, 8192], "two shards", 90)
    leaving, staying = cluster
    for server in cluster:
        tag = tag_of(server.nodes()[server.id()].slots()[0])
        for number in range(200):
            wait_until(lambda: server.call("HSET", f"{{{tag}}}{number}", "compresses", "well" * 12_500), "a write")
    staying.call("CONFIG", "SET", "maxmemory", int(staying.fields("INFO", "memory")["used_memory"]) + 5_000_000)
    shut_down(leaving)
    equal(staying.fields("INFO", "stats")["evicted_keys"], "0", "evicted keys")
    check("no other shard has taken slots" in leaving.log(), "the server that left kept its slots")


@pytest.mark.namespaces
def test_a_slow_command_does_not_make_the_majority_give_way():
    with Network(3, trace=False) as network:
        data = DataSet(2, 1, config={"swim.serve-without-majority": "yes"}, of=network.servers).start()
        primary, (replica,) = data.primary(), data.replicas()
        write(data, "SET", "key", "old")
        network.isolate(replica)
        wait_until(lambda: replica.role() == "master", f"{replica} substitutes for the shard", 60)
        wait_until(lambda: primary.call("SET", "key", "new"), "the majority accepts a write")
        busy = primary.connect(timeout_s=60)
        busy.send(("DEBUG", "SLEEP", 5))
        network.heal()
        with contextlib.suppress(OSError):  # It is disconnected if the lease has lapsed.
            busy.read()
        wait_until(lambda: any(s.replication().get("master_link_status") == "up" for s in data.servers), "one side follows", 60)
        equal(data.primary().call("GET", "key"), "new", "the majority's write")


@pytest.mark.parametrize("other_is_down", [False, True], ids=["other_runs", "other_is_down"])
def test_a_replica_that_returns_after_a_forced_empty_start_takes_over(other_is_down):
    data = DataSet(3, 2, config=DUMPS | {"swim.min-sync-replicas": 1}).start()
    primary, (other, holder) = data.primary(), data.replicas()
    write(data, "SET", "key", "confirmed")
    equal(primary.call("WAIT", 2, 0), 2, "the replicas that have the write")
    holder.save()
    for server in holder, other, primary:
        server.kill()
    for server in primary, other:
        (server.folder / "dump.rdb").unlink(missing_ok=True)
        server.start()
    wait_until(lambda: primary.call("SWIM.CLUSTER", "FAILOVER", "FORCE"), "the primary waits for the holder", 60)
    wait_until(lambda: other.replication().get("master_link_status") == "up", "the empty replica is in sync")
    wait_until(lambda: primary.call("FLUSHALL"), "a write that leaves no key is confirmed")
    if other_is_down:
        other.kill()
    holder.start()
    wait_until(lambda: holder.role() == "master" and holder.call("GET", "key") == "confirmed", "the data is served again", 60)


if __name__ == "__main__":
    main()
