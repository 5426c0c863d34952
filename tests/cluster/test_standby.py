#!/usr/bin/python3
"""A standby cluster tracks its source, can be promoted without it, and can fail back."""
import concurrent.futures
import json
import shutil
import signal

import pytest

from harness import Cluster, check, equal, load_keys, main, missing_keys, wait_until
from lifecycle_operator import attempt
from resp import SLOTS
from test_follow import ON_DISK, command_takeover, follow, follows, list_of, restart_with_module, switch, syncs, wait_ready
from test_metrics import Metrics, name_of
from test_newest_copy import shut_down

pytestmark = pytest.mark.module_only("a native cluster cannot follow another one")

KEYS = 500
ONE_KEY_OF_EACH_HALF = ("b", "a")


def source_cluster(shards, replicas=0):
    source = Cluster(shards * (1 + replicas), config=ON_DISK).start()
    source.create_small(source[:shards], [(replica, source[i % shards]) for i, replica in enumerate(source[shards:])])
    source.keys = load_keys(source.addresses, KEYS)
    return source


def native_source(count, config=None):
    source = Cluster(count, config=ON_DISK | (config or {}))
    for server in source:
        server.native = True
        server.config["swim.follow"] = list_of(source)
    return source.start()


def standby_of(source, servers, config=None):
    """Its servers start at the same moment."""
    standby = Cluster(servers, config=ON_DISK | {"swim.follow": list_of(source)} | (config or {})).start()
    wait_until_in_step(standby)
    return standby


def wait_until_in_step(standby):
    def is_placed(server):
        return server.replication().get("master_link_status") == "up" and follow(server)["state"] == "ready"

    wait_until(lambda: all(map(is_placed, standby.running())), "every server of the standby has its place", 90, every_s=0.2)


def key_counts(servers):
    return sorted({server.call("DBSIZE") for server in servers})


def move_slots(source, target):
    had = target.call("DBSIZE")
    wait_until(lambda: source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 4000, "NODE", target.id()), "the move begins")
    wait_until(lambda: target.call("DBSIZE") > had and source.call("CLUSTER", "COUNTKEYSINSLOT", 3300) == 0, "the keys move")
    wait_until(lambda: 0 in target.nodes()[target.id()].slots(), "the slots have moved")


def writable_halves(cluster):
    return [key for key in ONE_KEY_OF_EACH_HALF if any(attempt(server, "SET", key, 1) for server in cluster.running())]


def promote_by_force(standby):
    reply = command_takeover(standby[0], "FORCE")
    check(reply.startswith("OK, but writes to slots"), reply)


def promote_after_reshard(standby):
    """Each follower records a move by itself. If only the old owner's did, no record names the moved slots that have no keys.

    This follows the advice for that case, and returns the slots that it has assigned.
    """
    reply = command_takeover(standby[0], "FORCE")
    if reply.startswith("OK, but writes to slots"):
        return []
    check(reply.startswith("ERR only some slots are served") and "CLUSTER ADDSLOTSRANGE" in reply, reply)
    unassigned = sorted(set(range(SLOTS)).difference(*(node.slots() for node in standby[0].nodes().values())))
    equal([slot for slot in unassigned if slot > 4000], [], "unassigned slots that have not moved")
    standby[0].call("CLUSTER", "ADDSLOTS", *unassigned)
    standby.wait_ok()
    return unassigned


def test_servers_that_start_together_follow_one_shard_each():
    source = source_cluster(3)
    standby = standby_of(source, 3)
    equal(key_counts(standby), key_counts(source), "the numbers of keys")


def test_a_standby_may_start_with_a_dump_of_a_source_that_never_had_a_replica():
    source = native_source(1, {"cluster-enabled": "no"})
    source[0].call("SET", "old", 1)
    source[0].save()
    source[0].call("SET", "new", 1)
    (follower,) = Cluster(1, config=ON_DISK | {"swim.follow": list_of(source)})
    shutil.copy(source[0].folder / "dump.rdb", follower.folder)
    follower.start()
    wait_until(lambda: follower.call("DBSIZE") == 2, "the follower has both keys")


def test_a_newcomer_gets_its_copy_from_the_follower():
    source = source_cluster(1)
    (follower,) = standby_of(source, 1)
    for newcomer in Cluster(2, config=follower.config).start():
        wait_until(lambda n=newcomer: follows(n, follower), f"{newcomer} follows {follower}", 60)
    equal(syncs(source[0])[0], 1, "the full syncs of the source")


