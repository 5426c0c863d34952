#!/usr/bin/python3
"""A standby keeps its copy, can be promoted, and keeps its fence up, also when several things go wrong together."""
import contextlib
import re
import shutil
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from clusters import survives_a_loss
from expect import HOST
from harness import Cluster, Server, check, equal, load_keys, main, missing_keys, wait_until
from lifecycle_operator import attempt
from processes import take_port
from resp import slot_of
from test_follow import ON_DISK, command_takeover, follow, follows, list_of
from test_follow_deaths import Gate
from test_newest_copy import shut_down
from test_standby import (
    KEYS, demote, key_counts, move_slots, native_source, promote_by_force, source_cluster, standby_of, wait_until_in_step,
    writable_halves,
)

pytestmark = pytest.mark.module_only("a native cluster cannot follow another one")

FIRST_SLOT_DELETION = b"DELSLOTSRANGE\r\n$1\r\n0\r\n"


def filled_native_source(shards, config=None):
    source = native_source(shards, {"cluster-announce-ip": HOST} | (config or {}))  # A single server does not learn its address.
    source.create_small(source[:], [])
    source.keys = load_keys(source.addresses, KEYS)
    return source


def says(server, text):
    wait_until(lambda: text in "\n".join(server.call("SWIM.FOLLOW")), f"SWIM.FOLLOW says {text!r} at {server}", 60)


def primary_with_replicas(cluster):
    def find():
        return next((one for one in cluster if sum(follows(other, one) for other in cluster) == len(cluster) - 1), None)

    return wait_until(find, "all other servers replicate from one", 60)


def fail_over_to_new_server(primary):
    """That server has no swim.follow."""
    (added,) = Cluster(1).start()
    added.call("CLUSTER", "MEET", *primary.address)
    wait_until(lambda: added.call("CLUSTER", "REPLICATE", primary.id()), "it knows the primary")
    wait_until(lambda: follows(added, primary), "it has the data")
    wait_until(lambda: added.role() == "master" or not added.call("CLUSTER", "FAILOVER"), "it is the primary", every_s=1)
    return added


def wait_until_fenced(source):
    wait_until(lambda: source[0].cluster_info()["cluster_slots_assigned"] == "0", "the old cluster has lost its slots", 60)


def test_a_follower_goes_on_holding_back_when_the_history_of_its_source_is_renamed():
    source = filled_native_source(1, {"save": '""'})
    (follower,) = standby_of(source, 1)
    source.kill()
    (source[0].folder / "dump.rdb").unlink(missing_ok=True)
    source.start()
    says(follower, "may have restarted without its data")
    source.wait_ok()
    load_keys(source.addresses, KEYS - 1, name="later")
    source[0].cli("--rdb", source[0].folder / "backup.rdb")  # A primary gets a new replication id with its first replica.
    source[0].call("SET", "after", "the backup")
    source[0].call("SET", "one", "more")
    says(follower, f"it has {KEYS + 1} keys")
    equal(follower.call("DBSIZE"), KEYS, "the keys of the follower")


def test_all_copies_are_promoted_after_the_source_was_created_anew_with_fewer_shards():
    source = filled_native_source(3, {"save": '""'})
    standby = standby_of(source, 3)
    source.kill()
    del source.servers[2]
    for server in source:
        for name in ("nodes.conf", "dump.rdb"):
            (server.folder / name).unlink(missing_ok=True)
    source.start().create_small(source[:], [])
    wait_until(lambda: all("may have restarted without" in server.log() for server in standby), "all followers hold back", 60)
    source.kill()
    promote_by_force(standby)
    equal(missing_keys(standby.addresses, source.keys), [], "keys that are lost")


