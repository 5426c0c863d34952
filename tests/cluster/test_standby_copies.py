#!/usr/bin/python3
"""When a follower and its replicas have different copies, the newest one survives a failover and a promotion."""
import json
import shutil

import pytest

from expect import HOST
from harness import Cluster, check, equal, load_keys, main, missing_keys, wait_until
from lifecycle_operator import attempt
from test_follow import ON_DISK, command_takeover, follow, follows, list_of
from test_newest_copy import shut_down
from test_standby import KEYS, key_counts, move_slots, native_source, source_cluster, standby_of, wait_until_in_step
from test_standby_disasters import filled_native_source, primary_with_replicas, says

pytestmark = pytest.mark.module_only("a native cluster cannot follow another one")

APPEND_ONLY = {"appendonly": "yes"}


def shard_of(source, servers, config=None):
    """Returns the standby, its follower and the replicas."""
    standby = standby_of(source, servers, config)
    follower = primary_with_replicas(standby)
    return standby, follower, [server for server in standby if server is not follower]


def restart_without_data(server):
    server.kill()
    (server.folder / "dump.rdb").unlink(missing_ok=True)
    server.start()


def write_to_a_restarted_source(source, follower):
    shut_down(source[0])
    source.start()
    wait_until(lambda: attempt(source[0], "SET", "last", "write"), "the source serves again")
    wait_until(lambda: follower.call("DBSIZE") == KEYS + 1, "the follower has the last write", 60)
    source.keys["last"] = "write"


def refusal_of_force(server):
    reply = command_takeover(server, "FORCE")
    check(not reply.startswith("OK"), f"an older copy has been promoted: {reply}")
    return reply


def promote_named_copy(newest, asked):
    """Follows the advice of a forced promotion that is refused because of the newest copy."""
    def names_it():
        reply = refusal_of_force(asked)
        return f"{HOST}:{newest.port} " in reply and "has a newer copy" in reply

    wait_until(names_it, "the reply names the newest copy")
    newest.call("CLUSTER", "FAILOVER", "TAKEOVER")
    wait_until(lambda: command_takeover(newest, "FORCE").startswith("OK"), "the forced promotion succeeds", 60)
    wait_until(lambda: attempt(newest, "SET", "key", "new"), "the newest copy is served")


def is_follower(server):
    return "swim_follow_lag_ms" in server.cluster_info()


def replace_follower_by_outdated_replica(config=None):
    """The source restarts and is lost. Returns its keys, the killed follower that has them all, and the new follower."""
    source = filled_native_source(1, APPEND_ONLY)
    _, follower, replicas = shard_of(source, 3, config)
    shut_down(replicas[0])
    replicas[1].call("CONFIG", "SET", "masteruser", "nobody", "masterauth", "wrong")  # It still votes, but cannot sync again.
    write_to_a_restarted_source(source, follower)
    source.kill()
    follower.save()
    wait_until(lambda: follower.fields("INFO", "persistence")["aof_rewrite_in_progress"] == "0", "the follower has its files")
    follower.runs_longer_than(1, "it has noted the version of its files")
    follower.kill()
    replicas[0].start()
    return source.keys, follower, wait_until(lambda: [*filter(is_follower, replicas)], "a replica becomes the follower", 60)[0]


@pytest.mark.parametrize("config", [APPEND_ONLY, None], ids=["append_only", "dumps"])
def test_a_forced_promotion_names_a_returning_follower_that_has_a_later_history(config):
    keys, former, _ = replace_follower_by_outdated_replica(config)
    former.start()
    promote_named_copy(former, former)
    equal(missing_keys([former.address], keys), [], "keys that are lost")


def shard_status(observer):
    (shard,) = json.loads(observer.call("SWIM.STATUS", "JSON"))["shards"]
    return shard


def wait_for_status_of(server, observer, **expected):
    def matches():
        nodes = shard_status(observer)["nodes"]
        return any(node["address"] == f"{HOST}:{server.port}" and expected.items() <= node.items() for node in nodes)

    wait_until(matches, f"{observer} says of {server}: {expected}", 60)


def check_that_force_waits_for(server, asked):
    reply = refusal_of_force(asked)
    check(reply.startswith(f"ERR nothing has changed: {HOST}:{server.port} ") and "is still starting" in reply, reply)


def test_a_forced_promotion_is_refused_while_a_server_loads_its_files():
    _, former, successor = replace_follower_by_outdated_replica()
    former.config |= {"key-load-delay": 50_000, "loading-process-events-interval-bytes": 1024}
    former.start(wait=False)
    wait_for_status_of(former, successor, loading=True)
    check_that_force_waits_for(former, successor)


