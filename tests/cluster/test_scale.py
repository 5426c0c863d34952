#!/usr/bin/python3
"""valkey-swim scale adds and removes shards and servers without losing a write or a slot."""
import subprocess

import pytest

from backups import NO_DELAY, TOOL
from clusters import survives_a_loss
from harness import Cluster, check, equal, load_keys, main, missing_keys, settles, wait_until
from servers import Server
from sets import DataSet
from test_backup import LIBRARY

pytestmark = pytest.mark.module_only("a native cluster does not place its servers")


def command_line(server, *options):
    return list(map(str, [TOOL, "scale", f"{server.host}:{server.port}", *options]))


def scale(server, *options, code=0):
    done = subprocess.run(command_line(server, *options), capture_output=True, text=True, timeout=900)
    equal(done.returncode, code, f"the exit code of scale, which said {done.stderr}")
    return done.stdout + done.stderr


def address(server):
    return f"{server.host}:{server.port}"


def pods(count, started, shards, zones="", **settings):
    """The servers are named as in a StatefulSet."""
    config = NO_DELAY | {"swim.shards": shards, "swim.rebalance": "yes"}
    cluster = Cluster(count, config=config | {f"swim.{name.replace('_', '-')}": value for name, value in settings.items()})
    for number, server in enumerate(cluster):
        server.config |= {"swim.seeds": address(cluster[0]), "cluster-announce-hostname": f"valkey-{number + 6}"}
        server.config |= {"availability-zone": zones[number % len(zones)]} if zones else {}
    for server in cluster[:started]:
        server.start()
    wait_until(lambda: cluster[0].cluster_info()["cluster_state"] == "ok", "the cluster has formed", 90)
    scale(cluster[0], "--shards", shards)
    return cluster


def start_spare(spare, others):
    """Returns its id once the others know its host name, which spreads a moment after the id."""
    name = spare.start().config["cluster-announce-hostname"]
    wait_until(lambda: all(name in server.call("CLUSTER", "NODES") for server in others), "the spare has joined", 60)
    return spare.id()


def check_served(servers, keys, shards):
    for server in servers:
        info = server.cluster_info()
        equal((info["cluster_state"], info["cluster_size"]), ("ok", str(shards)), f"the cluster as {server} sees it")
    equal(missing_keys([server.address for server in servers], keys), [], "lost keys")


@pytest.mark.parametrize("confirming_replicas", [0, 1])
def test_two_shards_come_go_and_come_back(confirming_replicas):
    cluster = pods(8, 4, shards=2, min_sync_replicas=confirming_replicas)
    staying, extra = cluster[:4], cluster[4:]
    wait_until(lambda: all(primary.call("FLUSHALL") for primary, _, _ in cluster.shards()), "all shards accept writes")
    keys = load_keys([server.address for server in staying], 300)
    for server in extra:
        server.start()
    scale(cluster[0], "--shards", 4)
    check_served(cluster, keys, 4)
    cluster.save()
    check("drained: valkey-10, valkey-11, valkey-12, valkey-13" in scale(cluster[-1], "--shards", 2), "the last ones are drained")
    equal([server.call("DBSIZE") for server in extra], [0] * 4, "keys on the drained servers")
    cluster.kill(extra)
    check_served(staying, keys, 2)
    if confirming_replicas:
        wait_until(lambda: len(cluster[0].nodes()) == 4, "the drained servers are forgotten", 120)
    for server in extra:
        server.start()
    scale(cluster[0], "--shards", 4)
    check_served(cluster, keys, 4)


def test_a_new_shard_gets_the_functions_and_waits_for_its_replica():
    cluster = pods(4, 2, shards=1)
    primary = cluster.shards()[0][0]
    primary.call("FUNCTION", "LOAD", LIBRARY)
    keys = load_keys([primary.address], 300)
    for server in cluster[2:]:
        server.config["repl-diskless-sync-delay"] = 3600
        server.start()

    def waiting_primary():
        return next((server for server in cluster[2:] if "Delay next BGSAVE" in server.log()), None)

    new = wait_until(waiting_primary, "the new shard has a replica without data", 90)
    new.runs_longer_than(8, "the other shard has had the time to give slots")
    equal(new.cluster_info()["cluster_size"], "1", "the shards with slots")
    for server in cluster[2:]:
        server.call("CONFIG", "SET", "repl-diskless-sync-delay", 0)
    scale(primary, "--shards", 1, "--drain", *map(address, cluster[:2]))
    equal(primary.call("FUNCTION", "LIST"), [], "the functions of a drained server")
    check("move data back" in scale(primary, "--shards", 1, code=1), "the drained servers come first in the order")
    cluster.kill(cluster[:2])
    check_served(cluster[2:], keys, 1)
    equal(cluster.shards()[0][0].call("FCALL", "hello", 0), "hello", "the function")