def take_over_after_a_missed_full_sync(config=None):
    """A source that restarts from its append-only file counts its offset from 0 again. Returns the standby and its follower."""
    (primary,) = source = Cluster(1, config={"appendonly": "yes"}).start()
    source.create_small(source[:], [])
    standby = standby_of(source, 2, config)
    follower = primary_with_replicas(standby)
    (replica,) = set(standby) - {follower}
    load_keys(source.addresses, KEYS)
    wait_until(lambda: replica.call("DBSIZE") == KEYS, "the replica has all keys")
    replica.call("CONFIG", "SET", "masterauth", "wrong")
    shut_down(primary)
    primary.start()
    wait_until(lambda: primary.call("SET", "last", "write"), "the source serves again")
    wait_until(lambda: follower.call("DBSIZE") == KEYS + 1 and command_takeover(follower) == "OK", "the takeover", 60)
    return standby, follower


def test_a_replica_that_has_missed_a_full_sync_of_its_follower_does_not_pass_for_newer():
    _, follower = take_over_after_a_missed_full_sync()
    shut_down(follower)
    check("handing primaryship to" not in follower.log(), "the follower has not handed over to a replica without the last write")


def test_the_append_only_file_of_such_a_replica_does_not_pass_for_newer_either():
    standby, follower = take_over_after_a_missed_full_sync({"appendonly": "yes"})
    standby.wait_on_disk()
    follower.runs_longer_than(1, "it has noted the version of that file")
    standby.kill()
    standby.start()
    primary = wait_until(lambda: [server for server in standby if attempt(server, "SET", "key", "new")], "a server serves", 60)[0]
    equal(primary.call("GET", "last"), "write", "the last write of the source")


def test_a_replica_of_a_follower_refuses_resync():
    """It would remember the command, and accept an emptied source after a later failover."""
    source = filled_native_source(1, {"save": '""'})
    standby = standby_of(source, 2)
    follower = primary_with_replicas(standby)
    (replica,) = set(standby) - {follower}
    replica.call("CONFIG", "SET", "masterauth", "wrong")
    follower.call("CLIENT", "KILL", "TYPE", "REPLICA")
    source.kill()
    (source[0].folder / "dump.rdb").unlink(missing_ok=True)
    source.start()
    says(replica, "may have restarted without its data")
    replica.runs_longer_than(2, "it has read the source itself")
    check("has not refused" in str(replica.ask("SWIM.FOLLOW", "RESYNC")), "RESYNC is refused")


def standby_with_reassigned_follower(source):
    """Both servers start with the data of the first shard, so one of them has to follow the second shard instead."""
    standby = Cluster(2, config=ON_DISK | {"swim.follow": list_of(source)})
    source[0].save()
    for server in standby:
        shutil.copy(source[0].folder / "dump.rdb", server.folder)
    standby.start()
    (spare,) = wait_until(lambda: [one for one in standby if "following that primary instead" in one.log()], "one moves", 60)
    return standby, spare


def test_a_reassigned_follower_offers_no_copy_before_its_sync():
    source = source_cluster(2)
    source[1].call("CONFIG", "SET", "repl-diskless-sync-delay", 1000)
    standby, _ = standby_with_reassigned_follower(source)
    source.kill()
    reply = command_takeover(standby[0], "FORCE")
    check("has a copy of slots 8192-16383" in reply, reply)


def test_a_reassigned_follower_offers_its_keys_right_after_its_sync():
    source = source_cluster(2)
    source[1].call("CONFIG", "SET", "repl-diskless-sync-delay", 1000)
    standby, spare = standby_with_reassigned_follower(source)
    for server in source:  # From now on the followers cannot read the topology.
        server.call("ACL", "SETUSER", "default", "-cluster|slots")
    source[1].call("CONFIG", "SET", "repl-diskless-sync-delay", 0)
    wait_until(lambda: follows(spare, source[1]), "it has synced")
    move_slots(*source)
    wait_until(lambda: key_counts(standby) == key_counts(source) and sum(key_counts(source)) == KEYS, "the standby has the move")
    source.kill()
    promote_by_force(standby)
    equal(missing_keys(standby.addresses, source.keys), [], "keys that are lost")


