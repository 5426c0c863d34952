#!/usr/bin/python3
"""A migration keeps the best copy, and one primary, when servers restart at a bad moment or with old files."""
import contextlib
import shutil
import socket

import pytest

from harness import Cluster, check, equal, load_keys, main, missing_keys, wait_until
from processes import take_port
from resp import Client
from sources import FROM_CONDA, PLAIN, is_saving, migrate, plain_servers
from test_follow import command_takeover, follow, follows, list_of, native_cluster, restart_with_module, switch, wait_ready

pytestmark = pytest.mark.module_only("from plain servers to the module")


def fill(server, prefix):
    server.call("MSET", *(word for number in range(100) for word in (f"{prefix}{number}", "value")))


def end(server):
    server.terminate()
    server.wait_exit()


def start_plain(server, primary=None):
    server.native = True
    server.start()
    if primary:
        server.call("REPLICAOF", *primary.address)
        wait_until(lambda: follows(server, primary), f"{server} follows {primary}")


def source_and_follower():
    """Both have 200 keys in memory, and the follower has 100 of them in its dump."""
    source, follower = servers = Cluster(2, config=PLAIN)
    for server in servers:
        server.config["swim.follow"] = list_of(servers)
    start_plain(source)
    fill(source, "old")
    source.save()
    start_plain(follower, source)
    restart_with_module(follower)
    wait_ready([follower])
    fill(source, "new")
    wait_until(lambda: follower.call("DBSIZE") == 200, "the follower has all keys")
    return source, follower


def force_takeover(follower):
    def reply_once_the_source_is_missed():
        """For a moment after a source has been killed, the follower still takes it for a running server."""
        reply = command_takeover(follower, "FORCE")
        return "does not run this module" not in reply and reply

    reply = wait_until(reply_once_the_source_is_missed, "the follower notices that its source is down")
    check(reply.startswith("OK"), f"the takeover is accepted: {reply}")
    wait_until(lambda: follower.call("SET", "one", "more"), "the follower serves")


def check_that_force_names(replica, follower):
    reply = command_takeover(follower, "FORCE")
    check(f"{replica.port} does not run this module" in reply, f"FORCE names {replica}: {reply}")


def wait_for_log(server, text):
    wait_until(lambda: text in server.log(), f"{server} logs {text!r}")


@pytest.mark.parametrize("choice", ["keep", "discard"])
def test_a_follower_keeps_its_keys_when_the_source_restarts_empty(choice):
    source, follower = source_and_follower()
    check("has not refused" in str(follower.ask("SWIM.FOLLOW", "RESYNC")), "RESYNC is refused while all is well")
    source.kill()
    (source.folder / "dump.rdb").unlink()
    source.start().call("SET", "first", "write")
    wait_for_log(follower, "may have restarted without its data")
    check("SWIM.FOLLOW RESYNC" in str(follow(follower)["missing"]), "the report names the choice")
    equal(follower.call("DBSIZE"), 200, "the keys of the follower")
    if choice == "keep":
        source.kill()
        force_takeover(follower)
        equal(follower.call("DBSIZE"), 201, "the keys of the new primary")
    else:
        equal(follower.call("SWIM.FOLLOW", "RESYNC"), "OK", "RESYNC")
        wait_ready([follower])
        equal(follower.call("DBSIZE"), 1, "the keys of the follower")


def test_a_follower_goes_on_holding_back_when_clients_refill_the_source():
    source, follower = source_and_follower()
    source.kill()
    (source.folder / "dump.rdb").unlink()
    source.start()
    wait_for_log(follower, "may have restarted without its data")
    for prefix in "abc":
        fill(source, prefix)
    for _ in ("as it runs", "after a restart"):
        wait_until(lambda: "has 300 keys" in str(follow(follower)["missing"]), "it sees the new keys, and still refuses them")
        equal(follower.call("DBSIZE"), 200, "the keys of the follower")
        restart_with_module(follower)


def test_a_follower_keeps_its_keys_when_the_source_restarts_from_the_dump_of_its_first_sync():
    source, follower = plain_servers(2, {"save": '""', "repl-diskless-sync": "no"})
    migrate(follower)
    fill(source, "new")
    wait_until(lambda: follower.call("DBSIZE") == 100, "the follower has all keys")
    source.kill()
    source.start()
    wait_for_log(follower, "may have restarted without its data")
    equal(follower.call("DBSIZE"), 100, "the keys of the follower")


