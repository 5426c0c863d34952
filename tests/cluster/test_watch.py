#!/usr/bin/python3
"""A loop around WATCH goes on through planned failovers and slot migrations: its EXEC runs or replies nil."""
import pytest

from harness import HOST, VERSION, Client, Cluster, check, equal, main, wait_until
from resp import RespError, slot_of
from test_moving_keys import open_slot

pytestmark = [pytest.mark.module_only("a native cluster redirects instead of replying nil"), pytest.mark.also_on("8")]

KEY, NEIGHBOUR, FOREIGN = "{b}watched", "{b}other", "{a}foreign"
SLOT = slot_of(KEY)


def three_servers(config=None):
    """The first server has the slot of KEY, the second has that of FOREIGN, and the third replicates the first."""
    first, second, replica = servers = Cluster(3, config=config).start()
    servers.create_small([first, second], [(replica, first)])
    first.call("MSET", KEY, 0, NEIGHBOUR, 0)
    servers.wait_replicated()
    return servers


@pytest.fixture
def cluster(runner_config):
    return three_servers(runner_config)


def connect(server, *commands):
    client = Client(HOST, server.port, 30)
    for command in commands:
        client.call(*command.split())
    return client


def before_exec(server, *more):
    return connect(server, f"WATCH {KEY}", "MULTI", f"SET {KEY} changed", *more)


def fail_over(old, new):
    new.call("CLUSTER", "FAILOVER")
    wait_until(lambda: new.role() == "master" and old.role() == "slave", f"{new} has replaced {old}")


def move_key(key, source, target):
    source.call("MIGRATE", target.host, target.port, key, 0, 5000)


def check_aborted(client):
    check(str(reply := client.ask("EXEC")).startswith("EXECABORT"), f"EXEC is aborted: {reply}")


@pytest.mark.smoke
def test_exec_replies_nil_after_a_failover(cluster):
    old, _, new = cluster
    early, late = connect(old, f"WATCH {KEY}"), before_exec(old)
    fail_over(old, new)
    equal(late.ask("EXEC"), None, "EXEC of a write that was queued before the failover")
    replies = early.pipeline([["MULTI"], ["SET", KEY, "changed"], ["INCR", NEIGHBOUR], ["EXEC"]])
    equal(replies, ["OK", "QUEUED", "QUEUED", None], "a transaction that begins after the failover")
    for client in early, late:
        check(str(client.ask("WATCH", KEY)).startswith("MOVED"), "the next WATCH is redirected")
    equal(new.call("MGET", KEY, NEIGHBOUR), ["0", "0"], "values")


def test_exec_replies_nil_after_its_slot_has_moved(cluster):
    source, target, _ = cluster
    early, late = connect(source, f"WATCH {KEY}", "MULTI"), before_exec(source)
    source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", SLOT, SLOT, "NODE", target.id())
    wait_until(lambda: str(source.ask("GET", KEY)).startswith("MOVED"), "the slot has moved")
    equal([early.ask("SET", KEY, "changed"), early.ask("EXEC"), late.ask("EXEC")], ["QUEUED", None, None], "replies")
    equal(target.call("GET", KEY), "0", "the value")


def test_exec_replies_nil_while_writes_are_paused(cluster):
    client = before_exec(cluster[0])
    cluster[0].call("CLIENT", "PAUSE", 60_000, "WRITE")
    reader = connect(cluster[0], f"WATCH {KEY}", "MULTI")
    equal(reader.pipeline([["EVAL_RO", "return 1", 1, KEY], ["EXEC"]])[-1], [1], "a script that only reads")
    equal(client.ask("EXEC"), None, "EXEC")
    cluster[0].call("CLIENT", "UNPAUSE")
    equal(cluster[0].call("GET", KEY), "0", "the value")