def test_the_fence_outlasts_the_loss_of_the_majority():
    source = source_cluster(1)
    standby = standby_of(source, 3)
    primary = primary_with_replicas(standby)
    shut_down(source[0])
    promote_by_force(standby)
    wait_until(lambda: survives_a_loss(primary), "the replicas vote", 60)
    shard = primary.call("CLUSTER", "MYSHARDID")
    for server in set(standby) - {primary}:
        server.lose()
    wait_until(lambda: not attempt(primary, "SET", "key", 1), "the majority is lost")
    primary.call("CLUSTER", "FAILOVER", "TAKEOVER")
    wait_until(lambda: primary.call("CLUSTER", "MYSHARDID") != shard and primary.call("SET", "key", 1), "a new shard serves")
    equal(primary.cluster_info()["swim_takeover_generation"], "1", "the generation")
    wait_until_fenced(source.start())


def test_a_server_without_swim_follow_keeps_up_the_fence():
    source = source_cluster(1)
    (primary,) = standby = standby_of(source, 1)
    shut_down(source[0])
    promote_by_force(standby)
    fail_over_to_new_server(primary)
    wait_until_fenced(source.start())


def test_the_end_of_a_fence_outlasts_a_restart():
    source = source_cluster(1)
    (primary,) = standby = standby_of(source, 1)
    shut_down(source[0])
    promote_by_force(standby)
    wait_until(lambda: primary.call("SWIM.FOLLOW", "END"), "the takeover has finished its last step")
    primary.runs_longer_than(int(primary.fields("INFO", "server")["uptime_in_seconds"]) + 1, "its log has the end")
    shut_down(primary)
    del primary.config["swim.follow"]
    primary.start()
    source.start().wait_ok()
    primary.runs_longer_than(3, "it could have fenced the source")
    equal(source[0].cluster_info()["cluster_slots_assigned"], "16384", "the slots of the source")


def test_a_fence_that_cannot_log_in_is_reported():
    source = source_cluster(1)
    source[0].call("ACL", "SETUSER", "copy", "on", ">word", "+@all", "~*", "&*")
    (primary,) = standby = standby_of(source, 1, {"primaryuser": "copy", "primaryauth": "word"})
    shut_down(source[0])
    promote_by_force(standby)
    source.start()
    says(primary, "cannot be fenced")
    check("cannot be fenced" in str(primary.call("SWIM.STATUS")) and "cannot be fenced" in primary.log(), "status and log say it")
    source[0].call("ACL", "SETUSER", "copy", "on", ">word", "+@all", "~*", "&*")
    wait_until_fenced(source)
    wait_until(lambda: "cannot be fenced" not in str(primary.call("SWIM.STATUS")), "the warning has gone")


def test_a_demoted_server_that_has_lost_its_majority_takes_no_slots():
    first = source_cluster(1, replicas=2)
    wait_until(lambda: survives_a_loss(first[0]), "the replicas vote", 60)
    second = standby_of(first, 1)
    equal(command_takeover(second[0]), "OK", "the takeover")
    demote(first, second)
    wait_until_in_step(first)
    survivor = primary_with_replicas(first)
    for server in first:
        server.stop()
    for server in first:
        server.lose()
    survivor.start()
    wait_until(lambda: survivor.call("CLUSTER", "FAILOVER", "TAKEOVER"), "the command is accepted")
    wait_until(lambda: follows(survivor, second[0]), "it follows the promoted cluster again", 60)
    equal(writable_halves(first), [], "what the demoted cluster takes writes for")


@pytest.mark.parametrize("is_linked", [True, False], ids=["linked", "unlinked"])
def test_a_source_primary_without_a_majority_does_not_block_a_forced_promotion(is_linked):
    source = source_cluster(1, replicas=2)
    wait_until(lambda: survives_a_loss(source[0]), "the replicas vote", 60)
    standby = standby_of(source, 1)
    for server in source[1:]:
        server.stop()
    wait_until(lambda: not attempt(source[0], "SET", "key", 1), "the majority is lost")
    if not is_linked:
        source[0].call("CLIENT", "KILL", "TYPE", "REPLICA")
    says(standby[0], "will not learn of a takeover")
    promote_by_force(standby)
    equal(missing_keys(standby.addresses, source.keys), [], "keys that are lost")


