#!/usr/bin/python3
"""Before the first restart, `valkey-swim switch` names what would go wrong, and prints each server's configuration."""
import pytest

from harness import Cluster, check, main, wait_until
from sentinels import ask
from sources import FROM_CONDA, from_native, plain_servers
from test_follow import native_cluster, switch
from test_follow_sentinel import NAME, StockSentinel

pytestmark = from_native


def watch(primary, **config):
    sentinel = StockSentinel(primary.folder.parent, "sentinel", native=True)
    sentinel.watch(primary)
    for name, value in config.items():
        ask(sentinel.port, "SET", NAME, name.replace("_", "-"), value)
    return sentinel


def wait_watched(primary):
    wait_until(lambda: primary.call("PUBSUB", "NUMSUB", "__sentinel__:hello")[1], "the Sentinel has subscribed")


@pytest.mark.parametrize("config, words, code", [
    ({"min-replicas-to-write": 2}, "min-replicas-to-write would stop all writes", 2),
    ({"rename-command": "CONFIG secret"}, "the takeover needs CONFIG under the usual name", 2),
    ({"rename-command": 'RESTORE ""'}, "does not start while RESTORE is disabled", 2),
    ({"rename-command": "RESTORE secret"}, "Next: restart a replica", 1),
    ({"appendonly": "yes"}, "each restart copies all data", 1),
    ({"save": '""'}, "no dump is saved", 1),
    ({"replica-priority": 0}, "replica-priority 0 does not keep", 1),
    ({"unixsocket": "server.sock"}, "cannot close a unix socket", 1),
])
def test_a_setting_is_named(config, words, code):
    switch(plain_servers(3, config)[0], words, code, "--set")


def test_a_primary_without_a_replica_is_named():
    switch(plain_servers(1)[0], "give each of these primaries a replica", 1, "--set")


def test_the_only_copy_is_not_restarted():
    primary, replica = plain_servers(2)
    primary.kill()
    switch(replica, "may have the only copy", 2, "--set")


def test_a_server_that_is_found_under_two_names_counts_once():
    primary, _ = plain_servers(2, {"replica-announce-ip": "localhost"})
    told = switch(primary, "Next: restart a replica", 1, "--set", f"localhost:{primary.port}")
    check(told.count("native primary") == 1, told)


def test_the_rights_of_the_replicas_user_are_checked_on_the_primary():
    primary, replica = plain_servers(2)
    primary.call("ACL", "SETUSER", "copy", "on", "nopass", "+@all", "-client|kill")
    replica.call("CONFIG", "SET", "masteruser", "copy")
    switch(primary, "the takeover needs CLIENT KILL", 2, "--set")
    primary.call("ACL", "SETUSER", "copy", "+client|kill")
    switch(primary, "primaryuser copy", 1, "--set")


@pytest.mark.parametrize("redis", [pytest.param("redis-6.2", marks=FROM_CONDA)])
def test_the_rights_of_the_replicas_user_are_checked_on_redis_6(redis):
    primary, replica = plain_servers(2, version=redis)
    primary.call("ACL", "SETUSER", "copy", "on", "nopass", "+psync", "+replconf", "+ping")
    replica.call("CONFIG", "SET", "masteruser", "copy")
    switch(primary, "the takeover needs CLIENT KILL", 2, "--set")
    primary.call("ACL", "SETUSER", "copy", "+info", "+client", "+cluster", "+config|get", "+config|set")
    switch(primary, "primaryuser copy", 1, "--set")


def test_sentinels_are_not_overlooked_for_lack_of_rights():
    primary, _ = plain_servers(2)
    primary.call("ACL", "SETUSER", "operator", "on", ">word", "+@all", "~*", "resetchannels")
    switch(primary, "NOPERM", 3, "--user", "operator", "-a", "word")


def test_a_sentinel_that_watches_another_primary_is_not_stopped():
    primary, other = plain_servers(2)[0], plain_servers(1)[0]
    sentinel = watch(primary)
    ask(sentinel.port, "MONITOR", "invoices", *other.address, 2)
    wait_watched(primary)
    switch(primary, "also watches invoices", 2)
    ask(sentinel.port, "REMOVE", "invoices")
    switch(primary, f"swim.sentinel-port {sentinel.port}", 1)


def test_servers_that_announce_a_host_name_get_the_ports_of_their_machines_sentinels():
    primary, _ = plain_servers(2, {"replica-announce-ip": "localhost"})
    sentinels = [StockSentinel(primary.folder.parent, f"sentinel{number}", native=True) for number in range(2)]
    for sentinel in sentinels:
        sentinel.watch(primary)
    wait_until(lambda: primary.call("PUBSUB", "NUMSUB", "__sentinel__:hello")[1] == 2, "both Sentinels have subscribed")
    told = switch(primary, "Next: restart a replica", 1)
    check(all(f"swim.sentinel-port {sentinel.port}" in told for sentinel in sentinels), told)


def test_a_cluster_that_has_a_standby_is_given_a_name():
    with native_cluster() as cluster:
        check("swim.cluster-name" not in switch(cluster[0], "Next: restart a replica", 1), "a name without a standby")
        primary = cluster.shards()[0][0]
        Cluster(1, config={"swim.follow": f"{primary.host}:{primary.port}"}).start()
        wait_until(lambda: any(server.replication()["connected_slaves"] == "2" for server in cluster), "the standby replicates")
        switch(cluster[0], "swim.cluster-name <a name that no standby has>", 1)


def test_passwords_and_protected_mode_are_in_the_configuration():
    primary, replica = plain_servers(2, {"protected-mode": "yes"})
    replica.call("CONFIG", "SET", "masterauth", "hunter2")
    watch(primary, auth_pass="hunter2")
    for server in (primary, replica):
        server.call("CONFIG", "SET", "requirepass", "hunter2")
    primary.call("CLIENT", "KILL", "TYPE", "PUBSUB")
    wait_watched(primary)
    told = switch(primary, "protected-mode no", 1, "-a", "hunter2")
    check(f"{primary.port} also needs:\n    primaryauth <" in told and told.count("primaryauth") == 1, told)
    check("hunter2" not in told, "the password is not printed")


def test_open_and_unassigned_slots_are_named():
    with native_cluster() as cluster:
        (source, _, slots), (target, _, _), _ = cluster.shards()
        source.call("CLUSTER", "SETSLOT", slots[0], "MIGRATING", target.id())
        switch(source, "it has open slots", 2)
        source.call("CLUSTER", "SETSLOT", slots[0], "STABLE")
        for server in cluster:
            server.call("CLUSTER", "DELSLOTS", slots[0])
        switch(source, "1 slots have no owner", 2)
        switch(source, "a set has one shard", 2, "--set")


def test_a_server_without_slots_is_not_done():
    switch(Cluster(1).start()[0], "No server with the module has slots", 2)


if __name__ == "__main__":
    main()
