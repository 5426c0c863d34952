#!/usr/bin/python3
"""SWIM.ALL changes settings, users and functions on all servers, and they stay changed."""
import concurrent.futures
import contextlib
import itertools
import json
import shutil
import signal
import time

import pytest

from backups import NO_DELAY, back_up, run
from harness import Cluster, Skipped, Writer, check, equal, main, wait_until
from processes import new_folder
from resp import RespError, tag_of
from sets import DataSet
from test_follow import command_takeover, follows
from test_migrate_slots import migrate, wait_ended
from test_release_upgrade import PREVIOUS
from test_standby import source_cluster, standby_of

pytestmark = pytest.mark.module_only("a native cluster has no such command")

SECRET = {"swim.secret": "5" * 64}
FILE = "nodes.conf.swim.shared"


def library(name="lib", reply="hello", padding=0):
    return f"#!lua name={name}\nserver.register_function('{name}_f', function() return '{reply}' end)\n--" + "x" * padding


def formed(shards=2, config=None, start=None):
    cluster = Cluster(2 * shards, config=SECRET | {"swim.shards": shards} | (config or {}))
    for server in cluster:
        server.config["swim.seeds"] = ",".join(f"{one.host}:{one.port}" for one in cluster)
    (start or Cluster.start)(cluster)
    wait_until(lambda: cluster[0].call("SWIM.STATUS")[0].startswith("OK"), "the cluster has formed", 90)
    return cluster


def change(server, *command):
    equal(server.call("SWIM.ALL", *command), "OK", f"SWIM.ALL {command[:3]}")


def refused(server, reason, *command):
    reply = server.ask("SWIM.ALL", *command)
    check(isinstance(reply, RespError) and reason in str(reply), f"SWIM.ALL {command[:3]} is refused with {reason!r}: {reply}")
    return str(reply)


def shown(server, what):
    return "\n".join(server.call("SWIM.ALL", what))


def logs_in(server, user, password):
    client = server.connect()
    try:
        return client.ask("AUTH", user, password) == "OK"
    finally:
        client.close()


def setting(server, name):
    return server.call("CONFIG", "GET", name)[1]


def warnings(server):
    return " ".join(json.loads(server.call("SWIM.STATUS", "JSON"))["warnings"])


def wipe(server):
    for path in set(server.folder.iterdir()) - {server.log_path}:
        shutil.rmtree(path) if path.is_dir() else path.unlink()


@pytest.mark.smoke
@pytest.mark.also_on("8.0")
def test_changes_reach_all_servers_and_can_be_listed_and_unset():
    data = DataSet(2, 1, config=SECRET).start()
    replica, (arbiter,) = data.replicas()[0], data.arbiters
    change(replica, "CONFIG", "SET", "Lua-Time-Limit", 7000, "client-output-buffer-limit", "pubsub 1mb 0 0")
    change(arbiter, "config", "set", "client-output-buffer-limit", "slave 2mb 0 0")
    change(replica, "ACL", "SETUSER", "app", "on", ">pass word", "+get", "(~other:* +set)")
    change(arbiter, "ACL", "SETUSER", "app", "~app:*")
    change(replica, "FUNCTION", "LOAD", library())
    for server in data.all:
        equal(setting(server, "busy-reply-threshold"), "7000", f"the setting at {server}")
        check(logs_in(server, "app", "pass word"), f"the user at {server}")
        equal([server.ask("ACL", "DRYRUN", "app", *words) for words in (["GET", "app:1"], ["SET", "other:1", 1])],
              ["OK"] * 2, "rules")
        equal((server.folder / FILE).stat().st_mode & 0o777, 0o600, "the mode of the file")
    equal([len(server.call("FUNCTION", "LIST")) for server in data.all], [1, 1, 0], "the libraries")
    listed = shown(arbiter, "LIST")
    check("pubsub 1mb 0 0 slave 2mb 0 0" in listed and "(1 password)" in listed and "#" not in listed, listed)
    equal(shown(replica, "DIFF"), "No differences between 3 servers.", "SWIM.ALL DIFF")
    change(replica, "UNSET", "CONFIG", "busy-reply-threshold")
    change(replica, "FUNCTION", "DELETE", "lib")
    equal((setting(arbiter, "busy-reply-threshold"), replica.call("FUNCTION", "LIST")), ("7000", []), "what is left")
    arbiter.kill()
    equal(setting(arbiter.start(), "busy-reply-threshold"), "5000", "an unset setting after a restart")