def test_a_migration_that_never_ends_does_not_block_a_forced_promotion():
    survivor, target = source = source_cluster(2)
    standby = standby_of(source, 2)
    survivor.call("CLUSTER", "SETSLOT", 0, "MIGRATING", target.id())
    target.lose()
    promote_by_force(standby)
    equal(missing_keys(standby.addresses, source.keys), [], "keys that are lost")


def test_a_follower_that_restarts_from_its_append_only_file_does_not_follow_its_keys_to_another_shard():
    giver, taker = source = source_cluster(2)
    giver.call("FLUSHALL")
    giver.call("SET", "b", "the only key")
    giver.runs_longer_than(3, "its uptime shows that it has not restarted since the follower's last write")
    standby = standby_of(source, 2, {"appendonly": "yes"})
    follower = next(server for server in standby if follows(server, giver))
    wait_until(lambda: follower.fields("INFO", "persistence")["aof_rewrite_in_progress"] == "0", "its file is complete")
    shut_down(follower)
    giver.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot_of("b"), slot_of("b"), "NODE", taker.id())
    wait_until(lambda: giver.call("DBSIZE") == 0, "the key has moved")
    taker.lose()
    follower.start()
    wait_until(lambda: follows(follower, giver), "it follows the same shard as before", 20)


def test_a_standby_that_serves_no_stale_data_can_be_promoted():
    source = source_cluster(1)
    standby = standby_of(source, 1, {"replica-serve-stale-data": "no"})
    source.kill()
    says(standby[0], "has no link")
    promote_by_force(standby)


def test_a_demoted_cluster_without_a_copy_is_told_how_to_serve_its_own_keys():
    source = source_cluster(1)
    standby = standby_of(source, 1)
    equal(command_takeover(standby[0]), "OK", "the takeover")
    standby.kill()
    demote(source, standby)
    wait_until(lambda: "SWIM.FOLLOW END" in command_takeover(source[0], "FORCE"), "the reply names the way")
    source[0].call("SWIM.FOLLOW", "END")
    wait_until(lambda: source[0].call("CLUSTER", "ADDSLOTSRANGE", 0, 16383), "it takes the slots")
    equal(missing_keys(source.addresses, source.keys), [], "keys that are lost")


def test_a_lack_of_replicas_is_noted_before_the_takeover():
    says(standby_of(source_cluster(1), 1, {"swim.min-sync-replicas": 1})[0], "after a takeover its shard refuses writes")


def test_a_promoted_cluster_grows_with_its_own_configuration_when_the_source_is_gone():
    source = filled_native_source(1)
    (primary,) = standby_of(source, 1)
    equal(command_takeover(primary), "OK", "the takeover")
    source.kill()
    (added,) = Cluster(1, config=ON_DISK | {"swim.follow": list_of(source)}).start()
    wait_until(lambda: added.call("CLUSTER", "MEET", *primary.address), "it joins")
    wait_until(lambda: added.call("CLUSTER", "SETSLOT", 0, "IMPORTING", primary.id()), "it can take a slot")


def test_a_second_standby_knows_that_it_has_fallen_behind():
    source = source_cluster(1)
    first, second = (standby_of(source, 1, {"swim.cluster-name": name}) for name in ("east", "west"))
    equal(command_takeover(first[0]), "OK", "the takeover")
    wait_until(lambda: int(second[0].cluster_info()["swim_follow_lag_ms"]) > 3000, "its lag grows")
    promote_by_force(second)


def test_a_forced_promotion_waits_for_a_follower_that_is_starting():
    source = filled_native_source(2)
    first, second = standby = standby_of(source, 2, ON_DISK)
    source.kill()
    shut_down(second)
    began = time.monotonic()
    with ThreadPoolExecutor() as pool:
        takeover = pool.submit(lambda: (command_takeover(first, "FORCE"), time.monotonic() - began))
        time.sleep(0.4)  # The first poll of the members has ended by then.
        second.start()
    reply, duration_s = takeover.result()
    check(reply.startswith("OK") or duration_s >= 3, f"it has given up after {duration_s:.1f} s: {reply}")
    wait_until(lambda: command_takeover(first, "FORCE").startswith("OK"), "the takeover", 60)
    equal(missing_keys(standby.addresses, source.keys), [], "keys that are lost")


