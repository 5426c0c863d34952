#!/usr/bin/python3
"""A transaction that the module runs obeys the same rules as the server's: roles, users, saves, watches and caches."""
import concurrent.futures
import itertools
import threading

import pytest

from expect import check_error
from harness import Cluster, check, equal, main, wait_until
from resp import RespError
from sets import DataSet
from test_moving_keys import open_slot
from test_server_transactions import CONFIRMED, increment
from test_watch import FOREIGN, KEY, NEIGHBOUR, SLOT, connect, fail_over, move_key, three_servers

pytestmark = [pytest.mark.module_only("a native cluster has no confirmed writes"), pytest.mark.also_on("8.0")]


@pytest.fixture
def cluster():
    return three_servers()


def test_nothing_is_written_on_a_former_primary(cluster):
    old, _, new = cluster
    clients = [connect(old, CONFIRMED, "MULTI", *body) for body in (["PUBLISH news x", "FLUSHALL"], ["FUNCTION FLUSH"])]
    fail_over(old, new)
    cluster.wait_ok()
    for client in clients:
        check_error(client.ask("EXEC"), "EXECABORT Transaction discarded because of: READONLY")
    equal(old.call("DBSIZE"), 2, "keys at the replica")


def test_a_write_after_publish_needs_enough_replicas(cluster):
    client = connect(cluster[0], CONFIRMED, "MULTI", "PUBLISH news x", f"DEL {KEY}")
    cluster[0].call("CONFIG", "SET", "min-replicas-to-write", 3)
    check_error(client.ask("EXEC"), "EXECABORT Transaction discarded because of: NOREPLICAS")


def test_nothing_runs_before_a_write_that_is_refused(cluster):
    client = connect(cluster[0], CONFIRMED, "MULTI", "SWIM.STATUS", "ACL SETUSER somebody", f"INCR {KEY}")
    cluster[0].call("CONFIG", "SET", "min-replicas-to-write", 3)
    check_error(client.ask("EXEC"), "EXECABORT Transaction discarded because of: NOREPLICAS")
    equal(cluster[0].call("ACL", "USERS"), ["default"], "users")


def test_reads_go_on_without_enough_replicas(cluster):
    primary = cluster[0]
    equal(increment(connect(primary, CONFIRMED)), [1], "a confirmed write")
    primary.call("CONFIG", "SET", "swim.min-sync-replicas", 2)
    equal(connect(primary, "MULTI", f"PTTL {KEY}", f"GET {KEY}").ask("EXEC"), [-1, "1"], "EXEC")


def test_a_script_that_declares_writes_needs_memory(cluster):
    client = connect(cluster[0], CONFIRMED, "MULTI", f"DEL {NEIGHBOUR}")
    client.call("EVAL", "#!lua\nreturn redis.call('INCR', KEYS[1])", 1, KEY)
    cluster[0].call("CONFIG", "SET", "maxmemory", 1)
    check_error(client.ask("EXEC"), "EXECABORT Transaction discarded because of: OOM")
    equal(cluster[0].call("GET", NEIGHBOUR), "0", "the value")


@pytest.mark.also_on("8.1")
@pytest.mark.parametrize("no_touch", ["off", "on"])
def test_a_watched_key_expires_during_a_pause(cluster, no_touch):
    primary = cluster[0]
    client = connect(primary, CONFIRMED, f"CLIENT NO-TOUCH {no_touch}", f"PEXPIRE {NEIGHBOUR} 1000")
    alive = client.pipeline([["WATCH", NEIGHBOUR], ["EXISTS", NEIGHBOUR], ["MULTI"], ["GET", KEY]])[1]
    primary.call("CLIENT", "PAUSE", 60_000, "WRITE")
    wait_until(lambda: primary.call("EXISTS", NEIGHBOUR) == 0, "the key has expired")
    check(client.ask("EXEC") is None or not alive, "EXEC replies nil")


def test_a_watched_key_expires_during_a_pause_after_confirmation_was_turned_on(cluster):
    primary = cluster[0]
    client = connect(primary, f"PEXPIRE {NEIGHBOUR} 1000")
    alive = client.pipeline([["WATCH", NEIGHBOUR], ["EXISTS", NEIGHBOUR]])[1]
    primary.call("CONFIG", "SET", "swim.min-sync-replicas", 1)
    primary.call("CLIENT", "PAUSE", 60_000, "WRITE")
    observer = connect(primary, "CLIENT CAPA unconfirmed-writes")
    wait_until(lambda: observer.call("EXISTS", NEIGHBOUR) == 0, "the key has expired")
    check(client.pipeline([["MULTI"], ["GET", KEY], ["EXEC"]])[-1] is None or not alive, "EXEC replies nil")


