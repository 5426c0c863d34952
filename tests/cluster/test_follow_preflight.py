#!/usr/bin/python3
"""Before the first restart, `valkey-swim switch` names what would go wrong, and prints each server's configuration."""
import pytest

from harness import Cluster, check, main, wait_until
from sentinels import ask
from sources import from_native, plain_servers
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
    ({"appendonly": "yes"}, "each restart copies all data", 1),
    ({"save": '""'}, "no dump is saved", 1),
    ({"replica-priority": 0}, "replica-priority 0 does not keep", 1),
])
def test_a_setting_is_named(config, words, code):
    switch(plain_servers(3, config)[0], words, code, "--set")


def test_a_primary_without_a_replica_is_named():
    switch(plain_servers(1)[0], "this primary has no replica", 1, "--set")


def test_a_sentinel_that_watches_another_primary_is_not_stopped():
    primary, other = plain_servers(2)[0], plain_servers(1)[0]
    sentinel = watch(primary)
    ask(sentinel.port, "MONITOR", "invoices", *other.address, 2)
    wait_watched(primary)
    switch(primary, "also watches invoices", 2)
    ask(sentinel.port, "REMOVE", "invoices")
    switch(primary, f"swim.sentinel-port {sentinel.port}", 1)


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