@pytest.mark.parametrize(
    "version, follower_restarts", [(None, False), (None, True), pytest.param("redis-6.2", False, marks=FROM_CONDA)]
)
def test_a_follower_keeps_its_writes_when_the_source_crashes_and_loads_a_dump_with_all_keys(version, follower_restarts):
    source, follower = plain_servers(2, version=version)
    fill(source, "key")
    source.save()
    migrate(follower)
    wait_ready([follower])
    equal(source.connect().pipeline([("SET", "key0", "new"), ("WAIT", 1, 0)]), ["OK", 1], "a replicated write")
    source.kill()
    if follower_restarts:
        restart_with_module(follower)
    source.start()
    wait_for_log(follower, "or from an old dump")
    source.kill()
    force_takeover(follower)
    equal(follower.call("GET", "key0"), "new", "the write that the dump lacks")


@pytest.mark.parametrize("follower_restarts", [False, True])
@pytest.mark.parametrize("appendonly", ["no", "yes"])
def test_a_follower_does_not_return_to_a_primary_that_was_replaced(appendonly, follower_restarts):
    old, follower, successor = plain_servers(3, {"appendonly": appendonly})
    fill(old, "key")
    wait_until(lambda: successor.call("DBSIZE") == 100, "the successor has the keys")
    old.save()
    migrate(follower)
    old.kill()
    successor.call("REPLICAOF", "NO", "ONE")
    successor.call("SET", "key0", "new")
    wait_until(lambda: follows(follower, successor) and follower.call("GET", "key0") == "new", "the successor is followed")
    wait_ready([follower])
    if follower_restarts:
        wait_until(lambda: not is_saving(follower), "it can shut down")
        end(follower)
    offset = successor.replication()["master_repl_offset"]
    successor.kill()
    if not follower_restarts:
        follower.stop()
    old.start().cli("--rdb", old.folder / "backup.rdb")  # The offset advances only after a first replica.
    old.call("SET", "filler", "x" * 2 * int(offset))
    follower.start() if follower_restarts else follower.cont()
    wait_for_log(follower, "SWIM.FOLLOW RESYNC")
    old.kill()
    force_takeover(follower)
    equal(follower.call("GET", "key0"), "new", "the write that the replaced primary lacks")


def test_a_restarted_follower_refuses_a_dump_of_an_earlier_history():
    source, follower = source_and_follower()
    end(source)
    source.start()
    fill(source, "later")
    wait_until(lambda: follower.call("DBSIZE") == 300, "the follower has all keys")
    end(follower)
    source.kill()
    source.start()
    wait_for_log(follower.start(), "or from an old dump")
    equal(follower.call("DBSIZE"), 300, "the keys of the follower")


def test_a_follower_returns_to_the_successor_and_never_announces_the_replaced_primary():
    old, follower, successor = plain_servers(3, {"appendonly": "yes"})
    fill(old, "key")
    wait_until(lambda: successor.call("DBSIZE") == 100, "the successor has the keys")
    follower.config["swim.sentinel-port"] = port = take_port()
    migrate(follower)
    old.kill()
    successor.call("REPLICAOF", "NO", "ONE")
    wait_until(lambda: follows(follower, successor), "the successor is followed")
    wait_ready([follower])
    old.start()
    successor.stop()
    follower.call("CLIENT", "KILL", "TYPE", "MASTER")
    wait_for_log(follower, "SWIM.FOLLOW RESYNC")
    named = Client(follower.host, port).ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
    check(str(old.port) not in str(named), f"the Sentinel port names {named}")
    successor.cont()
    wait_until(lambda: follows(follower, successor), "the successor is followed again")
    wait_until(lambda: not is_saving(follower), "it can shut down")
    migrate(follower)
    check(follows(follower, successor), "the successor is followed after a restart")


