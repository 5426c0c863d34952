#!/usr/bin/python3
"""Other modules beside the one under test: their commands are routed whenever they were loaded, and what they call is served,
refused and published as in a native cluster."""

import pytest

from clusters import Cluster
from expect import MODULE, NATIVE, check, equal, wait_until
from harness import VERSION, main
from resp import RespError, address_of_redirect, slot_of

pytestmark = pytest.mark.also_on("8.0")

OTHER = MODULE.parent / "other_module.so"
HERE, ELSEWHERE = "b", "foo"  # keys of the first and of the second node
BESIDE = f"{{{HERE}}}set"
FOREIGN = "Attempted to access a non local key in a cluster node"


def redirected(first, second, *words):
    error = first.ask(*words)
    equal(address_of_redirect(error), second.address, f"{words}: {error}")


def later(server, *words):
    equal(server.call("DOC.LATER", *words), "OK", "DOC.LATER")
    return wait_until(lambda: server.call("DOC.ANSWER"), f"{words} from a timer").strip()


def commands_are_routed(first, second):
    equal(first.call("DOC.SET", HERE, 1), "OK", "its own key")
    equal(first.call("DOC.TWO", 1, HERE, 2, f"{{{HERE}}}2"), "OK", "keys that only the module finds")
    redirected(first, second, "DOC.SET", ELSEWHERE, 1)
    redirected(first, second, "DOC.TWO", 1, ELSEWHERE, 2, f"{{{ELSEWHERE}}}2")
    check(str(first.ask("DOC.TWO", 1, HERE, 2, ELSEWHERE)).startswith("CROSSSLOT"), "two slots")
    client = first.connect()
    client.call("MULTI")
    client.call("DOC.SET", HERE, 2)
    check(str(client.ask("DOC.SET", ELSEWHERE, 2)).startswith("MOVED"), "another's key in MULTI")
    check(str(client.ask("EXEC")).startswith("EXECABORT"), "its EXEC")


def calls_run(first):
    function = "redis.register_function('f', function(k) return redis.call('GET', k[1]) end)"
    first.call("FUNCTION", "LOAD", "REPLACE", f"#!lua name=f\n{function}")
    first.call("FCALL", "f", 1, HERE)
    for way in ("DOC.CALL", "DOC.CALLAS"):
        equal(first.call(way, "SET", f"{way}{{c}}", 1), "OK", f"{way} of another slot than the script's")
        error = first.ask(way, "SET", ELSEWHERE, 1)
        check(isinstance(error, RespError) and FOREIGN in str(error), f"{way} of another's key: {error}")
        equal(first.call(way, "CLUSTER", "MYID"), first.id(), "CLUSTER")
        check("cluster_enabled:1" in first.call(way, "INFO", "cluster"), "INFO")
        check("yes" in first.call(way, "CONFIG", "GET", "cluster-enabled"), "CONFIG GET")
    equal(later(first, "SET", HERE, 3), "+OK", "SET from a timer")
    check(FOREIGN in later(first, "SET", ELSEWHERE, 3), "another's key from a timer")


def calls_publish(first, second):
    listener = second.connect(timeout_s=30)
    listener.call("SUBSCRIBE", "news")
    first.call("DOC.CALL", "PUBLISH", "news", "as nobody")
    first.call("DOC.CALLAS", "PUBLISH", "news", "as the user")
    first.call("EVAL", "return redis.call('DOC.CALL', 'PUBLISH', 'news', 'of a script')", 0)
    later(first, "PUBLISH", "news", "from a timer")
    wanted = ["as nobody", "as the user", "of a script", "from a timer"]
    equal([listener.read()[2] for _ in wanted], wanted, "heard on the other node")


def silent_changes_move(first, second):
    """What a module changes in place and tells nobody of moves with its slot."""
    slot = slot_of("quiet")
    source, target = (first, second) if slot < 8192 else (second, first)
    for server in (source, target):
        server.call("DEBUG", "SLOTMIGRATION", "PREVENT-PAUSE", 1)
    source.call("SET", "quiet", "before")
    source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", target.id())
    wait_until(lambda: "waiting-to-pause" in str(source.call("CLUSTER", "GETSLOTMIGRATIONS")), "it is copied")
    equal(source.call("DOC.FILL", "quiet", "z"), "OK", "DOC.FILL")
    for server in (source, target):
        server.call("DEBUG", "SLOTMIGRATION", "PREVENT-PAUSE", 0)
    wait_until(lambda: target.call("GET", "quiet"), "the slot has moved")
    equal(target.call("GET", "quiet"), "zzzzzz", "what it was changed to")


