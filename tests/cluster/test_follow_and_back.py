#!/usr/bin/python3
"""A plain primary with a replica becomes a cluster of one shard in place, and a cluster of the module a native one again: native
servers follow the module's primaries like replicas, and take over when these hold their writes."""
import pytest

from clusters import survives_a_loss
from harness import Cluster, Writer, equal, load_keys, main, missing_keys, say, wait_until
from test_follow import followed, follows, native_cluster, restart_with_module, served_here, switch, syncs
from test_follow import wait_ready, write_while

KEYS = 3_000
# A ping that only one of two servers has would let them copy everything.
ON_DISK = {"save": "3600 1", "repl-ping-replica-period": 3600, "repl-timeout": 7200}
PAUSE_MS = 600_000


def write_nodes(server, asked):
    (server.folder / "nodes.new").write_text(switch(asked, "myself,slave", 0, "--nodes-conf", f"{server.host}:{server.port}"))


def start_natively(server, more):
    """Where it ended, with its dump and the list of nodes that was written."""
    if server.alive():
        server.terminate()
    server.wait_exit()
    (server.folder / "nodes.new").replace(server.folder / "nodes.conf")
    server.native = True
    server.config |= more
    server.start()


def has_all(replica, primary):
    return replica.replication()["slave_repl_offset"] == primary.replication()["master_repl_offset"]


def shards_told(server):
    """The ports of each shard's servers."""
    told = [dict(zip(shard[::2], shard[1::2]))["nodes"] for shard in server.call("CLUSTER", "SHARDS")]
    return {frozenset(dict(zip(node[::2], node[1::2]))["port"] for node in nodes) for nodes in told}


def replicas_go_first(pairs):
    full = [syncs(primary)[0] for primary, _ in pairs]
    for primary, replica in pairs:
        switch(primary, "nothing has changed: first restart a replica", 2, "--back", "--takeover")
        write_nodes(replica, primary)
        start_natively(replica, {"cluster-node-timeout": PAUSE_MS})
        wait_until(lambda p=primary, r=replica: follows(r, p), f"{replica} follows {primary}")
    equal([syncs(primary)[0] for primary, _ in pairs], full, "full synchronizations of the module's primaries")


@pytest.mark.module_only("from a native cluster to the module")
def test_there_and_back():
    with native_cluster() as cluster:
        for server in cluster:
            server.config |= ON_DISK
        expected = load_keys(cluster.addresses, KEYS)
        cluster.wait_replicated()
        pairs = followed(cluster)
        equal(pairs[0][1].ask("SWIM.FOLLOW", "TAKEOVER"), "OK", "TAKEOVER")
        for primary, _ in pairs:
            restart_with_module(primary)
        cluster.wait_ok()
        say("there")
        pairs = [(primary, replicas[0]) for primary, replicas, _ in cluster.shards()]
        _, written, _ = write_while(cluster, lambda: replicas_go_first(pairs))
        expected |= written
        switch(cluster[0], "Next: hand the slots back", 1, "--back")
        _, written, _ = write_while(cluster, lambda: switch(cluster[0], "restart an old primary", 1, "--back", "--takeover"))
        expected |= written
        for primary, replica in pairs:
            write_nodes(primary, replica)
            start_natively(primary, {"cluster-node-timeout": 2000})
            wait_until(lambda p=primary, r=replica: follows(p, r), f"{primary} follows {replica}", 60)
            replica.call("CONFIG", "SET", "cluster-node-timeout", 2000)
            equal(syncs(replica)[0], 0, f"full synchronizations of {replica}")
        cluster.wait_ok()
        switch(cluster[0], "Done", 0, "--back")
        shards = {frozenset((primary.port, replica.port)) for primary, replica in pairs}
        wait_until(lambda: all(shards_told(server) == shards for server in cluster), "CLUSTER SHARDS is the same everywhere")
        equal(missing_keys(cluster.addresses, expected), [], "keys that are lost")


