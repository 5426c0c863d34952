#!/usr/bin/python3
"""A native cluster becomes one of the module in place: its replicas are restarted with the module and follow it, one command
brings all slots over while clients write, and the old primaries come back as replicas. Nothing is copied, and nothing is lost."""
import itertools
import json
import socket
import subprocess

import pytest

from clusters import Cluster
from expect import ROOT
from harness import LIMIT_FACTOR, check, equal, load_keys, main, missing_keys, say, wait_until
from resp import Client, tag_of
from writer import Writer

pytestmark = pytest.mark.also_on("8.0")

SHARDS = 3
KEYS = 3_000
ON_DISK = {"save": "3600 1"}  # a server that ends leaves its dump
LONGEST_WAIT_S = 2.9 * LIMIT_FACTOR  # No writer waits for the 3 s pause to expire. bench/switch.py measures the real wait.


def list_of(servers):
    """For swim.follow."""
    return '"' + ",".join(f"{s.host}:{s.port}" for s in servers) + '"'


def native_cluster(servers=2 * SHARDS, pairs=(), config=None):
    cluster = Cluster(servers, config=ON_DISK | (config or {}))
    for server in cluster:
        server.native = True
        server.config["swim.follow"] = list_of(cluster)
    cluster.start()
    if pairs:
        cluster.create_small(cluster[:SHARDS], [(cluster[replica], cluster[primary]) for replica, primary in pairs])
    else:
        cluster.create(replicas=1)
    cluster.wait_for_shard_ids()
    return cluster


def syncs(server):
    """How many replicas got everything from it, and how many only what they lacked."""
    stats = server.fields("INFO", "stats")
    return int(stats["sync_full"]), int(stats["sync_partial_ok"])


def restart_with_module(server):
    server.terminate()
    server.wait_exit()
    server.native = False
    server.start()


def follow(server):
    return json.loads(server.call("SWIM.FOLLOW", "JSON"))


def wait_ready(servers, limit_s=60):
    wait_until(lambda: all(follow(s)["state"] == "ready" for s in servers), "a takeover would go through", limit_s, every_s=0.2)


def followed(cluster):
    """[(native primary, its replica that runs the module by now)], ready for a takeover"""
    pairs = [(primary, replicas[0]) for primary, replicas, _ in cluster.shards()]
    for server in cluster:
        server.call("CONFIG", "SET", "cluster-node-timeout", 86_400_000)  # else clients forget the restarted ones
    for _, replica in pairs:
        restart_with_module(replica)
    for primary, replica in pairs:
        wait_until(lambda r=replica, p=primary: follows(r, p), f"{replica} follows {primary}")
    wait_ready([replica for _, replica in pairs])
    return pairs


def served_here(followers):
    return all(f.cluster_info()["swim_primary_here"] == "1" and f.cluster_info()["cluster_state"] == "ok" for f in followers)


@pytest.mark.module_only("from a native cluster to the module")
def test_followers_go_on_from_their_dumps():
    with native_cluster() as cluster:
        load_keys(cluster.addresses, KEYS)
        cluster.wait_replicated()
        full = {s.name: syncs(s)[0] for s in cluster}
        pairs = followed(cluster)
        for primary, replica in pairs:
            equal(syncs(primary)[0], full[primary.name], f"full synchronizations of {primary}")
            equal(replica.call("DBSIZE"), primary.call("DBSIZE"), f"keys of {replica}")
        print(pairs[0][1].call("SWIM.FOLLOW"))
        equal(len(pairs[0][1].call("CLUSTER", "SLOTS")), SHARDS, "ranges of slots")


