#!/usr/bin/python3
"""A cluster that a standby has replaced does not serve again, whatever happens to either of them afterwards."""
import pytest

from expect import HOST
from harness import Cluster, check, equal, load_keys, main, wait_until
from lifecycle_operator import attempt
from resp import SLOTS
from test_follow import ON_DISK, command_takeover, follows, list_of
from test_newest_copy import shut_down
from test_standby import KEYS, demote, promote_by_force, source_cluster, standby_of, wait_until_in_step, writable_halves
from test_standby_disasters import fail_over_to_new_server, filled_native_source, wait_until_fenced

pytestmark = pytest.mark.module_only("a native cluster cannot follow another one")


def give_all_slots(giver, taker):
    wait_until(lambda: taker.id() in giver.nodes() and giver.id() in taker.nodes(), "they know each other")
    slots = giver.nodes()[giver.id()].slots()
    command = ("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", min(slots), max(slots), "NODE", taker.id())
    wait_until(lambda: giver.call(*command), "the move begins")
    wait_until(lambda: len(taker.nodes()[taker.id()].slots()) == SLOTS, "the slots have moved", 60)


def saved_native_source(shards):
    """A native server claims the slots of the keys that it loads."""
    source = filled_native_source(shards)
    for server in source:
        server.save()
    return source


def restart_and_expect_fence(native, fencer):
    warning = f":{native.port} was started without this module"
    native.kill()
    native.start(wait=False)
    wait_until(lambda: warning in fencer.log(), f"{fencer} fences {native}", 60)


def demoted_cluster(shards, replicas):
    """Returns a cluster that has formed itself, and the one that has replaced it."""
    cluster = Cluster(shards * (1 + replicas), config=ON_DISK | {"swim.shards": shards, "swim.replicas": replicas})
    for server in cluster:
        server.config["swim.seeds"] = ",".join(f"{HOST}:{one.port}" for one in cluster)
    cluster.start().wait_ok()
    wait_until(lambda: sum(server.role() == "master" for server in cluster) == shards, "every server has its place", 60)
    load_keys(cluster.addresses, KEYS)
    promoted = standby_of(cluster, shards)
    equal(command_takeover(promoted[0]), "OK", "the takeover")
    demote(cluster, promoted)
    wait_until_in_step(cluster)
    return cluster, promoted


def test_the_fence_moves_to_a_new_shard_with_the_slots():
    source = source_cluster(1)
    (primary,) = standby = standby_of(source, 1)
    shut_down(source[0])
    promote_by_force(standby)
    (added,) = Cluster(1).start()
    added.call("CLUSTER", "MEET", *primary.address)
    give_all_slots(primary, added)
    shut_down(primary)
    wait_until_fenced(source.start())


def test_a_shard_adds_the_fence_of_one_that_is_removed_to_its_own():
    source = saved_native_source(2)
    kept, removed = standby_of(source, 2)
    old_primary = next(server for server in source if follows(removed, server))
    equal(command_takeover(kept), "OK", "the takeover")
    give_all_slots(removed, kept)
    shut_down(removed)
    restart_and_expect_fence(old_primary, kept)


def test_a_server_without_swim_follow_fences_a_native_source_after_a_planned_promotion():
    source = saved_native_source(1)
    (primary,) = standby_of(source, 1)
    equal(command_takeover(primary), "OK", "the takeover")
    restart_and_expect_fence(source[0], fail_over_to_new_server(primary))


def test_emptied_servers_of_a_demoted_cluster_take_no_slots():
    old, promoted = demoted_cluster(1, 2)
    follower = next(server for server in old if follows(server, promoted[0]))
    emptied = [server for server in old if server is not follower]
    for server in emptied:
        former_id = server.id()
        shut_down(server)
        server.wipe()
        server.start()
        wait_until(lambda s=server: "this cluster is a standby" in s.log(), f"{server} knows where it is", 60)
        attempt(follower, "CLUSTER", "FORGET", former_id)
    emptied[-1].runs_longer_than(10, "it could have formed a cluster")
    equal((writable_halves(old), follower.call("DBSIZE")), ([], KEYS), "the slots that are served, and the follower's keys")
    demote(old, promoted)
    wait_until(lambda: all(follows(server, follower) for server in emptied), "they get a copy", 60)


@pytest.mark.parametrize("returns", [True, False])
def test_a_demotion_names_a_shard_that_is_down(returns):
    asked, absent = source = source_cluster(2)
    absent_id = absent.id()
    promoted = standby_of(source, 2)
    equal(command_takeover(promoted[0]), "OK", "the takeover")
    wait_until(lambda: not any(node.slots() for node in asked.nodes().values()), "the old cluster has no slots")
    shut_down(absent)
    wait_until(lambda: "fail" in asked.nodes()[absent_id].flags, f"{asked} knows that {absent} is down")

    def reply_to_demotion():
        return attempt(asked.connect(timeout_s=30), "SWIM.FOLLOW", "DEMOTE", list_of(promoted).strip('"'))

    reply = wait_until(reply_to_demotion, "DEMOTE", 60)
    check(reply.startswith("OK, but") and f":{absent.port} " in reply, reply)
    if returns:
        absent.start()
    else:
        asked.call("CLUSTER", "FORGET", absent_id)
    wait_until(lambda: reply_to_demotion() == "OK", "the repeated command is confirmed by every shard", 60)
    if returns:
        wait_until_in_step(source)


def test_the_status_of_a_demoted_cluster_does_not_advise_to_empty_its_followers():
    old, _ = demoted_cluster(2, 0)
    status = " ".join(old[0].call("SWIM.STATUS"))
    check("empty folder" not in status, status)


def test_a_cluster_knows_at_once_that_it_has_been_replaced():
    first = source_cluster(2)
    second = standby_of(first, 2)
    equal(command_takeover(second[0]), "OK", "the takeover")
    for server in first:
        status = " ".join(wait_until(lambda s=server: s.call("SWIM.STATUS"), "it accepts a new connection"))
        check("ADDSLOTSRANGE" not in status or "if a standby has taken over" in status, status)
    demote(first, second)
    wait_until_in_step(first)
    equal(command_takeover(first[0]), "OK", "the failback")
    check("SWIM.FOLLOW DEMOTE" in command_takeover(second[0], "FORCE"), "a cluster without slots does not reply OK")


if __name__ == "__main__":
    main()
