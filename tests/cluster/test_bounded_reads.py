#!/usr/bin/python3
"""With swim.replica-max-age-ms, a replica gives a recent answer or none. These tests use no regions.

A busy replica may refuse any read, so the tests wait for answers, and expect a refusal only where an answer would be wrong.
"""
import contextlib

import pytest

from expect import check_error
from harness import Cluster, check, equal, main, wait_until
from numbered_writes import AgeReader, NumberedWriter, reading_client
from resp import tag_of
from sets import DataSet
from two_regions import CONFIG, address_text, info

pytestmark = pytest.mark.module_only("native replicas have no bound")

SETTING, BOUND_MS = "swim.replica-max-age-ms", 400
# The lease outlasts the freezes, so it is the bound that refuses a read.
BOUNDED = CONFIG | {SETTING: BOUND_MS, "swim.lease-ttl-ms": 20000}
SLOT = 7
KEY = f"{{{tag_of(SLOT)}}}key"
SCRIPT = "return redis.call('GET', KEYS[1])"
LIBRARY = """#!lua name=reads
redis.register_function{function_name='get', callback=function(keys) return redis.call('GET', keys[1]) end, flags={'no-writes'}}
"""
READS = {
    ("GET", KEY): "value",
    ("MGET", KEY, KEY): ["value", "value"],
    ("EVAL_RO", SCRIPT, 1, KEY): "value",
    ("EVAL", "#!lua flags=no-writes\n" + SCRIPT, 1, KEY): "value",
    ("FCALL_RO", "get", 1, KEY): "value",
}
KEYLESS_READS = {
    ("SCAN", 0): ["0", [KEY]],
    ("KEYS", "*"): [KEY],
    ("RANDOMKEY",): KEY,
    ("EVAL_RO", "return redis.call('KEYS', '*')", 0): [KEY],
}


def start_pair(kind, config=None):
    """Returns a primary, its replica, and the beginning of the error with which that replica refuses to read KEY."""
    config = BOUNDED | (config or {})
    if kind == "set":
        data_set = DataSet(arbiters=0, config=config).start()
        primary, replica, refusal = data_set.primary(), data_set.replicas()[0], "MASTERDOWN"
        replica.runs_longer_than(1, "the former primary of an empty shard no longer disconnects the clients that it refuses")
    else:
        primary, replica = cluster = Cluster(2, config=config).start()
        cluster.create_small([primary], [(replica, primary)])
        refusal = f"MOVED {SLOT} {address_text(primary)}"
    wait_until(lambda: primary.call("SET", KEY, "value"), "the primary serves")
    wait_for_value(reading_client(replica))
    return primary, replica, refusal


def wait_for_value(client, value="value"):
    wait_until(lambda: client.call("GET", KEY) == value, f"the replica answers {value!r}")


@contextlib.contextmanager
def too_old(primary, replica):
    """Freezes the primary. The replica may still get a last report from it, so its own clock has to pass the bound."""
    def now_ms():
        seconds, microseconds = replica.call("TIME")
        return int(seconds) * 1000 + int(microseconds) / 1000

    primary.stop()
    frozen_at = now_ms()
    wait_until(lambda: min(now_ms() - frozen_at, int(info(replica)["swim_replica_age_ms"])) > BOUND_MS, "the copy is too old")
    yield
    primary.cont()


@pytest.mark.also_on("8.0")
@pytest.mark.parametrize("kind", [pytest.param("cluster", marks=pytest.mark.smoke), "set"])
def test_the_replica_of_a_frozen_primary_refuses_all_reads(kind):
    primary, replica, refusal = start_pair(kind)
    primary.call("FUNCTION", "LOAD", LIBRARY)
    client = reading_client(replica)

    def wait_for_all_answers():
        for command, answer in (READS | KEYLESS_READS).items():
            wait_until(lambda: client.call(*command) == answer, f"the replica answers {command}")

    wait_for_all_answers()
    with too_old(primary, replica):
        for command in READS:
            check_error(client.ask(*command), refusal, command)
        for command in KEYLESS_READS:
            check_error(client.ask(*command), "MASTERDOWN", command)
        equal(client.ask("PING"), "PONG", "a command that reads no data")
    wait_for_all_answers()


@pytest.mark.parametrize("kind", ["cluster", "set"])
def test_a_replica_gives_no_old_answer_after_a_freeze(kind):
    primary, replica, refusal = start_pair(kind)
    client = reading_client(replica)
    replica.stop()
    primary.call("SET", KEY + ":filler", "x" * 2_000_000)  # The replica sees the read before it gets past this.
    primary.call("SET", KEY, "new")
    primary.call("SET", KEY + ":timer", 1, "PX", BOUND_MS + 1)
    wait_until(lambda: not primary.call("EXISTS", KEY + ":timer"), "the write is older than the bound")
    client.send(("GET", KEY))
    replica.cont()
    if (reply := client.read()) != "new":
        check_error(reply, refusal)
    wait_for_value(client, "new")