@pytest.mark.module_only("from a native cluster to the module")
def test_clients_are_answered_as_there():
    with native_cluster() as cluster:
        load_keys(cluster.addresses, KEYS)
        cluster.wait_replicated()
        pairs = followed(cluster)
        wanted = {(first, last, tuple(primary[:2])) for first, last, primary, *_ in pairs[0][0].call("CLUSTER", "SLOTS")}
        for primary, replica in pairs:
            found = {(first, last, tuple(node[:2])) for first, last, node, *_ in replica.call("CLUSTER", "SLOTS")}
            equal(found, wanted, f"CLUSTER SLOTS of {replica}")
            slot = primary.nodes()[primary.id()].slots()[0]
            key = f"{{{tag_of(slot)}}}"
            equal(primary.call("SET", key, "there"), "OK", "SET at the primary")
            client = Client(*replica.address)
            equal(str(client.ask("GET", key)), f"MOVED {slot} {primary.host}:{primary.port}", "GET at its follower")
            equal(client.ask("READONLY"), "OK", "READONLY")
            wait_until(lambda c=client, k=key: c.ask("GET", k) == "there", "the follower has it")
            check(str(client.ask("SET", key, 1)).startswith("MOVED"), "a write at the follower")
            equal([n.port for n in replica.nodes().values() if "myself" in n.flags], [replica.port], "myself in CLUSTER NODES")
            client.close()
        expected = load_keys([r.address for _, r in pairs], KEYS, name="through-followers")
        equal(missing_keys([r.address for _, r in pairs], expected), [], "keys through followers")


def write_while(cluster, action, writers=8):
    """What `action` returns, and every write that was acknowledged meanwhile; says what clients waited."""
    running = [Writer(cluster.addresses, name=f"w{i}", confirm_every=10**9, retry_s=0.001, pace_s=0.002) for i in range(writers)]
    for writer in running:
        writer.start()
    wait_until(lambda: all(w.writes > 200 for w in running), "writers write")
    try:
        result = action()
        written = [w.writes for w in running]
        wait_until(lambda: all(w.writes > n + 200 for w, n in zip(running, written)), "writers go on")
    finally:
        for writer in running:
            writer.stop()
    longest = max((b - a for w in running for a, b in pairwise(sorted(w.acknowledged_at.values()))), default=0)
    say(f"{sum(w.writes for w in running)} writes, the longest wait {longest * 1000:.0f} ms")
    return result, {k: v for w in running for k, v in w.acknowledged.items()}, longest


def follows(server, other):
    replication = server.replication()
    return (replication.get("master_port"), replication.get("master_link_status")) == (str(other.port), "up")


@pytest.mark.module_only("from a native cluster to the module")
def test_a_failover_there_and_two_followers_of_one():
    """The follower goes on with whoever is primary there; of two that follow one primary, one becomes the other's replica."""
    with native_cluster(7, pairs=((3, 0), (4, 0), (5, 1), (6, 2))) as cluster:
        expected = load_keys(cluster.addresses, KEYS)
        cluster.wait_replicated()
        first, heir = cluster[3], cluster[4]
        restart_with_module(first)
        wait_until(lambda: follows(first, cluster[0]), f"{first} follows {cluster[0]}")
        cluster[0].kill()
        wait_until(lambda: follows(first, heir), f"{first} follows {heir}, which took over")
        equal(syncs(heir)[0], 0, f"full synchronizations of {heir}")
        for server in (cluster[0], cluster[5], cluster[6]):
            server.native = False
            server.start() if server is cluster[0] else restart_with_module(server)
        here = [first, cluster[0], cluster[5], cluster[6]]  # the second one has lost its data, and goes where it likes
        wait_until(lambda: any(follows(a, b) for a, b in itertools.permutations(here, 2)), "one follows another one here", 60)
        wait_ready(here)
        equal(command_takeover(cluster[5]), "OK", "TAKEOVER")
        wait_until(lambda: all(s.cluster_info()["cluster_state"] == "ok" for s in here), "all of them say ok")
        equal(missing_keys([s.address for s in here], expected), [], "keys that are lost")


def switch(server, wanted, code, *options):
    """What tools/switch prints, which has to have these words and this exit code."""
    command = [ROOT / "tools/switch", *options, f"{server.host}:{server.port}"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60 * LIMIT_FACTOR)
    check(wanted in done.stdout and (done.returncode, done.stderr) == (code, ""), f"{wanted!r}, {code}: {done}")
    return done.stdout