def test_everything_outlasts_the_replacement_of_every_server():
    cluster = formed()
    change(cluster[0], "ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all")
    change(cluster[1], "FUNCTION", "LOAD", library(padding=1_000_000))
    change(cluster[2], "CONFIG", "SET", "maxmemory", "300mb")
    for server in cluster:
        server.terminate()
        server.wait_exit()
        wipe(server)
        server.start()
        wait_until(lambda: server.call("SWIM.READY") and server.call("SWIM.STATUS")[0].startswith("OK"), f"{server} is ready", 90)
    for server in cluster:
        equal((logs_in(server, "app", "secret"), setting(server, "maxmemory")), (True, str(300 << 20)), f"the values at {server}")
    equal([primary.call("FCALL", "lib_f", 0) for primary, _, _ in cluster.shards()], ["hello"] * 2, "the function")


def test_a_server_that_was_away_neither_serves_nor_spreads_a_deleted_user():
    data = DataSet(3, 0, config=SECRET | {"user": "old on >secret ~* +@all"}).start()
    primary, (away, _) = data.primary(), data.replicas()
    primary.call("SET", "key", "value")
    change(primary, "ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all")
    change(primary, "ACL", "SETUSER", "kept", "on", ">revoked", ">valid", "+@all")
    away.kill()
    wait_until(lambda: primary.call("SWIM.ALL", "ACL", "SETUSER", "kept", "resetpass", ">valid"), "the password is revoked")
    wait_until(lambda: primary.call("SWIM.ALL", "ACL", "DELUSER", "app", "old"), "the users are deleted")
    for server in data.running():
        server.stop()
    away.start()
    check(logs_in(away, "app", "secret"), "a server that reaches nobody uses its own file")
    early = away.connect()
    early.call("AUTH", "kept", "revoked")
    wait_until(lambda: "may be out of date" in warnings(away), "the status says so")
    refused(away, "nothing was changed: a change needs 2 of the 3 members", "ACL", "SETUSER", "app", "+get")
    away.runs_longer_than(5, "the revocation is too old to be on its way")
    for server in data.servers:
        server.cont()
    users = ["default", "kept"]
    wait_until(lambda: all(server.call("ACL", "USERS") == users for server in data.servers), "the users are gone everywhere")
    with pytest.raises(OSError):
        early.call("PING")
    data.wait_whole()
    for server in data.servers:
        server.kill()
    equal(away.start().call("ACL", "USERS"), users, "the users right after a restart, although the file defines one")


def test_concurrent_changes_of_one_user_all_take_effect():
    cluster = formed()

    def add_passwords(server):
        for number in range(8):
            change(server, "ACL", "SETUSER", "app", "on", f">{server.name}-{number}")

    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(add_passwords, cluster))
    equal([next(line for line in server.call("ACL", "LIST") if "app" in line).count("#") for server in cluster],
          [32] * 4, "passwords")


@pytest.mark.also_on("8.0")
def test_harmful_changes_are_refused_before_anything_changes():
    data = DataSet(2, 0, config=SECRET).start()
    first = data.all[0]
    data.primary().call("FUNCTION", "LOAD", library())
    data.wait_replicated()
    for reason, *command in [
        ("single server", "CONFIG", "SET", "hz", 20, "port", 1), ("before a server loads", "CONFIG", "SET", "appendonly", "yes"),
        ("immutable", "CONFIG", "SET", "databases", 3), ("Unknown option", "CONFIG", "SET", "nosuch", 1),
        ("'maxmemory-policy'", "CONFIG", "SET", "hz", 20, "maxmemory-policy", "x"), ("syntax", "CONFIG", "SET", "hz", 20, "port"),
        ("would evict", "CONFIG", "SET", "maxmemory", "10kb"), ("could no longer log in", "CONFIG", "SET", "requirepass", "x"),
        ("could no longer log in", "CONFIG", "SET", "masterauth", "x"),
        ("modifier '+nosuch'", "ACL", "SETUSER", "app", "+nosuch"),
        ("no user would be left", "FORCE", "ACL", "SETUSER", "default", "-@admin"),
        ("cannot be removed", "ACL", "DELUSER", "default"),
        ("Error compiling", "FUNCTION", "LOAD", "#!lua name=x\n("), ("already exists", "FUNCTION", "LOAD", library(reply="new")),
        ("at most 4 MiB", "FUNCTION", "LOAD", library("big", padding=5 << 20)), ("is not managed", "UNSET", "USER", "default"),
        ("admit nobody", "CONFIG", "SET", "maxclients", 1),
        ("unknown subcommand", "FLUSHALL"), ("open files", "CONFIG", "SET", "maxclients", 4_000_000_000),
    ]:  # fmt: skip
        refused(first, reason, *command)
    check("hunter2" not in refused(first, "does not exist", "ACL", "SETUSER", "app", "<hunter2"), "the reply has no password")
    equal(first.connect().pipeline([["MULTI"], ["SWIM.ALL", "LIST"], ["EXEC"]])[-1][0].args[0][:16],
          "ERR SWIM.ALL has", "in MULTI")
    first.call("ACL", "SETUSER", "weak", "on", "nopass", "+@all", "-config")
    weak = first.connect()
    weak.call("AUTH", "weak", "any")
    check("NOPERM" in str(weak.ask("SWIM.ALL", "CONFIG", "SET", "hz", 20)), "the inner command needs its right")
    first.call("ACL", "SETUSER", "weak", "+config", "-swim.all")
    check("NOPERM" in str(weak.ask("SWIM.ALL", "CONFIG", "SET", "hz", 20)), "the outer command needs its right")
    first.call("ACL", "DELUSER", "weak")
    equal((shown(first, "LIST"), shown(first, "DIFF")), ("Nothing is managed.", "No differences between 2 servers."),
          "the result")
    equal((setting(first, "hz"), data.primary().call("FCALL", "lib_f", 0)), ("10", "hello"), "the old values")


