#!/usr/bin/python3
"""A standby cluster tracks its source, can be promoted without it, and can fail back."""
import json
import signal

import pytest

from harness import Cluster, check, equal, load_keys, main, missing_keys, wait_until
from lifecycle_operator import attempt
from test_follow import ON_DISK, command_takeover, follow, follows, list_of, syncs, wait_ready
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


def test_servers_that_start_together_follow_one_shard_each():
    source = source_cluster(3)
    standby = standby_of(source, 3)
    equal(key_counts(standby), key_counts(source), "the numbers of keys")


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


@pytest.mark.parametrize("restarts", [False, True], ids=["running", "restarted"])
def test_a_forced_promotion_right_after_a_reshard_serves_every_key(restarts):
    source = source_cluster(2)
    standby = standby_of(source, 2)
    move_slots(*source)
    wait_until(lambda: sum(server.call("DBSIZE") for server in source) == KEYS, "the old owner has deleted its keys")
    wait_until(lambda: key_counts(standby) == key_counts(source), "the standby has the move")
    source.kill()
    for server in standby if restarts else ():
        server.call("SAVE")
    if restarts:
        standby.kill()
        standby.start()
        wait_until(lambda: len(follow(standby[0])["shards"]) == 2, "both servers know again what they have followed")
    wait_until(lambda: "both take writes" in str(follow(standby[0])["notes"]), "SWIM.FOLLOW warns of a forced promotion")
    promote_by_force(standby)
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


def test_standbys_with_different_names_stay_apart():
    source = source_cluster(1)
    standbys = [standby_of(source, 2, {"swim.cluster-name": name}) for name in ("east", "west")]
    for standby in standbys:
        wait_until(lambda s=standby: follows(*s) or follows(*reversed(s.servers)), "one of its servers follows the other", 60)
        equal(standby[0].cluster_info()["cluster_known_nodes"], "2", "the members of a standby")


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
    standby = standby_of(source, 2)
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
