#!/usr/bin/python3
"""What docs/regions.md promises, in two regions that are 80 ms apart. bench/regions.py measures the times."""
import contextlib
import os
import re
import subprocess
import time

import pytest

from backups import TOOL
from expect import check_error
from harness import Cluster, check, equal, load_keys, main, missing_keys, settles, wait_until
from numbered_writes import AgeReader, NumberedWriter
from region_commands import PROMOTE, check_refusal, move, stop_replicating, wait_for_status
from resp import SLOTS, Client, tag_of
from sets import DataSet
from test_follow import follows
from test_migrate_slots import migrations
from test_scale import check_served, scale
from two_regions import CONFIRMED, LIMIT_S, ROUND_TRIP_MS, TwoRegions, address_text, ask_patiently, info, report

pytestmark = [pytest.mark.namespaces, pytest.mark.module_only("native cluster mode has no regions")]

BOUND_MS = 1000
BOUNDED = {"swim.replica-max-age-ms": BOUND_MS}
SLOW_MOVES = {"swim.migration-bytes-per-second": 1000}


@pytest.fixture(params=["cluster", "set"])
def cluster_or_set(request):
    """It has one shard, with a primary and a replica in east, and a remote replica in west."""
    with TwoRegions(2, 1) as cluster:
        cluster.form_set() if request.param == "set" else cluster.assemble()
        cluster.wait_homes(cluster.east)
        yield cluster


def test_a_cluster_forms_across_regions_and_both_write_through_a_partition():
    with TwoRegions(4, 4, CONFIRMED | BOUNDED).form(shards=2) as cluster:
        east, west = cluster.east, cluster.west
        cluster.wait_homes(east, west)
        remote = {}
        for primary, replicas, _ in cluster.shards():
            remote[primary.config["swim.region"]] = away = [one for one in replicas if one.host != primary.host]
            equal((len(replicas), len(away)), (3, 2), f"all replicas and remote replicas of {primary}")
        rpo_ms = wait_until(lambda: report(west[0])["rpo_ms"], "the RPO is known")
        check(rpo_ms >= ROUND_TRIP_MS, f"an RPO of {rpo_ms} ms is less than a round trip")
        wait_until(lambda: report(west[0])["warnings"] == [], "there are no warnings")

        writers = [NumberedWriter(home, cluster.hash_tag(home), home) for home in (east, west)]
        readers = [AgeReader(remote["east"][0], writers[0], west), AgeReader(remote["west"][0], writers[1], east)]
        with writers[0], writers[1], readers[0], readers[1]:
            for reader in readers:
                reader.wait_for_answers()
            cluster.cut()
            cluster.wait_partition_noticed()
            for writer, reader in zip(writers, readers):
                reader.wait_for_refusals()
                writer.wait_for_writes()
            wait_for_status(west[0], "SWIM.REGION PROMOTE FROM east")
            cluster.restore()
            for reader in readers:
                reader.wait_for_answers()
        cluster.wait_homes(east, west)
        for home, writer, reader in zip((east, west), writers, readers):
            equal(writer.first_missing(home.primary()), None, f"the first lost write in {home.name}")
            check(reader.oldest_ms < BOUND_MS, f"an answer was {reader.oldest_ms} ms old")


def test_votes_confirmations_and_failovers_stay_at_home():
    with TwoRegions(3, 2, CONFIRMED | BOUNDED).assemble() as cluster:
        east, west = cluster.east, cluster.west
        cluster.wait_homes(east)
        wait_until(lambda: info(east.primary())["swim_in_sync_replicas"] == "2", "only the replicas at home confirm")
        equal([info(west[0])[name] for name in ("swim_region", "swim_home_region")], ["west", "east"], "CLUSTER INFO")
        for wanted in 3, 2 ** 40:
            counted = east.primary().connect(LIMIT_S).pipeline([("SET", "other", 1), ("WAIT", wanted, 300)])[-1]
            check(counted <= 2, f"WAIT {wanted} counts {counted} replicas, but only two are at home")
        with NumberedWriter(east, "key", east) as writer, AgeReader(west[0], writer, west) as reader:
            writer.wait_for_writes()
            (victim := east.primary()).kill()
            writer.wait_for_writes()
            victim.start()
            cluster.wait_homes(east)

            cluster.cut()  # From here on, no vote or confirmation can come from west.
            east.primary().lose()
            writer.wait_for_writes()
            cluster.restore()
            reader.wait_for_answers()
        check(reader.oldest_ms < BOUND_MS, f"an answer was {reader.oldest_ms} ms old")
        primary = east.primary()
        equal(writer.first_missing(primary), None, "the first lost write")
        for server in west:
            check("promoted:" not in server.log(), f"{server} has taken over")
            wait_until(lambda: server.call("ROLE")[2:4] == [primary.port, "connected"], f"{server} follows", LIMIT_S)
        east.replica().kill()
        wait_until(lambda: str(east.primary().ask("SET", "other", 1)).startswith("NOREPLICAS"), "remote replicas do not count")


