#!/usr/bin/python3
"""SWIM.REGION PROMOTE and the return of the lost region, in two regions that are 80 ms apart."""
import contextlib
import json
import os
import re
import shutil
import time

import pytest

from expect import check_error
from harness import check, equal, main, wait_until
from numbered_writes import NumberedWriter
from region_commands import PROMOTE, check_refusal, move, stop_replicating, wait_for_status
from resp import SLOTS, tag_of
from test_follow import follows
from two_regions import CONFIRMED, LIMIT_S, TwoRegions, address_text, ask_patiently, info, loss_time

pytestmark = [pytest.mark.namespaces, pytest.mark.module_only("native cluster mode has no regions")]


def start_with_empty_folders(region):
    for server in region:
        if server.alive():
            server.lose()
        for path in server.folder.glob("nodes.conf*"):
            path.unlink()
        (server.folder / "dump.rdb").unlink(missing_ok=True)
    region.start()


@pytest.mark.also_on("8.0")
def test_a_promotion_is_repeated_after_the_promoted_server_has_died():
    with TwoRegions(1, 4) as cluster:
        home, promoted, survivor, *others = cluster
        cluster.assemble([home, promoted, survivor], others).wait_homes(cluster.east, cluster.west)
        wait_until(lambda: home.call("SET", tag_of(0), "value"), "a write")
        cluster.wait_replicated()
        node = promoted.id()
        survivor.stop()
        home.lose()
        move(promoted, *PROMOTE, "FORCE")
        wait_until(lambda: 0 in others[0].nodes()[node].slots(), "the promotion is known", LIMIT_S)
        promoted.lose()
        survivor.cont()
        wait_for_status(survivor, "continue with a copy from before the takeover")
        check_refusal(survivor, PROMOTE, f"may have a newer copy on {address_text(promoted)}")
        move(survivor, *PROMOTE, "FORCE")
        equal(wait_until(lambda: survivor.call("GET", tag_of(0)), "the older copy is served", LIMIT_S), "value", "the key")


@pytest.mark.parametrize("forgets", [False, True], ids=["known", "forgotten"])
def test_the_former_home_is_promoted_after_the_new_one_has_died_while_it_was_joining(forgets):
    """A request to join needs 40 ms to cross the link, so a returning server usually leaves its shard and is never admitted."""
    with TwoRegions(3, 1, {"appendonly": "yes", "appendfsync": "always"}) as cluster:
        home, promoted = cluster.assemble()[0], cluster.west[0]
        cluster.wait_homes(cluster.east)
        wait_until(lambda: home.call("SET", tag_of(0), "value"), "a write")
        cluster.wait_replicated()
        node = promoted.id()
        for server in cluster.east:
            server.lose()
        move(promoted, *PROMOTE)
        wait_until(lambda: promoted.call("GET", tag_of(0)), "the promoted server serves", LIMIT_S)
        cluster.east.start()
        wait_until(lambda: any("following it" in s.log() for s in cluster.east), "a server begins to join", LIMIT_S, 0.002)
        promoted.lose()
        for server in cluster.east if forgets else []:
            wait_until(lambda: server.call("CLUSTER", "FORGET", node), "the promoted server is forgotten", LIMIT_S)

        def promote_again():
            ask_patiently(home, "SWIM.REGION", "PROMOTE", "FROM", "west")
            return [server for server in cluster.east if server.ask("GET", tag_of(0)) == "value"]

        successor, = wait_until(promote_again, "an old copy is served", 2 * LIMIT_S, every_s=2)
        for server in cluster.east:
            wait_until(lambda: server is successor or server.replication().get("master_link_status") == "up", "a link", LIMIT_S)


def test_promote_waits_for_a_copy_that_is_being_loaded():
    with TwoRegions(1, 2).assemble() as cluster:
        primary, ready, loading = cluster
        cluster.wait_homes(cluster.east)
        for number in range(200):
            wait_until(lambda: primary.call("SET", number, os.urandom(1000).hex()), "a write")
        cluster.wait_replicated()
        loading.save()
        cluster.kill([primary, loading])
        loading.config |= {"key-load-delay": 100_000, "loading-process-events-interval-bytes": 1024}
        loading.start(wait=False)
        wait_for_status(ready, "loading its data")
        check_refusal(ready, PROMOTE, "is still loading")


def test_the_former_home_is_not_needed_after_a_switchover_to_a_single_server():
    with TwoRegions(2, 1, {"appendonly": "yes", "appendfsync": "always"}).assemble() as cluster:
        cluster.wait_homes(cluster.east)
        confirm = [("SET", "key", "value"), ("WAIT", 1, 1000)]
        wait_until(lambda: cluster.east.primary().connect().pipeline(confirm) == ["OK", 1], "a confirmed write")
        move(server := cluster.west[0], "SWITCHOVER")
        cluster.wait_homes(cluster.west)
        wait_until(lambda: info(server)["swim_in_sync_replicas"] == "0", "the former home confirms nothing")
        cluster.cut()
        server.lose()
        server.start()
        equal(wait_until(lambda: server.call("GET", "key"), "the home serves without the link", LIMIT_S), "value", "the key")
        check("run CLUSTER FORGET" in move(server, *PROMOTE), "the reply does not warn of an unseen promotion")