def test_a_transaction_runs_where_its_keys_are_while_its_slot_moves(cluster):
    source, target, _ = cluster
    queued_before = before_exec(source)
    open_slot(SLOT, source, target)
    equal(queued_before.ask("EXEC"), ["OK"], "EXEC of what was queued before the slot began to move")
    equal(before_exec(source, f"INCR {NEIGHBOUR}").ask("EXEC"), ["OK", 1], "EXEC while both keys are at the source")

    split = before_exec(source, f"INCR {NEIGHBOUR}")
    move_key(NEIGHBOUR, source, target)
    check(str(split.ask("EXEC")).startswith("EXECABORT"), "EXEC with keys on both sides")
    left_behind = connect(source, f"WATCH {KEY}", "MULTI")
    move_key(KEY, source, target)
    equal([left_behind.ask("SET", KEY, "lost"), left_behind.ask("EXEC")], ["QUEUED", None], "replies after the key has moved")
    equal(source.call("CLUSTER", "COUNTKEYSINSLOT", SLOT), 0, "keys at the source")

    asking = connect(target, "ASKING", f"WATCH {KEY}", "ASKING", "MULTI", f"GET {KEY}", f"INCR {NEIGHBOUR}")
    equal(asking.ask("EXEC"), ["changed", 2], "EXEC at the target")
    check(str(asking.ask("GET", KEY)).startswith("MOVED"), "ASKING ends with the transaction")


def test_what_cannot_succeed_later_stays_an_error(cluster):
    primary, _, replica = cluster
    for client, key in (connect(primary), FOREIGN), (connect(replica, "READONLY"), KEY):
        client.pipeline([["WATCH", KEY], ["MULTI"]])
        check("MOVED" in str(client.ask("SET", key, 1)), f"SET {key} is redirected")
        check_aborted(client)


def test_a_client_with_no_touch_follows_its_key_to_the_target(cluster, runner):
    source, target, _ = cluster
    open_slot(SLOT, source, target)
    client = connect(source, "CLIENT NO-TOUCH on", f"WATCH {KEY}", "MULTI", f"INCR {KEY}")
    cannot_look_up_keys = VERSION == "8.0" and runner == "module"
    equal(client.ask("EXEC"), None if cannot_look_up_keys else [1], "EXEC while the key is at the source")
    client.call("WATCH", KEY)
    move_key(KEY, source, target)
    equal(client.pipeline([["MULTI"], ["INCR", KEY], ["EXEC"]])[-1], None, "EXEC after the key has moved")
    check(str(client.ask("WATCH", KEY)).startswith("ASK"), "the next WATCH is redirected")
    client = connect(target, "CLIENT NO-TOUCH on")
    check(str(client.ask("WATCH", KEY)).startswith("MOVED"), "the target redirects a WATCH without ASKING")
    at_target = client.pipeline([["ASKING"], ["WATCH", KEY], ["ASKING"], ["MULTI"], ["INCR", KEY], ["EXEC"]])[-1]
    equal(at_target, [1 if cannot_look_up_keys else 2], "EXEC at the target")


def test_no_touch_is_noticed_in_spite_of_a_zero_byte(cluster):
    source, target, _ = cluster
    open_slot(SLOT, source, target)
    equal(source.connect().pipeline([["CLIENT", "NO-TOUCH", "on\0"], ["GET", KEY]]), ["OK", "0"], "the replies")


def test_no_touch_inside_of_a_transaction_takes_effect_with_exec():
    source, target, _ = three_servers()
    open_slot(SLOT, source, target)
    client = connect(source, "MULTI", "CLIENT NO-TOUCH on", f"GET {KEY}", "CLIENT NO-TOUCH off")
    equal(client.ask("EXEC"), ["OK", "0", "OK"], "a transaction that turns it on and off")
    equal(client.pipeline([["WATCH", KEY], ["MULTI"], ["CLIENT", "GETNAME"], ["EXEC"]])[-1], [None], "the next transaction")
    replies = client.pipeline([["MULTI"], ["CLIENT", "NO-TOUCH", "on"], ["EXEC"], ["GET", KEY]])
    equal(replies[-2:], [["OK"], "0"], "a transaction that leaves it on")