@pytest.mark.module_only("from a native cluster to the module")
@pytest.mark.versions("9.0", "9.1", reason="older clusters have one database")
def test_a_key_in_another_database_prevents_a_takeover_at_once():
    with native_cluster(config={"cluster-databases": 4}) as cluster:
        (primary, follower), *_ = followed(cluster)
        key = f"{{{tag_of(primary.nodes()[primary.id()].slots()[0])}}}"
        equal(primary.connect().pipeline([("SELECT", 3), ("SET", key, 1)]), ["OK", "OK"], "a key in database 3")
        check("nothing has changed" in str(follower.ask("SWIM.FOLLOW", "TAKEOVER")), "the takeover is refused")


@pytest.mark.module_only("from a native cluster to the module")
@pytest.mark.versions("9.0", "9.1", reason="older clusters have no atomic migrations")
def test_a_native_migration_stands_in_the_way():
    with native_cluster() as cluster:
        (source, follower), (target, _), _ = followed(cluster)
        slot = source.nodes()[source.id()].slots()[0]
        source.call("DEBUG", "SLOTMIGRATION", "PREVENT-PAUSE", 1)
        source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", target.id())
        switch(source, "it is migrating slots", 2)
        wait_until(lambda: "is migrating slots" in str(follow(follower)["missing"]), "the follower names it")
        source.call("CLUSTER", "CANCELSLOTMIGRATIONS")
        wait_ready([follower])


@pytest.mark.module_only("from a native cluster to the module")
@pytest.mark.smoke
def test_the_program_leads_through():
    with native_cluster() as cluster:
        expected = load_keys(cluster.addresses, KEYS)
        cluster.wait_replicated()

        def says(wanted, code, *options, server=cluster[0]):
            switch(server, wanted, code, *options)

        says("Next: restart a replica", 1)
        pairs = followed(cluster)
        follower = pairs[0][1]
        says("Next: bring the slots over", 1)
        says("The slots are here.", 1, "--takeover", server=follower)
        says("Next: restart the old primaries", 1, server=follower)
        for primary, _ in pairs:
            restart_with_module(primary)
        cluster.wait_ok()
        says("Done", 0)
        equal(missing_keys(cluster.addresses, expected), [], "keys that are lost")


def pairwise(items):
    return zip(items, items[1:])


@pytest.mark.module_only("from a native cluster to the module")
def test_takeover_under_writers():
    with native_cluster() as cluster:
        expected = load_keys(cluster.addresses, KEYS)
        cluster.wait_replicated()
        pairs = followed(cluster)
        followers = [replica for _, replica in pairs]
        said, written, longest = write_while(cluster, lambda: followers[0].ask("SWIM.FOLLOW", "TAKEOVER"))
        equal(said, "OK", "TAKEOVER")
        expected |= written
        wait_until(lambda: served_here(followers), "every shard serves")
        equal(missing_keys([f.address for f in followers], expected), [], "keys that are lost")
        check(longest < LONGEST_WAIT_S, f"a writer waited {longest * 1000:.0f} ms")
        for primary, _ in pairs:
            restart_with_module(primary)
        for primary, replica in pairs:
            wait_until(lambda p=primary: p.replication().get("master_link_status") == "up", f"{primary} is a replica", 60)
            equal(int(primary.replication()["master_port"]), replica.port, f"whom {primary} follows")
            equal(syncs(replica)[0], 0, f"full synchronizations of {replica}")
        cluster.wait_ok()
        equal(missing_keys(cluster.addresses, expected), [], "keys that are lost in the end")