def test_a_region_is_lost_during_a_full_sync():
    with TwoRegions(1, 1, {"repl-backlog-size": "16kb", "repl-timeout": 600}).assemble() as cluster:
        primary, remote = cluster
        cluster.wait_homes(cluster.east)
        wait_until(lambda: primary.call("SET", "key", "value"), "a write")
        cluster.wait_replicated()
        primary.call("CONFIG", "SET", "rdb-key-save-delay", 600_000_000)
        remote.call("CONFIG", "SET", "masterauth", "wrong")
        primary.call("CLIENT", "KILL", "TYPE", "REPLICA")
        for _ in range(30):
            wait_until(lambda: primary.call("SET", "filler", "x" * 50_000), "a write")
        remote.call("CONFIG", "SET", "masterauth", "")
        wait_until(lambda: remote.replication()["master_sync_in_progress"] == "1", "the full sync has begun")
        cluster.cut()
        move(remote, *PROMOTE)
        equal(wait_until(lambda: remote.call("GET", "key"), "the old copy is served", LIMIT_S), "value", "the key")


def test_promote_reports_what_may_be_lost_and_the_region_fails_back():
    began = time.time()
    with TwoRegions(3, 2, CONFIRMED).assemble() as cluster:
        east, west = cluster.east, cluster.west
        cluster.wait_homes(east)
        with NumberedWriter(east, "key", east) as writer:
            writer.wait_for_writes(50)
            cluster.cut()
            writer.wait_for_writes()
        cluster.kill(east)
        check_refusal(west[0], ["SWITCHOVER"], "nothing was changed")
        equal(west.primaries(), [], "the primaries in west before PROMOTE")

        reported = loss_time(move(west[0], *PROMOTE))
        equal(loss_time(wait_until(lambda: west[0].log().partition("Writes after")[2], "a log line")), reported, "the log")
        ask_patiently(west[1], "SWIM.REGION", *PROMOTE)  # The reply depends on how far the first promotion has come.
        cluster.wait_homes(west)
        first_lost = writer.first_missing(west.primary())
        check(first_lost is not None, "writes have crossed a link that was cut")
        lost_at = writer.unix_time(first_lost)
        check(began < reported <= lost_at, f"PROMOTE reports {reported}, and the first lost write is from {lost_at}")
        equal(move(west[0], *PROMOTE), "No shard is left to move to west.", "the repeated command")

        with NumberedWriter(west, "later", west) as later:
            later.wait_for_writes()
            cluster.restore()
            east.start()
            cluster.wait_homes(west)
            move(east[0], "SWITCHOVER")
            cluster.wait_homes(east)
            later.wait_for_writes()
        equal(later.first_missing(east.primary()), None, "the first write that the failback has lost")
        equal(writer.first_missing(east.primary()), first_lost, "the first write that the promotion has lost")


def test_promote_needs_force_if_a_shard_has_no_copy():
    with TwoRegions(2, 1) as cluster:
        copied, not_copied, survivor = cluster
        cluster.assemble([copied, survivor], [not_copied]).wait_homes(cluster.east, cluster.east)
        wait_until(lambda: copied.call("SET", tag_of(0), "value"), "a write")
        cluster.wait_replicated()
        wait_for_status(survivor, "no replica in region west is in sync")
        check_refusal(survivor, ["SWITCHOVER"], "has no replica in west that is in sync")
        lost_id = not_copied.id()
        cluster.kill(cluster.east)
        check_refusal(survivor, PROMOTE, "has no usable copy in west. With FORCE")
        equal(survivor.role(), "slave", "the role after the refusals")
        reply = move(survivor, *PROMOTE, "FORCE")
        check("is left out" in reply and f"moves to {address_text(survivor)}" in reply, reply)
        equal(wait_until(lambda: survivor.call("GET", tag_of(0)), "the copy is served", LIMIT_S), "value", "the key")
        check_error(survivor.ask("GET", tag_of(SLOTS - 1)), ("MOVED", "CLUSTERDOWN"), "a read of the other shard")
        wait_for_status(survivor, "no other region has a usable copy", f"CLUSTER FORGET {lost_id}")


def test_a_file_from_before_a_promotion_does_not_replace_a_remote_copy():
    with TwoRegions(1, 3, {"save": '""'}).assemble() as cluster:
        (remote,), west = cluster.east, cluster.west
        cluster.wait_homes(cluster.east)
        wait_until(lambda: remote.call("SET", "key", "old"), "a write")
        cluster.wait_replicated()
        cluster.save()
        old_files = {server: (server.folder / "dump.rdb").read_bytes() for server in west}
        remote.lose()
        move(west[0], *PROMOTE)
        wait_until(lambda: west.primary().call("SET", "key", "new"), "a write", LIMIT_S)
        remote.start()
        cluster.wait_homes(west)
        primary = west.primary()
        cluster.kill(west)
        for server in west:
            (server.folder / "dump.rdb").write_bytes(old_files[server])
        (primary.folder / "dump.rdb").unlink()  # Only an empty primary lets the replicas stand with such files.
        west.start()
        primary.runs_longer_than(8, "its replicas have had the time to take over")
        wait_for_status(primary, f"{remote.port} CLUSTER FAILOVER FORCE")
        remote.call("CLUSTER", "FAILOVER", "FORCE")
        equal(wait_until(lambda: remote.call("GET", "key"), "the remote copy is served", LIMIT_S), "new", "the key")


def test_a_home_that_was_idle_while_it_was_cut_off_reports_no_dropped_writes():
    with TwoRegions(1, 1, {"repl-ping-replica-period": 1}) as cluster:
        primary, copy = cluster
        cluster.assemble().wait_homes(cluster.east)
        wait_until(lambda: primary.call("SET", "key", "value"), "a write")
        cluster.wait_replicated()
        cluster.cut()
        offset = primary.call("ROLE")[1]
        wait_until(lambda: primary.call("ROLE")[1] > offset + 50, "the primary has sent several pings")
        move(copy, *PROMOTE)
        wait_until(lambda: copy.call("SET", "key", "later"), "the copy serves", LIMIT_S)
        cluster.restore()
        wait_until(lambda: follows(primary, copy), "the former primary follows the copy", LIMIT_S)
        equal(info(primary)["swim_dropped_bytes"], "0", "the dropped bytes")