def rights_hold(first):
    first.call("ACL", "SETUSER", "bob", "on", "nopass", "~*", "+@all", "-info", "-cluster", "resetchannels")
    bob = first.connect()
    bob.call("AUTH", "bob", "x")
    for words in (("INFO",), ("CLUSTER", "MYID"), ("PUBLISH", "news", "no")):
        error = bob.ask("DOC.CALLAS", *words)
        check(isinstance(error, RespError) and "NOPERM" in str(error), f"{words} with bob's rights: {error}")


def replicas_obey_their_primary_alone(primary, replica):
    """A replica refuses the writes that another module calls there, and does what it called at the primary."""
    reader = replica.connect()
    check("non local key" in str(reader.ask("DOC.CALL", "HSET", HERE, "a", 2)), "a write at a replica")
    reader.call("READONLY")
    equal(reader.call("DOC.CALL", "HGET", HERE, "a"), "1", "a reader")
    check(isinstance(reader.ask("DOC.CALL", "HSET", HERE, "a", 2), RespError), "a reader that writes")
    equal(reader.call("DOC.CALL", "CLUSTER", "MYID"), replica.id(), "who it is")
    primary.call("DOC.SET", BESIDE, 1)
    wait_until(lambda: reader.call("GET", BESIDE) == "1", "the replica has it")


@pytest.mark.smoke
def test_loaded_behind_it():
    with Cluster(2, config={"loadmodule": f"{OTHER} search"}) as cluster:
        cluster.start()
        cluster.create_small(cluster[:], [])
        assert slot_of(HERE) < 8192 <= slot_of(ELSEWHERE)
        commands_are_routed(*cluster)
        calls_run(cluster[0])
        calls_publish(*cluster)
        rights_hold(cluster[0])
        if NATIVE:  # refuses to move slots while a module is loaded that does not declare support for that
            return
        silent_changes_move(*cluster)
        equal(cluster[0].log().count("the module 'search' does not find the cluster"), 1, "the warning for such a module")


