#!/usr/bin/python3
"""`valkey-swim backup` saves every key as of one moment, and `restore` loads it into any shape or refuses before it writes."""
import os
import re
import shutil
import signal
import subprocess
import types

import pytest

from backups import NO_DELAY, TOOL, back_up, command_line, digests, restore, run, single_server
from clusters import Cluster
from expect import MODULE, check, equal, wait_until
from harness import main
from processes import new_folder
from resp import slot_of
from test_migrate_slots import hold, migrate, wait_state
from test_moving_keys import open_slot
from test_tool import TlsServer
from writer import ClusterClient

pytestmark = [pytest.mark.module_only("the tool needs the module")]

LIBRARY = "#!lua name=greetings\nredis.register_function('hello', function() return 'hello' end)"
REFUSED, PARTLY_RESTORED = 1, 2


def shards(count, config=None):
    cluster = Cluster(count, config=NO_DELAY | (config or {})).start()
    cluster.create_small(cluster[:], [])
    return cluster


def fill(cluster):
    client = ClusterClient(cluster.addresses, timeout_s=30)
    for number in range(20):
        for command, *rest in [
            ("SET", "x" * number), ("RPUSH", 1, 2), ("SADD", "a", "b"), ("HSET", "f", 1), ("ZADD", 1.5, "m"),
            ("XADD", "*", "f", 1), ("SETEX", 100_000, "expires"),
        ]:  # fmt: skip
            client.call(f"{command}:{number}", command, f"{command}:{number}", *rest)
    for key, value in (b"\xff\x00 \r\n{}", b"\xfe\x00"), (b"", "no name"), (b"{}{tag}", 1), (b"large", os.urandom(5 << 20)):
        client.call(key, "SET", key, value)
    for server in cluster:
        server.call("FUNCTION", "LOAD", LIBRARY)


def expect_failure(done, code, reason):
    equal(done.returncode, code, f"the exit code after {done.stderr}")
    check(reason in done.stderr, f"{reason!r} is in {done.stderr!r}")


@pytest.mark.smoke
@pytest.mark.also_on("8")
def test_three_shards_are_restored_into_two():
    source, target = shards(3), shards(2)
    fill(source)
    source[0].call("CONFIG", "SET", "repl-diskless-sync", "no")
    folder = back_up(source[1])
    equal(subprocess.run(["sha256sum", "--check", "--quiet", "SHA256SUMS"], cwd=folder).returncode, 0, "sha256sum")
    equal([path.name for path in folder.iterdir() if path.stat().st_mode & 0o007], [], "files that others can read")
    restore(target[0], folder)
    equal(digests(target), digests(source), "the keys")
    equal([server.call("FCALL", "hello", 0) for server in target], ["hello"] * 2, "the function")


def test_writes_during_the_transfer_are_included():
    source = shards(2, {"rename-command": "HDEL REMOVE"})
    source[0].connect().pipeline([["SET", "{b}changed", "old"], ["HSET", "{b}deleted", "field", "old"]])
    for server in source:
        server.call("CONFIG", "SET", "rdb-key-save-delay", 200_000)
    source[1].call("MSET", *(word for number in range(1000) for word in (f"{{a}}{number}", 1)))
    folder = new_folder()
    with subprocess.Popen(command_line("backup", source[0], folder)) as tool:
        wait_until(lambda: all("offset" in s.replication().get("slave0", "") for s in source), "both have forked")
        source[0].connect().pipeline([["MULTI"], ["SET", "{b}changed", "new"], ["REMOVE", "{b}deleted", "field"], ["EXEC"]])
        source[1].call("CONFIG", "SET", "rdb-key-save-delay", 0)
        source[1].call("CLIENT", "KILL", "TYPE", "replica")  # The tool has to ask this shard again.
    equal(tool.returncode, 0, "the exit code")
    expect_failure(run("restore", target := single_server(), folder), REFUSED, "command 'REMOVE'")
    restore(target, folder, "--rename-command", "HDEL", "REMOVE")
    equal(digests([target]), digests(source), "the keys")