def test_a_switchover_there_and_back_needs_no_full_sync_and_loses_nothing():
    # Writes are not confirmed here, so the lease is long enough to rule out an unplanned failover.
    with TwoRegions(3, 3, BOUNDED | {"swim.lease-ttl-ms": 5000}).assemble() as cluster:
        east, west = cluster.east, cluster.west
        cluster.wait_homes(east)
        full_syncs = cluster.full_syncs()
        check_refusal(west[0], ("SWITCHOVER", "FROM", "north"), "there is no region north; the regions are east, west")
        with NumberedWriter(cluster, "key", east) as writer, AgeReader(west[1], writer, west) as reader:
            # PROMOTE is a switchover too as long as the primary answers.
            for home, words in ((west, ("switchover", "from", "EAST")), (east, ("SWITCHOVER",)), (west, PROMOTE)):
                writer.wait_for_writes()
                reply = move(home[0], *words)
                check("may be lost" not in reply, reply)
                cluster.wait_homes(home)
                equal(move(home[1], *words).splitlines()[0], f"No shard is left to move to {home.name}.", "the repeated command")
                reader.wait_for_answers()
            writer.wait_for_writes()
        equal(writer.first_missing(west.primary()), None, "the first lost write")
        equal(cluster.full_syncs(), full_syncs, "the number of full syncs")
        check(reader.oldest_ms < BOUND_MS, f"an answer was {reader.oldest_ms} ms old")


def test_the_new_home_confirms_writes_without_the_former_one():
    with TwoRegions(3, 3, CONFIRMED).assemble() as cluster:
        east, west = cluster.east, cluster.west
        cluster.wait_homes(east)
        with NumberedWriter(cluster, "key") as writer:
            writer.wait_for_writes()
            for server in east:
                server.call("CONFIG", "SET", "masterauth", "wrong")
            move(west[0], "SWITCHOVER")
            writer.wait_for_writes()
            wait_until(lambda: info(west.primary())["swim_automatic_failover"] == "yes", "west has the votes", LIMIT_S)
            west.primary().kill()
            writer.wait_for_writes()
        equal(writer.first_missing(west.primary()), None, "the first lost write")


def test_a_new_home_that_restarts_during_a_switchover_does_not_overwrite_the_former_one():
    with TwoRegions(3, 2, CONFIRMED | {"save": '""'}).assemble() as cluster:
        east, west = cluster.east, cluster.west
        cluster.wait_homes(east)
        for value in ("old", "new"):
            cluster.save()
            wait_until(lambda: east.primary().call("SET", "key", value), "a write")
            cluster.wait_replicated()
        west[0].call("CLUSTER", "FAILOVER")
        wait_until(lambda: west[0].role() == "master", "the successor is promoted", LIMIT_S, every_s=0.002)
        cluster.kill(west)
        west.start()

        def recover():
            """If the kill came before the home had changed, east takes over by itself."""
            if "its newest available copy is in region east" in str(east[0].call("SWIM.STATUS")):
                east[0].call("CLUSTER", "FAILOVER", "FORCE")
            return east.primaries()[0].call("GET", "key")

        equal(wait_until(recover, "east serves", LIMIT_S), "new", "the key")


def test_a_switchover_does_not_count_a_replica_without_a_link():
    with TwoRegions(2, 2, CONFIRMED).assemble() as cluster:
        cluster.wait_homes(cluster.east)
        successor, unlinked = cluster.west
        stop_replicating(unlinked)
        wait_for_status(successor, "NO LINK")
        check_refusal(successor, ["SWITCHOVER"], "too few replicas in west")
        wait_until(lambda: int(unlinked.replication()["master_link_down_since_seconds"]) > 3, "the link stays down")
        check_error(successor.ask("CLUSTER", "FAILOVER"), "ERR the shard would refuse writes", "the move of a single shard")


@pytest.mark.parametrize("policy, problem", [("allkeys-lru", "would lose keys"), ("noeviction", "would refuse writes")])
def test_a_switchover_to_smaller_servers_is_refused(policy, problem):
    with TwoRegions(1, 1, {"maxmemory-policy": policy}).assemble() as cluster:
        (primary,), (small,) = cluster.east, cluster.west
        small.call("CONFIG", "SET", "maxmemory", "10mb")
        wait_until(lambda: primary.call("SETRANGE", "key", 20 << 20, "x"), "a write")
        wait_for_status(small, "if region west became its home", problem)
        check_refusal(small, ["SWITCHOVER"], "maxmemory")
        check_error(small.ask("CLUSTER", "FAILOVER"), f"ERR the shard {problem}", "the move of a single shard")
        small.call("CONFIG", "SET", "maxmemory", 0)
        wait_until(lambda: "is complete" in str(ask_patiently(small, "SWIM.REGION", "SWITCHOVER")), "the switchover", LIMIT_S)
        equal(small.call("DBSIZE"), 1, "the number of keys")