def test_scaling_is_not_finished_while_a_server_has_another_slot_map():
    """Gossip cannot be delayed on purpose, so a replica announces the port of a server that knows no slots."""
    cluster = pods(3, 2, shards=1)
    (primary, (replica,), _), outsider = cluster.shards()[0], cluster[2]
    outsider.config |= {"swim.seeds": address(outsider), "swim.shards": 0}
    outsider.start()
    replica.call("CONFIG", "SET", "cluster-announce-port", outsider.port)
    wait_until(lambda: primary.nodes()[replica.id()].port == outsider.port, "the primary knows the port")
    settles(lambda: check("to agree on who serves" in scale(primary, "--shards", 1, "--patience", 0, code=2), "the reason"))


def test_an_extra_replica_becomes_part_of_a_new_shard():
    cluster = pods(4, 2, shards=1)
    cluster[2].start()
    wait_until(lambda: cluster[2].ask("CLUSTER", "REPLICATE", cluster.shards()[0][0].id()) == "OK", "a second replica", 60)
    cluster[3].start()
    scale(cluster[0], "--shards", 2)
    equal([len(replicas) for _, replicas, _ in cluster.shards()], [1, 1], "the replicas of each shard")


def test_the_servers_that_stay_may_be_spread_over_all_shards():
    cluster = pods(6, 6, shards=3)
    keys = load_keys(cluster.addresses, 300)
    leaving = [primary for primary, _, _ in cluster.shards()] + [cluster.shards()[0][1][0]]
    cluster.save()
    scale(cluster[0], "--shards", 1, "--drain", *map(address, leaving))
    cluster.kill(leaving)
    unsaved = {server.fields("INFO", "persistence")["rdb_changes_since_last_save"] for server in cluster.running()}
    equal(unsaved, {"0"}, "changes that are in no dump")
    check_served(cluster.running(), keys, 1)


def test_shards_still_span_two_zones_after_a_scale_down():
    cluster = pods(6, 6, shards=3, zones="abc")
    zone_of = {server: server.config["availability-zone"] for server in cluster}
    shards = [[primary, *replicas] for primary, replicas, _ in cluster.shards()]
    # Only the two servers of zone a stay from their shards, and they must not end up together.
    drained = [server for shard in shards if "a" in map(zone_of.get, shard) for server in shard if zone_of[server] != "a"]
    scale(cluster[0], "--shards", 2, "--drain", *map(address, drained))
    cluster.kill(drained)
    equal([len({zone_of[server] for server in (primary, *replicas)}) for primary, replicas, _ in cluster.shards()], [2, 2],
          "the zones of each shard")


@pytest.mark.parametrize("replicas", [0, 1])
def test_all_servers_of_a_shard_are_replaced(replicas):
    size = 1 + replicas
    cluster = pods(3 * size, 2 * size, shards=2, rebalance="no", replicas=replicas)
    keys = load_keys([cluster[0].address], 300)
    shard = cluster[0].call("CLUSTER", "MYSHARDID")
    old = [server for server in cluster.running() if server.call("CLUSTER", "MYSHARDID") == shard]
    check("start more servers first" in scale(cluster[0], "--drain", *map(address, old), code=1), "a refusal without spares")
    for server in cluster[2 * size:]:
        server.start()
    wait_until(lambda: all(len(server.nodes()) == len(cluster) for server in cluster), "the spares have joined", 60)
    scale(cluster[0], "--drain", *(server.id() for server in old))
    cluster.kill(old)
    check_served(cluster.running(), keys, 2)