def test_a_slot_that_loses_its_owner_fails_a_backup_and_a_restore():
    first, second = source = shards(2, {"cluster-require-full-coverage": "no"})
    second.call("MSET", *(word for number in range(1000) for word in (f"{{a}}{number}", 1)))
    complete = back_up(first)
    second.call("CONFIG", "SET", "rdb-key-save-delay", 200_000)
    words = command_line("backup", first, new_folder(), "--patience", 5)
    with subprocess.Popen(words, stderr=subprocess.PIPE, text=True) as tool:
        wait_until(lambda: second.fields("INFO", "persistence")["rdb_bgsave_in_progress"] == "1", "the transfer has begun")
        first.call("CLUSTER", "DELSLOTS", 0)
        expect_failure(run("restore", second, complete, "--replace"), REFUSED, "slot")
        wait_until(lambda: all(s.cluster_info()["cluster_slots_assigned"] == "16383" for s in source), "all know of it", 60)
        second.call("CONFIG", "SET", "rdb-key-save-delay", 0)
        second.call("CLIENT", "KILL", "TYPE", "replica")
        check("slot 0 has lost its owner" in tool.communicate()[1], "the reason")
    equal((tool.returncode, second.call("DBSIZE")), (1, 1000), "the exit code, and the keys")


def test_the_keys_of_a_slot_that_moves_key_by_key_are_taken_from_both_sides():
    source, newcomer, replica = cluster = Cluster(3, config=NO_DELAY).start()
    cluster.create_small([source], [(replica, newcomer)])
    source.call("MSET", "{b}stays", 1, "{b}moved", 2, "{b}both", "stale")
    open_slot(slot_of("b"), source, newcomer)
    source.call("MIGRATE", newcomer.host, newcomer.port, "{b}moved", 0, 5000)
    source.call("MIGRATE", newcomer.host, newcomer.port, "{b}both", 0, 5000, "COPY")
    source.call("SET", "{b}both", 3)
    restore(target := single_server(), back_up(source))
    equal(target.call("MGET", "{b}stays", "{b}moved", "{b}both"), ["1", "2", "3"], "the values")


def test_the_copies_at_the_target_of_a_migration_are_left_out():
    source, other = cluster = shards(2)
    source.call("MSET", "{b}stays", 1, "{b}deleted", 2)
    hold(cluster, "PREVENT-PAUSE", True)
    wait_state(source, migrate(source, other, (slot_of("b"), slot_of("b"))), "waiting-to-pause")
    source.call("DEL", "{b}deleted")
    restore(target := single_server(), back_up(source))
    equal(target.call("KEYS", "*"), ["{b}stays"], "the keys")


def test_all_databases_of_a_set_are_restored_but_not_into_a_cluster():
    source, cluster = single_server(NO_DELAY), shards(1)
    source.connect().pipeline([["SET", "zero", 0], ["SELECT", 9], ["SET", "nine", 9]])
    folder = back_up(source)
    expect_failure(run("restore", cluster[0], folder), REFUSED, "keys in database 9")
    expect_failure(run("restore", single_server({"databases": 2}), folder), REFUSED, "DB index is out of range")
    restore(target := single_server(), folder)
    equal([digests([target], 0), digests([target], 9)], [digests([source], 0), digests([source], 9)], "the keys")


def test_a_damaged_backup_or_an_unsuitable_target_is_refused_before_anything_is_written():
    source, target = shards(2), single_server()
    fill(source)
    folder = back_up(source[0])
    target.call("SET", "precious", 1)

    def damaged(name, change):
        copy = shutil.copytree(folder, new_folder() / "copy")
        (copy / name).unlink() if change is None else (copy / name).write_bytes(change((copy / name).read_bytes()))
        return copy

    for copy, reason in [
        (damaged("SHA256SUMS", None), "not a complete backup"),
        (damaged("SHA256SUMS", lambda text: text.partition(b"\n")[2]), "does not list shard-1.rdb"),
        (damaged("shard-2.aof", None), "shard-2.aof is missing"),
        (damaged("shard-2.rdb", lambda data: data[:-1]), "shard-2.rdb does not match"),
        (damaged("manifest.json", lambda text: text.replace(b"8191", b"8190")), "manifest.json does not match"),
        (folder / "nowhere", "not a folder"),
    ]:
        expect_failure(run("restore", target, copy, "--replace"), REFUSED, reason)
    expect_failure(run("restore", target, folder), REFUSED, "--replace")
    target.call("CONFIG", "SET", "maxmemory", "4mb")
    expect_failure(run("restore", target, folder, "--replace"), REFUSED, "maxmemory allows only 4.0 MiB")
    equal(target.call("KEYS", "*"), ["precious"], "the keys after all refusals")
    target.call("CONFIG", "SET", "maxmemory", 0)
    restore(target, damaged("SHA256SUMS", lambda text: text.replace(b"\n", b"\r\n")), "--replace")
    equal(digests([target]), digests(source), "the keys after --replace")


