#!/usr/bin/python3
"""The migration works for ordinary deployments that differ from the simplest one, and a follower reports the truth."""
import json
import shutil

import pytest

from harness import Cluster, check, equal, load_keys, main, wait_until
from sources import from_native, migrate, plain_servers
from test_follow import command_takeover, follow, followed, follows, list_of, native_cluster, restart_with_module, switch
from test_follow import wait_ready

pytestmark = from_native


def taken_over(count, config=None):
    servers = plain_servers(count, config)
    for replica in servers[1:]:
        migrate(replica)
    wait_ready(servers[1:])
    equal(command_takeover(servers[1]), "OK", "TAKEOVER")
    return servers


def test_replicas_that_announce_host_names_become_ready():
    taken_over(3, {"replica-announce-ip": "localhost"})


def test_followers_that_hear_of_their_primary_by_different_names_join_each_other():
    """The first follower is told a host name by the replica that swim.follow lists first. The second one finds the address."""
    primary, informant, first = servers = plain_servers(3)
    for server in servers:
        server.config["swim.follow"] = list_of([informant, primary, first])
    informant.call("REPLICAOF", "localhost", primary.port)
    wait_until(lambda: follows(informant, primary), "the replica has a link again")
    migrate(first)
    migrate(informant)
    wait_until(lambda: follows(first, informant) or follows(informant, first), "one follower replicates the other")
    wait_ready([first, informant])
    equal(command_takeover(first), "OK", "TAKEOVER")


def test_the_migration_goes_on_if_a_native_replica_returns_after_the_takeover():
    primary, follower, native = plain_servers(3)
    native.kill()
    migrate(follower)
    wait_ready([follower])
    equal(command_takeover(follower), "OK", "TAKEOVER")
    native.start()
    native.call("REPLICAOF", *primary.address)
    switch(follower, "Next: restart", 1)


def test_a_third_follower_joins_the_first_two():
    """Its priority would make it the preferred one."""
    _, *replicas = plain_servers(4)
    replicas[2].config["replica-priority"] = 1
    for replica in replicas[:2]:
        migrate(replica)
    wait_until(lambda: follows(*replicas[:2]) or follows(*replicas[1::-1]), "one follower replicates the other")
    migrate(replicas[2])
    wait_ready(replicas)


def test_servers_with_append_only_files_stay_in_their_shards():
    with native_cluster(config={"appendonly": "yes"}) as cluster:
        load_keys(cluster.addresses, 100)
        cluster.wait_replicated()
        cluster.wait_on_disk()
        pairs = followed(cluster)
        equal(command_takeover(pairs[0][1]), "OK", "TAKEOVER")
        for primary, _ in pairs:
            restart_with_module(primary)
        for primary, replica in pairs:
            wait_until(lambda p=primary, r=replica: follows(p, r), f"{primary} follows {replica}")


def test_a_slot_that_moves_in_the_source_is_no_lost_write():
    """A primary sends CLUSTER SETSLOT to its replicas, and a follower answers it with an error."""
    with native_cluster() as cluster:
        pairs = followed(cluster)
        (source, follower), (target, _), _ = pairs
        slot = source.nodes()[source.id()].slots()[0]
        source.call("CLUSTER", "SETSLOT", slot, "MIGRATING", target.id())
        source.call("CLUSTER", "SETSLOT", slot, "STABLE")
        wait_until(lambda: "cluster|setslot" in follower.log(), "the follower has refused the command")
        wait_ready([follower])
        equal(command_takeover(follower), "OK", "TAKEOVER")


def test_an_old_primary_may_return_as_a_native_replica_and_be_promoted():
    old, new = taken_over(2)
    old.terminate()
    old.wait_exit()
    old.config["replicaof"] = f"{new.host} {new.port}"
    old.start()
    wait_until(lambda: follows(old, new), "the old primary follows")

    def stays_reachable():
        old.runs_longer_than(2, "it has been checked again")
        equal(old.connect().call("PING"), "PONG", "a new client")

    stays_reachable()
    new.call("CLIENT", "PAUSE", 60_000, "WRITE")
    old.call("REPLICAOF", "NO", "ONE")
    stays_reachable()