@pytest.mark.parametrize("kind, runner", [("cluster", "server"), ("cluster", "module"), ("set", "server")])
def test_a_transaction_is_checked_at_exec(kind, runner_config):
    primary, replica, refusal = start_pair(kind, runner_config)

    def queued(*commands):
        client = reading_client(replica)
        if all(reply in ("OK", "QUEUED") for reply in client.pipeline(commands)):
            return client
        client.close()
        raise ValueError(f"the replica did not queue {commands}")

    multi, get = ("MULTI",), ("GET", KEY)
    transactions = [(multi, get), (multi, ("EVAL_RO", SCRIPT, 1, KEY)), (multi, ("SCAN", 0)), (("WATCH", KEY), multi, get)]
    for commands in transactions:
        answer = (READS | KEYLESS_READS)[commands[-1]]
        wait_until(lambda: queued(*commands).call("EXEC") == [answer], f"the replica runs {commands}")
    clients = [wait_until(lambda: queued(*commands), "the transaction is queued") for commands in transactions]
    with too_old(primary, replica):
        plain, script, scan, watched = (client.ask("EXEC") for client in clients)
        for reply, reason in ((plain, refusal), (script, refusal), (scan, "MASTERDOWN")):
            check(isinstance(reply, Exception) and reason in str(reply), f"a late EXEC: {reply!r}, expected {reason}")
        if watched is not None:
            check_error(watched, ("EXECABORT", "MASTERDOWN"), "a late EXEC after WATCH")
        check_error(clients[0].pipeline([multi, get, ("EXEC",)])[-1], "EXECABORT", "a transaction that begins too late")
    for client in clients:
        wait_for_value(client)


def test_the_bound_holds_while_a_slot_moves():
    cluster = Cluster(4, config=BOUNDED).start()
    first, second, first_replica, second_replica = cluster
    cluster.create_small([first, second], [(first_replica, first), (second_replica, second)])
    writer = NumberedWriter([first, second], KEY + ":numbers")
    with writer, AgeReader(first_replica, writer) as at_first, AgeReader(second_replica, writer) as at_second:
        first.call("SET", KEY, "value")
        at_first.wait_for_answers()
        first.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", SLOT, SLOT, "NODE", second.id())
        at_second.wait_for_answers()
        at_first.wait_for_refusals()
        writer.wait_for_writes()

        # The slot returns key by key. A replica must not report a key as missing because it has left.
        wait_until(lambda: first.call("CLUSTER", "SETSLOT", SLOT, "IMPORTING", second.id()), "the slot is importing")
        wait_until(lambda: second.call("CLUSTER", "SETSLOT", SLOT, "MIGRATING", first.id()), "the slot is migrating")
        second.call("MIGRATE", *first.address, "", 0, 30000, "KEYS", KEY, writer.key)
        cluster.wait_replicated()
        for replica in (first_replica, second_replica):
            check_error(reading_client(replica).ask("GET", KEY), "MOVED", f"a read at {replica} of a key that has moved")
        for primary in (first, second):
            primary.call("CLUSTER", "SETSLOT", SLOT, "NODE", first.id())
        at_first.wait_for_answers()
        writer.wait_for_writes()
    for reader in (at_first, at_second):
        check(reader.oldest_ms < BOUND_MS, f"an answer was {reader.oldest_ms} ms old")


def test_the_bound_can_be_changed_at_run_time():
    primary, replica, refusal = start_pair("cluster", {SETTING: 0})
    client = reading_client(replica)
    check("swim_replica_age_ms" not in info(replica), "the age is measured without a bound")
    for value in (-1, 86_400_001, "soon", "1.5", ""):
        check_error(replica.ask("CONFIG", "SET", SETTING, value), "ERR", f"a bound of {value!r}")
    replica.call("CONFIG", "SET", SETTING, BOUND_MS)
    wait_until(lambda: info(replica)["swim_replica_age_ms"], "the age is known")
    wait_for_value(client)
    with too_old(primary, replica):
        replica.call("CONFIG", "SET", SETTING, 86_400_000)
        wait_for_value(client)
        replica.call("CONFIG", "SET", SETTING, BOUND_MS)
        wait_until(lambda: str(client.ask("GET", KEY)) == refusal, "the lower bound applies")
    primary.call("CONFIG", "SET", SETTING, 1)
    equal(primary.ask("GET", KEY), "value", "a read at a primary with a bound")


if __name__ == "__main__":
    main()