def test_a_set_loses_its_primary_and_most_of_its_servers():
    data = DataSet(5, 0, config=NO_DELAY).start()
    equal(data.primary().connect(timeout_s=30).pipeline([["SET", "key", "value"], ["WAIT", 4, 0]]), ["OK", 4], "the replies")
    check("has no shards" in scale(data.primary(), "--shards", 1, code=1), "the reason")
    leaving, small = [data.primary(), *data.replicas()[:2]], data.replicas()[2]
    small.call("CONFIG", "SET", "maxmemory", "100kb")
    check("needs more maxmemory" in scale(leaving[0], "--drain", *map(address, leaving), code=1), "a replica without room")
    small.call("CONFIG", "SET", "maxmemory", 0)
    subscriber = leaving[1].connect(timeout_s=30)
    subscriber.call("SUBSCRIBE", "news")
    check("fewer than three servers will remain" in scale(leaving[0], "--drain", *map(address, leaving)), "the warning")
    with pytest.raises(ConnectionError):
        subscriber.read()
    for server in leaving:
        server.kill_keeper()
        server.kill()
    wait_until(lambda: data.primary().call("APPEND", "key", "!") == 6, "the set serves its data")


@pytest.mark.versions("8.1", reason="later releases take the received dump as their append-only file")
def test_a_drained_server_keeps_its_data_until_its_replacement_has_a_file():
    data = DataSet(3, 0, config=NO_DELAY | {"appendonly": "yes", "swim.replicas": 2}).start()
    data.primary().call("MSET", "one", 1, "two", 2)
    old = data.replicas()[0]
    new = Server(data.folder, "new", config=data.config | {"rdb-key-save-delay": 600_000_000}).start()
    wait_until(lambda: new.call("DBSIZE") == 2, "the replacement has the keys in memory", 60)
    old.call("CONFIG", "SET", "swim.drain", "yes")
    old.runs_longer_than(8, "it could have left")
    equal(old.call("DBSIZE"), 2, "the keys of the draining server")
    new.call("CONFIG", "SET", "rdb-key-save-delay", 0)
    new.kill_children()
    scale(new, "--drain", address(old))


def test_a_replica_that_confirms_no_writes_does_not_replace_one_that_does():
    data = DataSet(3, 0, config=NO_DELAY | {"swim.min-sync-replicas": 1}).start()
    primary, (confirming, other) = data.primary(), data.replicas()
    other.call("CONFIG", "SET", "replica-priority", 0)
    wait_until(lambda: '"no_failover":true' in primary.call("SWIM.STATUS", "JSON").replace(" ", ""), "the primary knows")
    check("replica-priority 0" in scale(primary, "--drain", address(confirming), code=1), "the reason")
    wait_until(lambda: '"no_failover":true' in confirming.call("SWIM.STATUS", "JSON").replace(" ", ""), "the replica knows")
    confirming.call("CONFIG", "SET", "swim.drain", "yes")
    confirming.runs_longer_than(6, "it has had the time to leave")
    wait_until(lambda: primary.call("SET", "key", "value"), "a confirmed write")


def test_a_server_that_restarts_meanwhile_is_drained_all_the_same():
    cluster = pods(4, 4, shards=2)
    keys = load_keys(cluster.addresses, 300)
    with subprocess.Popen(command_line(cluster[0], "--shards", 1), stderr=subprocess.DEVNULL) as tool:
        try:
            wait_until(lambda: cluster[3].call("CONFIG", "GET", "swim.drain")[1] == "yes", "the tool has begun", 60)
            cluster[3].terminate()
            cluster[3].wait_exit(90)
            cluster[3].start()
            equal(tool.wait(600), 0, "the exit code")
        finally:
            tool.kill()
    cluster.kill(cluster[2:])
    check_served(cluster[:2], keys, 1)