def test_a_new_follower_waits_while_the_source_has_two_primaries():
    old, follower, successor = plain_servers(3, {"appendonly": "yes"})
    successor.call("REPLICAOF", "NO", "ONE")
    fill(successor, "key")
    restart_with_module(follower)
    wait_until(lambda: "are both primaries" in str(follow(follower)["missing"]), "the follower has seen both")
    end(old)
    wait_until(lambda: follower.call("DBSIZE") == 100, "the follower has the keys of the successor")


def test_two_native_primaries_prevent_a_takeover():
    source, follower, rival = plain_servers(3)
    migrate(follower)
    rival.call("REPLICAOF", "NO", "ONE")
    wait_until(lambda: "are both primaries" in str(follow(follower)["missing"]), "the follower has seen both")
    wait_until(lambda: "is still a replica" not in str(follow(follower)["missing"]), "the source no longer lists the rival")
    check("are both primaries" in command_takeover(follower), "the takeover is refused")
    end(rival)
    wait_ready([follower])


def set_with_two_restarted_replicas():
    """Returns the source, the follower and its replica."""
    source, *restarted = plain_servers(3)
    fill(source, "key")
    for server in restarted:
        migrate(server)
    wait_ready(restarted)
    wait_until(lambda: sum(follows(server, source) for server in restarted) == 1, "one of them is the follower")
    follower, replica = sorted(restarted, key=lambda server: not follows(server, source))
    wait_until(lambda: follows(replica, follower) and replica.call("DBSIZE") == 100, "the other one has its keys")
    return source, follower, replica


def test_a_forced_takeover_does_not_promote_an_empty_member_of_a_set():
    source, follower, replica = set_with_two_restarted_replicas()
    source.kill()
    follower.lose()
    shutil.rmtree(follower.folder)
    follower.folder.mkdir()
    follower.start()
    wait_until(lambda: "joined cluster" in follower.log(), "the empty server has joined", 60)
    reply = command_takeover(replica, "FORCE")
    check(reply.startswith("ERR nothing has changed"), reply)
    equal(replica.call("DBSIZE"), 100, "the keys of the replica")


def test_a_set_that_regains_its_quorum_before_the_cutover_keeps_following():
    source, follower, replica = set_with_two_restarted_replicas()
    follower.lose()
    wait_until(lambda: replica.call("CLUSTER", "FAILOVER", "TAKEOVER") == "OK", "the replica goes on without its follower")
    source.call("SET", "last", "write")
    wait_until(lambda: replica.call("DBSIZE") == 101, "the replica has become the follower", 60)
    equal(replica.role(), "slave", "its role")


def lose_source_with_newer_native_replica():
    """Returns the follower, which is down, and the replica."""
    source, follower, replica = plain_servers(3)
    fill(source, "key")
    migrate(follower)
    wait_until(lambda: "not yet recorded" not in str(follow(follower)) and follower.call("DBSIZE") == 100, "it has a copy")
    end(follower)
    equal(source.connect().pipeline([("SET", "key0", "new"), ("WAIT", 1, 0)]), ["OK", 1], "a replicated write")
    source.kill()
    return follower, replica


def test_a_forced_takeover_is_refused_while_a_native_replica_runs_a_script():
    follower, replica = lose_source_with_newer_native_replica()
    replica.call("CONFIG", "SET", "busy-reply-threshold", 1)
    replica.connect().send(["EVAL_RO", "while true do end", 0])
    wait_until(lambda: str(replica.ask("PING")).startswith("BUSY"), "the script runs")
    reply = command_takeover(follower.start(), "FORCE")
    check(f"{replica.port} is running a script" in reply, reply)
    replica.call("SCRIPT", "KILL")
    wait_until(lambda: replica.ask("PING") == "PONG", "the script has ended")
    check_that_force_names(replica, follower)


def test_a_forced_takeover_finds_a_native_replica_behind_silent_servers():
    follower, replica = lose_source_with_newer_native_replica()
    with contextlib.ExitStack() as stack:
        silent = [stack.enter_context(socket.create_server((replica.host, 0))) for _ in range(5)]
        addresses = [f"{host}:{port}" for host, port in (*(one.getsockname() for one in silent), replica.address)]
        follower.config["swim.follow"] = ",".join(addresses)
        check_that_force_names(replica, follower.start())


