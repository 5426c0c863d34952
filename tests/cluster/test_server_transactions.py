#!/usr/bin/python3
"""The server runs MULTI, and the module takes a transaction over when it has to be redirected, wait or be confirmed."""
import concurrent.futures
import contextlib

import pytest

from expect import check_error
from harness import check, equal, main, wait_until
from sets import DataSet
from test_moving_keys import open_slot
from test_watch import FOREIGN, KEY, NEIGHBOUR, SLOT, connect, fail_over, move_key, three_servers

pytestmark = [pytest.mark.module_only("it is about how the module shares the work with the server"), pytest.mark.also_on("8")]

CONFIRMED = "CLIENT CAPA confirmed-writes"


@pytest.fixture
def cluster():
    return three_servers()


def increment(client, *exec_arguments):
    return client.pipeline([["MULTI"], ["INCR", KEY], ["EXEC", *exec_arguments]])[-1]


@pytest.mark.smoke
def test_the_setting_chooses_who_runs_a_transaction(cluster):
    server = cluster[0]
    equal(server.fields("INFO", "swim")["swim_transactions"], "server", "the default")
    client = connect(server, "MULTI", "CLIENT SETNAME inside", f"INCR {KEY}")
    equal([client.ask("EXEC"), client.ask("CLIENT", "GETNAME")], [["OK", 1], "inside"], "a command about the connection")
    for before in [], [f"WATCH {KEY}"]:
        client = connect(server, *before, "MULTI", f"INCR {KEY}")
        check_error(client.ask("GET", FOREIGN), "MOVED")
        equal(client.ask("CLIENT", "SETNAME", "later"), "QUEUED", "a command after the redirect")
        check_error(client.ask("EXEC"), "EXECABORT")
    begun = connect(server, "MULTI", f"INCR {KEY}")
    server.call("CONFIG", "SET", "swim.server-transactions", "no")
    equal(server.fields("INFO", "swim")["swim_transactions"], "module", "after the change")
    equal(begun.ask("EXEC"), [2], "a transaction from before the change")
    check_error(connect(server, "MULTI").ask("CLIENT", "SETNAME", "inside"), "ERR 'client setname' concerns the connection")
    check_error(connect(server, CONFIRMED).ask("WATCH", KEY), "ERR WATCH is not possible")


def test_exec_waits_for_a_pause_and_is_judged_again(cluster):
    server, target, _ = cluster
    stays, refused = connect(server, "MULTI", f"INCR {KEY}"), connect(server, "MULTI", f"INCR {KEY}")
    with_name = connect(server, "MULTI", "CLIENT SETNAME inside", f"INCR {KEY}")
    unwatches = connect(server, f"WATCH {KEY}", "MULTI", "UNWATCH", f"INCR {KEY}")
    check_error(refused.ask("INCR"), "ERR wrong number")
    server.call("CLIENT", "PAUSE", 60_000, "WRITE")
    check_error(refused.ask("EXEC"), "EXECABORT")
    check_error(with_name.ask("EXEC"), "TRYAGAIN")
    equal(unwatches.ask("EXEC"), None, "an UNWATCH that is only queued")
    stays.send(["EXEC"])
    wait_until(lambda: server.fields("INFO", "clients")["blocked_clients"] == "1", "EXEC waits")
    server.call("CLIENT", "UNPAUSE")
    equal(stays.read(), [1], "EXEC after the pause")

    leaves = connect(server, "MULTI", f"INCR {KEY}")
    server.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", SLOT, SLOT, "NODE", target.id(), "AUTH", "user", "secret")
    wait_until(lambda: str(server.ask("GET", KEY)).startswith("MOVED"), "the slot has moved")
    check_error(leaves.ask("EXEC"), "MOVED")
    equal(target.call("GET", KEY), "1", "the value")


def test_commands_are_routed_if_the_server_has_refused_multi(cluster):
    server = cluster[0]
    server.call("ACL", "SETUSER", "plain", "on", "nopass", "~*", "+@all", "-multi")
    client = connect(server, "AUTH plain any")
    check_error(client.ask("MULTI"), "NOPERM")
    equal(client.ask("INCR", KEY), 1, "a command runs at once")
    check_error(client.ask("INCR", FOREIGN), "MOVED")
    equal(client.ask("INCR", KEY), 2, "the redirect has not begun a transaction")


def test_an_aborted_transaction_keeps_little_memory(cluster):
    server = cluster[0]
    client = connect(server, "MULTI")
    check_error(client.ask("INCR"), "ERR wrong number")
    before = int(server.fields("INFO", "memory")["used_memory"])
    for _ in range(200):
        equal(client.ask("SET", KEY, "x" * 100_000), "QUEUED", "SET")
    check(int(server.fields("INFO", "memory")["used_memory"]) < before + 3_000_000, "20 MB of commands are not kept")
    check_error(client.ask("EXEC"), "EXECABORT")
    large = connect(server, "MULTI", *[f"APPEND {KEY} {'x' * 100_000}"] * 30)
    equal(large.ask("EXEC")[-1], 3_000_001, "a large transaction that is not aborted")