def test_a_region_is_removed():
    with TwoRegions(2, 2).form(shards=1) as cluster:
        east, west = cluster.east, cluster.west
        cluster.wait_ok()
        scale(east[0], "--shards", 1)
        keys = load_keys(cluster.addresses, 100)
        move(east[0], "SWITCHOVER")
        for server in cluster:
            cluster.wait_homes(east)
            server.config["swim.replicas"] = 1
            server.terminate()
            server.wait_exit(LIMIT_S)
            server.start()
        cluster.wait_homes(east)
        scale(east[0], "--drain", *map(address_text, west))
        cluster.kill(west)
        settles(lambda: check_served(east, keys, 1))


def test_a_switchover_is_undone_at_once():
    with TwoRegions(3, 3, {"swim.lease-ttl-ms": 5000}).assemble() as cluster:
        cluster.wait_homes(cluster.east)
        for home in (cluster.west, cluster.east) * 2:
            reply = move(home[0], "SWITCHOVER")
            check(f"moves to {home[0].host}" in reply, reply)
            home.primary()


def test_a_switchover_waits_for_one_in_the_other_direction():
    with TwoRegions(2, 1, {"swim.lease-ttl-ms": 5000}).assemble() as cluster:
        cluster.wait_homes(cluster.east)
        cluster.west[0].call("CLUSTER", "FAILOVER")
        reply = move(cluster.east[1], "SWITCHOVER")
        check(f"moves to {cluster.east[0].host}" in reply, reply)
        cluster.wait_homes(cluster.east)


def test_a_switchover_is_refused_before_there_are_shards():
    with TwoRegions(1, 1).start() as cluster:
        check_refusal(cluster.east[0], ["SWITCHOVER"], "slots have no shard yet")


def test_only_a_forced_promotion_deposes_a_busy_primary():
    with TwoRegions(1, 1, {"busy-reply-threshold": 100}).assemble() as cluster:
        primary, remote = cluster
        cluster.wait_homes(cluster.east)
        (client := primary.connect()).send(["EVAL", "while true do end", 0])
        wait_until(lambda: str(primary.ask("PING")).startswith("BUSY"), "the script runs")
        check_refusal(remote, ["SWITCHOVER"], "running one script")
        check_refusal(remote, PROMOTE, "loses the writes of a script")
        equal(remote.role(), "slave", "the role of the remote replica")
        move(remote, *PROMOTE, "FORCE")
        wait_until(lambda: remote.call("SET", "key", "value"), "a write in west", LIMIT_S)
        wait_for_status(remote, f"{address_text(primary)} has been replaced as a primary")
        primary.call("SCRIPT", "KILL")
        cluster.wait_homes(cluster.west)
        client.close()


def test_the_link_is_cut_during_switchovers():
    with TwoRegions(3, 3, CONFIRMED).assemble() as cluster:
        home, other = cluster.east, cluster.west
        cluster.wait_homes(home)
        with NumberedWriter(cluster, "key") as writer:  # It reaches both sides, so two primaries would lose some of its writes.
            for round_trips in (1, 3, 6):
                writer.wait_for_writes()
                wait_until(lambda: other[0].call("CLUSTER", "FAILOVER"), "the switchover of the only shard begins")
                time.sleep(round_trips * ROUND_TRIP_MS / 1000)
                cluster.cut()
                cluster.wait_partition_noticed()
                cluster.restore()
                writer.wait_for_writes()
                move(other[0], "SWITCHOVER")
                cluster.wait_homes(other)
                home, other = other, home
        equal(writer.first_missing(home.primary()), None, "the first lost write")


def test_scaling_keeps_a_copy_of_each_shard_in_each_region():
    with TwoRegions(3, 3, {"swim.rebalance": "yes"}).form(shards=3) as cluster:
        cluster.wait_ok()
        scale(cluster[0], "--shards", 3)
        keys = load_keys(cluster.addresses, 100)
        for shards in (2, 3):
            said = scale(cluster[0], "--shards", shards)
            equal("fewer than three servers will remain in region" in said, shards == 2, "the warning")
            settles(lambda: check_served(cluster, keys, shards))
            copies = [sorted(one.host for one in (primary, *replicas)) for primary, replicas, _ in cluster.shards()]
            equal(copies, [sorted(region[0].host for region in (cluster.east, cluster.west))] * shards, "the copies")
        for server in cluster:
            server.call("CONFIG", "SET", "swim.shards", 1)
        (primary := cluster.east.primary()).terminate()
        primary.wait_exit(LIMIT_S)
        check("Before this server exits, slots" not in primary.log(), "a shutdown has dissolved a shard with a remote replica")