def test_a_key_that_expired_before_watch_does_not_fail_a_transaction_with_no_touch(cluster):
    primary = cluster[0]
    primary.call("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    primary.call("PEXPIRE", KEY, 1)
    primary.call("DEBUG", "SLEEP", 0.01)
    client = connect(primary, "CLIENT NO-TOUCH on", f"WATCH {KEY}", "MULTI", f"INCR {NEIGHBOUR}")
    equal(client.ask("EXEC"), [1], "EXEC")


def test_a_key_that_expires_after_watch_fails_a_transaction_with_no_touch_at_a_replica(cluster):
    primary, _, replica = cluster
    primary.call("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    reader = connect(replica, "READONLY")

    def watches_in_time():
        primary.call("SET", KEY, 0, "PX", 1000)
        cluster.wait_replicated()
        client = connect(replica, "READONLY", "CLIENT NO-TOUCH on", f"WATCH {KEY}")
        return reader.call("EXISTS", KEY) and client

    client = wait_until(watches_in_time, "the key is watched before it expires", 60)
    wait_until(lambda: not reader.call("EXISTS", KEY), "the key has expired")
    late = connect(replica, "READONLY", "CLIENT NO-TOUCH on", f"WATCH {KEY}")
    transaction = [["MULTI"], ["EXISTS", KEY], ["EXEC"]]
    equal(client.pipeline(transaction)[-1], None, "EXEC")
    equal(late.pipeline(transaction)[-1], [0], "EXEC of a client that has watched the key after it expired")


@pytest.mark.parametrize("statistic", ["FREQ", "IDLETIME"])
def test_only_touch_counts_as_an_access_under_no_touch(statistic):
    counts = {"maxmemory-policy": "allkeys-lfu", "lfu-log-factor": 0, "lfu-decay-time": 0}
    primary = three_servers(counts if statistic == "FREQ" else None)[0]
    client = connect(primary, "CLIENT NO-TOUCH on", "CLIENT CAPA confirmed-writes")
    wait_until(lambda: client.call("SET", NEIGHBOUR, 1), "a confirmed write")
    script = ["EVAL", "redis.call('get', KEYS[1]) return redis.call('append', KEYS[1], 0)", 1, KEY]

    def touches(*commands):
        primary.call("EVAL", "redis.call('restore', KEYS[1], 0, redis.call('dump', KEYS[1]), 'REPLACE', ARGV[1], 104)",
                     1, KEY, statistic)
        check(not any(isinstance(reply, RespError) for reply in client.pipeline(commands)), f"{commands} succeed")
        found = primary.call("OBJECT", statistic, KEY)
        return found != 104 if statistic == "FREQ" else not 104 <= found < 200

    equal(touches(script), False, "a script")
    equal(touches(["MULTI"], ["GET", KEY], script, ["EXEC"]), False, "a transaction with a script")
    equal(touches(["MULTI"], ["TOUCH", NEIGHBOUR], ["GET", KEY], ["EXEC"]), False, "a transaction that touches another key")
    equal(touches(["MULTI"], ["TOUCH", KEY], ["EXEC"]), True, "TOUCH in a transaction")
    equal(touches(["TOUCH", KEY]), True, "TOUCH")


def test_nothing_runs_if_the_server_ignores_the_failure_of_a_watch(cluster):
    """That happens for a key that had expired before WATCH, and has not been deleted yet."""
    primary = cluster[0]
    primary.call("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    primary.call("PEXPIRE", KEY, 1)
    primary.call("DEBUG", "SLEEP", 0.01)
    client = connect(primary, f"WATCH {KEY}", "MULTI", f"INCR {NEIGHBOUR}")
    primary.call("CLIENT", "PAUSE", 60_000, "WRITE")
    client.send(["EXEC"])
    check(client.answers_within(30), "EXEC does not wait for the end of the pause")
    primary.call("CLIENT", "UNPAUSE")
    equal(primary.call("GET", NEIGHBOUR), "0", "the value")


if __name__ == "__main__":
    main()
