#!/usr/bin/python3
"""What another module does outside of a client's command keeps to routing, leases and confirmed writes."""
import pathlib
import re

import pytest

from clusters import Cluster, survives_a_loss
from expect import MODULE, check, check_error, equal, wait_until
from guest_modules import UNUSUAL, through_loader
from harness import main
from resp import RespError, slot_of
from sets import DataSet
from test_manual_failover import ask_and_sleep, wait_for_hold
from test_migrate_slots import hold, migrate, wait_ended, wait_state
from test_moving_keys import open_slot

pytestmark = pytest.mark.also_on("8")

HERE, ELSEWHERE = "{b}key", "{a}key"  # keys of the first and of the second server
only_with_module = pytest.mark.module_only("it needs confirmed writes, or the loader")
with_and_without_loader = pytest.mark.parametrize("line", [through_loader(UNUSUAL), UNUSUAL], ids=["loader", "direct"])


def two_shards(line=UNUSUAL, config=None):
    """The third server replicates the first."""
    servers = Cluster(3, config={"loadmodule": line} | (config or {})).start()
    servers.create_small(servers[:2], [(servers[2], servers[0])])
    return servers


def wait_for_blocked_clients(server, count):
    wait_until(lambda: server.fields("INFO", "clients")["blocked_clients"] == str(count), f"{count} clients are blocked")


@pytest.mark.smoke
def test_calls_stay_out_of_the_transaction_of_a_client_that_a_thread_has_answered(runner_config):
    server = two_shards(config=runner_config)[0]
    answered, other = server.connect(), server.connect()
    increment = "return server.call('INCR', KEYS[1])"
    for command, expected in [
        (["EVAL", increment, 1, "{b}count"], 1),
        (["ODD.CALL", "!", "INCR", "{b}count"], 1),
        (["ODD.CALL", "CLUSTER", "KEYSLOT", HERE], slot_of(HERE)),
    ] * 5:
        other.call("DEL", "{b}count")
        answered.pipeline([["ODD.THREAD", 0, "PING"], ["MULTI"], ["SET", HERE, 1]])
        equal([other.ask(*command), answered.ask("EXEC")], [expected, ["OK"]], f"{command}, and the other client's EXEC")


def test_calls_from_a_thread_are_routed():
    first, _, replica = cluster = two_shards()
    equal(first.call("ODD.THREAD", 0, "!", "SET", HERE, 1), "OK", "a key of this server")
    cluster.wait_replicated()
    first.call("SET", HERE, 2)
    for server, key in (first, ELSEWHERE), (replica, HERE):
        check("non local key" in str(server.ask("ODD.THREAD", 50, "!", "SET", key, 3)), f"{key} at {server}")


@pytest.mark.module_only("natively, a thread's call does not know of READONLY")
def test_a_call_reads_at_a_replica_after_the_command_has_ended():
    primary, _, replica = cluster = two_shards()
    primary.call("SET", HERE, "value")
    cluster.wait_replicated()
    equal(replica.call("ODD.THREAD", 10, "GET", HERE), "value", "the reply")


@pytest.mark.versions("9.1", reason="older servers end all waits when their role changes")
def test_a_query_of_a_module_outlasts_a_planned_failover():
    old, _, new = two_shards()
    client = old.connect(timeout_s=60)
    client.send(["ODD.THREAD", 2000, "PING"])
    wait_until(lambda: old.fields("INFO", "clients")["blocked_clients"] == "1" or client.answers_within(0), "it waits")
    new.call("CLUSTER", "FAILOVER")
    check(str(client.read()).startswith(("PONG", "UNBLOCKED")), "it gets a reply")


def test_a_refused_call_returns_null():
    first = two_shards()[0]
    equal([first.call("ODD.TRY", HERE), first.call("ODD.TRY", ELSEWHERE)], [1, 0], "whether the calls have returned a reply")


def test_a_callback_can_ask_for_the_slots_during_replication_and_while_the_role_changes():
    cluster = old, _, new = two_shards(f"{UNUSUAL} ranges")
    old.call("SET", HERE, 1)
    cluster.wait_replicated()
    equal(new.call("ODD.RANGES"), 2, "what the replica got")
    new.call("CLUSTER", "FAILOVER")
    wait_until(lambda: new.role() == "master" and old.role() == "slave", "the failover")
    for server in old, new:
        check(server.call("ODD.RANGES") > 0, f"{server} got an array")