def test_scaling_down_keeps_the_only_shard_of_a_home():
    with TwoRegions(3, 3, {"swim.rebalance": "yes"}).form(shards=3) as cluster:
        cluster.wait_ok()
        scale(cluster[0], "--shards", 3)
        keys = load_keys(cluster.addresses, 100)
        (lone,) = min(cluster.east.primaries(), cluster.west.primaries(), key=len)
        (replica,) = next(replicas for primary, replicas, _ in cluster.shards() if primary is lone)
        scale(cluster[0], "--shards", 2, "--drain", lone.id(), "--drain", replica.id())
        settles(lambda: check_served(cluster, keys, 2))
        equal({primary.host for primary, _, _ in cluster.shards()}, {lone.host, replica.host}, "the homes")


def test_a_small_region_does_not_become_a_home_of_confirmed_writes():
    with TwoRegions(4, 2, CONFIRMED).form(shards=2) as cluster:
        cluster.wait_ok()
        for slot in (0, SLOTS - 1):
            wait_until(lambda: any(one.ask("SET", tag_of(slot), 1) == "OK" for one in cluster), "a confirmed write", LIMIT_S)


def test_scaling_down_keeps_the_shard_whose_home_can_confirm_writes():
    with TwoRegions(3, 3, CONFIRMED | {"swim.replicas": 2, "swim.rebalance": "yes"}) as cluster:
        east, west = cluster.east, cluster.west
        cluster.assemble([*east[:2], west[2]], [*west[:2], east[2]]).wait_homes(east, west)
        keys = settles(lambda: load_keys(cluster.addresses, 100))
        for server in cluster:
            server.call("CONFIG", "SET", "swim.shards", 1)
        # The shard of east loses more servers, but only one server stays in west.
        scale(east[0], "--shards", 1, "--drain", *map(address_text, (east[1], *west[1:])))
        settles(lambda: check_served(cluster, keys, 1))
        equal(east[0].call("DBSIZE"), len(keys), "the keys in east")


def test_the_tool_and_the_status_name_the_home_that_lacks_a_replica():
    with TwoRegions(2, 2, CONFIRMED) as cluster:
        east = cluster.east
        cluster.assemble().wait_homes(east)
        for server in cluster:
            server.call("CONFIG", "SET", "swim.shards", 1)
        said = scale(east[0], "--drain", address_text(east[1]), "--patience", 10, code=2)
        check("too few servers stay in its home region east" in said, said)
        east[1].lose()
        wait_for_status(east[0], "in region east, add a replica")


def start_one_shard(cluster, servers, rebalance="yes"):
    """Its primary is the first server. Servers that start later may form further shards."""
    for server in cluster:
        server.config |= {"swim.seeds": address_text(servers[0]), "swim.rebalance": rebalance, "swim.shards": 1}
        server.config["swim.replicas"] = len(servers) - 1
    cluster.wait_ok([server.start() for server in servers])
    scale(servers[0], "--shards", 1)
    move(servers[0], "SWITCHOVER")
    # The shard may have formed at home with another primary.
    wait_until(lambda: servers[0].role() == "master" or not servers[0].call("CLUSTER", "FAILOVER"), "its failover", LIMIT_S, 1)


def test_a_new_shard_waits_until_it_can_confirm_writes():
    with TwoRegions(4, 3, CONFIRMED) as cluster:
        east, west = cluster.east, cluster.west
        start_one_shard(cluster, [*east[:2], west[0]])
        keys = settles(lambda: load_keys([east[0].address], 100))
        cluster.wait_ok([*cluster.running(), *(server.start() for server in (east[2], *west[1:]))])
        check("2 in a region that is already a home" in scale(east[0], "--shards", 2, "--patience", 20, code=2), "the reason")
        east[3].start()
        wait_until(lambda: info(east[0])["cluster_size"] == "2", "the new shard has slots", 2 * LIMIT_S)
        settles(lambda: check_served(east, keys, 2))


def wait_for_move(region):
    def states():
        return [migration["state"] for server in region for migration in migrations(server)]

    wait_until(lambda: "snapshotting" in states(), f"slots move in {region.name}", 2 * LIMIT_S, 0.2)


def begin_growth(cluster):
    for slot in (0, SLOTS - 1):
        wait_until(lambda: cluster[0].call("SET", tag_of(slot), os.urandom(200_000)), "a write")
    for server in set(cluster) - set(cluster.running()):
        server.start()
    wait_for_move(cluster.east)


def test_a_new_shard_forms_again_after_a_switchover():
    with TwoRegions(2, 2, SLOW_MOVES) as cluster:
        start_one_shard(cluster, [cluster.east[0], cluster.west[0]])
        begin_growth(cluster)
        move(cluster.west[0], "SWITCHOVER")
        wait_for_move(cluster.west)