def test_forgotten_servers_do_not_form_their_shard_again():
    with TwoRegions(2, 2).assemble() as cluster:
        east, west = cluster.east, cluster.west
        cluster.wait_homes(east)
        replica, primary = east.replica(), east.primary()
        nodes = [server.id() for server in east]
        cluster.kill(east)
        move(west[0], *PROMOTE)
        cluster.wait_homes(west)
        for node in nodes:
            wait_until(lambda: ask_patiently(west[0], "CLUSTER", "FORGET", node) == "OK", "FORGET is accepted", LIMIT_S)
        wait_until(lambda: len(west[1].nodes()) == 2, "both servers have forgotten east")
        for server in east:
            server.start()
            wait_until(lambda: "has forgotten this node" in server.log(), f"{server} learns of it", LIMIT_S)
        wait_until(lambda: "was forgotten" in str(ask_patiently(primary, "CLUSTER", "MEET", *replica.address)), "a refusal")


@pytest.mark.parametrize("is_set", [False, True], ids=["cluster", "set"])
def test_a_forgotten_server_that_was_promoted_alone_does_not_serve(is_set):
    with TwoRegions(2, 1) as cluster:
        cluster.form_set() if is_set else cluster.assemble()
        cluster.wait_homes(cluster.east)
        home, promoted, command = cluster.east.primary(), cluster.west[0], "SWIM.CLUSTER" if is_set else "CLUSTER"
        node = promoted.call(command, "MYID")
        for server in cluster.east:
            server.lose()
        move(promoted, *PROMOTE)
        wait_until(lambda: promoted.call("SET", "key", "west"), "a write in west", LIMIT_S)
        promoted.lose()
        cluster.east.start()
        wait_until(lambda: home.call(command, "FORGET", node), "the promoted server is forgotten", LIMIT_S)
        promoted.start()
        wait_for_status(promoted, "DOWN", "the cluster has forgotten this server")
        check_error(promoted.ask("SET", "key", "west"), ("CLUSTERDOWN", "MASTERDOWN", "READONLY"), "a write in west")
        wait_until(lambda: cluster.east.primary().call("SET", "key", "east"), "a write in east", LIMIT_S)


def test_a_forgotten_replica_of_a_set_refuses_reads():
    with TwoRegions(2, 1).form_set() as data_set:
        data_set.wait_homes(data_set.east)
        replica, promoted = data_set.east.replica(), data_set.west[0]
        wait_until(lambda: data_set.east.primary().call("SET", "key", "east"), "a write")
        wait_until(lambda: replica.call("GET", "key"), "the write is replicated")
        data_set.cut()
        move(promoted, *PROMOTE)
        wait_until(lambda: promoted.call("SET", "key", "west"), "a write in west", LIMIT_S)
        for node in [server.call("SWIM.CLUSTER", "MYID") for server in data_set.east]:
            wait_until(lambda: ask_patiently(promoted, "SWIM.CLUSTER", "FORGET", node) == "OK", "FORGET is accepted", LIMIT_S)
        data_set.restore()
        wait_until(lambda: "has forgotten this node" in replica.log(), "the replica learns of it", LIMIT_S)
        wait_until(lambda: replica.ask("GET", "key") != "east", "the old value is no longer served", LIMIT_S)


def test_a_copy_from_before_a_promotion_does_not_replace_a_newer_one():
    with TwoRegions(1, 2).assemble() as cluster:
        (home,), west = cluster.east, cluster.west
        cluster.wait_homes(cluster.east)
        cluster.cut()
        wait_until(lambda: home.call("SET", "key", "east" * 1000), "a write that raises the offset in east")
        move(west[0], *PROMOTE)
        primary, replica = west.primary(), west.replica()
        wait_until(lambda: primary.call("SET", "key", "west"), "a write in west", LIMIT_S)
        wait_until(lambda: replica.call("DBSIZE") == 1, "the write is replicated", LIMIT_S)
        primary.call("CONFIG", "SET", "repl-diskless-sync-delay", 1000)
        cluster.restore()
        wait_until(lambda: home.call("CLUSTER", "MYSHARDID") == primary.call("CLUSTER", "MYSHARDID"), "east joins", LIMIT_S)
        replica.call("CONFIG", "SET", "cluster-replica-no-failover", "yes")
        wait_until(lambda: "nofailover" in home.call("CLUSTER", "NODES"), "the setting is known")
        primary.lose()
        check_refusal(home, ["PROMOTE", "FROM", "west"], f"has a newer copy on {address_text(replica)}")
        wait_for_status(home, "DOWN", f"{replica.port} CLUSTER FAILOVER")