@pytest.mark.module_only("from a native cluster to the module")
def test_servers_that_are_known_by_names():
    names = {"cluster-announce-hostname": "localhost", "cluster-preferred-endpoint-type": "hostname"}
    with native_cluster() as cluster:
        expected = load_keys(cluster.addresses, KEYS)
        cluster.wait_replicated()
        for server in cluster:
            server.call("CONFIG", "SET", *(word for setting in names.items() for word in setting))
            server.config |= names | {"swim.follow": '"' + ",".join(f"localhost:{s.port}" for s in cluster) + '"'}
        for server in cluster:
            wait_until(
                lambda s=server: {entry[2][0] for entry in s.call("CLUSTER", "SLOTS")} == {"localhost"}, f"{server} tells names"
            )
        pairs = followed(cluster)
        equal(pairs[0][1].ask("SWIM.FOLLOW", "TAKEOVER"), "OK", "TAKEOVER")
        for primary, replica in pairs:
            restart_with_module(primary)
            wait_until(lambda p=primary, r=replica: follows(p, r), f"{primary} follows {replica}", 60)
        equal(missing_keys(cluster.addresses, expected), [], "keys that are lost")


@pytest.mark.module_only("from a native cluster to the module")
def test_another_cluster_of_the_module_is_followed_and_taken_over():
    """It has a swim.follow of its own, from its own switch."""
    with native_cluster() as old, Cluster(SHARDS + 1) as new:
        pairs = followed(old)
        equal(command_takeover(pairs[0][1]), "OK", "the first TAKEOVER")
        for primary, _ in pairs:
            restart_with_module(primary)
        old.wait_ok()
        expected = load_keys(old.addresses, KEYS)
        *followers, late = new
        for server in new:
            server.config["swim.follow"] = list_of([*old, *new])
        for server in followers:
            server.start()
            wait_until(lambda s=server: any(follows(s, primary) for _, primary in pairs), f"{server} follows")
        heir, dead = pairs[0]
        old.wait_replicated()
        dead.terminate()
        wait_until(lambda: any(follows(server, heir) for server in followers), f"{heir} is followed")
        wait_ready(followers)
        check("followed and not joined" in str(follow(new[0])["notes"]), "it says which of the two it does")
        equal(len(heir.nodes()), len(old), "members of the other cluster")
        said, written, _ = write_while(new, lambda: command_takeover(new[0]), writers=2)
        equal(said, "OK", "TAKEOVER")
        equal(missing_keys(new.addresses[:SHARDS], expected | written), [], "keys that are lost")
        left, closed = pairs[1]
        closed.kill()
        wait_until(lambda: left.role() == "master", f"{left} is elected there")
        taken = left.connect().pipeline(("SET", key, 1) for key in expected)
        check("OK" not in taken, f"{left} takes writes")
        old.end()
        late.start()
        wait_until(lambda: follow(late)["state"] == "here" and any(follows(late, f) for f in followers), f"{late} joins", 60)


def test_writes_that_a_primary_of_the_module_held_do_not_run_without_its_slots():
    """What is left of a takeover from it when the follower dies before it has closed that server."""
    with Cluster(1).start() as cluster:
        cluster.create_small(cluster.servers, [])
        cluster[0].call("CLIENT", "PAUSE", 600_000, "WRITE")
        with socket.create_connection(cluster[0].address, timeout=30) as writer:
            writer.sendall(b"SET k 1\r\n")
            wait_until(lambda: cluster[0].fields("INFO", "clients")["blocked_clients"] == "1", "the write waits")
            cluster[0].call("CLUSTER", "DELSLOTSRANGE", 0, 16383)
            cluster[0].call("CLIENT", "UNPAUSE")
            check(not writer.recv(100).startswith(b"+OK"), "the write is not acknowledged")
        equal(cluster[0].call("DBSIZE"), 0, "keys")


def command_takeover(server, *words):
    """Repeats the command if the server ends the wait, as the manual says."""
    try:
        reply = str(Client(*server.address, timeout_s=30).ask("SWIM.FOLLOW", "TAKEOVER", *words))
    except OSError as problem:
        return str(problem)
    return command_takeover(server, *words) if reply.startswith("UNBLOCKED") else reply


if __name__ == "__main__":
    main()