def test_without_a_secret_differences_are_shown_and_nothing_can_be_changed():
    cluster = Cluster(2).start()
    cluster.create_small(cluster[:], [])
    cluster[0].call("CONFIG", "SET", "maxmemory", "1gb")
    cluster[0].call("ACL", "SETUSER", "app", "on", ">secret")
    cluster[1].call("FUNCTION", "LOAD", library())
    check("differ in their users and functions and important settings" in warnings(cluster[0]), warnings(cluster[0]))
    headings = [line for line in cluster[1].call("SWIM.ALL", "DIFF") if not line.startswith(" ")]
    equal(headings, ["setting maxmemory", "user app", "library lib"], "what differs")
    refused(cluster[0], "needs a cluster secret", "ADOPT", "USERS")


def test_a_password_is_rotated_under_writers_without_a_failed_call_or_a_full_sync():
    cluster = formed(config={"slowlog-log-slower-than": 0})
    admins = [server.connect() for server in cluster]
    writer = Writer(cluster.addresses, pace_s=0.005, timeout_s=30)
    writer.start()
    wait_until(lambda: writer.writes, "the client writes")
    syncs = [server.fields("INFO", "stats")["sync_full"] for server in cluster]
    change(cluster[0], "ACL", "SETUSER", "replicator", "on", ">old-password", "+psync", "+replconf", "+ping")
    for command in [
        ("CONFIG", "SET", "primaryuser", "replicator", "primaryauth", "old-password"),
        ("ACL", "SETUSER", "replicator", ">new-password"),
        ("CONFIG", "SET", "primaryauth", "new-password"), ("ACL", "SETUSER", "replicator", "<old-password"),
    ]:  # fmt: skip
        change(cluster[1], *command)
        for admin in admins:
            admin.call("CLIENT", "KILL", "TYPE", "REPLICA")
        cluster.wait_ok()
    refused(cluster[0], "could no longer log in", "ACL", "DELUSER", "replicator")
    refused(cluster[0], "FORCE UNSET", "UNSET", "CONFIG", "primaryauth")
    writer.stop()
    equal(writer.outages, [], "the failed calls")
    equal([server.fields("INFO", "stats")["sync_full"] for server in cluster], syncs, "the full syncs")
    for server in cluster:
        told = str([server.call("SLOWLOG", "GET", -1), server.log(), shown(server, "LIST"), shown(server, "DIFF")])
        check("-password" not in told, f"{server} shows no password")


@pytest.mark.also_on("8.0", "8.1")
def test_exceptions_local_changes_and_the_way_back_from_a_lockout():
    data = DataSet(3, 0, config=SECRET)
    for server in data.all:
        server.config["aclfile"] = server.folder / "users.acl"
        server.config["aclfile"].write_text("user old on >secret\n")
    first, second, third = data.start().all
    second.call("CONFIG", "SET", "swim.local-settings", "hz")
    first.call("ACL", "SETUSER", "app", "on", ">forgotten", "+@all")
    for command in ("CONFIG", "SET", "hz", 20), ("ADOPT", "USERS"), ("ACL", "DELUSER", "old"):
        change(first, *command)
    equal([setting(server, "hz") for server in data.all], ["20", "10", "20"], "the settings")
    client = data.primary().connect()  # On Valkey 8.0.1, ACL LOAD crashes a replica even without the module.
    equal(client.pipeline([["ACL", "LOAD"], ["ACL", "USERS"]]), ["OK", ["app", "default"]], "the users after ACL LOAD")
    equal(client.pipeline([["MULTI"], ["ACL", "LOAD"], ["ACL", "USERS"], ["EXEC"]])[-1], ["OK", ["app", "default"]], "in MULTI")
    third.call("CONFIG", "SET", "hz", 30)
    check(f"{third.port}: it was changed here" in shown(first, "DIFF"), shown(first, "DIFF"))
    third.kill()
    third.config["swim.ignore-managed-users"] = "yes"
    equal(third.start().call("ACL", "USERS"), ["default", "old"], "the users of the file")
    equal(setting(third, "hz"), "20", "the managed setting")
    wait_until(lambda: third.call("SWIM.ALL", "ACL", "SETUSER", "app", ">known"), "the user is repaired")
    check(logs_in(first, "app", "known"), "the others have the password")
    wait_until(lambda: "swim.ignore-managed-users" in warnings(first), "status names the exception")
    third.call("CONFIG", "SET", "swim.ignore-managed-users", "no")
    wait_until(lambda: logs_in(third, "app", "known") and not logs_in(third, "old", "secret"), "it applies everything")