@pytest.mark.module_only("from the module to a native cluster")
def test_a_primary_that_has_handed_back_does_not_serve_after_a_restart_with_the_module():
    with Cluster(2, config=ON_DISK | {"swim.min-sync-replicas": 1}).start() as cluster:
        primary, replica = cluster
        cluster.create_small([primary], [(replica, primary)])
        switch(primary, "CONFIG SET swim.min-sync-replicas 0", 1, "--back")
        for server in cluster:
            server.call("CONFIG", "SET", "swim.min-sync-replicas", 0)
        switch(primary, "subscribers may miss messages", 1, "--back")
        replicas_go_first([(primary, replica)])
        switch(primary, "restart an old primary", 1, "--back", "--takeover")
        restart_with_module(primary)
        wait_until(lambda: "resuming as primary" in primary.log(), "the old primary has read its log")
        primary.runs_longer_than(1, "it could serve")
        equal([server for server in cluster if server.ask("SET", "key", "value") == "OK"], [replica], "the writers")
        switch(replica, "restart an old primary without the module", 1, "--back")


def two_shards_with_native_replicas(cluster):
    pairs = [(cluster[0], cluster[2]), (cluster[1], cluster[3])]
    cluster.create_small(cluster[:2], [(replica, primary) for primary, replica in pairs])
    keys = load_keys(cluster.addresses, KEYS)
    cluster.wait_replicated()
    wait_until(lambda: all(map(survives_a_loss, cluster[:2])), "both shards have their voters")
    replicas_go_first(pairs)
    return keys


def wait_unlinked(replica):
    wait_until(lambda: replica.replication()["master_link_status"] == "down", f"{replica} has lost its link")


@pytest.mark.module_only("from the module to a native cluster")
def test_slots_are_not_handed_back_while_a_primary_is_down():
    with Cluster(4, config=ON_DISK).start() as cluster:
        keys = two_shards_with_native_replicas(cluster)
        cluster[1].kill()
        wait_unlinked(cluster[3])
        switch(cluster[0], f"CLUSTER FAILOVER TAKEOVER on {cluster[3].host}:{cluster[3].port}", 2, "--back", "--takeover")
        cluster[3].call("CLUSTER", "FAILOVER", "TAKEOVER")
        switch(cluster[0], "restart an old primary", 1, "--back", "--takeover")
        wait_until(lambda: missing_keys([cluster[2].address, cluster[3].address], keys) == [], "all keys are served")


@pytest.mark.module_only("from the module to a native cluster")
@pytest.mark.parametrize("outdated", [1, 2])
def test_the_native_replica_with_the_most_writes_is_named_for_a_takeover(outdated):
    with Cluster(3, config=ON_DISK).start() as cluster:
        primary, stale, current = cluster[0], cluster[outdated], cluster[3 - outdated]
        cluster.create_small([primary], [(stale, primary), (current, primary)])
        cluster.wait_replicated()
        replicas_go_first([(primary, stale), (primary, current)])
        stale.terminate()
        stale.wait_exit()
        load_keys([primary.address], KEYS)
        wait_until(lambda: has_all(current, primary), "the other replica has the writes")
        primary.kill()
        stale.start()
        wait_unlinked(current)
        switch(current, f"CLUSTER FAILOVER TAKEOVER on {current.host}:{current.port}", 1, "--back")


@pytest.mark.module_only("from the module to a native cluster")
def test_a_native_replica_that_has_missed_a_failover_is_named():
    with Cluster(3, config=ON_DISK).start() as cluster:
        primary, native, successor = cluster
        cluster.create_small([primary], [(native, primary), (successor, primary)])
        cluster.wait_replicated()
        wait_until(lambda: survives_a_loss(primary), "the shard has its voters")
        replicas_go_first([(primary, native)])
        primary.terminate()
        primary.wait_exit()
        wait_until(lambda: successor.role() == "master", "the other replica takes over", 60)
        wait_unlinked(native)
        switch(successor, f"start these with the module again: {native.host}:{native.port}", 1, "--back")


@pytest.mark.module_only("from the module to a native cluster")
def test_a_primary_that_restarts_empty_is_named_before_its_native_replica_syncs():
    with Cluster(2, config=ON_DISK).start() as cluster:
        primary, replica = cluster
        cluster.create_small([primary], [(replica, primary)])
        load_keys(cluster.addresses, KEYS)
        cluster.wait_replicated()
        replicas_go_first([(primary, replica)])
        primary.kill()
        (primary.folder / "dump.rdb").unlink(missing_ok=True)
        primary.start()
        wait_until(lambda: "resuming as primary" in primary.log(), "the primary serves again", 60)
        switch(primary, f"that replica would lose its {KEYS} in a sync", 1, "--back")