@only_with_module
def test_the_loader_refuses_a_command_that_is_declared_as_no_cluster():
    check_error(Cluster(1, config={"loadmodule": through_loader(UNUSUAL)}).start()[0].ask("ODD.ALONE"), "ERR unknown command")


@only_with_module
@with_and_without_loader
def test_a_module_sees_the_client_and_the_transaction_of_a_confirmed_command(line):
    first = two_shards(line, {"swim.min-sync-replicas": 1})[0]
    in_multi = 1 << 1 | 1 << 21  # MULTI and DENY_BLOCKING
    equal(wait_until(lambda: first.call("ODD.FLAGS", HERE), "a confirmed write") & in_multi, 0, "outside of a transaction")
    equal(first.connect().pipeline([["MULTI"], ["ODD.FLAGS", HERE], ["EXEC"]])[-1][0] & in_multi, in_multi, "inside of one")
    for before in [], [["ODD.THREAD", 0, "PING"]]:
        equal(*first.connect().pipeline([*before, ["ODD.WHO", HERE], ["CLIENT", "ID"]])[-2:], "the id of its client")


@pytest.mark.versions("8.0", "9", reason="Valkey 8.1.1 itself sends no reply for such a command")
def test_a_command_does_not_wait_in_a_transaction(runner_config):
    client = two_shards(config=runner_config)[0].connect(timeout_s=30)
    waits = [["MULTI"], ["ODD.POP", HERE], ["ODD.BPOP", HERE], ["ODD.SOON", "DEL", HERE], ["RPUSH", HERE, "stays"], ["EXEC"]]
    *refusals, length = client.pipeline(waits)[-1]
    equal([str(refusal) for refusal in refusals], ["ERR Blocking module command called from transaction"] * 3, "the replies")
    equal([length, client.call("LLEN", HERE)], [1, 1], "the length of the list")


@pytest.mark.module_only("natively, only a client that waits for keys is redirected")
@pytest.mark.parametrize("confirmations, command", [(0, "ODD.SETLATE"), (1, "ODD.SETLATE"), (1, "ODD.BPOP")])
def test_a_client_that_cannot_be_redirected_is_disconnected_when_its_slot_leaves(confirmations, command):
    source, target, _ = two_shards(config={"swim.migratable-modules": "odd", "swim.min-sync-replicas": confirmations})
    client = source.connect(timeout_s=60)
    wait_until(lambda: client.call("DEL", HERE) == 0, "it serves")
    client.send([command, HERE, "late"])
    wait_for_blocked_clients(source, 1)
    source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot_of(HERE), slot_of(HERE), "NODE", target.id())
    with pytest.raises(ConnectionError):
        client.read()


@pytest.mark.module_only("a native cluster moves no slots beside this module")
def test_a_client_of_a_declared_blocking_command_disconnects_or_is_redirected():
    source, target, _ = two_shards(config={"swim.migratable-modules": "odd"})
    leaving, staying = source.connect(), source.connect(timeout_s=60)
    for client in leaving, staying:
        client.send(["ODD.BPOP", HERE])
    wait_for_blocked_clients(source, 2)
    leaving.close()
    wait_for_blocked_clients(source, 1)
    source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot_of(HERE), slot_of(HERE), "NODE", target.id())
    equal(str(staying.read()), f"MOVED {slot_of(HERE)} {target.host}:{target.port}", "the reply to the blocked client")


def test_a_client_may_leave_a_blocking_command_that_a_pause_had_put_off():
    server = two_shards()[0]
    client = server.connect()
    server.call("CLIENT", "PAUSE", 60_000, "WRITE")
    client.send(["ODD.BPOP", HERE])
    wait_for_blocked_clients(server, 1)
    server.call("CLIENT", "UNPAUSE")
    wait_until(lambda: server.fields("INFO", "clients")["total_blocking_keys"] != "0", "it waits for its key")
    client.close()
    wait_until(lambda: server.fields("INFO", "clients")["total_blocking_keys"] == "0", "the wait has ended")