def test_a_forced_promotion_is_refused_while_the_server_with_the_newest_copy_is_busy():
    _, former, successor = replace_follower_by_outdated_replica()
    former.start()
    wait_for_status_of(former, successor, health="ok", answers=True)
    former.connect().send(["DEBUG", "SLEEP", 600])
    wait_for_status_of(former, successor, answers=False)
    check_that_force_waits_for(former, successor)
    wait_for_status_of(former, successor, health="failed")
    check_that_force_waits_for(former, successor)
    former.kill()
    wait_until(lambda: command_takeover(successor, "FORCE").startswith("OK"), "the promotion succeeds without that server", 60)


def test_a_forced_promotion_does_not_wait_for_a_server_that_was_killed_while_it_loaded():
    source = filled_native_source(1, APPEND_ONLY)
    _, follower, (replica,) = shard_of(source, 2)
    source.kill()
    follower.save()
    follower.lose()
    follower.config |= {"key-load-delay": 50_000, "loading-process-events-interval-bytes": 1024}
    follower.start(wait=False)
    wait_for_status_of(follower, replica, loading=True)
    follower.lose()
    wait_until(lambda: "has no majority" in refusal_of_force(replica), "the reply names the real obstacle", 90)


@pytest.mark.parametrize("servers", [2, 3])
def test_the_last_server_of_a_standby_keeps_following_after_clean_shutdowns(servers):
    source = filled_native_source(1, APPEND_ONLY)
    _, follower, replicas = shard_of(source, servers)
    wait_until(lambda: len(shard_status(follower)["voters"]) == servers, "the shard's log lists all servers")
    while replicas:
        shut_down(follower)
        (follower,) = wait_until(lambda: [*filter(is_follower, replicas)], "a replica becomes the follower")
        replicas.remove(follower)
        wait_until(lambda: all(server.replication()["master_link_status"] == "up" for server in replicas), "the others follow it")
    source[0].call("SET", "last", "write")
    wait_until(lambda: follower.call("DBSIZE") == KEYS + 1, "the last server has the last write")


def test_a_replica_without_the_last_writes_of_the_source_does_not_replace_a_promoted_follower():
    source = filled_native_source(1, APPEND_ONLY)
    standby, follower, replicas = shard_of(source, 3, APPEND_ONLY)
    follower.call("CONFIG", "SET", "repl-diskless-sync", "yes", "repl-diskless-sync-delay", 3600)
    write_to_a_restarted_source(source, follower)
    standby.wait_on_disk([follower])
    wait_until(lambda: command_takeover(follower) == "OK", "the takeover", 60)
    follower.kill()
    replicas[0].runs_longer_than(5, "a replica could have taken over")
    equal([server for server in replicas if server.role() == "master"], [], "replicas that have taken over")
    follower.start()
    wait_until(lambda: key_counts(standby) == [KEYS + 1], "all servers have the last write", 60)


def test_a_forced_promotion_names_the_replica_of_a_follower_that_has_lost_its_disk():
    source = filled_native_source(1, {"save": '""'})
    standby, follower, (replica,) = shard_of(source, 2)
    source[0].call("SET", "last", "write")
    wait_until(lambda: key_counts(standby) == [KEYS + 1], "the standby has the last write")
    known = len(replica.log())
    follower.lose()
    shutil.rmtree(follower.folder)
    follower.folder.mkdir()
    restart_without_data(source[0])
    follower.start()
    wait_until(lambda: follower.replication().get("master_link_status") == "up", "the new server follows the empty source", 60)
    wait_until(lambda: "joined cluster" in follower.log() + replica.log()[known:], "the two servers have met", 60)
    source.kill()
    promote_named_copy(replica, follower)
    equal(missing_keys([replica.address], source.keys), [], "keys that are lost")


def test_a_follower_holds_back_from_a_source_with_the_module_that_resumes_from_an_old_dump():
    source = source_cluster(1, replicas=1)
    (follower,) = standby_of(source, 1)
    for server in source:
        server.save()
    source[0].call("SET", "last", "write")
    wait_until(lambda: follower.call("DBSIZE") == KEYS + 1, "the follower has the last write")
    for server in source:
        server.stop()
    source.kill()
    source.start()
    says(follower, "from an old dump")
    equal(follower.call("DBSIZE"), KEYS + 1, "the keys of the follower")
    equal(follower.call("SWIM.FOLLOW", "RESYNC"), "OK", "RESYNC")
    wait_until(lambda: follower.call("DBSIZE") == KEYS, "the follower has accepted the source")