def test_nothing_is_deleted_if_the_target_would_refuse_a_command_or_a_value():
    source = single_server(NO_DELAY)
    source.call("SET", "large", os.urandom(2 << 20))
    folder = back_up(source)
    for config, options, reason in [
        ({"rename-command": 'FLUSHALL ""'}, [], "the restore needs FLUSHALL"),
        ({"user": "weak on >secret ~* +@all -restore"}, ["--user", "weak", "-a", "secret"], "the restore needs RESTORE"),
        ({"user": "weak on >secret ~app:* +@all"}, ["--user", "weak", "-a", "secret"], "the restore needs RESTORE"),
        ({"proto-max-bulk-len": "1mb"}, [], "the key 'large' needs 2.0 MiB"),
    ]:
        target = single_server(config)
        target.call("SET", "precious", 1)
        expect_failure(run("restore", target, folder, "--replace", *options), REFUSED, reason)
        equal(target.call("KEYS", "*"), ["precious"], "the keys")


def test_of_conflicting_libraries_the_first_is_restored():
    source, target = shards(2), single_server()
    source[0].call("FUNCTION", "LOAD", LIBRARY)
    source[1].call("FUNCTION", "LOAD", LIBRARY.replace("greetings", "renamed"))
    target.call("FUNCTION", "LOAD", LIBRARY.replace("greetings", "third"))
    folder = back_up(source[0])
    expect_failure(run("restore", target, folder), REFUSED, "the function library 'third'")
    expect_failure(run("restore", target, folder, "--replace"), 0, "is left out")
    equal(target.call("FCALL", "hello", 0), "hello", "the function")
    target.call("FUNCTION", "LOAD", "REPLACE", target.call("FUNCTION", "LIST", "WITHCODE")[0][-1] + " -- changed")
    expect_failure(run("restore", target, folder), REFUSED, "conflicts with one of the backup")


@pytest.mark.versions("9.1", reason="it needs an older server beside it")
def test_the_replicas_of_the_target_have_to_get_the_keys():
    source = single_server(NO_DELAY)
    source.call("SET", "key", 1)
    folder = back_up(source)
    primary, replica, _ = target = Cluster(3, config=NO_DELAY)
    replica.version = "8.0"
    target.start().create_small([primary], [(replica, primary)])
    expect_failure(run("restore", primary, folder), REFUSED, f"{replica.port} runs Valkey 8.0")
    replica.terminate()
    replica.wait_exit()
    expect_failure(run("restore", primary, folder), 0, "warning: no replica of")


def test_a_restore_fails_if_the_target_evicts_keys():
    source = single_server(NO_DELAY)
    source.call("DEBUG", "POPULATE", 4000, "{b}", 2000)  # They all go to one shard.
    target = shards(2, {"maxmemory": "8mb", "maxmemory-policy": "allkeys-random"})
    target[1].call("CONFIG", "SET", "maxmemory", "100mb")
    expect_failure(run("restore", target[0], back_up(source)), PARTLY_RESTORED, "evicted keys")


def test_a_restore_uses_the_encodings_of_the_target_and_outlasts_its_timeout():
    config = {"hash-max-listpack-entries": 1000, "repl-backlog-size": "16kb"}
    server = single_server(config)
    for number in range(300):
        server.call("HSET", f"hash{number}", *(word for field in range(1000) for word in (field, 1)))
    folder, slow_reader = back_up(server), new_folder() / "slow-server"
    slow_reader.write_text(f'#!/bin/sh\nsleep 3\nexec "{server.program()}" "$@"\n')
    slow_reader.chmod(0o755)
    server.call("CONFIG", "SET", "timeout", 2, "maxmemory", "9mb")
    restore(server, folder, "--replace", "--server", slow_reader)
    server.disconnect()
    equal(server.call("DBSIZE"), 300, "the keys")