@only_with_module
@pytest.mark.versions("9.1", reason="older servers do not let a module delay a reply")
def test_confirmed_commands_that_delete_a_key_survive_a_delayed_reply():
    source, target, _ = two_shards(f"{UNUSUAL} delay", {"swim.min-sync-replicas": 1, "swim.sync-shortage-refuses": "no"})
    wait_until(lambda: source.call("RPUSH", HERE, "only"), "a confirmed write")
    pops = [["MULTI"], ["BLPOP", HERE, 0], ["BLPOP", HERE, 0], ["EXEC"]]
    equal(source.connect(timeout_s=30).pipeline(pops)[-1], [[HERE, "only"], None], "BLPOP in a transaction")
    source.call("RPUSH", HERE, "again")
    equal(source.call("BLPOP", HERE, 0), [HERE, "again"], "BLPOP by itself")
    source.call("SET", HERE, 1)
    open_slot(slot_of(HERE), source, target)
    equal(source.call("MIGRATE", target.host, target.port, HERE, 0, 5000), "OK", "MIGRATE")


@pytest.mark.module_only("natively, the server ends")
@pytest.mark.parametrize("caller", [["ODD.THREAD", 0], ["ODD.CALL"]], ids=["thread", "command"])
def test_a_module_cannot_write_during_a_pause(caller):
    server = two_shards()[0]
    server.call("CLIENT", "PAUSE", 60_000, "WRITE")
    for write in ["SET", HERE, 1], ["EVAL", "return redis.call('SET', KEYS[1], 1)", 1, HERE]:
        check("TRYAGAIN" in str(reply := server.ask(*caller, "!", *write)), f"{write} is refused: {reply}")
    equal(server.call(*caller, "EVAL_RO", "return redis.call('EXISTS', KEYS[1])", 1, HERE), 0, "a script that reads")
    server.call("CLIENT", "UNPAUSE")
    equal(server.call("GET", HERE), None, "the value")


@only_with_module
def test_a_thread_cannot_write_while_the_primary_hands_over():
    """It would acknowledge a write that the successor may lack."""
    source, target, _ = two_shards(config={"swim.migratable-modules": "odd"})
    for server in source, target:
        server.call("DEBUG", "SLOTMIGRATION", "PREVENT-FAILOVER", 1)
    source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot_of(HERE), slot_of(HERE), "NODE", target.id())
    wait_until(lambda: "failover-granted" in str(source.call("CLUSTER", "GETSLOTMIGRATIONS")), "writes are held")
    check("TRYAGAIN" in str(source.ask("ODD.THREAD", 0, "!", "SET", HERE, 1)), "the write is refused")