def test_a_follower_takes_over_again_from_a_replica_that_had_an_empty_dump():
    source = native_source(1, {"cluster-announce-ip": HOST, "save": '""'})
    source.create_small(source[:], [])
    standby, follower, replicas = shard_of(source, 3)
    for replica in replicas:
        replica.save()
    load_keys(source.addresses, KEYS)
    wait_until(lambda: key_counts(standby) == [KEYS], "the standby has the keys")
    follower.save()
    standby.kill()
    restart_without_data(source[0])
    for replica in replicas:
        replica.start()
    wait_until_in_step(standby)
    follower.start()
    says(follower, "may have restarted without its data")
    equal(follower.call("DBSIZE"), KEYS, "the keys of the follower")


def test_a_follower_that_restarts_empty_asks_its_replicas_before_it_copies_an_empty_source():
    source = filled_native_source(1, {"save": '""'})
    standby, follower, replicas = shard_of(source, 3)
    for replica in replicas:
        replica.save()
    standby.kill()
    restart_without_data(source[0])
    restart_without_data(follower)
    follower.runs_longer_than(1, "it has read the topology of the source")
    for replica in replicas:
        replica.start()
    says(follower, "may have restarted without its data")
    equal(key_counts(replicas), [KEYS], "the keys of the replicas")
    equal(source[0].fields("INFO", "stats")["sync_full"], "0", "full syncs from the empty source")


@pytest.mark.parametrize("choice", ["keep", "discard"])
def test_a_refusal_outlasts_the_copy_of_the_follower(choice):
    source = filled_native_source(1, {"save": '""'})
    standby, follower, (holder, other) = shard_of(source, 3)
    holder.save()
    restart_without_data(source[0])
    says(follower, "may have restarted without its data")
    record = f"refused={source[0].replication()['master_replid']}".encode()
    wait_until(lambda: all(record in (server.folder / "nodes.conf.swim").read_bytes() for server in standby), "it is recorded")
    standby.kill()
    for server in (follower, other):
        restart_without_data(server)
    says(follower, "another server of that shard may have one")
    equal(source[0].fields("INFO", "stats")["sync_full"], "0", "full syncs from the empty source")
    if choice == "keep":
        holder.start()
        source.kill()
        wait_until(lambda: command_takeover(holder, "FORCE").startswith("OK"), "the standby is promoted", 60)
        wait_until(lambda: key_counts(standby) == [KEYS], "every server has the earlier copy", 60)
    else:
        wait_until(lambda: attempt(source[0], "SET", "first", "write"), "the source serves again")
        equal(follower.call("SWIM.FOLLOW", "RESYNC"), "OK", "RESYNC")
        wait_until_in_step(standby)
        holder.start()
        wait_until(lambda: key_counts(standby) == [1], "every server has the data of the source", 60)


def reassign_a_follower():
    """Returns the source's primaries, its keys and the standby, as soon as a follower has changed to a new shard.

    The two servers of the standby copy the first shard one after the other, so neither becomes the other's replica.
    """
    source, (new,) = source_cluster(1), Cluster(1).start()
    standby = Cluster(2, config=ON_DISK | {"swim.follow": list_of(source)})
    for server in standby:
        server.start()
        wait_until(lambda: follows(server, source[0]) and server.call("DBSIZE") == KEYS, f"{server} has a copy", 60)
        server.runs_longer_than(1, "it has recorded its source")
        shut_down(server)
    new.call("CLUSTER", "MEET", *source[0].address)
    move_slots(source[0], new)
    standby.start()
    wait_until(lambda: any(follows(server, new) for server in standby), "a server follows the new shard", 60, every_s=0.01)
    return [source[0], new], source.keys, standby


def restart_without_source(standby, primaries):
    for server in standby:
        server.save()
    standby.kill([*standby, *primaries])
    standby.start()


@pytest.mark.also_on("8.0")
def test_a_standby_is_ready_only_when_a_reassigned_follower_has_recorded_its_source():
    primaries, keys, standby = reassign_a_follower()
    wait_until(lambda: follow(standby[0])["state"] == "ready", "the standby is ready", 60, every_s=0.01)
    restart_without_source(standby, primaries)
    wait_until(lambda: command_takeover(standby[0], "FORCE").startswith("OK"), "the forced promotion succeeds", 60)
    standby.wait_ok()
    equal(missing_keys(standby.addresses, keys), [], "keys that are lost")


@pytest.mark.also_on("8.0")
def test_a_follower_that_stops_before_it_has_recorded_its_new_source_keeps_its_keys():
    primaries, _, standby = reassign_a_follower()
    counts = key_counts(primaries)
    restart_without_source(standby, primaries)

    def is_decided():
        reply = command_takeover(standby[0], "FORCE")
        return reply.startswith("OK") or "no server that can take over has a copy" in reply

    wait_until(is_decided, "the forced promotion has taken the slots that it can", 60)
    standby[0].runs_longer_than(3, "a server with the same data would have become a replica")
    equal(key_counts(standby), counts, "the keys of the two shards")


if __name__ == "__main__":
    main()