@pytest.mark.module_only("from the module to a native cluster")
def test_the_way_back_ends_although_a_primary_without_slots_stays_down():
    with Cluster(3, config=ON_DISK).start() as cluster:
        primary, replica, spare = cluster
        cluster.create_small([primary], [(replica, primary)])
        cluster.wait_ok()
        spare_id = spare.id()
        replicas_go_first([(primary, replica)])
        switch(primary, f"shut down the servers without slots one by one: {spare.host}:{spare.port}", 1, "--back")
        spare.terminate()
        spare.wait_exit()
        switch(primary, f"old primary without the module: {primary.host}:{primary.port}", 1, "--back", "--takeover")
        write_nodes(primary, replica)
        start_natively(primary, {})
        wait_until(lambda: follows(primary, replica), "the old primary is a replica", 60)
        switch(replica, f"CLUSTER FORGET on every server: {spare_id}", 0, "--back")


@pytest.mark.module_only("from the module to a native cluster")
def test_the_way_back_does_not_advise_forgetting_a_stopped_replica():
    with Cluster(3, config=ON_DISK).start() as cluster:
        primary, replica, stopped = cluster
        cluster.create_small([primary], [(replica, primary), (stopped, primary)])
        cluster.wait_replicated()
        replicas_go_first([(primary, replica), (primary, stopped)])
        stopped.kill()
        switch(primary, "old primary without the module", 1, "--back", "--takeover")
        write_nodes(primary, replica)
        start_natively(primary, {})
        wait_until(lambda: follows(primary, replica), "the old primary is a replica", 60)
        switch(replica, f"without the module: {stopped.host}:{stopped.port}", 1, "--back")


def test_slots_are_not_handed_back_to_replicas_with_an_outdated_slot_map():
    with Cluster(4, config=ON_DISK).start() as cluster:
        two_shards_with_native_replicas(cluster)
        switch(cluster[0], "Next: hand the slots back", 1, "--back")
        wait_until(lambda: cluster[0].call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 9, "NODE", cluster[1].id()), "a move")
        wait_until(lambda: 0 in cluster[1].nodes()[cluster[1].id()].slots(), "the slots have moved")
        switch(cluster[0], "Slots have moved since", 2, "--back", "--takeover")


@pytest.mark.module_only("from the module to a plain server")
def test_a_replica_that_restarts_as_a_native_primary_is_not_taken_for_the_successor():
    with Cluster(2, config=ON_DISK).start() as cluster:
        primary, replica = cluster
        cluster.create_small([primary], [(replica, primary)])
        load_keys(cluster.addresses, KEYS)
        cluster.wait_replicated()
        write_nodes(replica, primary)
        start_natively(replica, {"cluster-enabled": "no"})
        load_keys([primary.address], KEYS, name="later")
        switch(primary, "first start these with the module again", 2, "--back", "--takeover", f"{replica.host}:{replica.port}")
        equal(primary.ask("SET", "key", "value"), "OK", "a write to the primary")


@pytest.mark.module_only("from the module to a native cluster")
@pytest.mark.parametrize("missed", ["pings", "a write"])
def test_a_replica_that_was_promoted_by_hand_succeeds_only_if_it_has_missed_no_write(missed):
    with Cluster(2, config=ON_DISK).start() as cluster:
        primary, replica = cluster
        cluster.create_small([primary], [(replica, primary)])
        replicas_go_first([(primary, replica)])
        primary.call("SET", "key", "first")
        wait_until(lambda: has_all(replica, primary), "the replica has the write")
        replica.call("CLUSTER", "FAILOVER", "TAKEOVER")

        def gap():
            return int(primary.replication()["master_repl_offset"]) - int(replica.replication()["second_repl_offset"]) + 1

        if missed == "a write":
            primary.call("SET", "key", "x" * 13)
            equal(gap(), 3 * len("*1\r\n$4\r\nPING\r\n"), "the length of the write")
            switch(primary, "lacks writes", 2, "--back", "--takeover", f"{replica.host}:{replica.port}")
            equal(primary.ask("SET", "key", "value"), "OK", "a write to the primary")
            return
        listener = primary.connect()  # A primary sends PINGs only while it has a replica.
        listener.call("PSYNC", replica.replication()["master_replid2"], replica.replication()["second_repl_offset"])
        primary.call("CONFIG", "SET", "repl-ping-replica-period", 1)
        wait_until(gap, "the primary has sent a PING")
        switch(primary, "restart an old primary", 1, "--back", "--takeover", f"{replica.host}:{replica.port}")