@pytest.mark.parametrize("choice", ["keep", "discard"])
def test_a_forced_takeover_names_a_native_replica_with_newer_data(choice):
    follower, replica = lose_source_with_newer_native_replica()
    follower.start()
    check_that_force_names(replica, follower)
    if choice == "keep":
        replica.call("REPLICAOF", "NO", "ONE")
        wait_ready([follower])
        equal(command_takeover(follower), "OK", "the takeover")
    else:
        end(replica)
        force_takeover(follower)
    equal(follower.call("GET", "key0"), "new" if choice == "keep" else "value", "the last write")


def lose_primary_without_follower():
    """Returns the cluster, the lost primary, and its replica, which is the only one without the module."""
    cluster = native_cluster(pairs=[(3, 0), (4, 1), (5, 2)])
    cluster.keys = load_keys(cluster.addresses, 300)
    cluster.wait_replicated()
    for server in cluster:
        server.call("CONFIG", "SET", "cluster-node-timeout", 86_400_000)
    for server in cluster[3:5]:
        migrate(server)
    wait_until(lambda: cluster[3].cluster_info()["cluster_known_nodes"] == "2", "the followers have met")
    cluster[2].kill()
    return cluster, cluster[2], cluster[5]


def test_a_forced_takeover_changes_nothing_while_only_a_native_replica_has_a_shard():
    cluster, lost, replica = lose_primary_without_follower()
    check_that_force_names(replica, cluster[3])
    replica.call("CLUSTER", "FAILOVER", "TAKEOVER")
    lost.native = False
    wait_ready([lost.start()])
    equal(command_takeover(lost), "OK", "the takeover")
    equal(missing_keys([lost.address], cluster.keys), [], "keys that are lost")


def test_a_replica_that_was_down_during_a_forced_takeover_takes_over_later():
    cluster, _, replica = lose_primary_without_follower()
    end(replica)
    check("only some slots" in command_takeover(cluster[3], "FORCE"), "the other shards are taken over")
    replica.native = False
    replica.start()
    wait_until(lambda: command_takeover(cluster[3], "FORCE").startswith("OK"), "the last shard is taken over")
    equal(missing_keys([replica.address], cluster.keys), [], "keys that are lost")


@pytest.mark.parametrize("source_restarts", [False, True], ids=["drained", "restarted"])
def test_a_follower_with_an_append_only_file_tells_a_drained_source_from_a_restarted_one(source_restarts):
    source, follower = plain_servers(2, {"appendonly": "yes", "save": '""'})
    source.runs_longer_than(3, "it is older than the last write")
    fill(source, "job")
    wait_until(lambda: follower.call("DBSIZE") == 100, "the replica has all keys")
    end(follower)
    source.call("FLUSHALL")
    if source_restarts:
        end(source)
        source.start()
    follower.native = False
    follower.start()
    if source_restarts:
        wait_for_log(follower, "of its append-only file")
    else:
        wait_ready([follower])
    equal(follower.call("DBSIZE"), 100 if source_restarts else 0, "the keys of the follower")


@pytest.mark.parametrize("redis", [pytest.param("redis-7.4", marks=FROM_CONDA)])
def test_a_follower_keeps_its_keys_when_the_source_is_upgraded_to_a_redis_that_it_cannot_read(redis):
    source, follower = plain_servers(2, {"appendonly": "yes"}, "redis-7.2")
    fill(source, "old")
    follower.call("CONFIG", "SET", "appendonly", "no")
    migrate(follower)
    wait_ready([follower])
    end(source)
    source.version = redis
    source.start()
    wait_until(lambda: "runs Redis 7.4" in str(follow(follower)["missing"]), "the follower has seen the new release")
    follower.runs_longer_than(2, "it could have begun a sync")
    equal((follower.call("DBSIZE"), source.fields("INFO", "stats")["sync_full"]), (100, "0"), "its keys, and the full syncs")


@pytest.mark.parametrize("redis", [pytest.param("redis-7.4", marks=FROM_CONDA)])
def test_an_empty_follower_asks_for_no_dump_that_it_cannot_read(redis):
    source, follower = servers = Cluster(2, config=PLAIN)
    follower.config["swim.follow"] = list_of(servers)
    source.version = redis
    start_plain(source)
    follower.start()
    wait_until(lambda: "runs Redis 7.4" in str(follow(follower)["missing"]), "the follower has seen the release")
    follower.runs_longer_than(3, "it could have begun a sync")
    equal(source.fields("INFO", "stats")["sync_full"], "0", "the number of full syncs")