@pytest.mark.module_only("a native cluster cannot be told to allow it")
@pytest.mark.parametrize("loaded", ["before", "after", "at run time"])
def test_slots_are_migrated_beside_an_unknown_module_only_if_it_is_listed(loaded):
    config = {"enable-module-command": "yes", "swim.rebalance": "yes"} | ({"loadmodule": OTHER} if loaded == "after" else {})
    with Cluster(2, config=config) as cluster:
        source, target = cluster
        source.modules = [OTHER] if loaded == "before" else []
        cluster.start().create_small(cluster[:], [])
        if loaded == "at run time":
            source.call("MODULE", "LOAD", OTHER)
        wait_until(lambda: "swim.rebalance moves no slots" in str(source.call("SWIM.STATUS")), "the status warns")
        migrate = ("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 0, "NODE", target.id())
        check("the module 'doc'" in str(source.ask(*migrate)), "the refusal names the module")
        source.call("CONFIG", "SET", "swim.migratable-modules", "json, DOC")
        equal(source.ask(*migrate), "OK", "MIGRATESLOTS")


def test_loaded_before_it_and_at_run_time():
    with Cluster(2, config={"enable-module-command": "yes"}) as cluster:
        cluster[0].modules = [OTHER]
        cluster.start()
        cluster.create_small(cluster[:], [])
        commands_are_routed(*cluster)
        equal(cluster[1].call("MODULE", "LOAD", OTHER), "OK", "MODULE LOAD")
        redirected(cluster[1], cluster[0], "DOC.SET", HERE, 1)
        equal(cluster[1].call("DOC.SET", ELSEWHERE, 1), "OK", "its own")
        equal(cluster[1].call("MODULE", "UNLOAD", "doc"), "OK", "MODULE UNLOAD")
        for key in (HERE, ELSEWHERE):
            check(str(cluster[1].ask("DOC.SET", key, 1)).startswith("ERR unknown command"), f"DOC.SET {key} afterwards")
        equal(cluster[1].call("MODULE", "LOAD", OTHER), "OK", "MODULE LOAD once more")
        redirected(cluster[1], cluster[0], "DOC.SET", HERE, 1)


def visitor(server, *rules):
    client = server.connect(timeout_s=30)
    client.call("DOC.LOGIN", "on", *rules)
    return client


def test_users_of_a_module_are_routed_and_keep_to_their_rules(runner_config):
    with Cluster(2, config={"loadmodule": OTHER} | runner_config) as cluster:
        first, second = cluster.start()
        cluster.create_small(cluster[:], [])
        client = visitor(first, "~*", "+@read", "+@write", "+@transaction", "+cluster|myid", "-del")
        redirected(client, second, "SET", ELSEWHERE, 1)
        check(str(client.ask("MSET", HERE, 1, ELSEWHERE, 1)).startswith("CROSSSLOT"), "two slots")
        equal(client.call("CLUSTER", "MYID"), first.id(), "CLUSTER MYID")
        equal(client.pipeline([("MULTI",), ("SET", HERE, 1), ("EXEC",)])[-1], ["OK"], "a transaction")
        _, denied, ended = client.pipeline([("MULTI",), ("DEL", HERE), ("EXEC",)])
        check(str(denied).startswith("NOPERM") and str(ended).startswith("EXECABORT"), f"{denied}, {ended}")
        for command in [("CLUSTER", "DELSLOTS", 0), ("CLUSTER", "CANCELSLOTMIGRATIONS"), ("PUBLISH", "news", 1), ("INFO",)]:
            check(isinstance(reply := client.ask(*command), RespError), f"{command}: {reply}")
        reader = visitor(first, "~*", "+@read")
        check(str(reader.ask("BLPOP", BESIDE, 0)).startswith("NOPERM"), "a blocking command")


@pytest.mark.module_only("a native cluster has no confirmed writes")
def test_writes_of_a_modules_user_wait_for_a_replica():
    with Cluster(3, config={"loadmodule": OTHER, "swim.min-sync-replicas": 1}) as cluster:
        primary, *replicas = cluster.start()
        cluster.create_small([primary], [(replica, primary) for replica in replicas])
        client = visitor(primary, "~*", "+@all")
        wait_until(lambda: client.call("SET", HERE, 1), "a confirmed write")
        script = ["EVAL", "return redis.call('INCR', KEYS[1])", 1, HERE]
        equal([client.ask(*script), client.pipeline([["MULTI"], script, ["EXEC"]])[-1]], [2, [3]], "the replies of scripts")
        denied = visitor(primary, "~*", "+@all", "-incr").ask(*script)
        check("no permissions" in str(denied), f"a script keeps to the user's rules: {denied}")
        for replica in replicas:
            replica.call("CONFIG", "SET", "masterauth", "wrong")
        primary.call("CLIENT", "KILL", "TYPE", "REPLICA")
        check(isinstance(reply := client.ask("GETSET", HERE, 2), RespError), f"a write that no replica has: {reply}")


def test_others_may_have_clients_wait():
    """What this module runs for a client is answered when the other one lets it."""
    late = VERSION >= "9"  # before, a module cannot delay a write's answer
    name = "late" if late else "doc"
    with Cluster(3, config={"loadmodule": f"{OTHER} {name}", "swim.migratable-modules": name}) as cluster:
        cluster.start()
        first, second, replica = cluster
        cluster.create_small([first, second], [(replica, first)])
        client = first.connect(timeout_s=30)
        queued = [("HSET", HERE, "a", 1), ("DOC.LATE", HERE), ("HGET", HERE, "a")]
        equal(client.pipeline([("MULTI",), *queued, ("EXEC",)])[-1], [1, "late", "1"], "EXEC")
        wait_until(lambda: replica.call("DBSIZE") == 1, "the replica has the hash")
        replicas_obey_their_primary_alone(first, replica)
        first.call("DEL", BESIDE)
        client.call("CLIENT", "PAUSE", 100, "WRITE")
        equal(client.call("HSET", HERE, "b", 1), 1, "a command that was put off")
        equal(client.call("EVAL", "return server.call('HSET', KEYS[1], 'c', 1)", 1, HERE), 1, "a script")
        client.call("CLIENT", "CAPA", "confirmed-writes")
        for field in range(3):
            equal(client.call("HSET", HERE, field, 1), 1, "a confirmed write")
        slot = slot_of(HERE)
        first.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", second.id())
        wait_until(lambda: second.ask("HLEN", HERE) == 6, "the hash has moved")


if __name__ == "__main__":
    main()