def test_a_returning_server_has_its_settings_and_honours_revocations():
    data = DataSet(3, 0, config=SECRET).start()
    primary, (replica, _) = data.primary(), data.replicas()
    change(primary, "CONFIG", "SET", "repl-diskless-load", "swapdb")
    change(primary, "ACL", "SETUSER", "ops", "on", ">old", "~*", "+@all")
    replica.save()
    replica.kill()
    wait_until(lambda: primary.call("SWIM.ALL", "ACL", "SETUSER", "ops", "-@admin"), "the user is demoted")
    replies = replica.start().connect().pipeline([["AUTH", "ops", "old"], ["SWIM.ALL", "ACL", "SETUSER", "ops", "+@all"]])
    check(isinstance(replies[1], RespError), f"the user cannot restore its rights: {replies}")
    wait_until(lambda: setting(replica, "repl-diskless-load") == "swapdb", "the setting that a loading server refuses is applied")


def test_changes_that_would_do_harm_at_the_next_restart_need_force():
    data = DataSet(3, 0, version="8.0", config=SECRET | {"appendonly": "yes"}).start()
    primary = data.primary()
    change(primary, "ACL", "SETUSER", "repl", "on", ">secret", "~*", "+@all")
    change(primary, "CONFIG", "SET", "primaryuser", "repl", "primaryauth", "secret")
    refused(primary, "SWIM.ALL FORCE UNSET", "UNSET", "USER", "repl")
    change(primary, "FORCE", "UNSET", "USER", "repl")
    refused(primary, "append-only file", "ACL", "SETUSER", "default", "reset")
    refused(primary, "append-only file", "ACL", "SETUSER", "default", "-@dangerous")
    refused(primary, "(xgroup|create, ", "ACL", "SETUSER", "default", "-xgroup")
    change(primary, "ACL", "SETUSER", "default", "-keys", "-@hash", "+@write")
    change(primary, "ACL", "SETUSER", "default", "off")
    admin = primary.connect()
    admin.call("AUTH", "repl", "secret")
    change(admin, "ACL", "SETUSER", "repl", "on")
    change(admin, "ACL", "SETUSER", "admin", "on", ">secret", "+@all")
    admin.call("AUTH", "admin", "secret")
    change(admin, "ACL", "SETUSER", "repl", "-swim.all")
    refused(admin, "an administrator would be left only if", "UNSET", "USER", "admin")


def test_two_names_of_a_setting_are_one_entry():
    primary = DataSet(2, 1, config=SECRET).start().primary()
    change(primary, "CONFIG", "SET", "slowlog-log-slower-than", 5000)
    change(primary, "CONFIG", "SET", "commandlog-execution-slower-than", 7000)
    check("5000" not in shown(primary, "LIST") and "No differences" in shown(primary, "DIFF"), shown(primary, "DIFF"))


def test_a_server_that_missed_a_revocation_ends_the_logins():
    data = DataSet(3, 0, config=SECRET).start()
    primary, (replica, _) = data.primary(), data.replicas()
    change(primary, "ACL", "SETUSER", "app", "on", ">old", "+@all")
    client = replica.connect()
    client.call("AUTH", "app", "old")
    replica.signal(signal.SIGSTOP)
    wait_until(lambda: primary.call("SWIM.ALL", "ACL", "SETUSER", "app", "resetpass", ">new"), "the password is revoked")
    replica.signal(signal.SIGCONT)
    wait_until(lambda: logs_in(replica, "app", "new"), "the server has the change")
    with pytest.raises(OSError):
        client.call("PING")