def test_the_replica_of_a_new_shard_is_reused_after_a_promotion():
    with TwoRegions(2, 2, SLOW_MOVES) as cluster:
        east, west = cluster.east, cluster.west
        start_one_shard(cluster, [east[0], west[0]])
        keys = load_keys([east[0].address], 5000)
        cluster.wait_ok([*cluster.running(), east[1].start(), west[1].start()])
        wait_until(lambda: "db0" in west[1].call("INFO", "keyspace"), "the new shard has some keys", 2 * LIMIT_S)
        cluster.kill(east)
        move(west[0], *PROMOTE)
        wait_until(lambda: follows(west[1], west[0]), "the promoted shard has a replica", 2 * LIMIT_S)
        east.start()
        wait_until(lambda: follows(east[0], west[0]), "the former primary is a replica", 2 * LIMIT_S)
        settles(lambda: equal(missing_keys([west[0].address], keys), [], "the lost keys"))


def test_slots_leave_only_when_the_remote_replica_of_the_target_has_them():
    with TwoRegions(4, 2, SLOW_MOVES) as cluster:
        east, west = cluster.east, cluster.west
        start_one_shard(cluster, [*east[:2], west[0]])
        begin_growth(cluster)
        west[1].stop()
        east[0].call("CONFIG", "SET", "swim.migration-bytes-per-second", 0)
        east[0].runs_longer_than(15, "the target would have given up on its replica")
        equal(west[0].call("DBSIZE"), 2, "the keys in west")
        west[1].cont()
        wait_until(lambda: [server.call("DBSIZE") for server in west] == [1, 1], "a key has moved", 2 * LIMIT_S)


def test_a_new_shard_waits_for_its_remote_replica():
    with TwoRegions(3, 2) as cluster:
        east, west = cluster.east, cluster.west
        start_one_shard(cluster, [east[0], west[0]])
        for server in east[1:]:
            server.start()
        wait_until(lambda: east.replica().replication()["master_link_status"] == "up", "the new shard has a replica", LIMIT_S)
        east[0].runs_longer_than(8, "it has had the time to give slots")
        equal(info(east[0])["cluster_size"], "1", "the shards with slots")
        west[1].start()
        wait_until(lambda: info(east[0])["cluster_size"] == "2", "the new shard has slots", 2 * LIMIT_S)


def test_a_remote_copy_does_not_let_a_rollout_stop_the_last_one_at_home():
    with TwoRegions(2, 1).assemble() as cluster:
        cluster.wait_homes(cluster.east)
        primary, replica, remote = cluster
        for server, name in ((replica, "db-0"), (primary, "db-1")):
            server.call("CONFIG", "SET", "cluster-announce-hostname", name)
            wait_until(lambda: name in primary.call("SWIM.STATUS", "JSON"), "the name is known")
        replica.lose()
        wait_until(lambda: "in its home region" in str(remote.ask("SWIM.READY", "STRICT")), "the rollout waits", LIMIT_S)
        command = [TOOL, "check-rollout", address_text(primary)]
        wait_until(lambda: b"db-1 has the only copy" in subprocess.run(command, capture_output=True).stdout, "the tool objects")


@pytest.mark.parametrize("is_frozen", [False, True], ids=["running", "frozen"])
def test_a_home_that_restarts_with_older_data_waits(is_frozen):
    with TwoRegions(2, 1).assemble() as cluster:
        east, (remote,) = cluster.east, cluster.west
        cluster.wait_homes(east)
        for value in ("old", "new"):
            cluster.save()
            wait_until(lambda: east.primary().call("SET", "key", value), "a write")
            cluster.wait_replicated()
        cluster.kill(east)
        if is_frozen:
            remote.stop()
        east.start()
        restarted = time.monotonic()
        if is_frozen:
            time.sleep(2.5)  # This is long enough for the home to declare it failed.
            remote.cont()
        wait_for_status(east[0], "its newest available copy is in region west", f"{remote.port} CLUSTER FAILOVER FORCE")
        for server in east:
            check_error(server.ask("GET", "key"), ("CLUSTERDOWN", "MOVED"), f"a read at {server}")
        check("has no primary that serves" in move(east[0], "SWITCHOVER"), "the reply does not mention the outage")
        waited_ms = (time.monotonic() - restarted) * 1000
        remote.call("CLUSTER", "FAILOVER", "FORCE")
        cluster.wait_homes(cluster.west)
        failover = report(remote, "SWIM.STATUS")["shards"][0]["last_failover"]
        check(is_frozen or failover["outage_ms"] >= waited_ms, f"the shard was down for {waited_ms} ms, not as in {failover}")
        move(east[0], "SWITCHOVER")
        equal(wait_until(lambda: east.primary().call("GET", "key"), "east serves"), "new", "the value")