def test_a_forced_promotion_succeeds_if_only_a_former_primary_of_the_source_survives():
    """The shard is empty, so its keys do not tell the follower which primary has replaced the one that it knows."""
    former, other, successor, other_replica = source = source_cluster(2, 1)
    former.call("FLUSHALL")
    standby = standby_of(source, 2)
    follower = next(server for server in standby if follows(server, former))
    client = follower.connect(timeout_s=30)
    client.ask("PING")
    follower.stop()
    wait_until(lambda: attempt(successor, "CLUSTER", "FAILOVER"), "the failover begins")
    wait_until(lambda: follows(former, successor), "the roles are exchanged")
    for server in (successor, other_replica, other):
        server.lose()
    former.call("DEBUG", "CHANGE-REPL-ID")  # A full sync has that effect, too.
    with ThreadPoolExecutor() as pool:
        pool.submit(client.ask, "SWIM.FOLLOW", "TAKEOVER", "FORCE")
        time.sleep(0.1)  # The command arrives before the follower hears of the failover.
        follower.cont()
    wait_until(lambda: command_takeover(follower, "FORCE").startswith("OK"), "the takeover", 20)
    wait_until(lambda: len(writable_halves(standby)) == 2, "all slots are served")


@contextlib.contextmanager
def gate_before(primary, source):
    """The primary announces the port of a proxy, which can hold back a request of its follower."""
    gate = Gate(primary, take_port())
    gate.start()
    try:
        primary.call("CONFIG", "SET", "cluster-announce-port", gate.port)
        wait_until(lambda: all(f":{gate.port}@" in one.call("CLUSTER", "NODES") for one in source), "the gate is known")
        yield gate
    finally:
        gate.ended.set()
        gate.released.set()


@pytest.mark.parametrize("end", [shut_down, Server.kill], ids=["shutdown", "kill"])
def test_a_promotion_completes_if_the_source_fails_over_before_it_confirms_that_its_slots_are_deleted(end):
    source = source_cluster(1, replicas=2)
    with gate_before(source[0], source) as gate:
        (follower,) = standby_of(source, 1)
        wait_until(lambda: key_counts(source) == [KEYS], "the replicas of the source have all keys")
        gate.step = (FIRST_SLOT_DELETION, True)
        with ThreadPoolExecutor() as pool:
            reply = pool.submit(command_takeover, follower)
            check(gate.reached.wait(30), "the source deletes its slots")
            end(source[0])
            check(not reply.result().startswith("OK, but"), "no loss is reported")
        wait_until(lambda: attempt(follower, "SET", "after", 1), "the standby serves", 60)
    equal(missing_keys([follower.address], source.keys), [], "keys that are lost")
    equal(writable_halves(source), [], "the slots that the source serves")
    equal(follower.log().count("writes are paused at"), 1, "the attempts, of which none may be undone")


@pytest.mark.parametrize("pause_expires", [False, True])
def test_no_slots_move_to_a_source_shard_that_has_already_been_taken_over(pause_expires):
    source = source_cluster(2)
    for server in source:
        server.call("CONFIG", "SET", "cluster-require-full-coverage", "no")
    with ThreadPoolExecutor() as pool, gate_before(source[0], source) as gate:
        standby = standby_of(source, 2)
        gate.step = (FIRST_SLOT_DELETION, False)
        attempted = pool.submit(command_takeover, standby[0])
        check(gate.reached.wait(30), "the first shard is about to delete its slots")
        wait_until(lambda: any("have come here" in server.log() for server in standby), "the second shard is taken over")
        target = wait_until(lambda: attempt(source[1], "CLUSTER", "MYID"), "its old primary answers again")
        source[0].call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 4000, "NODE", target)
        outcome = wait_until(lambda: re.search(r"export of slots 0-4000 \S+ (.+)", source[0].log()), "the migration ends")
        if pause_expires:
            source[0].connect(timeout_s=30).ask("SET", "b", 1)  # The reply comes at the end of the pause.
        gate.released.set()
        attempted.result()
        wait_until(lambda: len(writable_halves(standby)) == 2, "the standby serves all slots", 60)
    equal(missing_keys(standby.addresses, source.keys), [], "keys that are lost")
    equal(writable_halves(source), [], "the slots that the source serves")
    check("has deleted all of its slots" in outcome[1], outcome[1])