def test_the_reply_names_a_server_that_cannot_apply_or_save():
    data = DataSet(3, 0, config=SECRET).start()
    primary, (replica, _) = data.primary(), data.replicas()
    (replica.folder / FILE).mkdir()
    check(f"{replica.port}" in refused(primary, "PARTIAL", "CONFIG", "SET", "hz", 20), "the server that cannot save")
    equal(setting(replica, "hz"), "20", "the setting there")
    (replica.folder / FILE).rmdir()
    wait_until((replica.folder / FILE).is_file, "it saves by itself")
    primary.call("CLIENT", "PAUSE", 600_000, "WRITE")
    refused(replica, "cannot write at present", "FUNCTION", "LOAD", library())
    primary.call("CLIENT", "UNPAUSE")
    wait_until(lambda: replica.call("FUNCTION", "LIST") and not warnings(primary), "the library is loaded after the pause")
    replica.kill()
    (replica.folder / FILE).write_bytes((replica.folder / FILE).read_bytes()[:-1])
    replica.start(wait=False)
    check(replica.wait_exit() != 0 and f"{FILE} is damaged" in replica.log(), "a damaged file stops the start")


def test_managed_libraries_prevail_and_do_not_clash_with_others():
    cluster = Cluster(2, config=SECRET).start()
    cluster.create_small(cluster[:], [])
    change(cluster[0], "FUNCTION", "LOAD", library())
    for command in ["FLUSH"], ["LOAD", "REPLACE", library(reply="other")]:
        cluster[1].call("FUNCTION", *command)
        wait_until(lambda: cluster[1].call("FCALL", "lib_f", 0) == "hello", "the managed library is back")
    cluster[1].call("FUNCTION", "LOAD", library("own"))
    refused(cluster[0], "own_f already exists", "FUNCTION", "LOAD", library("own").replace("name=own", "name=second"))


@pytest.mark.also_on("8.0")
def test_managed_values_are_in_effect_while_the_data_loads_even_from_another_folder():
    cluster = Cluster(1, config=SECRET).start()
    cluster.create_small(cluster[:], [])
    server, folder = cluster[0], new_folder()
    change(server, "ACL", "SETUSER", "app")
    change(server, "CONFIG", "SET", "hash-max-listpack-value", 1000)
    server.call("HSET", "key", "field", "x" * 500)
    server.save()
    server.kill()
    shutil.copy(server.folder / "dump.rdb", folder)
    (folder / "nodes.conf.swim").symlink_to(server.folder / "nodes.conf.swim")  # CONFIG SET dir does that.
    server.config["dir"] = folder
    equal(server.start().call("ACL", "USERS"), ["app", "default"], "the users")
    equal(wait_until(lambda: server.call("OBJECT", "ENCODING", "key"), "it serves"), "listpack", "the encoding")


def test_a_standby_does_not_copy_a_user_that_it_manages():
    source = source_cluster(1)
    source[0].call("ACL", "SETUSER", "app", "on", ">secret")
    first, _ = standby_of(source, 2, SECRET)
    wait_until(lambda: first.call("SWIM.ALL", "ACL", "DELUSER", "app"), "the user is deleted")
    wait_until(lambda: "SWIM.ALL manages it here" in "".join(first.call("SWIM.FOLLOW")), "a remark", 60)
    equal(first.call("ACL", "USERS"), ["default"], "the users")


def test_servers_with_different_documents_do_not_meet():
    one, other, fresh = Cluster(3, config=SECRET).start()
    refused(fresh, "has not joined", "ACL", "SETUSER", "app")
    for slot, server in enumerate((one, other)):
        server.call("CLUSTER", "ADDSLOTS", slot)
        change(server, "ACL", "SETUSER", server.name, "on")
    fresh.call("CLUSTER", "MEET", one.host, one.port)
    wait_until(lambda: one.name in fresh.call("ACL", "USERS"), "a fresh server gets the users")
    one.runs_longer_than(2, "it has published its digest")
    check("CLUSTER RESET" in str(other.ask("CLUSTER", "MEET", one.host, one.port)), "MEET is refused")
    other.call("CLUSTER", "RESET")
    other.call("CLUSTER", "MEET", one.host, one.port)
    wait_until(lambda: one.name in other.call("ACL", "USERS"), "it gets the users after CLUSTER RESET")
    equal(one.call("ACL", "USERS"), ["default", one.name], "the users of the cluster")


@pytest.mark.previous_release
def test_a_cluster_with_an_older_release_refuses_changes_and_keeps_serving():
    if not PREVIOUS.exists():
        raise Skipped("the previous release is not built (tools/build-previous, which needs the git history)")

    def start(cluster):
        cluster[3].module = PREVIOUS
        cluster.start()

    cluster = formed(start=start)
    check(f"{cluster[3].port}" in refused(cluster[0], "a release of valkey-swim without", "CONFIG", "SET", "hz", 20), "its name")
    check("Not compared" in shown(cluster[0], "DIFF"), shown(cluster[0], "DIFF"))
    equal([primary.call("FLUSHALL") for primary, _, _ in cluster.shards()], ["OK"] * 2, "writes")