def test_the_status_prefers_the_newest_copy_at_home_to_an_older_remote_one():
    with TwoRegions(2, 2).assemble() as cluster:
        east, (remote, _) = cluster.east, cluster.west
        cluster.wait_homes(east)
        primary = east.primary()
        (replica,) = (server for server in east if server is not primary)
        for value, server in enumerate((primary, remote, replica)):
            wait_until(lambda: primary.call("SET", "key", value), "a write")
            cluster.wait_replicated()
            server.save()
        cluster.kill(cluster)
        for server in primary, remote, replica:
            server.start()
        wait_for_status(primary, "cannot be reached and may be newer", f"{replica.port} CLUSTER FAILOVER FORCE")
        wait_until(lambda: replica.call("CLUSTER", "FAILOVER", "FORCE"), "the failover is accepted")
        equal(wait_until(lambda: replica.call("GET", "key"), "east serves", LIMIT_S), "2", "the value")


def restart_home_behind_a_cut_link(cluster, files):
    """Only the remote replica has the value "new". Returns once a server at home says that it waits for that replica."""
    east = cluster.east
    cluster.wait_homes(east)
    wait_until(lambda: east.primary().call("SET", "key", "old"), "a write")
    cluster.wait_replicated()
    cluster.save()
    primary = east.primary()
    primary.call("SET", "key", "new")
    cluster.wait_replicated()
    cluster.cut()
    cluster.kill(east)
    for server in east:
        if files == "none" or (files == "replica" and server is primary):
            (server.folder / "dump.rdb").unlink()
    east.start()
    wait_until(lambda: any("waits for remote replicas" in server.log() for server in east), "the timeout has passed", LIMIT_S)
    wait_for_status(east[0], "its copy in region west cannot be reached and may be newer", "CLUSTER FAILOVER FORCE")
    for server in east:
        check_error(server.ask("SET", "key", "other"), ("CLUSTERDOWN", "MOVED", "MASTERDOWN", "READONLY"), f"a write at {server}")


@pytest.mark.parametrize("files", ["none", "replica", "all"])
def test_a_home_that_restarts_with_snapshots_waits_for_the_link(files):
    with TwoRegions(3, 1).assemble() as cluster:
        restart_home_behind_a_cut_link(cluster, files)
        (remote,) = cluster.west
        cluster.restore()
        wait_for_status(cluster.east[0], "its newest available copy is in region west")
        remote.call("CLUSTER", "FAILOVER", "FORCE")
        equal(wait_until(lambda: remote.call("GET", "key"), "west serves", LIMIT_S), "new", "the value")


@pytest.mark.parametrize("files", ["none", "replica", "all"])
def test_the_advised_command_ends_the_wait_for_the_link(files):
    with TwoRegions(3, 1).assemble() as cluster:
        restart_home_behind_a_cut_link(cluster, files)
        port = re.search(r"(\d+) CLUSTER FAILOVER FORCE", str(ask_patiently(cluster.east[0], "SWIM.STATUS")))[1]
        (chosen,) = (server for server in cluster.east if server.port == int(port))
        chosen.call("CLUSTER", "FAILOVER", "FORCE")
        wait_until(lambda: chosen.call("SET", "other", "value"), "east serves", LIMIT_S)
        equal(chosen.call("GET", "key"), None if files == "none" else "old", "the value")


def test_a_home_with_append_only_files_resumes_without_the_link():
    with TwoRegions(3, 1, {"appendonly": "yes"}).assemble() as cluster:
        east = cluster.east
        cluster.wait_homes(east)
        wait_until(lambda: east.primary().call("SET", "key", "value"), "a write")
        cluster.wait_replicated()
        cluster.cut()
        cluster.kill(east)
        east.start()
        equal(wait_until(lambda: east.primary().call("GET", "key"), "east serves", LIMIT_S), "value", "the key")


def test_an_idle_home_resumes_although_the_remote_replica_has_received_pings():
    with TwoRegions(2, 1, {"appendonly": "yes", "appendfsync": "always", "repl-ping-replica-period": 1}).assemble() as cluster:
        east, (remote,) = cluster.east, cluster.west
        cluster.wait_homes(east)
        wait_until(lambda: east.primary().call("SET", "key", "value"), "a write")
        for _ in range(2):  # After the first round, a failover has begun a history that has only pings.
            offset = int(east.primary().replication()["master_repl_offset"])
            wait_until(lambda: int(remote.replication()["master_repl_offset"]) > offset, "a ping")
            if east[0].role() == "master":
                east[1].call("CLUSTER", "FAILOVER")
                wait_until(lambda: follows(remote, east[1]), "the failover", LIMIT_S)
        cluster.kill(east)
        east.start()
        equal(wait_until(lambda: east.primary().call("GET", "key"), "east serves", LIMIT_S), "value", "the key")


def test_the_status_in_a_transaction_names_the_missing_replica_at_home():
    with TwoRegions(1, 1).assemble() as cluster:
        def advises_replica():
            with contextlib.closing(cluster.east[0].connect(LIMIT_S)) as client:
                return "its home region east lacks" in str(client.pipeline([("MULTI",), ("SWIM.STATUS",), ("EXEC",)])[-1])

        wait_until(advises_replica, "the advice", LIMIT_S)