def test_saves_and_commands_that_end_connections_are_refused(cluster):
    saves = "BGSAVE", "BGREWRITEAOF", "CONFIG SET maxmemory 0 appendonly yes"
    for command in *saves, "ACL LOAD", "ACL DELUSER x", "CLIENT KILL ID 1":
        client = connect(cluster[0], CONFIRMED, "MULTI", f"INCR {KEY}")
        check_error(client.ask(*command.split()), "ERR '")
        check_error(client.ask("EXEC"), "EXECABORT")
    equal(connect(cluster[0], CONFIRMED, "MULTI", "CONFIG SET maxmemory 0").ask("EXEC"), ["OK"], "another setting")


def test_a_script_does_not_run_if_another_command_was_refused(cluster):
    script = ["EVAL", "return redis.call('INCR', KEYS[1])", 1, KEY]
    for refused in ["INCR"], ["NOSUCH"], ["RESET", "x"], ["INCR", FOREIGN]:
        check_error(connect(cluster[0], CONFIRMED).pipeline([["MULTI"], script, refused, ["EXEC"]])[-1], "EXECABORT")
    equal(cluster[0].call("GET", KEY), "0", "the value")


@pytest.mark.versions("9.1", reason="older servers have no ACL rules for databases")
def test_a_user_with_a_rule_for_databases_is_routed(cluster):
    cluster[0].call("ACL", "SETUSER", "narrow", "on", "nopass", "~*", "+@all", "db=0")
    client = connect(cluster[0], "AUTH narrow any", CONFIRMED, f"WATCH {KEY}")
    check_error(client.ask("SET", FOREIGN, 1), "MOVED")
    cluster[0].call("INCR", KEY)
    equal([increment(client), increment(client)], [None, [2]], "transactions")


@pytest.mark.versions("8.0", "9.1", reason="the other servers refuse CLUSTER DISABLE")
def test_a_transaction_does_not_outlast_the_cluster():
    primary = DataSet().start().primary()
    primary.call("SWIM.CLUSTER", "ENABLE")
    wait_until(lambda: primary.fields("INFO", "swim")["swim_slots"] == "yes" and primary.ask("SET", KEY, 0) == "OK", "a cluster")
    client = connect(primary, "MULTI", f"INCR {KEY}")
    primary.call("CLUSTER", "DISABLE")
    wait_until(lambda: primary.fields("INFO", "swim")["swim_slots"] == "no", "a set")
    with pytest.raises(OSError):
        client.ask("EXEC")


def test_every_watched_key_counts(cluster):
    source, target, _ = cluster
    source.call("EVAL", "for i = 1, 20000 do redis.call('SET', KEYS[1] .. i, 1) end", 1, KEY)  # They take a while to delete.
    client = connect(source, "WATCH {b}missing", "WATCH {c}stays", "MULTI", "INCR {c}stays")
    source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", SLOT, SLOT, "NODE", target.id())
    wait_until(lambda: target.ask("SET", "{b}missing", 1) == "OK", "the slot has moved")
    equal(client.ask("EXEC"), None, "EXEC")


@pytest.mark.also_on("8.1")
def test_a_no_touch_client_watches_in_a_slot_that_moves(cluster):
    source, target, _ = cluster
    open_slot(SLOT, source, target)
    equal(increment(connect(source, "CLIENT NO-TOUCH on", f"WATCH {KEY}")), [1], "a key that is still here")
    client = connect(source, CONFIRMED, "CLIENT NO-TOUCH on", f"WATCH {KEY}")
    script = ["EVAL", "return redis.call('INCR', KEYS[1])", 1, KEY]
    equal(client.pipeline([["MULTI"], script, ["EXEC"]])[-1], [2], "a confirmed script")
    move_key(NEIGHBOUR, source, target)
    attempt = [["WATCH", NEIGHBOUR], ["MULTI"], ["INCR", NEIGHBOUR], ["EXEC"]]
    wait_until(lambda: str(client.pipeline(attempt)[0]).startswith("ASK"), "WATCH is redirected")