def test_a_spare_server_follows_a_new_shard():
    source = source_cluster(2)
    standby = standby_of(source, 4)
    (new,) = Cluster(1).start()
    new.call("CLUSTER", "MEET", *source[0].address)
    move_slots(source[0], new)
    wait_until(lambda: any(follows(server, new) for server in standby), "a server follows the new shard", 60)
    wait_until_in_step(standby)
    source.kill([*source, new])
    promote_by_force(standby)
    equal(missing_keys(standby.addresses, source.keys), [], "keys that are lost")


def test_a_slot_does_not_go_to_the_follower_of_its_former_owner():
    """The new owner deletes its slots, as in a cutover, and fails over. Then the claim with the higher shard id wins."""
    source = source_cluster(2, replicas=1)
    standby = standby_of(source, 2)
    taker, giver = sorted(source[:2], key=lambda server: server.call("CLUSTER", "MYSHARDID"))
    first = min(giver.nodes()[giver.id()].slots())
    had = taker.call("DBSIZE")
    wait_until(lambda: giver.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", first, first + 4000, "NODE", taker.id()), "the move")
    wait_until(lambda: first in taker.nodes()[taker.id()].slots() and taker.call("DBSIZE") > had, "the slots have moved")
    wait_until(lambda: key_counts(standby) == key_counts(source[:2]), "the standby has followed the move")
    giver.runs_longer_than(1, "the standby has read the new topology")
    taker.call("CLUSTER", "DELSLOTS", *taker.nodes()[taker.id()].slots())
    taker.terminate()
    taker.wait_exit()
    giver.runs_longer_than(2, "the standby has read the topology again")
    promote_by_force(standby)
    equal(missing_keys(standby.addresses, source.keys), [], "keys that are lost")


def test_the_switch_tool_does_not_take_a_standby_for_a_migration():
    source = source_cluster(1, replicas=1)
    standby = standby_of(source, 2)
    source.wait_replicated()
    told = switch(standby[0], "Done: every server runs the module", 0)
    check("belong to a standby" in told and "--takeover" not in told, told)
    switch(standby[0], f"restart a replica without the module: {source[1].host}:{source[1].port}", 1, "--back")


def test_a_repeated_promotion_reports_the_loss_if_the_first_reply_was_interrupted():
    source = source_cluster(2)
    follower, _ = standby_of(source, 2)
    follower.stop()  # It will find the command and the end of its link at the same moment.
    source.kill()
    client = follower.connect(timeout_s=30)
    client.send(["SWIM.FOLLOW", "TAKEOVER", "FORCE"])
    follower.cont()
    reply = str(client.read())
    wait_until(lambda: follow(follower)["state"] == "here", "the promotion is complete")
    if reply.startswith("UNBLOCKED"):
        reply = command_takeover(follower, "FORCE")
    check(reply.startswith("OK, but writes to slots"), reply)
    equal(command_takeover(follower, "FORCE"), "OK", "the reply once the loss has been reported")


@pytest.mark.parametrize("restarts", [False, True], ids=["running", "restarted"])
def test_a_forced_promotion_right_after_a_reshard_serves_every_key(restarts):
    source = source_cluster(2)
    standby = standby_of(source, 2)
    move_slots(*source)
    wait_until(lambda: sum(server.call("DBSIZE") for server in source) == KEYS, "the old owner has deleted its keys")
    wait_until(lambda: key_counts(standby) == key_counts(source), "the standby has the move")
    source.kill()
    for server in standby if restarts else ():
        server.save()
    if restarts:
        standby.kill()
        standby.start()
        wait_until(lambda: len(follow(standby[0])["shards"]) == 2, "both servers know again what they have followed")
    wait_until(lambda: "both take writes" in str(follow(standby[0])["notes"]), "SWIM.FOLLOW warns of a forced promotion")
    promote_after_reshard(standby)
    equal(missing_keys(standby.addresses, source.keys), [], "keys that are lost")


def test_moved_slots_without_keys_can_be_assigned_if_only_their_old_follower_has_recorded_the_move():
    source = source_cluster(2)
    standby = Cluster(2, config=ON_DISK | {"swim.follow": list_of(source), "masterauth": "secret"})
    for number, server in enumerate(standby):
        server.config["masteruser"] = f"follower{number}"
        for primary in source:
            primary.call("ACL", "SETUSER", f"follower{number}", "on", ">secret", "~*", "&*", "+@all")
    wait_until_in_step(standby.start())
    giver, taker = sorted(standby, key=lambda server: follows(server, source[1]))
    for primary in source:
        primary.call("ACL", "SETUSER", taker.config["masteruser"], "-cluster")  # It no longer learns who has which slots.
    move_slots(*source)
    wait_until(lambda: sum(server.call("DBSIZE") for server in source) == KEYS, "the old owner has deleted its keys")
    wait_until(lambda: key_counts(standby) == key_counts(source), "the standby has the move")
    wait_until(lambda: "4001-8191" in str(follow(giver)["shards"]), "the follower of the old owner knows of the move")
    giver.runs_longer_than(1, "it has recorded the move")
    source.kill()
    for server in standby:
        shut_down(server)
    standby.start()
    wait_until(lambda: len(follow(standby[0])["shards"]) == 2, "both servers know again what they have followed")
    check(promote_after_reshard(standby), "some slots had to be assigned")
    equal(missing_keys(standby.addresses, source.keys), [], "keys that are lost")


def test_the_old_cluster_is_fenced_when_it_returns_and_can_fail_back():
    source = source_cluster(2, replicas=1)
    source.wait_replicated()
    standby = standby_of(source, 2)
    check("still has slots" in str(source[0].ask("SWIM.FOLLOW", "DEMOTE", "localhost:1")), "a cluster that serves is not demoted")
    for server in source:
        server.stop()
    promote_by_force(standby)
    source.kill(source[:2])  # Its replicas return first, so the slots are no longer where the standby last saw them.
    for server in source[2:]:
        server.cont()
    for server in source[:2]:
        server.start()
    wait_until(lambda: source[2].cluster_info()["cluster_slots_assigned"] == "0", "the old cluster has lost its slots", 90)
    equal(writable_halves(source), [], "what the old cluster takes writes for")
    expected = source.keys | load_keys(standby.addresses, KEYS, name="later")

    wait_until(lambda: source[2].call("SWIM.FOLLOW", "DEMOTE", *list_of(standby).strip('"').split(",")), "DEMOTE", 60)
    wait_until_in_step(source)
    equal(missing_keys(source.addresses, expected), [], "keys that clients of the old cluster are not led to")
    shut_down(source[3])
    source[3].start()
    wait_until_in_step(source)
    equal(command_takeover(source[0]), "OK", "the takeover that fails back")
    equal(missing_keys(source.addresses, expected), [], "keys that are lost")
    equal(writable_halves(standby), [], "what the former standby takes writes for")

    equal(standby[0].connect(timeout_s=30).ask("SWIM.FOLLOW", "DEMOTE", list_of(source).strip('"')), "OK", "DEMOTE")
    wait_until_in_step(standby)
    equal(writable_halves(source), list(ONE_KEY_OF_EACH_HALF), "what the first cluster takes writes for")


def test_the_old_cluster_follows_the_new_one_after_a_restart():
    source = source_cluster(2, replicas=1)
    standby = standby_of(source, 2)
    equal(command_takeover(standby[0]), "OK", "the takeover")
    for server in source:
        server.signal(signal.SIGTERM)
    for server in source:
        server.wait_exit(90)
        server.config["swim.follow"] = list_of(standby)
    source.start()
    wait_ready(source[:], 90)
    equal(writable_halves(standby), list(ONE_KEY_OF_EACH_HALF), "what the new cluster takes writes for")
    equal(command_takeover(source[0]), "OK", "the takeover that fails back")
    equal(missing_keys(source.addresses, source.keys), [], "keys that are lost")


def demote(cluster, other):
    wait_until(lambda: cluster[0].call("SWIM.FOLLOW", "DEMOTE", list_of(other).strip('"')), "DEMOTE", 60)


def exchanged_roles(shards):
    """Returns a cluster that has become the standby of its former standby, and that one."""
    first = source_cluster(shards)
    second = standby_of(first, shards)
    equal(command_takeover(second[0]), "OK", "the takeover")
    wait_until(lambda: "SWIM.FOLLOW DEMOTE" in str(first[0].call("SWIM.STATUS")), "its status names DEMOTE")
    demote(first, second)
    wait_until_in_step(first)
    return first, second


def test_an_old_fence_spares_the_cluster_that_has_taken_over_since():
    """One server of the first cluster never returns, so the fence of the second one stays up."""
    first = source_cluster(1, replicas=2)
    first.wait_replicated()
    second = standby_of(first, 1)
    first[0].save()
    first.kill()
    promote_by_force(second)
    for server in first[:2]:
        server.start()
    demote(first, second)
    wait_until_in_step(first)
    second[0].runs_longer_than(8, "its fence has seen the demoted servers")
    second[0].save()
    second.kill()
    promote_by_force(first)
    for server in first[:2]:
        server.stop()
    second.start()
    wait_until(lambda: second[0].role() == "master", "the second cluster resumes")
    for server in first[:2]:
        server.cont()
    wait_until(lambda: not writable_halves(second), "the second cluster is fenced", 60)
    wait_until(lambda: writable_halves(first), "the first cluster serves")
    check("unassigned there" not in second[0].log().rpartition("Server initialized")[2], "the second cluster fences nobody")


def test_a_fenced_cluster_keeps_its_own_writes_until_it_is_demoted():
    first, second = exchanged_roles(1)
    shut_down(first[0])
    load_keys(second.addresses, 50, name="only")
    shut_down(second[0])
    first.start()
    wait_until(lambda: follow(first[0])["shards"], "it knows again what it has followed")
    promote_by_force(first)
    second.start()
    wait_until(lambda: "resuming as primary" in second[0].log(), "the second cluster resumes")
    wait_until(lambda: "has no slots" in str(second[0].ask("SWIM.FOLLOW", "TAKEOVER")), "it is fenced")
    second[0].runs_longer_than(1, "its state file has that")
    keys = second[0].call("DBSIZE")
    shut_down(second[0])
    second.start()
    wait_until(lambda: "has been a primary" in str(follow(second[0])["missing"]), "it holds back")
    equal(second[0].call("DBSIZE"), keys, "the keys of the fenced server")
    demote(second, first)
    wait_until_in_step(second)


def test_a_demoted_shard_accepts_a_source_shard_with_far_fewer_keys():
    first = source_cluster(2)
    second = standby_of(first, 2)
    for server in second:
        shut_down(server)
    load_keys(first.addresses, KEYS // 5, name="only")
    for server in first:
        shut_down(server)
    second.start()
    wait_until(lambda: command_takeover(second[0], "FORCE").startswith("OK"), "FORCE", 60)
    second.wait_ok()  # The other server learns of the slots by gossip.
    second[0].call("FLUSHALL")
    load_keys(second.addresses, KEYS // 5, name="later")
    first.start()
    demote(first, second)
    wait_until_in_step(first)


def test_a_demoted_cluster_that_is_ready_can_be_promoted_after_a_restart():
    first = source_cluster(1)
    second = standby_of(first, 1)
    equal(command_takeover(second[0]), "OK", "the takeover")
    second[0].stop()
    demote(first, second)
    shut_down(first[0])
    second[0].cont()
    first.start()
    wait_until(lambda: follow(first[0])["state"] == "ready", "it is ready", every_s=0.01)
    second[0].stop()
    first[0].save()
    first.kill()
    first.start()
    wait_until(lambda: command_takeover(first[0], "FORCE").startswith("OK"), "FORCE", 30)
    equal(missing_keys(first.addresses, first.keys), [], "keys that are lost")


def test_a_takeover_right_after_a_restart_says_ok_only_if_it_has_taken_over():
    first = source_cluster(1, replicas=2)
    first.wait_replicated()
    second = standby_of(first, 1)
    first[0].runs_longer_than(6, "all three have saved their gossip, which lists the slots")
    equal(command_takeover(second[0]), "OK", "the takeover")
    demote(first, second)
    wait_until_in_step(first)
    for server in first:
        server.save()
        server.config["swim.follow"] = list_of(second)
    first.kill()
    second.kill()
    first.start()
    reply = wait_until(lambda: (said := command_takeover(first[0], "FORCE")).startswith("OK") and said, "FORCE", 60)
    check(reply.startswith("OK, but"), f"the reply names the possible loss: {reply}")
    equal(missing_keys(first.addresses, first.keys), [], "keys that are lost")


def test_a_forced_failback_right_after_a_restart_serves_and_fences_the_former_standby():
    first, second = exchanged_roles(2)
    for server in (*second, *first):
        server.save()
        server.kill()
    first.start()
    wait_until(lambda: first[0].connect(timeout_s=30).call("SWIM.FOLLOW", "TAKEOVER", "FORCE").startswith("OK"), "FORCE", 60)
    wait_until(lambda: len(writable_halves(first)) == 2, "the first cluster serves")
    second.start()
    wait_until(lambda: all("unassigned there" in server.log() for server in first), "both shards have fenced their sources", 60)
    equal(writable_halves(second), [], "what the former standby takes writes for")


def test_a_forced_promotion_does_not_serve_slots_of_which_there_is_no_copy():
    source = source_cluster(2)
    standby = standby_of(source, 2, {"save": '""', "cluster-require-full-coverage": "no"})
    source.kill()
    standby[1].kill()
    (standby[1].folder / "dump.rdb").unlink(missing_ok=True)
    standby[1].start()
    wait_until(lambda: len(follow(standby[1])["shards"]) == 2, "it knows again what it has followed")
    reply = command_takeover(standby[0], "FORCE")
    check("has a copy of slots" in str(reply), reply)
    equal(len(writable_halves(standby)), 1, "the halves that are served")


def test_a_forced_promotion_names_a_missing_majority():
    source = source_cluster(1)
    standby = standby_of(source, 3)
    wait_until(lambda: sum(follows(server, source[0]) for server in standby) == 1, "the three form one shard", 60)
    follower = next(server for server in standby if follows(server, source[0]))
    follower.runs_longer_than(8, "its replicas have votes")
    follower.save()
    source.kill()
    standby.kill()
    follower.start()

    def reply_once_the_others_are_missed():
        reply = command_takeover(follower, "FORCE")
        return "is still starting" not in reply and reply

    reply = wait_until(reply_once_the_others_are_missed, "the follower notices that the others are down", 60)
    check("has no majority" in reply, reply)
    wait_until(lambda: follower.call("CLUSTER", "FAILOVER", "TAKEOVER"), "the follower forms a shard of its own")
    wait_until(lambda: follower.connect(timeout_s=30).call("SWIM.FOLLOW", "TAKEOVER", "FORCE"), "FORCE")
    equal(missing_keys([follower.address], source.keys), [], "keys that are lost")


def follower_and_replica(source, config=None):
    standby = standby_of(source, 2, config)
    wait_until(lambda: follows(*standby) or follows(*reversed(standby.servers)), "one of its servers follows the other", 60)
    return sorted(standby, key=lambda server: not follows(server, source[0]))


def test_a_forced_promotion_does_not_overwrite_a_replica_with_a_newer_copy():
    source = source_cluster(1)
    follower, replica = follower_and_replica(source)
    follower.save()
    keys = source.keys | load_keys(source.addresses, KEYS, name="later")
    wait_until(lambda: replica.call("DBSIZE") == len(keys), "the replica has all keys")
    follower.runs_longer_than(3, "both know what they follow")
    replica.save()
    replica.stop()
    source.kill()
    follower.kill()
    replica.kill()
    follower.start()
    follower.runs_longer_than(3, "it is the first one back")
    replica.start()
    replica.runs_longer_than(3, "their shard has a majority again")
    reply = command_takeover(follower, "FORCE")
    if f":{replica.port} " in reply and "has a newer copy" in reply:  # Otherwise the two have exchanged their roles already.
        replica.call("CLUSTER", "FAILOVER", "TAKEOVER")
    wait_until(lambda: replica.connect(timeout_s=30).call("SWIM.FOLLOW", "TAKEOVER", "FORCE"), "FORCE")
    equal(missing_keys([replica.address], keys), [], "keys that are lost")


def test_the_replicas_of_a_standby_that_rebalances_stay_in_their_shard():
    source = source_cluster(1)
    standby = follower_and_replica(source, {"swim.shards": 1, "swim.replicas": 1, "swim.rebalance": "yes"})
    standby[0].runs_longer_than(7, "a replica of an empty shard would have left it")
    equal([server for server in standby if "leaving it" in server.log()], [], "servers that have left their shard")


def test_a_cluster_that_was_migrated_in_place_can_have_a_standby():
    source = native_source(2)
    source.create_small(source[:1], [(source[1], source[0])])
    keys = load_keys(source.addresses, KEYS)
    restart_with_module(source[1])
    wait_ready([source[1]])
    equal(command_takeover(source[1]), "OK", "the takeover")
    restart_with_module(source[0])
    (follower,) = standby_of(source, 1, {"swim.cluster-name": "standby"})
    equal((follower.call("DBSIZE"), follower.cluster_info()["cluster_known_nodes"]), (len(keys), "1"), "its keys and members")


@pytest.mark.versions("9", reason="earlier releases have no FLUSHSLOT")
def test_a_follower_applies_the_flushslot_of_a_native_source():
    source = native_source(1)
    source.create_small(source[:1], [])
    source[0].call("MSET", "{a}1", 1, "{a}2", 2)
    source[0].call("SET", "b", 3)
    standby = standby_of(source, 2, {"appendonly": "yes"})
    for key in ("a", "empty"):
        source[0].call("CLUSTER", "FLUSHSLOT", source[0].call("CLUSTER", "KEYSLOT", key))
    source[0].call("SET", "{a}1", "later")
    source[0].call("SET", "c", 4)
    wait_until(lambda: all(sorted(server.call("KEYS", "*")) == ["b", "c", "{a}1"] for server in standby), "the keys are gone")
    wait_until_in_step(standby)


def native_source_that_migrates_slots():
    """The migration stays open until PREVENT-PAUSE is set to 0."""
    source = native_source(2, {"enable-debug-command": "yes"})
    source.create_small(source[:], [])
    load_keys(source.addresses, KEYS)
    source[0].call("DEBUG", "SLOTMIGRATION", "PREVENT-PAUSE", 1)
    source[0].call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 3000, "NODE", source[1].id())
    wait_until(lambda: source[1].call("CLUSTER", "GETSLOTMIGRATIONS"), "the target has the import")
    return source


@pytest.mark.versions("9", reason="earlier releases have no MIGRATESLOTS")
def test_a_follower_waits_for_the_end_of_a_native_slot_migration():
    source = native_source_that_migrates_slots()
    standby = Cluster(2, config=ON_DISK | {"swim.follow": list_of(source)}).start()
    wait_until(lambda: any("is migrating slots" in server.log() for server in standby), "a follower waits")
    source[0].call("DEBUG", "SLOTMIGRATION", "PREVENT-PAUSE", 0)
    wait_until_in_step(standby)
    equal(len(standby.running()), 2, "the servers that are running")


@pytest.mark.versions("9", reason="earlier releases have no MIGRATESLOTS")
@pytest.mark.parametrize("outcome", ["succeeds", "is_cancelled"])
def test_a_follower_loads_the_dump_of_a_slot_migration_that_it_has_not_noticed(outcome):
    source = native_source_that_migrates_slots()
    for server in source:
        server.call("ACL", "SETUSER", "default", "-cluster|getslotmigrations")
    standby = Cluster(2, config=ON_DISK | {"swim.follow": list_of(source), "repl-diskless-load": "on-empty-db"}).start()
    wait_until(lambda: any(follows(server, source[1]) for server in standby), "the target has a follower")
    for server in source:
        server.call("ACL", "SETUSER", "default", "+@all")
    if outcome == "is_cancelled":
        source[0].call("CLUSTER", "CANCELSLOTMIGRATIONS")
    source[0].call("DEBUG", "SLOTMIGRATION", "PREVENT-PAUSE", 0)
    wait_until_in_step(standby)
    wait_until(lambda: command_takeover(standby[0]) == "OK", "the takeover")
    wait_until(lambda: sum(server.call("DBSIZE") for server in standby) == KEYS, "the standby has each key once")
    equal({server.call("CONFIG", "GET", "repl-diskless-load")[1] for server in standby}, {"on-empty-db"}, "the restored setting")


@pytest.mark.versions("9", reason="earlier releases have no MIGRATESLOTS")
@pytest.mark.parametrize("append_only", ["no", "yes"])
def test_a_file_with_an_open_slot_import_is_refused_at_the_start(append_only):
    target = native_source_that_migrates_slots()[1]
    target.save()
    target.call("CONFIG", "SET", "appendonly", append_only)
    wait_until(lambda: target.fields("INFO", "persistence")["aof_rewrite_in_progress"] == "0", "the file is complete")
    target.kill()
    target.native, target.config["appendonly"] = False, append_only
    equal(target.start(wait=False).wait_exit(), 1, "the exit code")
    check("was saved while a native cluster was importing slots" in target.log(), "the log names the cause")


def test_a_new_server_of_a_promoted_cluster_does_not_join_the_demoted_one():
    _, second = exchanged_roles(1)
    (new,) = Cluster(1, config=second[0].config).start()
    wait_until(lambda: follows(new, second[0]) and new.id() in second[0].nodes(), "it is a replica in the promoted cluster", 60)


def test_standbys_with_different_names_stay_apart():
    source = source_cluster(1)
    standbys = [standby_of(source, 2, {"swim.cluster-name": name}) for name in ("east", "west")]
    for standby in standbys:
        wait_until(lambda s=standby: follows(*s) or follows(*reversed(s.servers)), "one of its servers follows the other", 60)
        equal(standby[0].cluster_info()["cluster_known_nodes"], "2", "the members of a standby")
    equal(command_takeover(standbys[0][0]), "OK", "the takeover by the first standby")
    reply = standbys[1][0].connect(timeout_s=30).ask("SWIM.FOLLOW", "TAKEOVER")
    check("nothing has changed" in str(reply), reply)
    equal(writable_halves(standbys[1]), [], "what the second standby takes writes for")


@pytest.mark.parametrize("is_native", [False, True], ids=["module", "native"])
def test_only_one_of_two_simultaneous_takeovers_succeeds(is_native):
    source = native_source(2) if is_native else Cluster(2, config=ON_DISK).start()
    source.create_small(source[:], [])
    standbys = [standby_of(source, 2, {"swim.cluster-name": name}) for name in ("east", "west")]
    clients = [standby[0].connect(timeout_s=30) for standby in standbys]
    for server in source:  # Both requests reach the source before it answers either.
        server.connect().send(["DEBUG", "SLEEP", 0.3])
    with concurrent.futures.ThreadPoolExecutor() as pool:
        replies = list(pool.map(lambda client: str(client.ask("SWIM.FOLLOW", "TAKEOVER")), clients))
    check(any("nothing has changed" in reply for reply in replies), replies)
    if "OK" not in replies:
        wait_until(lambda: command_takeover(standbys[0][0]) == "OK", "one of them tries again")
    wait_until(lambda: sorted(len(writable_halves(standby)) for standby in standbys) == [0, 2], "one standby serves")


def test_users_are_changed_and_deleted_with_those_of_the_source():
    source = source_cluster(1)
    for name in ("leaver", "stayer"):
        source[0].call("ACL", "SETUSER", name, "on", ">old", "~*", "+@all")
    (follower,) = standby_of(source, 1)
    follower.call("ACL", "SETUSER", "local", "on", ">old")
    wait_until(lambda: follower.connect().call("AUTH", "leaver", "old"), "the user has been copied")
    source[0].call("ACL", "DELUSER", "leaver")
    source[0].call("ACL", "SETUSER", "stayer", "resetpass", ">new")
    wait_until(lambda: follower.connect().call("AUTH", "stayer", "new"), "the new password works", 60)
    equal(sorted(follower.call("ACL", "USERS")), ["default", "local", "stayer"], "the users of the follower")


def test_the_lag_grows_while_the_source_is_silent():
    source = source_cluster(1)
    standby = follower_and_replica(source)
    wait_until(lambda: "ms old" in standby[0].call("SWIM.STATUS")[0], "the status has the lag")
    with Metrics(name_of(standby[0])) as metrics:
        equal(set(metrics.read()["up"]), set(map(name_of, standby)), "the servers that the exporter finds")
        check("unassigned_slots" not in metrics.read(), "no alert says that the standby lacks slots")
        source[0].stop()
        wait_until(lambda: max(metrics.read()["follow_lag_seconds"].values())[0] > 3, "the metric grows")
    (shard,) = json.loads(standby[0].call("SWIM.STATUS", "JSON"))["shards"]
    check(max(node.get("follow_lag_ms", 0) for node in shard["nodes"]) > 3000, "the status has the same lag")
    source[0].cont()
    wait_until(lambda: follow(standby[0])["shards"][0]["lag_ms"] < 3000, "the lag shrinks again")


if __name__ == "__main__":
    main()