@pytest.mark.also_on("8.0")
def test_a_script_gets_the_status_and_learns_why_it_cannot_ask_for_regions(cluster_or_set):
    primary, script = cluster_or_set.east.primary(), "return redis.call('CLUSTER', ARGV[1])"
    check("(region west)" in str(primary.call("EVAL", script, 0, "STATUS")), "the status lacks the remote replica")
    reply = primary.ask("EVAL", script, 0, "REGION")
    check("which a script cannot" in str(reply), reply)


def test_a_server_of_another_shard_knows_the_remedy_after_a_switchover_and_a_power_loss():
    with TwoRegions(2, 1, {"save": '""'}) as cluster:
        former, observer, successor = cluster
        cluster.assemble([former, successor], [observer]).wait_homes(cluster.east, cluster.east)
        wait_until(lambda: former.call("SET", tag_of(0), "value"), "a write")
        former.save()
        successor.call("CLUSTER", "FAILOVER")
        cluster.wait_homes(cluster.east, cluster.west)
        cluster.kill(cluster.servers)
        cluster.start()
        wait_for_status(observer, "its newest available copy is in region east", f"{former.port} CLUSTER FAILOVER FORCE")


def test_an_old_file_neither_substitutes_nor_undoes_a_deletion():
    with TwoRegions(3, 1, {"save": '""'}).assemble() as cluster:
        east, (remote,) = cluster.east, cluster.west
        cluster.wait_homes(east)
        for command in (("SET", "key", "value"), ("DEL", "key")):
            cluster.save()
            wait_until(lambda: east.primary().call(*command), "a write")
            cluster.wait_replicated()
        primary = east.primary()
        cluster.kill(east)
        primary.config["swim.serve-without-majority"] = "yes"
        primary.start().runs_longer_than(14, "it has had the time to become a substitute")
        for server in set(east) - {primary}:
            server.start()
        wait_until(lambda: "another region has newer data" in primary.log(), "the primary stays down", LIMIT_S)
        equal(remote.call("DBSIZE"), 0, "the keys of the remote replica")


def test_a_mistyped_region_does_not_move_the_home():
    with TwoRegions(3, 1, CONFIRMED).assemble() as cluster:
        cluster.wait_homes(cluster.east)
        check_refusal(cluster.west[0], ["SWITCHOVER"], "too few replicas in west for swim.min-sync-replicas")
        wait_until(lambda: cluster.east.primary().call("SET", "key", "value"), "a write")
        (primary := cluster.east.primary()).lose()
        primary.config["swim.region"] = "eats"
        primary.start()
        wait_until(lambda: cluster.east.primary().call("GET", "key") == "value", "a replica at home takes over", LIMIT_S)


def test_bad_input_is_refused():
    (server,) = cluster = Cluster(1).start()
    cluster.create_small([server], [])
    check_error(server.ask("SWIM.REGION"), "ERR this server has no region")
    for name in ("two words", "a,b", "x" * 33, "süd", "line\nbreak"):
        check_error(server.ask("CONFIG", "SET", "swim.region", name), "ERR", f"the region {name!r}")
    server.call("CONFIG", "SET", "swim.region", "East")
    wait_until(lambda: report(server)["shards"][0]["home"] == "east", "the shard has a home")
    malformed = ["", "NOW", "JSON JSON", "PROMOTE", "PROMOTE FORCE", "PROMOTE FROM", "PROMOTE FROM ", "PROMOTE FROM a\r\nb"]
    malformed += ["PROMOTE FROM west FORCE FORCE", "SWITCHOVER west", "SWITCHOVER FORCE", "SWITCHOVER FROM " + "x" * 10_000]
    for words in malformed:
        check_error(server.ask("SWIM.REGION", *words.split(" ")), "ERR syntax error", repr(words[:40]))
    check_refusal(server, PROMOTE, "this server is in region east")
    check_refusal(server, ("PROMOTE", "FROM", "west", "FORCE"), "there is no region west")
    result = server.connect().pipeline([("MULTI",), ("SWIM.REGION", "SWITCHOVER"), ("EXEC",)])[-1]
    check_error(result[0] if isinstance(result, list) else result, ("ERR", "EXECABORT"), "in a transaction")
    check_error(server.ask("EVAL", "return redis.call('SWIM.REGION', 'SWITCHOVER')", 0), "ERR", "in a script")
    server.call("ACL", "SETUSER", "application", "on", "nopass", "~*", "+@all", "-@admin")
    replies = server.connect().pipeline([("AUTH", "application", "any"), ("SWIM.REGION", "SWITCHOVER")])
    check_error(replies[-1], "ERR unknown subcommand", "the command is hidden from a user without @admin")