def test_values_of_another_module_need_that_module():
    typed = f"{MODULE.parent / 'other_module.so'} typed"
    source, target = (single_server(NO_DELAY | {"loadmodule": typed}) for _ in range(2))
    source.call("DOC.NEW", "value")
    folder = back_up(source)
    expect_failure(run("restore", target, folder), REFUSED, "--load-module")
    expect_failure(run("restore", single_server(), folder, "--load-module", typed), REFUSED, "lacks the module 'typed'")
    restore(target, folder, "--load-module", typed)
    equal(target.call("TYPE", "value"), "doc-Type1", "the type")


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL], ids=["terminated", "killed"])
def test_an_interrupted_backup_cannot_be_restored(number):
    source = single_server(NO_DELAY | {"rdb-key-save-delay": 50_000, "rdbcompression": "no"})
    source.call("DEBUG", "POPULATE", 1000, "key", 20_000)
    folder = new_folder()
    with subprocess.Popen(command_line("backup", source, folder)) as tool:
        wait_until(lambda: list(folder.iterdir()), "the transfer has begun")
        tool.send_signal(number)
    check(tool.returncode != 0, "the exit code tells of it")
    equal(bool(list(folder.iterdir())), number == signal.SIGKILL, "whether files are left")
    expect_failure(run("restore", source, folder, "--replace"), REFUSED, "not a complete backup")


def test_a_backup_of_an_empty_primary_names_the_missing_replica_as_the_cause():
    with Cluster(5, config=NO_DELAY | {"save": '""'}).start() as cluster:
        primary, replica, lost = cluster[:3]
        cluster.create_small([primary], [(replica, primary), (lost, primary)])
        primary.call("SET", "key", 1)
        cluster.wait_replicated()
        lost_id = lost.id()
        for server in lost, replica, primary:
            server.kill()
        for server in primary, replica:
            server.start()
        wait_until(lambda: any(server.ask("GET", "key") is None for server in (primary, replica)), "the shard serves again")
        done = run("backup", primary, new_folder(), "--patience", 1)
        expect_failure(done, REFUSED, "a replica that may still have the data is down")
        primary.call("CLUSTER", "FORGET", lost_id)
        back_up(primary)


def test_a_backup_overwrites_nothing_and_says_why_it_fails():
    first, second = shards(2)
    expect_failure(run("backup", first, back_up(first)), REFUSED, "is not empty")
    first.call("ACL", "SETUSER", "weak", "on", ">secret", "+@all", "-psync", "~*")
    second.call("ACL", "SETUSER", "weak", "on", ">secret", "+@all", "~*")
    expect_failure(run("backup", first, new_folder(), "--user", "weak", "-a", "secret"), REFUSED, "NOPERM")
    second.kill()
    expect_failure(run("backup", first, folder := new_folder(), "--patience", 1), REFUSED, "The backup has failed")
    equal(list(folder.iterdir()), [], "the files")


def test_the_rights_that_the_manual_lists_are_enough_over_tls():
    server = TlsServer("IP:127.0.0.1")
    server.config |= NO_DELAY
    server.start()
    server.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    wait_until(lambda: server.call("SET", "key", "value"), "it serves")
    manual = (TOOL.parent.parent / "docs/backups.md").read_text()
    for user, rules in zip(("backup", "restore"), re.findall(r"^(?:~\* )?\+info .*", manual, re.MULTILINE)):
        server.call("ACL", "SETUSER", user, "on", ">secret", *rules.split())
    secure = types.SimpleNamespace(host=server.host, port=server.tls_port, program=server.program)
    folder = back_up(secure, *server.options(), "--user", "backup", "-a", "secret")
    server.call("DEL", "key")
    restore(secure, folder, *server.options(), "--replace", "--user", "restore", "-a", "secret")
    equal(server.call("GET", "key"), "value", "the value")


if __name__ == "__main__":
    main()
