#!/usr/bin/python3
"""A value of another module that fails to load ends no server, and no migration leaves it without a replica."""
import pytest

from clusters import Cluster
from expect import MODULE, check, check_error, equal, wait_until
from harness import main
from resp import slot_of
from test_migrate_slots import migrate, wait_ended

pytestmark = [pytest.mark.module_only("it needs this module's migrations and confirmed writes"), pytest.mark.also_on("8")]

TYPED, REFUSING = (f"{MODULE.parent / 'other_module.so'} {arguments}" for arguments in ("typed", "typed refuses"))
KEY = "{b}value"


def start(*lines):
    """The first server has the key, and the third replicates the second."""
    source, target, replica = cluster = Cluster(3, config={"swim.migratable-modules": "typed", "enable-module-command": "yes"})
    for server, line in zip(cluster, lines):
        server.modules = [line] if line else []
    cluster.start().create_small([source, target], [(replica, target)])
    source.call("DOC.NEW", KEY)
    return cluster


def dump_of(server):
    return bytes(server.call("EVAL", "return {string.byte(redis.call('DUMP', KEYS[1]), 1, -1)}", 1, KEY))


def failure_of_migration(source, target):
    failed = wait_ended(source, migrate(source, target, (slot_of(KEY), slot_of(KEY))), "failed")
    equal(source.call("EXISTS", KEY), 1, "the key stays at the source")
    return failed["message"]


def test_a_key_moves_only_to_a_server_that_knows_its_type():
    source, target, _ = start(TYPED, None, None)
    check("data type doc-Type1 is not loaded" in failure_of_migration(source, target), "the reason")
    equal(target.call("DBSIZE"), 0, "keys at the target")


def test_a_key_keeps_its_type_when_it_moves():
    source, target, _ = start(TYPED, TYPED, TYPED)
    wait_ended(source, migrate(source, target, (slot_of(KEY), slot_of(KEY))))
    equal(wait_until(lambda: target.call("TYPE", KEY), "the slot is served"), "doc-Type1", "the key's type")


def test_a_migration_fails_if_the_targets_module_refuses_a_value():
    cluster = start(TYPED, REFUSING, REFUSING)
    check("Bad data format" in failure_of_migration(*cluster[:2]), "the reason")
    equal(cluster.running(), cluster[:], "the servers that run")


def test_a_migration_fails_if_a_replica_of_the_target_lacks_the_module():
    source, target, _ = start(TYPED, TYPED, None)
    wait_until(lambda: "'typed' is not loaded" in str(target.call("SWIM.STATUS")), "the target knows")
    check("'typed' is not loaded on the replica" in failure_of_migration(source, target), "the reason")


def test_a_write_is_not_confirmed_by_a_replica_that_lacks_its_module():
    source, primary, _ = start(TYPED, TYPED, None)
    client = primary.connect(timeout_s=30)
    client.call("CLIENT", "CAPA", "confirmed-writes")
    wait_until(lambda: client.call("SET", "{a}first", 1), "a confirmed write of a built-in type")
    check_error(client.ask("DOC.NEW", "{a}value"), "NOREPLICAS the module 'typed' is not loaded on the replica")
    check_error(client.pipeline([["MULTI"], ["DOC.NEW", "{a}value"], ["EXEC"]])[-1], "EXECABORT")
    check_error(client.ask("EVAL", "return redis.call('DOC.NEW', KEYS[1])", 1, "{a}value"), "NOREPLICAS the module 'typed'")
    check_error(client.ask("RESTORE", "{a}value", 0, dump_of(source)), "NOREPLICAS the module 'typed'")
    equal(client.call("EXISTS", "{a}value"), 0, "nothing was written")


@pytest.mark.parametrize("write", [["DOC.NEW", "{a}value"], ["EVAL", "return redis.call('DOC.NEW', KEYS[1])", 1, "{a}value"]],
                         ids=["command", "script"])
def test_wait_does_not_count_a_replica_that_has_skipped_a_write(write):
    _, primary, replica = start(TYPED, TYPED, None)
    wait_until(lambda: "'typed' is not loaded" in str(primary.call("SWIM.STATUS")), "the primary knows")
    client = primary.connect(timeout_s=30)
    equal(client.pipeline([["SET", "{a}first", 1], ["WAIT", 1, 0]]), ["OK", 1], "a write of a built-in type")
    client.call(*write)
    for wait in ["WAIT", 1, 0], ["WAITAOF", 0, 1, 0], ["WAIT", 1, 0]:
        check_error(client.ask(*wait), "NOREPLICAS the module 'typed' is not loaded on the replica")
    replica.call("MODULE", "LOAD", *str(TYPED).split())
    wait_until(lambda: "needs a full sync" in str(client.ask("WAIT", 1, 1)), "the module alone is not enough")
    primary.call("DEBUG", "CHANGE-REPL-ID")
    primary.call("CLIENT", "KILL", "TYPE", "REPLICA")
    wait_until(lambda: client.ask("WAIT", 1, 100) == 1, "the replica counts after a full sync", 60)


def test_a_script_that_waits_for_replicas_does_not_restore_such_a_value():
    source, target, _ = start(TYPED, REFUSING, REFUSING)
    payload = dump_of(source)
    client = target.connect(timeout_s=30)
    client.call("CLIENT", "CAPA", "confirmed-writes")
    wait_until(lambda: client.call("SET", "{a}first", 1), "a confirmed write")
    script = ["EVAL", "return redis.pcall('RESTORE', KEYS[1], 0, ARGV[1])", 1, "{a}copy", payload]
    check_error(client.ask(*script), "ERR RESTORE of a module's value")
    transaction = [["MULTI"], ["EVAL", "return 1", 0], ["RESTORE", "{a}copy", 0, payload], ["EXEC"]]
    check_error(client.pipeline(transaction)[-1][1], "ERR RESTORE of a module's value")


if __name__ == "__main__":
    main()