def test_status_names_returned_servers_whose_successor_no_longer_exists():
    with TwoRegions(1, 2) as cluster:
        lost, copy, other = cluster
        cluster.assemble([lost, copy], [other]).wait_homes(cluster.east, cluster.west)
        lost.lose()
        move(copy, *PROMOTE)
        migration = ("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, SLOTS // 2 - 1, "NODE", other.id())
        wait_until(lambda: copy.call(*migration), "the slots begin to move", LIMIT_S)
        wait_until(lambda: copy.call("CLUSTER", "REPLICATE", other.id()), "the emptied shard is dissolved", LIMIT_S)
        lost.start()
        wait_for_status(other, f"the data on {address_text(lost)} is from before a takeover")


@contextlib.contextmanager
def separated_pair_without_persistence():
    """One server in each region. Both have the key, and the link is cut."""
    with TwoRegions(1, 1, {"save": '""'}).assemble() as cluster:
        (home,), (remote,) = cluster.east, cluster.west
        cluster.wait_homes(cluster.east)
        wait_until(lambda: home.call("SET", "key", "value"), "a write")
        cluster.wait_replicated()
        cluster.cut()
        yield cluster, home, remote


def test_a_replica_that_has_restarted_with_an_empty_file_is_promoted_only_by_force():
    with separated_pair_without_persistence() as (_, _, remote):
        remote.lose()
        remote.start()
        check_refusal(remote, PROMOTE, "has only an empty copy of unknown age in west")
        check("that has 0 keys" in move(remote, *PROMOTE, "FORCE"), "the reply does not say that the copy is empty")


def test_a_home_that_has_resumed_empty_stops_when_it_finds_a_remote_copy():
    with separated_pair_without_persistence() as (cluster, home, remote):
        home.lose()
        home.start()
        wait_for_status(home, "DOWN", f"{home.port} CLUSTER FAILOVER FORCE")
        wait_until(lambda: home.call("CLUSTER", "FAILOVER", "FORCE"), "the home is forced")
        wait_until(lambda: home.call("GET", "key") is None, "the home serves without data", LIMIT_S)
        cluster.restore()
        continue_with_remote_copy(home, remote, "value")


def has_saved_the_promotion(server):
    return b"takeover:" in (server.folder / "nodes.conf.swim").read_bytes()


def continue_with_remote_copy(restarted, remote, value):
    wait_for_status(restarted, "DOWN", f"{remote.port} CLUSTER FAILOVER FORCE")
    wait_until(lambda: remote.call("CLUSTER", "FAILOVER", "FORCE"), "the remedy is accepted")
    equal(wait_until(lambda: remote.call("GET", "key"), "the remote copy is served", LIMIT_S), value, "the key")


def test_the_status_says_how_to_continue_if_a_successor_restarts_before_it_has_served():
    # The successor waits for one lease before it serves, which leaves time to stop it.
    with TwoRegions(1, 1, {"appendonly": "yes", "swim.lease-ttl-ms": 3000}).assemble() as cluster:
        (home,), (remote,) = cluster.east, cluster.west
        cluster.wait_homes(cluster.east)
        wait_until(lambda: home.call("SET", "key", "old"), "a write")
        cluster.wait_replicated()
        cluster.cut()
        wait_until(lambda: home.call("SET", "key", "new"), "a write that does not cross the link")
        move(remote, *PROMOTE, "FORCE")
        wait_until(lambda: has_saved_the_promotion(remote), "the promotion is saved", LIMIT_S)
        remote.lose()
        cluster.restore()
        remote.start()
        wait_until(lambda: "a replica in another region has newer data" in remote.log(), "the successor waits", LIMIT_S)
        continue_with_remote_copy(remote, home, "new")


def test_one_takeover_is_enough_if_the_successor_is_lost_and_the_old_home_is_back():
    # The successor waits for one lease before it serves. That is longer than the other replica takes to save its gossip.
    with TwoRegions(1, 2, {"swim.lease-ttl-ms": 10000}).assemble() as cluster:
        (home,), west = cluster.east, cluster.west
        cluster.wait_homes(cluster.east)
        wait_until(lambda: home.call("SET", "key", "value"), "a write")
        cluster.wait_replicated()
        cluster.cut()
        move(west[0], *PROMOTE, "FORCE")
        successor = wait_until(lambda: next((one for one in west if "creates a new shard" in one.log()), None), "the promotion")
        survivor = next(one for one in west if one is not successor)
        wait_until(lambda: has_saved_the_promotion(survivor), "the other replica learns of the promotion", LIMIT_S)
        successor.lose()
        cluster.restore()
        wait_until(lambda: "another shard in place of this one" in home.log(), "the old home learns of the successor", LIMIT_S)
        wait_for_status(survivor, "continue with a copy from before the takeover", "in sync")
        equal(survivor.call("CLUSTER", "FAILOVER", "TAKEOVER"), "OK", "TAKEOVER")
        equal(wait_until(lambda: survivor.call("GET", "key"), "the survivor serves", LIMIT_S), "value", "the key")


def interrupt_a_promotion(cluster):
    """The promoted server cannot replace its state file, so it stops right after it has left its shard. It alone has the key."""
    home, promoted, bystander = cluster
    cluster.assemble([home, promoted], [bystander]).wait_homes(cluster.east, cluster.west)
    wait_until(lambda: home.call("SET", tag_of(1), "older"), "a write")
    home.save()
    home.call("SET", tag_of(0), "value")
    cluster.wait_replicated()
    home.lose()
    obstacle = promoted.folder / "nodes.conf.swim.new"
    obstacle.mkdir()
    move(promoted, *PROMOTE)
    wait_until(lambda: "the state file cannot be written any more" in promoted.log(), "the promotion fails", LIMIT_S)
    obstacle.rmdir()
    home.start()
    wait_until(lambda: re.search("so it waits for remote replicas|resuming as primary", home.log()), "the home decides", LIMIT_S)
    check(isinstance(home.ask("GET", tag_of(0)), Exception), "the home serves its old dump")
    wait_for_status(home, "cannot be reached and may be newer", f"{home.port} CLUSTER FAILOVER FORCE")
    return home, promoted


def test_a_home_with_an_old_dump_waits_for_a_replica_whose_promotion_was_interrupted():
    with TwoRegions(1, 2, {"save": '""'}) as cluster:
        home, promoted = interrupt_a_promotion(cluster)
        promoted.save()
        promoted.kill()
        promoted.start()
        equal(wait_until(lambda: promoted.call("GET", tag_of(0)), "the promotion is completed", LIMIT_S), "value", "the key")
        wait_until(lambda: follows(home, promoted), "the former home is a replica", LIMIT_S)


def test_a_home_can_be_forced_to_continue_after_an_interrupted_promotion():
    with TwoRegions(1, 2, {"save": '""'}) as cluster:
        home, _ = interrupt_a_promotion(cluster)
        equal(home.call("CLUSTER", "FAILOVER", "FORCE"), "OK", "FORCE")
        equal(wait_until(lambda: home.call("GET", tag_of(1)), "the home serves", LIMIT_S), "older", "the key in its dump")


def keeps_newer_remote_copy(cluster, restarted, remote):
    """The server has restarted without the key while the link is cut."""
    wait_for_status(restarted, "cannot be reached and may be newer", f"{restarted.port} CLUSTER FAILOVER FORCE")
    wait_until(lambda: "so it waits for remote replicas" in restarted.log(), "the timeout has passed", LIMIT_S)
    cluster.restore()
    continue_with_remote_copy(restarted, remote, "value")


def test_a_promoted_server_that_restarts_with_an_older_snapshot_waits_for_the_former_home():
    with TwoRegions(1, 1, {"save": '""'}).assemble() as cluster:
        (home,), (promoted,) = cluster.east, cluster.west
        cluster.wait_homes(cluster.east)
        wait_until(lambda: home.call("SET", "older", "value"), "a write")
        cluster.wait_replicated()
        promoted.save()
        home.call("SET", "key", "value")
        cluster.wait_replicated()
        cluster.cut()
        move(promoted, *PROMOTE, "FORCE")
        # If it is killed at once, it has often not yet saved the announcement of its slots.
        wait_until(lambda: promoted.call("GET", "key") == "value", "the promoted server serves", LIMIT_S, every_s=0.0002)
        promoted.lose()
        promoted.start()
        keeps_newer_remote_copy(cluster, promoted, home)


def test_a_home_that_had_switched_off_its_append_only_file_waits_for_a_remote_copy():
    with TwoRegions(1, 1, {"appendonly": "yes", "appendfsync": "always"}).assemble() as cluster:
        (home,), (remote,) = cluster.east, cluster.west
        cluster.wait_homes(cluster.east)
        wait_until(lambda: home.call("SET", "older", "value"), "a write")
        marks = home.folder / "nodes.conf.swim.marks"
        wait_until(lambda: "primary" in marks.read_text(), "the age of the file is recorded")
        home.call("CONFIG", "SET", "appendonly", "no")
        wait_until(lambda: "abandoned" in marks.read_text(), "the end of the file is recorded")
        home.call("SET", "key", "value")
        cluster.wait_replicated()
        cluster.cut()
        home.lose()
        home.start()
        keeps_newer_remote_copy(cluster, home, remote)


def test_a_replica_whose_append_only_file_has_missed_writes_waits_for_a_remote_copy():
    with TwoRegions(3, 1, {"appendonly": "yes", "appendfsync": "always"}).assemble() as cluster:
        (primary, *replicas), (remote,) = cluster.east, cluster.west
        cluster.wait_homes(cluster.east)
        wait_until(lambda: primary.call("SET", "older", "value"), "a write")
        cluster.wait_replicated()
        cluster.wait_on_disk()
        revision = info(primary)["swim_log_revision"]
        for replica in replicas:
            replica.kill()
        wait_until(lambda: primary.call("SET", "key", "value"), "a write without the replicas at home")
        wait_until(lambda: info(primary)["swim_log_revision"] != revision, "the shard log records that they have missed a write")
        wait_until(lambda: remote.call("DBSIZE") == 2, "the remote replica has the write")
        cluster.cut()
        primary.lose()
        shutil.rmtree(primary.folder / "appendonlydir")
        cluster.east.start()
        wait_until(lambda: any("waits for remote replicas" in one.log() for one in replicas), "a replica waits", LIMIT_S)
        cluster.restore()
        continue_with_remote_copy(replicas[0], remote, "value")


def test_a_home_that_restarts_empty_and_without_its_region_keeps_the_remote_copy():
    with separated_pair_without_persistence() as (cluster, home, remote):
        home.lose()
        del home.config["swim.region"]
        cluster.restore()
        home.start()
        wait_until(lambda: "so the shard stays down" in home.log(), "the home waits", LIMIT_S)
        equal(remote.call("DBSIZE"), 1, "the keys of the remote replica")


def test_the_status_names_the_wait_for_a_remote_copy_when_most_servers_are_cut_off():
    with TwoRegions(1, 4, {"save": '""'}) as cluster:
        home, remote, other, *others = cluster
        cluster.assemble([home, remote], [other, *others]).wait_homes(cluster.east, cluster.west)
        cluster.cut()
        home.lose()
        home.start()
        wait_for_status(home, "cannot be reached and may be newer", f"{home.port} CLUSTER FAILOVER FORCE")


def test_a_set_is_promoted_while_its_home_is_only_cut_off():
    with TwoRegions(2, 1, {"swim.replica-max-age-ms": 1000}).form_set() as data_set:
        east, west = data_set.east, data_set.west
        data_set.wait_homes(east)
        wait_until(lambda: east.primary().call("SET", "key", "shared"), "a write")
        wait_until(lambda: west[0].call("GET", "key") == "shared", "the remote replica answers")
        data_set.cut()
        wait_until(lambda: str(west[0].ask("GET", "key")).startswith("MASTERDOWN"), "the remote replica refuses")
        reply = move(west[0], *PROMOTE)
        check("If region east is only cut off, it keeps accepting writes" in reply, reply)
        for region in (west, east):
            wait_until(lambda: region.primary().call("APPEND", "key", f" {region.name}"), f"{region.name} writes", LIMIT_S)
        data_set.restore()
        data_set.wait_homes(west)
        move(east[0], "SWITCHOVER")
        data_set.wait_homes(east)
        equal(wait_until(lambda: east.primary().call("GET", "key"), "east serves"), "shared west", "the value")


def test_promote_lets_a_substitute_win():
    with TwoRegions(2, 1) as cluster:
        (remote,) = cluster.west
        # Only a server without a region, or the successor in a switchover, becomes a substitute outside of the home.
        del remote.config["swim.region"]
        cluster.assemble()
        wait_until(lambda: info(cluster.east.primary())["swim_automatic_failover"] == "yes", "all servers vote", LIMIT_S)
        cluster.cut()
        remote.call("CONFIG", "SET", "swim.serve-without-majority", "yes")
        wait_until(lambda: remote.call("SET", "key", "value"), "the substitute serves", LIMIT_S)
        remote.call("CONFIG", "SET", "swim.region", "west")
        wait_until(lambda: "The substitutes in west keep serving" in move(remote, *PROMOTE), "the promotion", LIMIT_S)
        cluster.restore()
        cluster.wait_homes(cluster.west)
        equal(wait_until(lambda: remote.call("GET", "key"), "west serves"), "value", "the key")


def test_promote_needs_force_while_the_replica_still_receives_writes():
    with TwoRegions(2, 1).assemble() as cluster:
        east, (remote,) = cluster.east, cluster.west
        cluster.wait_homes(east)
        with NumberedWriter(east, "key", east) as writer:
            writer.wait_for_writes()
            cluster.block_bus()
            wait_for_status(remote, "do not promote", "is still replicating from it")
            check_refusal(remote, PROMOTE, "seems to be running")
            writer.wait_for_writes()
        equal(remote.role(), "slave", "the role of the remote replica")


def test_promote_needs_force_while_the_replica_receives_only_pings():
    with TwoRegions(2, 1, {"repl-ping-replica-period": 5}).assemble() as cluster:
        (remote,) = cluster.west
        cluster.wait_homes(cluster.east)
        cluster.block_bus()
        cluster.wait_partition_noticed()
        offset = remote.replication()["master_repl_offset"]
        wait_until(lambda: remote.replication()["master_repl_offset"] != offset, "a ping arrives", LIMIT_S)
        check_refusal(remote, PROMOTE, "seems to be running")


def test_a_forced_promotion_replaces_a_serving_primary_that_no_replica_can_reach():
    with TwoRegions(2, 1).assemble() as cluster:
        primary, _, remote = cluster
        cluster.wait_homes(cluster.east)
        wait_until(lambda: primary.call("SET", "key", "value"), "a write")
        cluster.wait_replicated()
        stop_replicating(remote)
        wait_until(lambda: remote.replication()["master_link_status"] == "down", "replication stops")
        primary.call("SET", "key", "dropped")

        def knows_that_it_is_behind():
            (shard,) = remote.call("CLUSTER", "SHARDS")
            offsets = [node[node.index("replication-offset") + 1] for node in shard[shard.index("nodes") + 1]]
            return max(offsets) > int(remote.replication()["slave_repl_offset"])

        wait_until(knows_that_it_is_behind, "the replica hears of the write", LIMIT_S)
        check_refusal(remote, PROMOTE, "has a primary that still serves")
        promoted_ms = 1000 * time.time()
        move(remote, *PROMOTE, "FORCE")
        cluster.wait_homes(cluster.west)
        equal(remote.call("GET", "key"), "value", "the key")

        def dropped_writes():
            return json.loads(remote.call("SWIM.STATUS", "JSON"))["shards"][0].get("last_dropped")

        report = wait_until(dropped_writes, "the former primary reports what it has dropped", LIMIT_S)
        check(report["since_ms"] < promoted_ms, f"the reported period begins after the dropped write: {report}")


def test_promote_needs_force_if_a_stopped_server_may_have_a_newer_copy():
    with TwoRegions(1, 2, {"appendonly": "yes", "appendfsync": "always"}).assemble() as cluster:
        (home,), (newer, older) = cluster.east, cluster.west
        cluster.wait_homes(cluster.east)
        wait_until(lambda: home.call("SET", "key", "old"), "a write")
        cluster.wait_replicated()
        older.terminate()
        older.wait_exit()
        wait_until(lambda: home.call("SET", "key", "new"), "a write that one replica misses", LIMIT_S)
        wait_until(lambda: newer.replication()["slave_repl_offset"] == home.replication()["master_repl_offset"], "replication")
        newer.terminate()
        newer.wait_exit()
        home.lose()
        older.start()
        wait_until(lambda: older.call("CLUSTER", "NODES").count("fail") == 2, "both servers are missed", LIMIT_S)
        check_refusal(older, PROMOTE, f"may have a newer copy on {address_text(newer)}")
        newer.start()
        move(older, *PROMOTE)
        equal(wait_until(lambda: newer.call("GET", "key"), "the newer copy is served", LIMIT_S), "new", "the key")


@pytest.mark.parametrize("is_mutual", [False, True], ids=["one side forgets", "both sides forget"])
def test_a_server_that_was_added_to_a_forgotten_region_does_not_bring_its_promotion_back(is_mutual):
    with TwoRegions(1, 2, {"appendonly": "yes", "appendfsync": "always"}) as cluster:
        home, promoted, added = cluster
        for server in (home, promoted):
            server.start()
        home.call("CLUSTER", "ADDSLOTSRANGE", 0, SLOTS - 1)
        nodes = {server: server.id() for server in (home, promoted)}

        def add_replica(server, primary):
            server.call("CLUSTER", "MEET", *primary.address)
            wait_until(lambda: server.call("CLUSTER", "REPLICATE", nodes[primary]), "REPLICATE is accepted", LIMIT_S)
            wait_until(lambda: follows(server, primary) and server.call("DBSIZE") == 1, f"{server} has a copy", LIMIT_S)

        wait_until(lambda: home.call("SET", "key", "first"), "a write")
        add_replica(promoted, home)
        home.lose()
        move(promoted, *PROMOTE)
        wait_until(lambda: promoted.call("SET", "key", "west"), "a write in west", LIMIT_S)
        if is_mutual:
            wait_until(lambda: promoted.call("CLUSTER", "FORGET", nodes[home]), "east is forgotten", LIMIT_S)
        added.config["swim.seeds"] = address_text(home)
        add_replica(added.start(), promoted)
        for server in cluster.west:
            server.lose()
        home.start()
        wait_until(lambda: home.call("CLUSTER", "FORGET", nodes[promoted]), "west is forgotten", LIMIT_S)
        wait_until(lambda: home.call("SET", "key", "east"), "a write in east", LIMIT_S)
        added.start()
        wait_until(lambda: "is ignored, because it has joined through" in home.log(), "the added server is refused", LIMIT_S)
        if not is_mutual:
            wait_until(lambda: "has forgotten this node" in added.log(), "the added server learns of it", LIMIT_S)
        equal(home.call("GET", "key"), "east", "the key")
        equal(list(home.nodes()), [nodes[home]], "the members of east")


def test_the_status_says_how_to_keep_the_writes_of_a_region_when_a_third_one_brings_a_promotion():
    with TwoRegions(1, 2, {"appendonly": "yes", "appendfsync": "always"}) as cluster:
        home, promoted, third = cluster
        third.config["swim.region"] = "north"
        cluster.assemble().wait_homes(cluster.east)
        wait_until(lambda: home.call("SET", "key", "first"), "a write")
        cluster.wait_replicated()
        nodes = [promoted.id(), third.id()]
        home.lose()
        move(promoted, *PROMOTE)
        wait_until(lambda: follows(third, promoted), "north follows west", LIMIT_S)
        promoted.lose()
        cluster.cut()
        home.start()
        wait_until(lambda: home.call("SET", "key", "east"), "a write in east", LIMIT_S)
        cluster.restore()
        wait_for_status(home, "DOWN", "To keep those writes and discard the data of the new shards instead")
        check_refusal(third, ("PROMOTE", "FROM", "west"), f"has replaced the shard of {address_text(home)}")
        third.lose()
        for node in nodes:
            wait_until(lambda: ask_patiently(home, "CLUSTER", "FORGET", node) == "OK", "FORGET is accepted", LIMIT_S)
        wait_for_status(home, f"{home.port} CLUSTER FAILOVER TAKEOVER")
        home.call("CLUSTER", "FAILOVER", "TAKEOVER")
        equal(wait_until(lambda: home.call("GET", "key"), "east serves again", LIMIT_S), "east", "the key")


def test_the_old_ids_of_a_region_that_is_rebuilt_at_its_addresses_are_forgotten():
    with TwoRegions(2, 1).form(shards=1) as cluster:
        wait_until(lambda: cluster.west[0].call("CLUSTER", "NODES").count("slave") == 2, "the cluster forms", LIMIT_S)
        move(cluster.east[0], "SWITCHOVER")
        cluster.wait_homes(cluster.east)
        promoted = cluster.west[0]
        for server in cluster.east:
            server.lose()
        move(promoted, *PROMOTE, "FORCE")
        wait_until(lambda: promoted.call("SET", "key", "west"), "a write in west", LIMIT_S)
        start_with_empty_folders(cluster.east)
        wait_until(lambda: set(promoted.nodes()) == {server.id() for server in cluster}, "only new ids are left", 2 * LIMIT_S)


def test_the_status_names_a_second_cluster_that_a_rebuilt_majority_has_formed():
    with TwoRegions(2, 1).form(shards=1) as cluster:
        survivor = cluster.west[0]
        wait_until(lambda: survivor.call("CLUSTER", "NODES").count("slave") == 2, "the cluster forms", LIMIT_S)
        move(cluster.east[0], "SWITCHOVER")
        cluster.wait_homes(cluster.east)
        cluster.cut()
        move(survivor, *PROMOTE, "FORCE")
        wait_until(lambda: survivor.call("SET", "key", "west"), "a write in west", LIMIT_S)
        start_with_empty_folders(cluster.east)
        wait_until(lambda: any(server.ask("SET", "key", "east") == "OK" for server in cluster.east), "east serves", LIMIT_S)
        cluster.restore()
        for server in cluster:
            wait_for_status(server, "belongs to a second cluster")
        start_with_empty_folders(cluster.east)
        wait_until(lambda: survivor.replication()["connected_slaves"] == "2", "east has joined", 2 * LIMIT_S)
        wait_until(lambda: "second cluster" not in ask_patiently(survivor, "SWIM.STATUS"), "the warning ends", LIMIT_S)
        equal(survivor.call("GET", "key"), "west", "the key")


@pytest.mark.also_on("8.0")
def test_a_remote_copy_survives_a_new_cluster_at_the_address_of_its_primary():
    with TwoRegions(1, 1).assemble() as cluster:
        home, remote = cluster
        cluster.wait_homes(cluster.east)
        wait_until(lambda: home.call("SET", "key", "value"), "a write")
        cluster.wait_replicated()
        home.lose()
        wait_until(lambda: any("fail" in flag for node in remote.nodes().values() for flag in node.flags), "a suspicion", LIMIT_S)
        start_with_empty_folders(cluster.east)
        wait_until(lambda: home.call("CLUSTER", "ADDSLOTSRANGE", 0, SLOTS - 1), "a new cluster is created")
        wait_until(lambda: home.call("SET", "key", "stranger"), "the new cluster serves")
        wait_until(lambda: "not syncing with" in remote.log(), "the replica refuses the stranger", LIMIT_S)
        move(remote, *PROMOTE)
        equal(wait_until(lambda: remote.call("GET", "key"), "west serves", LIMIT_S), "value", "the key")


def test_the_status_does_not_call_a_promoted_server_unused():
    with TwoRegions(2, 1).form_set() as data_set:
        promoted = data_set.west[0]
        data_set.wait_homes(data_set.east)
        wait_until(lambda: data_set.east.primary().call("SET", "key", "east"), "a write")
        wait_until(lambda: promoted.call("GET", "key"), "the write is replicated")
        for server in data_set.east:
            server.lose()
        wait_for_status(promoted, "PROMOTE FROM east")
        move(promoted, *PROMOTE)
        statuses = []

        def serves():
            statuses.append(str(ask_patiently(promoted, "SWIM.STATUS")))
            return promoted.ask("SET", "key", "west") == "OK"

        wait_until(serves, "west serves", LIMIT_S)
        equal([status for status in statuses if "serves nothing" in status], [], "the statuses that advise emptying it")


def test_the_later_of_two_promotions_wins_every_shard():
    with TwoRegions(4, 2) as cluster:
        homes, north, west = cluster.east[:2], cluster.east[2:], cluster.west
        for server in north:
            server.config["swim.region"] = "north"
        cluster.assemble(*zip(homes, north, west))
        tags = [tag_of(0), tag_of(SLOTS - 1)]
        for home, tag in zip(homes, tags):
            wait_until(lambda: home.call("SET", tag, "east"), "a write", LIMIT_S)
        cluster.wait_replicated()
        cluster.cut()
        for home in homes:
            home.lose()
        for name, region in (("west", west), ("north", north)):
            move(region[0], *PROMOTE, "FORCE")
            for server, tag in zip(region, tags):
                wait_until(lambda: server.call("SET", tag, name), f"a write in {name}", LIMIT_S)
        for server in north:
            server.call("CONFIG", "SET", "repl-diskless-sync-delay", 1000)
        cluster.restore()
        for winner, loser in zip(north, west):
            wait_until(lambda: loser.call("CLUSTER", "MYSHARDID") == winner.call("CLUSTER", "MYSHARDID"), "west joins", LIMIT_S)
            equal(loser.call("DBSIZE"), 1, "the number of keys in west before its first sync")
        for winner, loser, tag in zip(north, west, tags):
            winner.call("CONFIG", "SET", "repl-diskless-sync-delay", 0)
            wait_until(lambda: follows(loser, winner), "west follows north", LIMIT_S)
            equal(winner.call("GET", tag), "north", "the key")
        wait_for_status(north[0], "last dropped")


def test_a_region_that_may_have_missed_a_promotion_is_warned():
    with TwoRegions(2, 2) as cluster:
        east, west = cluster.east, cluster.west
        cluster.assemble([east[0], west[0]], [west[1], east[1]]).wait_homes(east, west)
        cluster.cut()
        check("If you had promoted region west" in move(east[0], "PROMOTE", "FROM", "west"), "PROMOTE gives no warning")
        wait_until(lambda: len(east.primaries()) == 2, "the promotion is complete", LIMIT_S)
        check("the failback has not happened" in move(east[0], "SWITCHOVER"), "SWITCHOVER gives no warning")


def test_the_status_names_a_returned_server_that_is_unused_because_of_its_keys():
    with TwoRegions(1, 1).form(shards=1) as cluster:
        home, promoted = cluster
        wait_until(lambda: "slave" in promoted.call("CLUSTER", "NODES"), "the cluster forms", LIMIT_S)
        move(home, "SWITCHOVER")
        cluster.wait_homes(cluster.east)
        wait_until(lambda: home.call("SET", "key", "east"), "a write")
        cluster.wait_replicated()
        node = home.id()
        home.save()
        home.lose()
        move(promoted, *PROMOTE)
        wait_until(lambda: promoted.call("SET", "key", "west"), "a write in west", LIMIT_S)
        wait_until(lambda: promoted.call("CLUSTER", "FORGET", node), "east is forgotten", LIMIT_S)
        home.start()
        wait_for_status(home, "start it with an empty folder")


def test_each_shard_gets_a_copy_in_a_region_that_had_moved_its_slots_while_it_was_cut_off():
    with TwoRegions(2, 2) as cluster:
        (first, second), west = cluster.east, cluster.west
        cluster.assemble([first, west[0]], [second, west[1]]).wait_homes(cluster.east, cluster.east)
        cluster.cut()
        move(west[0], *PROMOTE)
        migration = ("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, SLOTS // 2 - 1, "NODE", second.id())
        wait_until(lambda: first.call(*migration), "the slots begin to move", LIMIT_S)
        wait_until(lambda: first.call("CLUSTER", "REPLICATE", second.id()), "the emptied shard is dissolved", LIMIT_S)
        cluster.restore()
        wait_until(lambda: all(primary.replication()["connected_slaves"] == "1" for primary in west), "two copies", 2 * LIMIT_S)
        move(first, "SWITCHOVER")
        cluster.wait_homes(cluster.east, cluster.east)


if __name__ == "__main__":
    main()