def test_libraries_that_have_exchanged_their_functions_are_put_back_after_a_restore():
    def code(name, function):
        return library(function, reply=name).replace(f"name={function}", f"name={name}")

    server = DataSet(2, 1, config=SECRET).start().primary()
    for name, function in ("left", "one"), ("right", "two"):
        change(server, "FUNCTION", "LOAD", code(name, function))
    dump = server.call("FUNCTION", "DUMP")
    for name, function in ("left", "spare"), ("right", "one"), ("left", "two"):
        change(server, "FUNCTION", "LOAD", "REPLACE", code(name, function))
    server.call("FUNCTION", "RESTORE", dump, "FLUSH")
    wait_until(lambda: [server.call("FCALL", name, 0) for name in ("one_f", "two_f")] == ["right", "left"], "both are back")


def test_a_revoked_user_cannot_list_the_keys_of_a_returning_server():
    data = DataSet(3, 0, config=SECRET).start()
    primary, (replica, _) = data.primary(), data.replicas()
    primary.call("SET", "key", "value")
    change(primary, "ACL", "SETUSER", "app", "on", ">old", "~*", "+@all")
    wait_until(lambda: replica.call("DBSIZE") == 1, "the replica has the key")
    replica.save()
    replica.kill()
    wait_until(lambda: primary.call("SWIM.ALL", "ACL", "DELUSER", "app"), "the user is deleted")
    replica.start(wait=False)
    client = wait_until(replica.connect, "it accepts connections", every_s=0.001)
    with contextlib.suppress(OSError):  # The server disconnects the user when it learns of the change.
        login, keys = client.pipeline([["AUTH", "app", "old"], ["KEYS", "*"]])
        check(login != "OK" or isinstance(keys, RespError), f"the deleted user has read {keys}")
    wait_until(lambda: replica.call("KEYS", "*") == ["key"], "other users can list the keys")


def test_an_upgrade_after_a_rollback_does_not_bring_old_passwords_back():
    if not PREVIOUS.exists():
        raise Skipped("the previous release is not built (tools/build-previous, which needs the git history)")
    data = DataSet(3, 0, config=SECRET).start()
    servers = [data.primary(), *data.replicas()]
    current = servers[0].module
    change(servers[0], "ACL", "SETUSER", "app", "on", ">old")

    def restart(some, module):
        for server in some:
            server.kill()
            server.module = module
            server.start()

    for module in PREVIOUS, current:
        restart(servers[-1:], module)
    wait_until(lambda: logs_in(servers[-1], "app", "old"), "a single server gets the user from the others again")
    wait_until(lambda: servers[-1].call("SWIM.ALL", "ACL", "SETUSER", "app", "on"), "all have saved the user")
    for module in PREVIOUS, current:
        restart(servers, module)
    for server in servers:
        equal(server.call("ACL", "USERS"), ["default"], "the users after all servers were rolled back")
        check(f"{FILE}.old" in server.log(), "the log names the old file")
    for server in servers:
        server.kill()
    (servers[0].folder / f"{FILE}.old").rename(servers[0].folder / FILE)
    for server in servers:
        server.start()
    wait_until(lambda: all(logs_in(server, "app", "old") for server in servers), "the old file can be put back")


@pytest.mark.parametrize("own, managed", [("disabled", "swapdb"), ("swapdb", "disabled")])
def test_a_follower_loads_from_disk_whatever_is_managed(own, managed):
    source = source_cluster(1)
    standby = standby_of(source, 2, SECRET | {"repl-diskless-load": own})
    (follower,) = wait_until(lambda: [one for one in standby if any(follows(other, one) for other in standby)], "one leads")
    wait_until(lambda: follower.call("SWIM.ALL", "CONFIG", "SET", "repl-diskless-load", managed), "the setting is changed")
    wait_until(lambda: setting(follower, "repl-diskless-load") == "disabled", "the follower overrides it")
    wait_until(lambda: command_takeover(follower) == "OK", "the takeover")
    wait_until(lambda: follower.role() == "master", "the promotion")
    equal(setting(follower, "repl-diskless-load"), managed, "the setting after the takeover")


def test_the_status_of_a_standby_compares_users():
    first, second = standby_of(source_cluster(1), 2, SECRET)
    second.call("ACL", "SETUSER", "local", "on", ">secret")
    wait_until(lambda: "differ in their users" in warnings(first), "a warning")