def test_a_forced_takeover_chooses_the_append_only_file_of_the_old_primary():
    old, follower = plain_servers(2, {"appendonly": "yes", "save": '""'})
    fill(old, "old")
    migrate(follower)
    wait_ready([follower])
    wait_until(lambda: not is_saving(follower), "its file is complete")
    end(follower)
    fill(old, "new")
    restart_with_module(old)
    follower.start()
    wait_until(lambda: follow(old)["shards"], "the two have met")
    check(command_takeover(old, "FORCE").startswith("OK"), "the takeover is accepted")
    wait_until(lambda: follows(follower, old) and follower.call("DBSIZE") == 200, "both have all keys")


def test_a_forced_takeover_chooses_a_later_dump_of_the_old_primary():
    old, follower = source_and_follower()
    end(follower)
    end(old)
    fill(old.start(), "later")
    restart_with_module(old)
    follower.start()
    wait_until(lambda: follow(old)["shards"], "the two have met")
    check(command_takeover(old, "FORCE").startswith("OK"), "the takeover is accepted")
    wait_until(lambda: follows(follower, old) and follower.call("DBSIZE") == 300, "both have all keys")


@pytest.mark.parametrize("appendonly, choice", [("no", "serve"), ("yes", "discard")])
def test_a_forced_takeover_names_a_member_whose_copy_may_be_newer(appendonly, choice):
    old, follower, successor = plain_servers(3, {"appendonly": appendonly})
    fill(old, "old")
    wait_until(lambda: successor.call("DBSIZE") == 100, "the successor has the keys")
    migrate(follower)
    wait_until(lambda: follower.call("DBSIZE") == 100 and "not yet recorded" not in str(follow(follower)), "it has a copy")
    wait_until(lambda: not is_saving(follower), "its file is complete")
    end(follower)
    old.kill()
    successor.call("REPLICAOF", "NO", "ONE")
    successor.call("SET", "old0", "newer")
    successor.call("DEL", "old1")
    restart_with_module(successor)
    follower.start()
    wait_until(lambda: follow(successor)["shards"], "the two have met")
    reply = command_takeover(follower, "FORCE")
    check("it is not known which copy is newer" in reply, reply)
    if choice == "discard":
        end(successor)
        force_takeover(follower)
        equal(follower.call("MGET", "old0", "old1"), ["value", "value"], "the values before the failover")
        return
    for server in follower, successor:
        server.call("SWIM.FOLLOW", "END")
    successor.call("SWIM.CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    wait_until(lambda: successor.call("SET", "one", "more"), "the successor serves")
    restart_with_module(follower)
    wait_until(lambda: follows(follower, successor) and follower.call("MGET", "old0", "old1") == ["newer", None],
               "both have the values after the failover")


def test_later_followers_join_a_shard_that_was_taken_over_by_force():
    cluster = native_cluster(pairs=[(3, 0), (4, 1), (5, 2)])
    keys = load_keys(cluster.addresses, 300)
    cluster.wait_replicated()
    for server in cluster:
        server.call("CONFIG", "SET", "cluster-node-timeout", 86_400_000)
    migrate(cluster[3])
    cluster[0].kill()
    check("only some slots" in command_takeover(cluster[3], "FORCE"), "one shard is taken over")
    for server in cluster[4:]:
        restart_with_module(server)
    wait_until(lambda: all(follow(server)["state"] == "here" for server in cluster[3:]), "the other shards are taken over", 60)
    equal(missing_keys([cluster[3].address], keys), [], "keys that are lost")


def test_a_follower_that_holds_back_does_not_join_one_that_copied_the_empty_source():
    source, holder, other = plain_servers(3, {"save": '""'})
    fill(source, "old")
    holder.config["replica-priority"], other.config["replica-priority"] = 100, 1
    migrate(holder)
    wait_until(lambda: holder.call("DBSIZE") == 100, "the follower has all keys")
    source.kill()
    source.start()
    wait_for_log(holder, "may have restarted without its data")
    switch(holder, "may have restarted without its data", 2)
    holder.stop()  # Otherwise the other server may meet the holder first, and become its replica.
    migrate(other)
    holder.cont()
    wait_until(lambda: "may have restarted without its data" in str(follow(other)["missing"]), "the two followers have met")
    holder.runs_longer_than(3, "it has looked for its place")
    equal(holder.call("DBSIZE"), 100, "the keys of the follower")


def test_a_follower_reconnects_to_a_source_that_restarts_with_its_data():
    source, follower = source_and_follower()
    end(source)
    source.start().call("SET", "one", "more")
    wait_until(lambda: follower.call("DBSIZE") == 201, "the follower has the new key")


@pytest.mark.parametrize("attempt", range(3))
def test_a_forced_takeover_chooses_the_follower_with_the_newest_copy(attempt):
    """The old primary comes back as a second follower, with an old dump. Node ids, which are random, must not decide."""
    with native_cluster(5, pairs=[(3, 0), (4, 1)]) as cluster:
        old, newest = cluster[0], cluster[3]
        old.call("SET", "{b}old", attempt)
        old.save()
        for server in cluster:
            server.call("CONFIG", "SET", "cluster-node-timeout", 86_400_000)
        for server in newest, cluster[4]:  # The old primary finds the others through the follower of a living shard.
            restart_with_module(server)
        wait_until(lambda: newest.cluster_info()["cluster_known_nodes"] == "2", "the followers have met")
        old.call("SET", "{b}new", attempt)
        wait_until(lambda: newest.call("DBSIZE") == 2, "the follower has both keys")
        old.kill()
        old.native = False
        old.start()
        wait_until(lambda: old.cluster_info()["swim_follows"] == f"{old.host}:{old.port}", "it follows its own address")
        wait_until(lambda: newest.cluster_info()["cluster_known_nodes"] == "3", "the old primary has joined")
        newest.connect().send(["SWIM.FOLLOW", "TAKEOVER", "FORCE"])
        (primary,) = wait_until(lambda: [s for s in (old, newest) if s.role() == "master"], "one of them takes over")
        equal(primary.call("DBSIZE"), 2, f"the keys of {primary}")


@pytest.mark.parametrize("has_restarted", [False, True])
def test_the_old_primary_keeps_its_data_when_the_new_one_has_crashed(has_restarted):
    old, new = source_and_follower()
    if has_restarted:
        end(old)
        old.start()
        wait_until(lambda: follows(new, old), "the follower has reconnected")
        wait_ready([new])
    equal(command_takeover(new), "OK", "the takeover")
    new.kill()
    new.config["swim.lease-ttl-ms"] = old.config["swim.lease-ttl-ms"] = 3000  # The two meet before the new one serves again.
    new.start()
    if not has_restarted:
        wait_until(lambda: new.role() == "master", "the new primary resumes from its dump")
    restart_with_module(old)
    wait_for_log(old, "restarted with an older copy")
    wait_until(lambda: f"the keys on {old.host}:{old.port} are not served" in str(new.call("SWIM.STATUS")), "the status warns")
    equal(old.call("DBSIZE"), 200, "the keys of the old primary")
    switch(old, "its log says why", 1)
    for server in old, new:
        end(server)
    shutil.copy(old.folder / "dump.rdb", new.folder)
    for server in new, old:
        server.start()
    wait_until(lambda: follows(old, new) and new.call("DBSIZE") == 200, "both have all keys")


@pytest.mark.parametrize("was_finished", [True, False])
def test_a_state_file_from_an_earlier_migration_makes_no_second_primary(was_finished):
    source, follower = source_and_follower()
    equal(command_takeover(follower), "OK", "the takeover")
    if was_finished:
        restart_with_module(source)
        wait_until(lambda: follows(source, follower), "the old primary follows")
    for server in source, follower:
        end(server)
    start_plain(source)
    source.call("REPLICAOF", "NO", "ONE")
    start_plain(follower, source)
    restart_with_module(follower)
    wait_for_log(follower, "its state file is from an earlier migration")
    check(follower.ask("SET", "key", "value") != "OK", "only the plain primary takes writes")
    end(follower)
    (follower.folder / "nodes.conf.swim").unlink()
    wait_ready([follower.start()])


if __name__ == "__main__":
    main()