def test_a_script_without_keys_keeps_to_the_slot_of_its_transaction(cluster):
    script = ["EVAL", "#!lua\nreturn redis.call('INCR', '{c}other')", 0]
    replies = connect(cluster[0], CONFIRMED, "MULTI", f"INCR {KEY}").pipeline([script, ["EXEC"]])
    check_error(replies[-1][1], "ERR Script attempted")


def test_exec_after_watch_is_not_redirected(cluster):
    source, target, _ = cluster
    client = connect(source, CONFIRMED, f"WATCH {KEY}", "MULTI", f"INCR {NEIGHBOUR}")
    open_slot(SLOT, source, target)
    move_key(NEIGHBOUR, source, target)
    check_error(client.ask("EXEC"), "EXECABORT Transaction discarded because of: ASK")


@pytest.mark.also_on("8.1")
def test_a_tracked_read_does_not_fail_a_watch():
    primary = DataSet(config={"swim.min-sync-replicas": 1}).start().primary()
    wait_until(lambda: primary.ask("SET", KEY, 0) == "OK", "writes are confirmed")
    equal(increment(connect(primary, "CLIENT TRACKING on", f"WATCH {KEY}", f"GET {KEY}")), [1], "EXEC")


def test_a_slow_script_keeps_its_asking(cluster):
    source, target, _ = cluster
    open_slot(SLOT, source, target)
    target.call("CONFIG", "SET", "busy-reply-threshold", 10)
    script = "local t = os.clock() repeat until os.clock() - t > 0.5 return redis.call('INCR', KEYS[1])"
    client, other = connect(target), connect(target)
    client.send(["ASKING"], ["EVAL", script, 1, "{b}new"])
    wait_until(lambda: "BUSY" in str(other.ask("PING")) or target.ask("CLUSTER", "COUNTKEYSINSLOT", SLOT) == 1, "the script runs")
    equal([client.read(), client.read()], ["OK", 1], "replies")


@pytest.mark.parametrize("inside", [["SET", KEY, 1], ["EVAL", "return 1", 0]], ids=["own_write", "script"])
def test_an_invalidation_follows_a_reply_that_has_waited(cluster, inside):
    primary = cluster[0]
    listener = connect(primary)
    listener_id = listener.call("CLIENT", "ID")
    listener.call("SUBSCRIBE", "__redis__:invalidate")
    client = connect(primary, CONFIRMED, f"CLIENT TRACKING on REDIRECT {listener_id}", "MULTI", f"GET {KEY}")
    equal(client.pipeline([inside, ["EXEC"]])[-1][0], "0", "what the client caches")
    writes_itself = inside[0] == "SET"
    if not writes_itself:
        primary.call("SET", KEY, 1)
    for _ in range(1 + writes_itself):  # The server's own comes before the reply.
        equal(listener.read()[-1], [KEY], "an invalidation")


@pytest.mark.parametrize("hand_over", ["failover", "shutdown"])
def test_a_planned_failover_leaves_no_write_unconfirmed(hand_over):
    old, new, spare = servers = Cluster(3, config={"swim.min-sync-replicas": 1}).start()
    servers.create_small([old], [(new, old), (spare, old)])
    wait_until(lambda: old.ask("SET", KEY, 0) == "OK", "writes are confirmed")
    transaction = [["MULTI"], ["INCR", KEY], ["EXEC"]]
    forms, running = [[["INCR", KEY]], transaction, [["WATCH", NEIGHBOUR], *transaction]], threading.Barrier(4, timeout=30)

    def count_until_refused(commands):
        client = connect(old)
        for count in itertools.count():
            if count == 10:
                running.wait()
            try:
                reply = client.pipeline(commands)[-1]
            except OSError:
                return count
            if reply is None or isinstance(reply, RespError):
                check("UNCONFIRMED" not in str(reply), f"{commands}: {reply}")
                return count

    with concurrent.futures.ThreadPoolExecutor() as pool:
        counts = [pool.submit(count_until_refused, commands) for commands in forms]
        running.wait()
        new.call("CLUSTER", "FAILOVER") if hand_over == "failover" else old.terminate()
    successor = wait_until(lambda: next((s for s in (new, spare) if s.role() == "master"), None), "a new primary")
    equal(int(wait_until(lambda: successor.call("GET", KEY), "GET")), sum(count.result() for count in counts), "the counter")


if __name__ == "__main__":
    main()