@pytest.mark.module_only("from the module to a plain server")
def test_back_to_a_plain_primary():
    """The same without a cluster: a replica that is started without the module, and becomes a primary."""
    with Cluster(2, config=ON_DISK).start() as cluster:
        primary, replica = cluster
        cluster.create_small([primary], [(replica, primary)])
        expected = load_keys(cluster.addresses, KEYS)
        cluster.wait_replicated()
        full = syncs(primary)[0]
        replica.terminate()
        replica.wait_exit()
        replica.native = True
        replica.config |= {"cluster-enabled": "no", "replicaof": f"{primary.host} {primary.port}"}
        replica.start()
        wait_until(lambda: follows(replica, primary), f"{replica} follows {primary}")
        equal(syncs(primary)[0], full, f"full synchronizations of {primary}")
        expected |= load_keys([primary.address], KEYS, name="later")
        primary.call("CLIENT", "PAUSE", PAUSE_MS, "WRITE")
        wait_until(lambda: has_all(replica, primary), f"{replica} has all")
        equal(replica.call("REPLICAOF", "NO", "ONE"), "OK", "REPLICAOF")
        primary.kill()
        connection = replica.connect()
        equal(connection.pipeline(("GET", key) for key in expected), list(expected.values()), "what the plain primary has")
        connection.close()


def plain_pair():
    """A primary with a replica, outside of any cluster."""
    pair = Cluster(2, config=ON_DISK | {"cluster-enabled": "no"})
    for server in pair:
        server.native = True
        server.config["swim.follow"] = '"' + ",".join(f"{s.host}:{s.port}" for s in pair) + '"'
    primary, replica = pair.start()
    replica.call("REPLICAOF", primary.host, primary.port)
    wait_until(lambda: follows(replica, primary), f"{replica} follows {primary}")
    return pair


def fill(primary):
    expected = {f"k:{n}": f"k-{n}" for n in range(KEYS)}
    equal(set(primary.connect().pipeline(("SET", key, value) for key, value in expected.items())), {"OK"}, "SET")
    return expected


@pytest.mark.module_only("from plain servers to the module")
def test_a_plain_primary_becomes_a_cluster_of_one_shard():
    with plain_pair() as pair:
        primary, replica = pair
        expected = fill(primary)
        wait_until(lambda: replica.call("DBSIZE") == KEYS, f"{replica} has every key")
        full = syncs(primary)[0]
        writer = Writer(pair.addresses, confirm_every=10**9)
        writer.client.refresh = lambda: None  # there are no slots yet: it asks one after the other
        writer.start()
        restart_with_module(replica)
        wait_ready([replica])
        equal(syncs(primary)[0], full, f"full synchronizations of {primary}")
        equal(replica.ask("SWIM.FOLLOW", "TAKEOVER"), "OK", "TAKEOVER")
        wait_until(lambda: served_here([replica]), f"{replica} serves")
        written = writer.writes
        wait_until(lambda: writer.writes > written + 50, "the writer goes on")
        restart_with_module(primary)
        wait_until(lambda: follows(primary, replica), f"{primary} follows {replica}", 60)
        writer.stop()
        pair.wait_ok()
        equal(syncs(replica)[0], 0, f"full synchronizations of {replica}")
        equal(missing_keys(pair.addresses, expected | writer.acknowledged), [], "keys that are lost")


@pytest.mark.module_only("from plain servers to the module")
def test_keys_in_other_databases_are_named_before_a_restart():
    with plain_pair() as pair:
        fill(pair[0])
        client = pair[0].connect()
        client.pipeline([("SELECT", 3), ("SET", "elsewhere", 1)])
        client.close()
        switch(pair[0], "keys in db3", 2)
        switch(pair[0], "swim.slots no", 1, "--set")


if __name__ == "__main__":
    main()