def test_conditions_of_exec(cluster, runner_config):
    server = cluster[0]
    server.call("CONFIG", "SET", *runner_config.popitem())
    server.call("RPUSH", "{b}list", "x")
    client = connect(server)
    for condition in f"IFEQ {KEY} 1", f"IFNE {KEY} 0", f"NX {KEY}", "XX {b}none", "IFEQ {b}none 0", f"XX {KEY} NX {{b}}list":
        equal(increment(client, *condition.split()), None, condition)
    equal(increment(client, "ifeq", KEY, 0, "IFNE", "{b}none", 0, "NX", "{b}none", "XX", "{b}list"), [1], "all conditions hold")
    check_error(increment(client, "IFNE", "{b}list", "x"), "EXECABORT Transaction discarded because of: WRONGTYPE")
    check_error(increment(client, "IFEQ", KEY), "EXECABORT")
    check_error(increment(connect(server, f"WATCH {KEY}"), "XX", KEY), "EXECABORT")
    check_error(increment(client, "NX", FOREIGN), "CROSSSLOT")
    check_error(client.pipeline([["MULTI"], ["EXEC", "NX", FOREIGN]])[-1], "MOVED")
    server.call("ACL", "SETUSER", "narrow", "on", "nopass", f"~{KEY}", "+@all")
    check("NOPERM" in str(increment(connect(server, "AUTH narrow any"), "XX", NEIGHBOUR)), "a key that the user may not read")
    equal(server.call("GET", KEY), "1", "the value")


@pytest.mark.smoke
def test_watch_with_confirmed_writes(cluster):
    primary, _, replica = cluster
    client = connect(primary, CONFIRMED, f"WATCH {KEY}")
    equal(increment(client), [1], "an intact watch")
    equal(connect(replica, "READONLY").call("GET", KEY), "1", "the replica has what was confirmed")
    client.call("WATCH", "{b}first", NEIGHBOUR)
    client.call("WATCH", KEY)
    primary.call("INCR", NEIGHBOUR)
    equal([increment(client), increment(client)], [None, [2]], "a changed key fails one transaction")
    client.pipeline([["WATCH", NEIGHBOUR], ["MULTI"], ["DISCARD"]])
    primary.call("INCR", NEIGHBOUR)
    client.call("WATCH", KEY)
    equal(increment(client), [3], "DISCARD has ended the earlier watch")

    primary.call("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    primary.call("PEXPIRE", NEIGHBOUR, 900)
    alive = client.pipeline([["WATCH", KEY, NEIGHBOUR], ["EXISTS", NEIGHBOUR]])[1]
    primary.call("DEBUG", "SLEEP", 1)
    equal(increment(client), None if alive else [4], "a watched key that has expired but is not deleted yet")

    late = connect(primary, CONFIRMED, f"WATCH {KEY}", "MULTI", f"INCR {KEY}")
    client.call("WATCH", KEY)
    fail_over(primary, replica)
    equal([late.ask("EXEC"), increment(client)], [None, None], "transactions after a failover")
    check_error(client.ask("WATCH", KEY), "MOVED")


def test_a_confirmed_watch_fails_when_its_key_moves(cluster):
    source, target, _ = cluster
    open_slot(SLOT, source, target)
    client = connect(source, CONFIRMED, f"WATCH {KEY}")
    move_key(KEY, source, target)
    equal(increment(client), None, "EXEC")
    equal(source.call("CLUSTER", "COUNTKEYSINSLOT", SLOT), 1, "keys at the source")


def count_with_watch(server, rounds, *before):
    with contextlib.closing(connect(server, *before)) as client:
        while rounds:
            value = client.pipeline([["WATCH", KEY], ["GET", KEY]])[1]
            script = ["EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", 1, KEY, int(value or 0) + 1]
            write = script if rounds % 2 else ["SET", KEY, int(value or 0) + 1]
            rounds -= client.pipeline([["MULTI"], write, ["EXEC"]])[-1] == ["OK"]


def check_no_update_is_lost(primary, *before):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for loop in [pool.submit(count_with_watch, primary, 50, *before, *way) for way in ([], [CONFIRMED], [CONFIRMED])]:
            loop.result()
    equal(connect(primary, *before).call("GET", KEY), "150", "the counter")


def test_confirmed_watches_lose_no_update(cluster):
    check_no_update_is_lost(cluster[0])


def test_confirmed_watches_lose_no_update_in_a_set():
    check_no_update_is_lost(DataSet(3).start().primary(), "SELECT 3")


if __name__ == "__main__":
    main()
