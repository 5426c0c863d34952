#!/usr/bin/python3
"""A replica that cannot help is neither counted by SWIM.STATUS nor chosen for a failover while a better one is there."""
import pytest

from harness import equal, main, wait_until
from sentinels import NAME, ask
from test_routine_operations import ready_set, wait_verdict
from test_stale_copies import break_link

pytestmark = pytest.mark.module_only("these are the module's own rules")


@pytest.mark.busy
@pytest.mark.parametrize("primary_is", ["idle", "busy"])
def test_sentinel_failover_passes_over_a_preferred_replica_without_a_link(primary_is):
    data = ready_set(config={"busy-reply-threshold": 100, "swim.core-stall-limit-ms": 3000}, sentinels=True)
    primary, (stale, good) = data.primary(), data.replicas()
    stale.call("CONFIG", "SET", "replica-priority", 10)
    break_link(primary, stale)
    primary.call("SET", "key", "later")
    wait_until(lambda: good.replication()["slave_repl_offset"] == primary.replication()["master_repl_offset"], "it has the write")
    good.runs_longer_than(1, "it has told its offset")
    client = primary.connect()
    if primary_is == "busy":
        client.send(["EVAL", "redis.call('SET', 'key', 'script') while true do end", 0])
        wait_verdict(good, "down", "writes-refused")

    def asks_for_a_failover():
        """Another request after the failover would start a second one."""
        successor = next((server for server in (stale, good) if server.role() == "master"), None)
        if not successor:
            ask(good.sentinel_port, "FAILOVER", NAME)
        return successor

    equal(wait_until(asks_for_a_failover, "a replica takes over", 60, every_s=1), good, "the new primary")
    equal(good.call("GET", "key"), "later", "the last write")


def test_a_replica_retries_early_when_its_new_primary_refuses_it():
    data = ready_set()
    primary, (successor, refused) = data.primary(), data.replicas()
    refused.call("CONFIG", "SET", "masterauth", "wrong")
    before = len(refused.log())
    successor.call("SWIM.CLUSTER", "FAILOVER")
    wait_until(lambda: "REPLICAOF 127.0.0.1:1 enabled" in refused.log()[before:], "an early retry", 60)
    refused.call("CONFIG", "SET", "masterauth", "")
    wait_verdict(primary, "ok")
    equal(refused.replication()["master_port"], str(successor.port), "the primary that it follows")
    equal(successor.fields("INFO", "stats")["sync_full"], "0", "full syncs")


def test_a_replica_that_never_takes_over_is_no_spare_for_confirmed_writes():
    data = ready_set(config={"swim.min-sync-replicas": 1})
    data.replicas()[0].call("CONFIG", "SET", "replica-priority", 0)
    wait_verdict(data.primary(), "at-risk", "no-spare-replica")


@pytest.mark.parametrize("rule", ["off", "resetpass", "-psync"])
def test_status_is_not_ok_with_a_replication_user_who_could_not_sync_again(rule):
    data = ready_set(2, 1, config={"user": "copier on >secret +psync +replconf +ping", "masteruser": "copier",
                                   "masterauth": "secret"})
    for server in data.servers:
        server.call("ACL", "SETUSER", "copier", rule)
    wait_verdict(data.primary(), "at-risk", "replica-refuses")


if __name__ == "__main__":
    main()