def test_the_only_remote_replica_with_a_link_does_not_move_to_another_shard():
    with TwoRegions(2, 2) as cluster:
        (donor, other), west = cluster.east, cluster.west
        for server in west:
            server.config["cluster-allow-replica-migration"] = "no"
        cluster.assemble([donor, *west], [other])
        broken, current = sorted(west, key=lambda server: server.id())  # The plan chooses the higher id.
        wait_until(lambda: all(follows(server, donor) for server in west), "both replicas are in sync", LIMIT_S)
        stop_replicating(broken)
        time.sleep(4)  # A replica reports that it has no link after two leases.
        current.call("CONFIG", "SET", "cluster-allow-replica-migration", "yes")
        time.sleep(20)  # A spare replica moves after 15 s.
        check(follows(current, donor), "the only current copy has moved")
        broken.call("CONFIG", "SET", "masterauth", "")
        wait_until(lambda: follows(current, other), "the replica moves once it is spare", LIMIT_S)


def test_a_remote_arbiter_that_is_cut_off_names_no_primary():
    with TwoRegions(2, 3) as cluster:
        data_set = DataSet(4, arbiters=1, sentinels=True, of=cluster.servers)
        cluster.start()
        wait_until(lambda: len(cluster.east.primaries() + cluster.west.primaries()) <= 2, "the set has formed", LIMIT_S)
        move(cluster.east[0], "SWITCHOVER")

        def named_host():
            with contextlib.closing(Client(cluster.west.place.address, data_set.arbiters[0].sentinel_port)) as client:
                reply = client.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
            return reply[0] if isinstance(reply, list) else None

        cluster.wait_homes(cluster.east)  # The reply may say only that the switchover has begun.
        wait_until(lambda: named_host() == cluster.east.place.address, "the arbiter names the primary")
        check("has keys in slots" not in ask_patiently(cluster.east[0], "SWIM.STATUS"), "the arbiter is said to have keys")
        cluster.cut()
        wait_until(lambda: named_host() is None, "the arbiter names no primary", LIMIT_S)


def test_draining_keeps_the_last_copy_of_a_region_while_its_replacement_is_down():
    with TwoRegions(3, 2).form_set() as data_set:
        data_set.wait_homes(data_set.east)
        primary, (draining, replacement) = data_set.east.primary(), data_set.west
        wait_until(lambda: primary.call("SET", "key", "value"), "a write")
        wait_until(lambda: draining.call("GET", "key"), "the write is replicated")
        replacement.lose()
        draining.call("CONFIG", "SET", "swim.drain", "yes")
        time.sleep(12)  # A server that may leave does so after 5 s.
        equal(draining.call("DBSIZE"), 1, "the number of keys in west")
        status = primary.call("SWIM.STATUS", "JSON")
        check("does not finish draining until the data set has another copy in region west" in status, status)
        replacement.start()
        wait_until(lambda: "so this server leaves it" in draining.log(), "the drained server leaves", LIMIT_S)
        equal(replacement.call("GET", "key"), "value", "the key")


def test_the_status_says_why_a_server_in_the_home_of_a_set_does_not_drain():
    with TwoRegions(2, 1).form_set() as data_set:
        data_set.wait_homes(data_set.east)
        primary = data_set.east.primary()
        primary.call("CONFIG", "SET", "swim.drain", "yes")
        reason = "does not finish draining until the data set has 2 other copies in its home region east"
        wait_until(lambda: reason in ask_patiently(primary, "SWIM.STATUS", "JSON"), "the status gives the reason", LIMIT_S)


def test_a_free_server_replaces_the_replica_at_home_although_a_remote_one_counts():
    with TwoRegions(3, 1) as cluster:
        (primary, drained, free), (remote,) = cluster.east, cluster.west
        start_one_shard(cluster, [primary, drained], rebalance="no")
        remote.start()
        wait_until(lambda: follows(remote, primary), "the shard gets a copy in west", LIMIT_S)
        free.start()
        wait_until(lambda: free.id() in primary.nodes(), "the free server joins the cluster", LIMIT_S)
        scale(primary, "--drain", address_text(drained))
        check(follows(free, primary), "the free server has not replaced the drained one")
        said = scale(primary, "--drain", address_text(free))
        check("will have no replica in its home region east" in said, said)


@pytest.mark.also_on("8.0")
def test_wait_in_a_transaction_or_script_does_not_count_a_remote_replica(cluster_or_set):
    primary = cluster_or_set.east.primary()
    cluster_or_set.east.replica().lose()
    wait_until(lambda: primary.replication()["connected_slaves"] == "1", "only the remote replica is left")
    with contextlib.closing(primary.connect(LIMIT_S)) as client:
        equal(client.call("EVAL", "return redis.call('WAIT', 1, 0)", 0), 0, "WAIT in a script")
        equal(client.call("EVAL", "return redis.call('WAIT', 1, '9999999999')", 0), 0, "WAIT with a huge timeout")
        client.call("MULTI")
        client.call("WAIT", 1, 0)
        equal(client.call("EXEC"), [0], "WAIT in a transaction")


if __name__ == "__main__":
    main()