@only_with_module
def test_a_read_causes_no_write_during_a_planned_failover_unless_a_key_expires():
    primary, _, replica = two_shards(f"{UNUSUAL} counts")
    wait_until(lambda: survives_a_loss(primary), "the shard has its voters", 60)
    primary.call("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    primary.call("SET", "{b}expired", 1, "PX", 1)
    connections = [ask_and_sleep(replica, 6), wait_for_hold(primary, "{b}held")]
    refused, *rest = primary.connect().pipeline([["ODD.NOW", "SET", HERE, 1], ["GET", "{b}expired"], ["GET", "{b}events"]])
    check_error(refused, "TRYAGAIN")
    equal(rest, [None, "1"], "the expired key, and the count of expiries")
    for connection in connections:
        connection.close()


def test_a_module_cannot_write_at_a_replica_when_a_client_leaves():
    cluster = Cluster(2)
    primary, replica = cluster
    replica.config["loadmodule"] = f"{UNUSUAL} leaves"
    cluster.start().create_small([primary], [(replica, primary)])
    for _ in range(5):
        client = replica.connect()
        name = client.call("CLIENT", "ID")
        client.close()
        wait_until(lambda: not replica.call("CLIENT", "LIST", "ID", name), "the client has left", every_s=0.05)
    equal(replica.call("DBSIZE"), 0, "keys at the replica")


def test_a_timer_cannot_write_at_a_replica_between_the_commands_of_its_primary():
    cluster = Cluster(2)
    primary, replica = cluster
    replica.config["loadmodule"] = f"{UNUSUAL} ticks"
    cluster.start().create_small([primary], [(replica, primary)])
    client = primary.connect()
    for number in range(3000):
        client.call("SET", HERE, number)
    cluster.wait_replicated()
    equal(replica.call("KEYS", "*"), [HERE], "keys at the replica")


@only_with_module
def test_a_transaction_stays_in_its_database_if_a_watched_key_has_expired_in_another():
    primary = DataSet(config={"loadmodule": f"{UNUSUAL} counts", "swim.min-sync-replicas": 1}).start().primary()
    primary.call("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    client = primary.connect(timeout_s=30)
    client.call("SELECT", 1)
    wait_until(lambda: client.call("SET", "lock", 1, "PX", 1), "a confirmed write")
    primary.call("DEBUG", "SLEEP", 0.01)
    equal(client.pipeline([["WATCH", "lock"], ["SELECT", 2], ["MULTI"], ["SET", "key", 1], ["EXEC"]])[-1], ["OK"], "EXEC")
    equal(primary.connect().pipeline([["SELECT", 2], ["GET", "key"]]), ["OK", "1"], "the value in database 2")


@only_with_module
@with_and_without_loader
def test_a_confirmed_command_can_log_its_client_out(line):
    first, _, _ = two_shards(line, {"swim.min-sync-replicas": 1})
    wait_until(lambda: first.call("SET", HERE, 1), "a confirmed write")
    client = first.connect(timeout_s=30)
    with pytest.raises(ConnectionError):
        client.call("ODD.LOGOUT", HERE)
        client.call("PING")


def test_a_call_of_publish_reaches_all_nodes_even_during_a_pause():
    cluster = two_shards()
    listeners = [server.connect(timeout_s=30) for server in cluster]
    for listener in listeners:
        listener.call("SUBSCRIBE", "news")
    cluster[0].call("ODD.CALL", "PUBLISH", "news", "not replicated")
    cluster[0].call("CLIENT", "PAUSE", 60_000, "WRITE")
    cluster[0].call("ODD.THREAD", 0, "!", "PUBLISH", "news", "paused")
    cluster[0].call("CLIENT", "UNPAUSE")
    for listener in listeners:
        equal([listener.read()[2] for _ in range(2)], ["not replicated", "paused"], "the messages")


@only_with_module
def test_a_write_at_the_end_of_a_blocking_command_is_confirmed_too():
    primary, _, replica = two_shards(config={"swim.min-sync-replicas": 1})
    wait_until(lambda: primary.call("SET", HERE, "early"), "a confirmed write")
    client = primary.connect(timeout_s=60)
    client.send(["ODD.SETLATE", HERE, "late"])
    primary.call("SET", "{b}other", "confirmed after the command has begun")
    replica.stop()
    wait_until(lambda: primary.call("ODD.RELEASE"), "the command ends")
    check(str(client.read()).startswith("UNCONFIRMED"), "a write that no replica has is not acknowledged")


@pytest.mark.module_only("natively, the target takes the slot without asking")
def test_a_slot_stays_while_a_command_that_yields_is_about_to_write_to_it():
    cluster = source, target, _ = two_shards(config={"busy-reply-threshold": 10})
    client = source.connect(timeout_s=60)
    client.send(["ODD.YIELD", HERE, 2000])
    wait_until(lambda: str(source.ask("PING")).startswith("BUSY"), "it yields")
    target.connect(timeout_s=60).ask("CLUSTER", "SETSLOT", slot_of(HERE), "NODE", target.id())
    equal(client.read(), "OK", "the reply")
    wait_until(lambda: cluster.shard_of(slot_of(HERE))[0].call("GET", HERE) == "done", "the slot's owner has the write")


@pytest.mark.parametrize("order", ["before", "after"])
def test_commands_are_routed_as_another_filter_has_rewritten_them(order):
    cluster = first, second, replica = Cluster(3, config={"loadmodule": f"{UNUSUAL} prefix"} if order == "after" else {})
    for server in cluster:
        server.modules = [f"{UNUSUAL} prefix"] if order == "before" else []
    cluster.start().create_small([first, second], [(replica, first)])
    check(str(second.ask("SET", ELSEWHERE, 1)).startswith(f"MOVED {slot_of(HERE)} "), "the rewritten key decides")
    client = first.connect(timeout_s=30)
    client.call("CLIENT", "CAPA", "confirmed-writes")
    wait_until(lambda: client.call("SET", "one", 1), "a confirmed write")
    equal(client.pipeline([["MULTI"], ["SET", "two", 2], ["GET", "one"], ["EXEC"]])[-1], ["OK", "1"], "a transaction")
    equal(sorted(first.call("KEYS", "*")), ["{b}one", "{b}two"], "each key was rewritten once")


def test_a_login_that_a_module_refuses_gives_no_rights():
    server = Cluster(1, config={"loadmodule": f"{UNUSUAL} guard"}).start()[0]
    server.call("CONFIG", "SET", "requirepass", "secret")
    client = server.connect()
    check(isinstance(client.ask("AUTH", "secret"), RespError), "the login is refused")
    for command in ("CLUSTER", "ADDSLOTS", 1), ("CLUSTER", "MYID"), ("INFO",), ("GET", HERE):
        check(str(reply := client.ask(*command)).startswith("NOAUTH"), f"{command}: {reply}")


def test_a_client_that_a_module_logs_in_as_another_user_loses_its_rights_at_once():
    first, second, _ = two_shards()
    listener = second.connect(timeout_s=30)
    listener.call("SUBSCRIBE", "news")
    first.call("ACL", "SETUSER", "reader", "on", "nopass", "~*", "+@read")
    first.connect().pipeline([["PUBLISH", "news", "first"], ["ODD.BECOME", "reader"], ["PUBLISH", "news", "forbidden"]])
    first.call("PUBLISH", "news", "last")
    equal([listener.read()[2] for _ in range(2)], ["first", "last"], "the messages")


@only_with_module
@with_and_without_loader
@pytest.mark.parametrize("login", ["ODD.LOGIN", "ODD.LATELOGIN"])
def test_a_confirmed_command_can_log_its_client_in(line, login):
    first, _, _ = two_shards(line, {"swim.min-sync-replicas": 1})
    wait_until(lambda: first.call("SET", HERE, 1), "a confirmed write")
    first.call("ACL", "SETUSER", "guest", "on", ">password", "~*", "+@all")
    first.call("ACL", "SETUSER", "disabled", "off", "~*", "+@all")
    first.call("CONFIG", "SET", "requirepass", "secret")
    client = first.connect(timeout_s=30)
    check_error(client.ask("ODD.WHO", HERE), "NOAUTH")
    equal([client.call(login, user, HERE) for user in ("unknown", "disabled")], [1, 1], "the status of logins that must fail")
    check_error(client.ask("GET", HERE), "NOAUTH")
    equal(client.pipeline([[login, "guest", HERE], ["ACL", "WHOAMI"], ["GET", HERE]]), [0, "guest", "1"], "the replies")


@only_with_module
def test_a_child_of_a_module_does_not_disturb_the_node():
    cluster = two_shards(through_loader(UNUSUAL))
    for ended in range(1, 4):
        wait_until(lambda: cluster[0].call("ODD.FORK") > 0, "the child starts")
        wait_until(lambda: cluster[0].call("ODD.CHILDREN") == ended, "the child ends")
    cluster.wait_ok()


@pytest.mark.module_only("it is about the sockets of this module")
def test_a_program_that_a_module_starts_does_not_keep_the_bus_port():
    server = Cluster(1, config={"loadmodule": UNUSUAL}).start()[0]
    server.call("ODD.SPAWN")
    inherited = re.findall(r"socket:\[(\d+)\]", (server.folder / "descriptors").read_text())
    tables = [line.split() for kind in ("tcp", "udp") for line in pathlib.Path("/proc/net", kind).read_text().splitlines()]
    of_bus = {fields[9] for fields in tables if fields[1].endswith(f":{server.bus_port:04X}")}
    check(of_bus and not of_bus.intersection(inherited), f"the bus has {of_bus}, and the program has {inherited}")


@only_with_module
@with_and_without_loader
@pytest.mark.parametrize("command", ["ODD.POP", "ODD.BPOP"])
def test_a_confirmed_command_takes_nothing_after_its_client_has_left(line, command):
    server = two_shards(line, {"swim.min-sync-replicas": 1})[0]
    wait_until(lambda: server.call("DEL", HERE) == 0, "a confirmed write")
    leaving, staying = server.connect(), server.connect(timeout_s=30)
    for count, client in enumerate((leaving, staying), 1):
        client.send([command, HERE])
        wait_for_blocked_clients(server, count)
    leaving.close()
    wait_for_blocked_clients(server, 1)
    equal(server.call("ODD.LEFT"), 1, "the calls of the disconnect callback")
    server.call("RPUSH", HERE, "first", "second")
    equal([staying.read(), server.call("LRANGE", HERE, 0, -1)], ["first", ["second"]], "the reply and the list")


@only_with_module
def test_nothing_is_left_of_confirmed_commands_whose_clients_have_disconnected():
    server = two_shards(config={"swim.min-sync-replicas": 1})[0]
    wait_until(lambda: server.call("DEL", HERE) == 0, "a confirmed write")
    for command in ("ODD.POP", HERE), ("ODD.SETLATE", HERE, "late"):
        client = server.connect()
        client.send(command)
        wait_for_blocked_clients(server, 1)
        client.close()
        wait_for_blocked_clients(server, 0)
    equal([server.call("ODD.LEFT"), server.call("ODD.RELEASE")], [2, 1], "the disconnections, and the waits that the module ends")
    wait_until(lambda: server.fields("INFO", "clients")["total_blocking_keys"] == "0", "the wait for the key has ended")
    equal(server.call("EXISTS", HERE), 0, "nothing was written")


def test_a_transaction_does_not_wait_if_a_module_writes_in_a_notification(runner_config):
    server = two_shards(f"{UNUSUAL} counts", runner_config)[0]
    server.call("XGROUP", "CREATE", HERE, "group", "$", "MKSTREAM")
    read = ["XREADGROUP", "GROUP", "group", "newcomer", "BLOCK", 0, "STREAMS", HERE, ">"]
    equal(server.connect(timeout_s=30).pipeline([["MULTI"], read, ["EXEC"]])[-1], [None], "the reply")


@pytest.mark.module_only("it is about this module's migrations")
def test_a_migration_fails_if_an_unlisted_module_is_loaded_meanwhile():
    source, target = cluster = Cluster(2, config={"enable-module-command": "yes"}).start()
    cluster.create_small([source, target], [])
    hold(cluster, "PREVENT-PAUSE", True)
    wait_state(source, name := migrate(source, target, (0, 0)), "waiting-to-pause")
    source.call("MODULE", "LOAD", UNUSUAL)
    check("swim.migratable-modules" in wait_ended(source, name, "failed")["message"], "the reason")


@only_with_module
@with_and_without_loader
def test_a_confirmed_command_does_not_write_on_a_former_primary(line):
    cluster = old, _, new = two_shards(line, {"swim.min-sync-replicas": 1})
    wait_until(lambda: old.call("SET", HERE, "confirmed"), "a confirmed write")
    client = old.connect()
    client.send(["ODD.SETLATE", HERE, "late"])
    wait_for_blocked_clients(old, 1)
    new.call("CLUSTER", "FAILOVER")
    wait_until(lambda: old.role() == "slave", "the failover")
    cluster.wait_ok()
    equal(old.call("ODD.RELEASE"), 1, "the commands that end")
    equal(old.connect().pipeline([["READONLY"], ["GET", HERE]])[-1], "confirmed", "the value at the replica")


@only_with_module
def test_a_confirmed_read_waits_for_a_write_that_raises_no_notification():
    config = {"swim.min-sync-replicas": 1}
    primary, _, replica = two_shards(MODULE.parent / "other_module.so", config)
    wait_until(lambda: primary.call("SET", HERE, "old"), "a confirmed write")
    replica.stop()
    primary.connect().pipeline([["CLIENT", "CAPA", "unconfirmed-writes"], ["DOC.FILL", HERE, "z"]])
    check_error(primary.connect(timeout_s=60).ask("GET", HERE), "UNCONFIRMED")


@only_with_module
def test_a_module_is_told_not_to_write_on_a_primary_without_a_lease():
    primary, *others = two_shards(through_loader(UNUSUAL))
    wait_until(lambda: survives_a_loss(primary) and primary.call("ODD.AVOIDS") == 0, "it may write, and has three voters")
    for server in others:
        server.stop()
    wait_until(lambda: primary.call("ODD.AVOIDS") == 1, "it may not write")


def test_keys_are_counted_after_a_module_has_loaded_a_dump():
    server = two_shards()[0]
    server.call("SET", HERE, "saved")
    server.save()
    server.call("MSET", HERE, "changed", "{b}new", 1)
    equal(server.call("ODD.LOAD", "dump.rdb"), 0, "RdbLoad")
    equal(wait_until(lambda: server.call("GET", HERE), "it serves"), "saved", "the value")
    equal(server.call("CLUSTER", "COUNTKEYSINSLOT", slot_of(HERE)), 1, "the keys of the slot")


if __name__ == "__main__":
    main()