def test_a_standby_follows_the_successor_of_an_idle_primary_that_is_slow_to_shut_down():
    """The old primary sends a last request for an acknowledgement, so the follower's offset is above the successor's."""
    primary, successor = source = source_cluster(1, replicas=1)
    for server in source:
        server.call("CONFIG", "SET", "repl-ping-replica-period", 3600, "repl-timeout", 7200)
    (follower,) = standby_of(source, 1)
    silent_replica = primary.connect()  # The primary waits for it, and meanwhile stays connected to the follower.
    silent_replica.send(("PSYNC", "?", -1))
    wait_until(lambda: primary.replication()["connected_slaves"] == "3", "the silent replica is connected")
    follower.stop()
    primary.terminate()
    wait_until(lambda: "Waiting for replicas before shutting down" in primary.log(), "the primary has sent its request")
    follower.cont()
    wait_until(lambda: follows(follower, successor), "the follower goes on with the successor")
    check("may have restarted" not in follower.log(), "the successor is not taken for a server that has restarted")


def test_a_forced_promotion_names_the_server_with_the_only_copy_instead_of_advising_to_discard_it():
    source = source_cluster(1)
    standby = standby_of(source, 3)
    follower = primary_with_replicas(standby)
    replicas = [server for server in standby if server is not follower]
    for server in replicas:
        server.call("CONFIG", "SET", "cluster-replica-no-failover", "yes")
    wait_until(lambda: key_counts(standby) == [KEYS], "every server has a copy")
    source.kill()
    follower.lose()
    reply = command_takeover(replicas[0], "FORCE")
    check(f"has {KEYS} keys" in reply and "create a new cluster" not in reply, reply)
    replicas[0].call("CLUSTER", "FAILOVER", "TAKEOVER")
    wait_until(lambda: command_takeover(replicas[0], "FORCE").startswith("OK"), "the takeover", 60)
    equal(missing_keys([replicas[0].address], source.keys), [], "keys that are lost")


def test_a_writable_follower_refuses_to_flush_its_copy():
    (follower,) = standby_of(source_cluster(1), 1, {"replica-read-only": "no"})
    client = follower.connect()
    for command in [("FLUSHALL",), ("FLUSHDB",), ("EVAL", "return redis.call('FLUSHALL')", 0)]:
        check("read only" in str(client.ask(*command)), command)
    client.pipeline([("MULTI",), ("FLUSHALL",), ("EXEC",)])
    equal(follower.call("DBSIZE"), KEYS, "the keys of the follower")


@pytest.mark.release
@pytest.mark.versions("9.0", reason="only this release sends a dump that an older one cannot read")
def test_a_follower_keeps_its_keys_when_the_source_is_upgraded_first():
    (primary,) = source = Cluster(1, config=ON_DISK, version="8.1").start()
    source.create_small(source[:], [])
    load_keys(source.addresses, KEYS)
    standby = Cluster(1, config={"swim.follow": list_of(source)}, version="8.1").start()
    wait_until_in_step(standby)
    shut_down(primary)
    primary.version = "9.0"
    primary.start()
    says(standby[0], "upgrade the servers of this cluster")
    equal((standby[0].call("DBSIZE"), follow(standby[0])["shards"][0]["linked"]), (KEYS, False), "its keys and its link")


if __name__ == "__main__":
    main()