def test_a_primary_that_thaws_answers_no_read_of_a_deleted_user():
    cluster = Cluster(3, config=SECRET | {"cluster-require-full-coverage": "no"}).start()
    frozen, *others = cluster
    cluster.create_small([frozen], [])
    for server in others:
        server.call("CLUSTER", "MEET", *frozen.address)
    cluster.wait_ok()
    frozen.call("SET", "key", "value")
    change(frozen, "ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all")
    deleted = frozen.connect()
    deleted.call("AUTH", "app", "secret")
    frozen.stop()
    time.sleep(1.5)  # The freeze outlasts a lease.
    wait_until(lambda: others[0].call("SWIM.ALL", "ACL", "DELUSER", "app"), "the user is deleted")
    thawed_at = time.monotonic()
    frozen.cont()
    with contextlib.suppress(OSError):
        while deleted.ask("GET", "key") != "value":
            check(time.monotonic() < thawed_at + 30, "the deleted user is disconnected")
        check(time.monotonic() > thawed_at + 0.5, "the server has answered before it has given up asking the others")


@pytest.mark.also_on("8.0")
@pytest.mark.parametrize("has_lease", [True, False])
def test_a_replica_that_thaws_answers_no_read_of_a_deleted_user(has_lease):
    data = DataSet(3, 0, config=SECRET).start()
    primary, (replica, _) = data.primary(), data.replicas()
    primary.call("SET", "key", "value")
    data.wait_replicated()
    change(primary, "ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all")
    deleted, other = replica.connect(), replica.connect()
    deleted.call("AUTH", "app", "secret")
    peers = [] if has_lease else [server for server in data.servers if server is not replica]
    for server in peers:
        server.stop()
    if peers:
        wait_until(lambda: replica.fields("SWIM.CLUSTER", "INFO")["swim_lease_ms"] == "0", "the lease has ended")
        wait_until(lambda: other.call("GET", "key"), "the replica has given up asking the others")
    replica.stop()
    for server in peers:
        server.cont()
    time.sleep(1.5)  # The freeze outlasts a lease.
    wait_until(lambda: primary.call("SWIM.ALL", "ACL", "DELUSER", "app"), "the user is deleted")
    for client in deleted, other:
        client.send(["GET", "key"])
    replica.cont()
    with pytest.raises(OSError):
        deleted.read()
    equal(other.read(), "value", "the read of another user")


def test_a_server_that_is_reset_during_a_change_does_not_report_success():
    primary, other, leaving = cluster = Cluster(3, config=SECRET).start()
    cluster.create_small([primary], [(other, primary), (leaving, primary)])
    for server in primary, other:
        server.stop()
    (operator := leaving.connect(60)).send(["CLUSTER", "RESET"])
    time.sleep(1)  # The reset waits 2 s for the others, and so does the change.
    reply = leaving.connect(60).ask("SWIM.ALL", "ACL", "SETUSER", "app", "on", ">secret")
    check(str(reply).startswith(("UNCERTAIN", "UNBLOCKED", "ERR nothing was changed")), reply)
    operator.read()


@pytest.mark.also_on("8.0")
def test_a_server_applies_changes_while_it_loads_its_data():
    data = DataSet(3, 0, config=SECRET | {"loading-process-events-interval-bytes": 1024, "rdbcompression": "no"}).start()
    primary, (replica, _) = data.primary(), data.replicas()
    primary.call("EVAL", "for i = 1, 20000 do server.call('SET', i, string.rep('x', 1000)) end", 0)
    change(primary, "ACL", "SETUSER", "app", "on", ">old", "+@all")
    data.wait_replicated()
    replica.save()
    replica.kill()
    wait_until(lambda: primary.call("SWIM.ALL", "ACL", "DELUSER", "app"), "the user is deleted")
    replica.config["key-load-delay"] = 10_000
    replica.start(wait=False)
    wait_until(lambda: not logs_in(replica, "app", "old"), "the revocation has arrived")
    wait_until(lambda: primary.call("SWIM.ALL", "ACL", "SETUSER", "new", "on", ">secret"), "a user is added")
    wait_until(lambda: logs_in(replica, "new", "secret"), "the new user has arrived")
    equal(replica.fields("INFO", "persistence")["loading"], "1", "whether it still loads")
    replica.kill()