def test_requests_that_cannot_be_met_change_nothing():
    cluster = pods(4, 4, shards=2)
    check("names no server" in scale(cluster[0], "--drain", "valkey-77", code=1), "an unknown name")
    check("ask for fewer shards" in scale(cluster[0], "--drain", "valkey-7", code=1), "too few servers")
    (source, _, slots), (target, _, _) = cluster.shards()
    target.call("CONFIG", "SET", "swim.min-sync-replicas", 1)
    check("but another server has" in scale(cluster[0], "--shards", 1, code=1), "settings that differ")
    target.call("CONFIG", "SET", "swim.min-sync-replicas", 0)
    source.call("CLUSTER", "SETSLOT", slots[0], "MIGRATING", target.id())
    check("--cluster fix" in scale(cluster[0], "--shards", 2, "--patience", 0, code=2), "an open slot")
    source.call("CLUSTER", "SETSLOT", slots[0], "STABLE")
    check("Waiting for 2 more servers" in scale(cluster[0], "--shards", 3, "--patience", 0, code=2), "servers that never come")
    for number in range(200):
        for primary, _, _ in cluster.shards():
            primary.ask("SETRANGE", number, 100_000, "x")
    for server in cluster:
        server.call("CONFIG", "SET", "maxmemory", "20mb")
    check("it needs more maxmemory" in scale(cluster[0], "--shards", 1, code=1), "no room")
    equal({server.call("CONFIG", "GET", "swim.drain")[1] for server in cluster}, {"no"}, "swim.drain")


def test_servers_that_were_removed_without_draining_restore_everything_when_they_return():
    cluster = pods(6, 6, shards=3)
    wait_until(lambda: all(map(survives_a_loss, cluster)), "all shards have their voters", 60)
    keys = load_keys(cluster.addresses, 300)
    cluster.wait_replicated()
    cluster.save()
    (survivor, (replica,), _), *_ = cluster.shards()
    removed = [server for server in cluster if server not in (survivor, replica)]
    cluster.kill(removed)
    wait_until(lambda: "run valkey-swim scale" in " ".join(survivor.call("SWIM.STATUS")), "the status names the remedy", 60)
    for server in removed:
        server.start()
    cluster.wait_ok()
    check_served(cluster, keys, 3)


def test_lost_spares_matter_only_if_they_are_to_stay():
    cluster = pods(6, 4, shards=2)
    keys = load_keys([cluster[0].address], 300)
    for spare in cluster[4:]:  # Together they would become a shard.
        node = start_spare(spare, cluster[:4])
        spare.terminate()
        spare.wait_exit(90)
        wait_until(lambda: all(server.nodes()[node].failed for server in cluster[:4]), "the spare has failed", 60)
    scale(cluster[0], "--shards", 2)
    check("does not answer" in scale(cluster[0], "--shards", 3, "--patience", 0, code=1), "a third shard needs them")
    scale(cluster[0], "--shards", 1)
    cluster.kill(cluster[2:4])
    check_served(cluster[:2], keys, 1)


def test_a_shard_comes_back_with_the_spare_that_failed_during_draining():
    cluster = pods(5, 2, shards=1)
    leaving, spare = cluster[3:]
    for server in cluster[2:4]:
        server.start()
    scale(cluster[0], "--shards", 2)
    keys = load_keys([cluster[0].address], 300)
    start_spare(spare, cluster)
    spare.kill()
    leaving.call("CONFIG", "SET", "swim.drain", "yes")
    wait_until(lambda: cluster[0].cluster_info()["cluster_size"] == "1", "three servers make only one shard", 120)
    spare.start()
    scale(cluster[0], "--shards", 2, "--drain", address(leaving))
    leaving.kill()
    check_served(cluster.running(), keys, 2)


def test_a_new_server_takes_the_place_of_a_lost_spare_with_its_name():
    cluster = pods(5, 2, shards=1)
    start_spare(cluster[2], cluster[:2])
    cluster[2].kill()
    cluster[4].config["cluster-announce-hostname"] = cluster[2].config["cluster-announce-hostname"]
    for server in cluster[3:]:
        server.start()
    scale(cluster[0], "--shards", 2)


def test_a_lost_replica_of_a_set_does_not_matter_if_it_is_named():
    data = DataSet(4, 0, config=NO_DELAY).start()
    primary, (lost, leaving, _) = data.primary(), data.replicas()
    lost.kill()
    check("does not answer" in scale(primary, "--drain", address(leaving), "--patience", 0, code=1), "it may be meant to stay")
    scale(primary, "--drain", address(leaving), address(lost))


if __name__ == "__main__":
    main()
