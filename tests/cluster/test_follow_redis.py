#!/usr/bin/python3
"""Redis 6.2 to 7.2 is migrated in place. A source whose writes Valkey cannot apply is never taken over."""
import pytest

from harness import MODULE, VERSION, Cluster, check, equal, load_keys, main, missing_keys, wait_until
from sources import FROM_CONDA, from_native, migrate, plain_servers
from test_follow import ON_DISK, command_takeover, follow, list_of, served_here, switch, syncs, wait_ready, write_while

pytestmark = from_native

SUPPORTED = [pytest.param("redis-6.2", marks=FROM_CONDA), "redis-7.0", pytest.param("redis-7.2", marks=FROM_CONDA)]


@pytest.mark.parametrize("redis", SUPPORTED)
def test_a_primary_with_replicas_becomes_a_set(redis):
    primary, *replicas = servers = plain_servers(3, version=redis)
    primary.call("SET", "before", "the migration")
    for replica in replicas:  # Redis streams writes only after a replica's first acknowledgement, and an empty one syncs anew.
        wait_until(lambda r=replica: r.call("EXISTS", "before"), f"{replica} has the key")
    switch(primary, "is replaced with Valkey", 1, "--set")
    full = syncs(primary)[0]
    for replica in replicas:
        migrate(replica)
    wait_ready(replicas)
    equal(syncs(primary)[0], full, "full synchronizations")
    primary.call("SET", "during", "the migration")
    switch(primary, "The slots are here.", 1, "--takeover")
    migrate(primary)
    switch(primary, "Done", 0)
    for server in servers:
        wait_until(lambda s=server: s.call("MGET", "before", "during") == ["the migration"] * 2, f"{server} has all keys")


@pytest.mark.parametrize("redis", SUPPORTED)
def test_a_cluster_is_migrated_while_clients_write(redis):
    cluster = Cluster(6, config=ON_DISK, version=redis)
    for server in cluster:
        server.native = True
        server.config["swim.follow"] = list_of(cluster)
    cluster.start().create(replicas=1)
    expected = load_keys(cluster.addresses, 1000)
    primaries, replicas = zip(*((primary, replicas[0]) for primary, replicas, _ in cluster.shards()))
    switch(cluster[0], "Next: restart a replica", 1)
    for server in cluster:
        server.call("CONFIG", "SET", "cluster-node-timeout", 86_400_000)
    for replica in replicas:
        migrate(replica)
    wait_ready(replicas)
    reply, written, _ = write_while(cluster, lambda: command_takeover(replicas[0]))
    equal(reply, "OK", "TAKEOVER")
    wait_until(lambda: served_here(replicas), "the followers serve")
    for primary in primaries:
        migrate(primary)
    cluster.wait_ok()
    equal(missing_keys(cluster.addresses, expected | written), [], "keys that are lost")


@pytest.mark.parametrize("redis", [pytest.param("redis-7.4", marks=FROM_CONDA)])
def test_a_later_redis_is_refused(redis):
    primary, replica = plain_servers(2, version=redis)
    switch(primary, "Valkey cannot load the dumps of Redis 7.4", 2, "--set")
    replica.kill()
    for dump in replica.folder.glob("*.rdb"):
        dump.unlink()
    replica.version, replica.native = VERSION, False
    replica.start()
    wait_until(lambda: "runs Redis 7.4" in str(follow(replica)["missing"]), "the follower names the release")


def test_a_follower_that_could_not_apply_a_write_is_not_ready():
    primary, replica = plain_servers(2, config={"enable-module-command": "yes"})
    primary.call("MODULE", "LOAD", str(MODULE.parent / "other_module.so"))
    switch(primary, "keep the loadmodule lines", 1, "--set")
    migrate(replica)
    wait_ready([replica])
    primary.call("DOC.SET", "key", "value")
    wait_until(lambda: "could not apply" in str(follow(replica)["missing"]), "the follower reports the lost write")
    replica.call("CONFIG", "RESETSTAT")
    check("nothing has changed" in command_takeover(replica), "the takeover is refused")
    equal(primary.call("SET", "still", "served"), "OK", "a write at the source")
    wait_until(lambda: b"rejected=1" in (replica.folder / "nodes.conf.swim").read_bytes(), "the shard's log has it")
    migrate(replica)
    check("nothing has changed" in command_takeover(replica), "a restart with the dump does not help")
    wait_until(lambda: "could not apply" in str(follow(replica)["missing"]), "the follower still reports the lost write")
    primary.call("DEL", "key")
    replica.kill()
    (replica.folder / "dump.rdb").unlink()
    wait_ready([replica.start()])


if __name__ == "__main__":
    main()