def test_a_server_that_was_down_during_a_rollback_undoes_nothing():
    if not PREVIOUS.exists():
        raise Skipped("the previous release is not built (tools/build-previous, which needs the git history)")
    data = DataSet(3, 0, config=SECRET).start()
    *others, absent = servers = [data.primary(), *data.replicas()]
    change(absent, "ACL", "SETUSER", "app", "on", ">old")
    change(absent, "CONFIG", "SET", "hz", 20)
    absent.kill()
    wait_until(lambda: others[0].call("SWIM.ALL", "ACL", "DELUSER", "app"), "the user is deleted")
    for module, server in itertools.product((PREVIOUS, absent.module), others):
        server.kill()
        server.module = module
        server.start()
    wait_until(lambda: others[0].call("SWIM.ALL", "CONFIG", "SET", "hz", 30), "the setting is changed")
    absent.start()
    wait_until(lambda: setting(absent, "hz") == "30" and not logs_in(absent, "app", "old"), "it has both changes")
    equal([(setting(one, "hz"), one.call("ACL", "USERS")) for one in servers], [("30", ["default"])] * 3, "what they have")


def test_a_new_state_file_suspends_the_managed_values():
    (server,) = cluster = Cluster(1, config=SECRET).start()
    cluster.create_small([server], [])
    change(server, "ACL", "SETUSER", "app", "on", ">old")
    server.kill()
    (server.folder / "nodes.conf.swim").unlink()
    equal(server.start().call("ACL", "USERS"), ["default"], "the users")


def test_a_change_is_refused_while_a_server_is_too_busy_to_check_it():
    cluster = Cluster(3, config=SECRET).start()
    cluster.create_small(cluster[:], [])
    script = cluster[2].connect()
    cluster[2].call("CONFIG", "SET", "busy-reply-threshold", 100)
    script.send(["EVAL", "while true do end", 0])
    wait_until(lambda: "BUSY" in str(cluster[2].ask("PING")), "the script runs")
    check(str(cluster[2].port) in refused(cluster[0], "has not checked", "CONFIG", "SET", "hz", 20), "the reply names it")
    refused(cluster[0], "PARTIAL", "FORCE", "CONFIG", "SET", "hz", 30)
    cluster[2].call("SCRIPT", "KILL")
    wait_until(lambda: setting(cluster[2], "hz") == "30", "it applies the forced change")


def test_acl_load_keeps_the_managed_users_while_the_data_loads():
    cluster = Cluster(1, config=SECRET | {"loading-process-events-interval-bytes": 1024, "rdbcompression": "no"})
    server = cluster[0]
    server.config["aclfile"] = new_folder() / "users.acl"
    server.config["aclfile"].write_text("user gone on >secret +@all\n")
    cluster.start().create_small(cluster[:], [])
    change(server, "ACL", "DELUSER", "gone")
    server.call("EVAL", "for i = 1, 2000 do server.call('SET', '{a}' .. i, string.rep('x', 1000)) end", 1, "{a}")
    server.save()
    server.kill()
    server.config["key-load-delay"] = 50_000
    server.start(wait=False)
    wait_until(lambda: "loading:1" in server.call("INFO", "persistence"), "it loads")
    server.ask("ACL", "LOAD")
    equal(server.call("ACL", "USERS"), ["default"], "the users")
    server.kill()


def test_an_arbiter_cannot_store_a_library_that_the_other_servers_reject():
    data = DataSet(2, 1, config=SECRET).start()
    change(data.primary(), "FUNCTION", "LOAD", library())
    refused(data.arbiters[0], "lib_f already exists", "FUNCTION", "LOAD", library().replace("name=lib", "name=second"))


def test_a_restore_leaves_out_a_library_that_conflicts_with_a_managed_one():
    server = DataSet(1, 1, config=SECRET | NO_DELAY).start().primary()
    server.call("FUNCTION", "LOAD", library(reply="old").replace("name=lib", "name=former"))
    folder = back_up(server)
    server.call("FUNCTION", "FLUSH")
    change(server, "FUNCTION", "LOAD", library())
    done = run("restore", server, folder, "--replace")
    check(done.returncode == 0 and "'former' is left out" in done.stdout + done.stderr, done.stderr)
    wait_until(lambda: server.call("FCALL", "lib_f", 0) == "hello", "the managed library is back")


def test_slots_do_not_move_to_a_server_that_would_skip_their_keys_at_its_next_start():
    source, target = cluster = Cluster(2, version="8.0", config={"appendonly": "yes"}).start()
    cluster.create_small(cluster[:], [])
    key = "{" + tag_of(0) + "}"
    source.call("HSET", key, "field", "value")
    target.call("ACL", "SETUSER", "default", "-restore")
    check("user default" in wait_ended(source, migrate(source, target, (0, 0)), "failed")["message"], "the reason is given")
    target.call("ACL", "SETUSER", "default", "+@write", "-keys")
    wait_ended(source, migrate(source, target, (0, 0)))
    equal(wait_until(lambda: target.call("HGET", key, "field"), "the target serves the key"), "value", "the value")


if __name__ == "__main__":
    main()