def test_a_migrated_set_forms_again_without_its_disks():
    servers = taken_over(3)
    migrate(servers[0])
    servers.kill()
    for server in servers:
        shutil.rmtree(server.folder)
        server.folder.mkdir()
    servers.start()
    wait_until(lambda: [server.ask("SET", "key", 1) for server in servers].count("OK") == 1, "one primary serves", 60)


@pytest.mark.parametrize("way", ["tool", "force"])
def test_there_is_a_way_on_if_all_servers_get_the_module_before_the_takeover(way):
    old, *replicas = servers = plain_servers(3)
    old.call("SET", "key", "value")
    for replica in replicas:
        migrate(replica)
    state_files = [replica.folder / "nodes.conf.swim" for replica in replicas]
    wait_until(lambda: any(b"slots=0-16383" in file.read_bytes() for file in state_files), "a shard's log has the source")
    for server in reversed(servers.servers):
        server.ask("SET", "key", "last")
        server.terminate()
        server.wait_exit()
    old.native = False
    servers.start()
    for server in servers:
        wait_until(lambda s=server: follow(s)["missing"] and s.call("SWIM.CLUSTER", "NODES"), f"{server} has looked for a source")
    if way == "force":
        wait_until(lambda: len(old.call("SWIM.CLUSTER", "NODES").splitlines()) == 3 and follow(old)["shards"], "all have met", 60)
        check(command_takeover(old, "FORCE").startswith("OK"), "the takeover is accepted")
        wait_until(lambda: [server.ask("GET", "key") for server in servers] == ["last"] * 3, "all have the newest copy", 60)
        return
    switch(old, "start the old primaries as they were", 1)
    old.terminate()
    old.wait_exit()
    old.native = True
    old.start()
    wait_ready(replicas)
    switch(old, "The slots are here.", 1, "--takeover")
    wait_until(lambda: [replica.call("GET", "key") for replica in replicas] == ["last"] * 2, "both have the key")


def test_the_way_back_is_not_done_while_a_follower_hides_behind_a_native_replica():
    source, *replicas = plain_servers(3)
    for replica in replicas:
        migrate(replica)
    ((first, other),) = wait_until(lambda: [pair for pair in (replicas, replicas[::-1]) if follows(pair[1], pair[0])], "a chain")
    first.terminate()
    first.wait_exit()
    first.native = True
    first.start().call("REPLICAOF", *source.address)
    wait_until(lambda: follows(first, source) and other.replication()["master_link_status"] == "up", "both replicate again")
    switch(source, f"as they were before the module: {other.host}:{other.port}", 1, "--back")


def test_the_status_of_a_follower_depends_on_its_source():
    source, follower = plain_servers(2)
    migrate(follower)
    wait_ready([follower])
    wait_until(lambda: follower.call("SWIM.STATUS")[0].startswith("STANDBY"), "the status says STANDBY")
    source.stop()
    wait_until(lambda: "has not answered for" in str(follow(follower)["missing"]), "the silence is reported")
    wait_until(lambda: follow(follower)["shards"][0]["seconds"] >= 5, "the lag includes the silence")
    (finding,) = json.loads(follower.call("SWIM.STATUS", "JSON"))["findings"]
    equal((finding["level"], finding["cause"]), ("down", "following"), "the finding")
    check("ADDSLOTS" not in finding["remedy"], "nobody is told to assign the slots a second time")


def test_a_cluster_that_refuses_config_get_is_followed_and_not_joined():
    with Cluster(1) as source, Cluster(1) as standby:
        source.start().create_small(source[:], [])
        source[0].call("ACL", "SETUSER", "copy", "on", ">word", "+@all", "-config|get", "~*", "&*")
        standby[0].config |= {"swim.follow": list_of(source), "primaryuser": "copy", "primaryauth": "word"}
        standby.start()
        wait_ready(standby[:])
        equal(len(source[0].nodes()), 1, "members of the source")


if __name__ == "__main__":
    main()
