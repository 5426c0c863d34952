#!/usr/bin/python3
"""Shutdowns, replacements, full disks and endless scripts do not stop a shard, and SWIM.STATUS says what clients get."""
import json
import re
import shutil
import subprocess
import sys

import pytest

from harness import Cluster, RespError, Server, Writer, check, equal, main, wait_until
from network import Network
from sentinels import NAME, ask
from sets import DataSet
from test_newest_copy import DUMPS, shut_down, write

pytestmark = pytest.mark.module_only("these are the module's own rules")


def status(server):
    return json.loads(server.call("SWIM.STATUS", "JSON"))


def wait_verdict(server, verdict, cause=None):
    def says():
        told = status(server)
        return told["verdict"] == verdict and (not cause or cause in [one["cause"] for one in told["findings"]]) and told

    return wait_until(says, f"{server} says {verdict} {cause or ''}", 60)


def follow(finding, server):
    """Runs the last command that the remedy has for this server."""
    command = finding["remedy"].rpartition(f"-p {server.port} ")[2]
    equal(server.call(*command.split()), "OK", command)


def ready_set(servers=3, arbiters=0, **options):
    data = DataSet(servers, arbiters, **options).start()
    write(data, "SET", "key", "value")
    wait_verdict(data.primary(), "ok")
    return data


def still_serves(server):
    """Also after a lease has had the time to run out."""
    server.runs_longer_than(2, "two leases have passed")
    wait_until(lambda: server.call("APPEND", "key", ""), f"{server} serves")
    equal(server.call("GET", "key"), "value", "the data")


@pytest.mark.parametrize("order", ["rr", "pr", "rp", "pp", "rrrr", "prpr", "ar", "ra", "pa", "ap"])
def test_the_last_server_serves_after_clean_shutdowns(order):
    """Each letter stops a replica, the primary or the arbiter, as soon as the one before has ended."""
    arbiters = order.count("a")
    data = ready_set(len(order) + 1 - arbiters, arbiters)
    for kind in order:
        shut_down({"p": data.primary, "r": lambda: data.replicas()[0], "a": lambda: data.arbiters[0]}[kind]())
    (last,) = data.running()
    still_serves(last)


@pytest.mark.parametrize("arbiters", [0, 1])
def test_the_last_server_serves_after_two_shutdowns_at_once(arbiters):
    data = ready_set(3 - arbiters, arbiters, config=DUMPS)
    for turn in range(4):
        primary = data.primary()
        other = data.arbiters[0] if arbiters else data.replicas()[turn // 2]
        stopping = [primary, other] if turn % 2 else [other, primary]
        (last,) = set(data.all) - set(stopping)
        busy = last.connect()
        busy.send(["DEBUG", "SLEEP", 0.3])  # The primary then prefers the other replica as its successor.
        primary.call("SET", "turn", turn)
        for server in stopping:
            server.process.terminate()
        equal([server.wait_exit() for server in stopping], [0, 0], "the exit codes")
        wait_until(lambda s=last: s.role() == "master", "the last server is primary")
        still_serves(last)
        equal(last.call("GET", "turn"), str(turn), "the last write")
        wait_verdict(data.start().primary(), "ok")


def test_the_shutdown_of_a_replica_does_not_cut_off_a_slow_command():
    data = ready_set()
    primary, replicas = data.primary(), data.replicas()
    slow, idle = primary.connect(), primary.connect()
    equal(idle.call("PING"), "PONG", "the first reply")
    slow.send(["DEBUG", "SLEEP", 4])
    shut_down(replicas[0])
    equal([slow.read(), idle.call("GET", "key")], ["OK", "value"], "the replies")


@pytest.mark.parametrize("seeds", [3, 1])
def test_a_set_without_disks_survives_rolling_restarts(seeds):
    data = DataSet(3, 0)
    for server in data.all:
        server.config["swim.seeds"] = ",".join(f"{seed.host}:{seed.port}" for seed in data.all[:seeds])
    write(data.start(), "SET", "key", "value")
    for server in 2 * data.all:
        wait_verdict(data.primary(), "ok")
        shut_down(server)
        server.wipe()
        server.start()
        wait_until(lambda: server.call("GET", "key") == "value", f"{server} has the data", 60)
    still_serves(data.primary())


def test_a_set_whose_disks_are_all_lost_begins_anew():
    data = ready_set()
    arbiter = Server(data.folder, "arbiter", config=data.config | {"swim.arbiter": "yes"}).start()  # It remembers the set.
    wait_until(lambda: len(arbiter.call("SWIM.CLUSTER", "NODES").splitlines()) == 4, "the arbiter has joined")
    for server in data.all:
        server.kill_keeper()
        server.stop()
    for server in data.all:
        server.kill()
        server.wipe()
        server.start()
        server.call("CLUSTER", "MEET", arbiter.host, arbiter.port)
    wait_until(lambda: any(server.ask("SET", "key", "value") == "OK" for server in data.all), "the set serves", 90)
    wait_verdict(data.primary(), "ok")
    wait_until(lambda: len(arbiter.call("SWIM.CLUSTER", "NODES").splitlines()) == 4, "the former servers are forgotten")


@pytest.mark.parametrize("leave", [shut_down, Server.kill])
def test_confirmed_writes_do_not_wait_for_a_replica_that_has_ended(leave):
    """The lease is longer than the client waits."""
    data = DataSet(3, 0, config={"swim.min-sync-replicas": 1, "swim.lease-ttl-ms": 10_000}).start()
    write(data, "SET", "key", "old")
    primary, (replica, _) = data.primary(), data.replicas()
    wait_until(lambda: primary.fields("SWIM.CLUSTER", "INFO")["swim_in_sync_replicas"] == "2", "both replicas are listed")
    writer = Writer([primary.address], confirm_every=sys.maxsize, pace_s=0.002, timeout_s=8)
    writer.client.refresh = lambda: None
    writer.start()
    began = int(primary.fields("INFO", "server")["uptime_in_seconds"])
    wait_until(lambda: int(primary.fields("INFO", "server")["uptime_in_seconds"]) > began + 10, "it has written for a lease")
    leave(replica)
    before = writer.writes
    wait_until(lambda: writer.writes > before + 100, "writes go on")
    writer.stop()
    equal(writer.outages, [], "writes that timed out")


def test_a_server_that_is_replaced_under_its_announced_name_is_forgotten():
    data = DataSet(3, 0)
    for server in data.servers:
        server.config["replica-announce-ip"] = f"pod-{server.name}"
    primary, replaced = data.start().primary(), data.replicas()[0]
    shut_down(replaced)
    replaced.wipe()
    replaced.config["swim.bind"] = "127.0.0.2"
    data.start()
    wait_until(lambda: len(primary.call("SWIM.CLUSTER", "NODES").splitlines()) == 3, "the old one is forgotten", 90)


def fill_memory(server):
    server.call("CONFIG", "SET", "maxmemory", "100kb")


def fill_disk(server):
    """A dump cannot replace a folder."""
    (server.folder / "dump.rdb").unlink(missing_ok=True)
    (server.folder / "dump.rdb").mkdir()
    wait_until(lambda: server.call("BGSAVE"), "a save begins")
    wait_until(lambda: server.fields("INFO", "persistence")["rdb_last_bgsave_status"] == "err", "the save fails")


@pytest.mark.also_on("8")
def test_a_primary_that_cannot_save_hands_over_but_never_to_a_full_disk():
    data = ready_set(2, 1, config=DUMPS)
    first, (second,) = data.primary(), data.replicas()
    fill_disk(first)
    equal(data.primary(other_than=first), second, "the successor")
    data.wait_whole()
    write(data, "SET", "later", "value")
    equal(first.call("GET", "later"), "value", "the former primary goes on as a replica")

    fill_disk(second)
    wait_verdict(first, "down", "writes-refused")
    second.runs_longer_than(3, "it has had time to hand over")
    check("cannot save its data, so it asks" not in second.log(), "nobody is asked while all disks are full")

    (first.folder / "dump.rdb").rmdir()
    first.save()
    equal(data.primary(other_than=second), first, "the primary")
    wait_until(lambda: first.call("CONFIG", "GET", "replica-ignore-disk-write-errors")[1] == "no", "the setting is as it was")
    still_serves(first)


@pytest.mark.parametrize("leave", [shut_down, Server.kill])
@pytest.mark.parametrize("fill", [fill_disk, fill_memory])
def test_a_replica_that_lacks_room_is_the_last_choice(fill, leave):
    data = ready_set(config=DUMPS | {"replica-ignore-disk-write-errors": "yes", "repl-ping-replica-period": 50})
    primary, (full, healthy) = data.primary(), data.replicas()
    full.call("CONFIG", "SET", "replica-priority", 1)
    fill(full)
    for server in data.all:
        wait_verdict(server, "at-risk", "replica-refuses")
    still_serves(primary)  # Gossip has had its time, too.
    data.wait_replicated()
    leave(primary)
    equal(data.primary(other_than=primary), healthy, "the successor")


def is_acknowledged(replication):
    return f"offset={replication['master_repl_offset']}," in replication["slave0"]


@pytest.mark.busy
@pytest.mark.parametrize("way", ["remedy", "sentinel", "setting", "shutdown"])
def test_an_endless_script_is_reported_and_left_behind(way):
    automatic = "yes" if way == "setting" else "no"
    config = {"busy-reply-threshold": 100, "swim.core-stall-limit-ms": 3000, "swim.slow-script-failover": automatic}
    data = ready_set(2, 1, config=config, sentinels=True)
    primary, (replica,) = data.primary(), data.replicas()
    # A server that is asked to end waits for its replicas to acknowledge everything, and cannot do that during a script.
    primary.call("CONFIG", "SET", "repl-ping-replica-period", 50)
    wait_until(lambda: is_acknowledged(primary.replication()), "the replica has acknowledged everything")
    client = primary.connect()
    client.send(["EVAL", "redis.call('SET', 'key', 'script') while true do end", 0])
    if automatic == "no":
        (finding,) = wait_verdict(replica, "down", "writes-refused")["findings"]
        check("(BUSY)" in finding["text"], finding["text"])
    if way == "remedy":
        follow(finding, replica)
    if way == "sentinel":
        equal(ask(replica.sentinel_port, "FAILOVER", NAME), "OK", "SENTINEL FAILOVER")
    if way == "shutdown":
        primary.connect().send(["SHUTDOWN", "NOSAVE"])
        equal(primary.wait_exit(), 0, "the exit code")
    wait_until(lambda: replica.role() == "master", "the replica takes over", 60)
    still_serves(replica)


def test_shutdown_ends_a_server_that_is_loading():
    config = DUMPS | {"loading-process-events-interval-bytes": 1024, "rdbcompression": "no"}
    primary = ready_set(2, 1, config=config).primary()
    primary.call("DEBUG", "POPULATE", 10_000, "key", 200)
    shut_down(primary)
    primary.config["key-load-delay"] = 100_000
    primary.start(wait=False)
    wait_until(lambda: primary.fields("INFO", "persistence")["loading"] == "1", "it loads")
    primary.connect().send(["SHUTDOWN"])
    equal(primary.wait_exit(), 0, "the exit code")


@pytest.mark.parametrize("way", ["now", "while loading"])
def test_replicas_that_end_without_a_handover_give_their_votes_away(way):
    data = ready_set(config=DUMPS | {"loading-process-events-interval-bytes": 1024, "rdbcompression": "no"})
    primary, replicas = data.primary(), data.replicas()
    primary.call("EVAL", "for i = 1, 10000 do redis.call('SET', i, string.rep('x', 200)) end", 0)
    data.wait_replicated()
    for replica in replicas if way == "while loading" else []:
        shut_down(replica)
        replica.config["key-load-delay"] = 100_000
        replica.start(wait=False)
        wait_until(lambda r=replica: r.fields("INFO", "persistence")["loading"] == "1", f"{replica} loads")
    wait_until(lambda: [voter["role"] for voter in status(primary)["shards"][0]["voters"]] == ["data"] * 3, "all three vote")
    for replica in replicas:
        replica.connect().send(["SHUTDOWN", "NOW"]) if way == "now" else replica.terminate()
        equal(replica.wait_exit(), 0, "the exit code")
    still_serves(primary)


def test_status_says_how_to_end_a_script_that_keeps_a_replica_from_taking_over():
    data = ready_set(2, 1, config={"busy-reply-threshold": 100})
    primary, (replica,), (arbiter,) = data.primary(), data.replicas(), data.arbiters
    client = replica.connect()
    client.send(["EVAL_RO", "while true do end", 0])
    wait_verdict(arbiter, "at-risk", "replica-refuses")
    primary.kill()
    wait_until(lambda: f"{replica.port} SCRIPT KILL" in wait_verdict(arbiter, "down")["findings"][0]["remedy"], "the remedy")
    replica.call("SCRIPT", "KILL")
    wait_until(lambda: replica.role() == "master", "the replica takes over")


def test_the_remedy_for_an_endless_script_names_the_replica_that_is_in_sync():
    data = ready_set(config={"busy-reply-threshold": 100})
    primary = data.primary()
    stale, good = sorted(data.replicas(), key=lambda server: str(status(primary)["shards"][0]["nodes"]).find(f":{server.port}'"))
    stale.call("CONFIG", "SET", "masteruser", "nobody", "masterauth", "wrong")
    stale.call("CLIENT", "KILL", "TYPE", "master")
    client = primary.connect()
    client.send(["EVAL", "redis.call('SET', 'key', 'script') while true do end", 0])
    remedy = wait_verdict(good, "down", "writes-refused")["findings"][0]["remedy"]
    check(f"-p {good.port} SWIM.CLUSTER FAILOVER FORCE" in remedy, remedy)


def test_status_is_not_ok_while_the_only_replica_hangs():
    data = ready_set(2, 1, config={"swim.core-stall-limit-ms": 600_000})
    primary, client = data.primary(), data.replicas()[0].connect()
    client.send(["DEBUG", "SLEEP", 600])
    wait_verdict(primary, "at-risk", "silent")


@pytest.mark.busy
@pytest.mark.parametrize("threshold", [60_000, 0])
def test_a_raised_script_threshold_does_not_turn_a_slow_script_into_a_failover(threshold):
    data = ready_set(2, 1, config={"busy-reply-threshold": threshold, "swim.core-stall-limit-ms": 1000})
    primary, (replica,) = data.primary(), data.replicas()
    client = primary.connect(timeout_s=120)
    script = "local ends = os.clock() + 4 repeat until os.clock() >= ends return redis.call('INCR', 'runs')"
    equal(client.call("EVAL", script, 0), 1, "the reply of the script")
    client.send(["MULTI"], ["EVAL", script, 0], ["EXEC"])
    equal([client.read() for _ in range(3)], ["OK", "QUEUED", [2]], "the replies of the transaction")
    equal(data.primary(), primary, "the primary")

    primary.runs_longer_than(1, "the script is no longer the last thing that it has begun")
    client.send(["DEBUG", "SLEEP", 600])
    wait_until(lambda: replica.role() == "master", "the replica takes over from a primary that hangs", 25)


@pytest.mark.parametrize("user", ["default", "replicator"])
def test_status_is_not_ok_with_a_replication_password_that_was_not_rotated(user):
    data = ready_set(2, 1)
    clients = [server.connect() for server in (data.primary(), *data.replicas())]

    def everywhere(*command):
        for client in clients:
            client.call(*command)

    def report():
        return json.loads(clients[0].call("SWIM.STATUS", "JSON"))

    everywhere("ACL", "SETUSER", user, "on", "resetpass", ">old", ">new", "+@all", "~*", "&*")
    everywhere("CONFIG", "SET", "masteruser", "" if user == "default" else user, "masterauth", "old")
    wait_until(lambda: report()["verdict"] == "ok" and not report()["warnings"], "both passwords are valid")
    everywhere("ACL", "SETUSER", user, "<old")
    wait_until(lambda: report()["verdict"] == "at-risk" and "masterauth" in report()["findings"][0]["remedy"], "the finding")
    wait_until(lambda: "primaryauth" in str(report()["warnings"]), "the warning about the primary's own password")
    everywhere("CONFIG", "SET", "masterauth", "new")
    wait_until(lambda: report()["verdict"] == "ok" and not report()["warnings"], "the new password is in use")


def test_status_names_a_server_whose_keys_keep_it_out_of_the_set():
    data = ready_set(2, 1, config=DUMPS)
    primary, (replica,) = data.primary(), data.replicas()
    data.wait_replicated()
    shut_down(replica)
    for path in replica.folder.glob("nodes.conf.swim*"):
        path.unlink()
    replica.start()
    wait_until(lambda: "FLUSHALL" in str(status(primary)["warnings"]), "the warning")
    replica.call("FLUSHALL")
    wait_until(lambda: replica.call("GET", "key") == "value", "it has become a replica")


def test_a_shutdown_that_waits_for_a_sync_can_be_aborted():
    data = ready_set(2, 1)
    primary, (replica,) = data.primary(), data.replicas()
    primary.call("CONFIG", "SET", "rdb-key-save-delay", 600_000_000)
    shut_down(replica)
    replica.start()
    wait_until(lambda: primary.fields("INFO", "persistence")["rdb_bgsave_in_progress"] == "1", "the full sync runs")
    primary.terminate()
    wait_until(lambda: "a replica is still syncing" in primary.log(), "the primary waits")
    equal(primary.call("SHUTDOWN", "ABORT"), "OK", "SHUTDOWN ABORT")
    primary.call("CONFIG", "SET", "rdb-key-save-delay", 0)
    primary.kill_children()
    data.wait_whole()
    still_serves(primary)


def test_no_handover_follows_a_shutdown_that_was_aborted_while_it_waited_for_a_lagging_replica():
    data = ready_set(2, 1)
    primary, (replica,) = data.primary(), data.replicas()
    primary.call("CONFIG", "SET", "shutdown-timeout", 600)
    replica.call("CLIENT", "PAUSE", 600_000, "WRITE")
    primary.call("SET", "late", "write")
    primary.terminate()
    wait_until(lambda: "Waiting for replicas before" in primary.log(), "the server waits")
    equal(primary.call("SHUTDOWN", "ABORT"), "OK", "SHUTDOWN ABORT")
    replica.call("CLIENT", "UNPAUSE")
    still_serves(primary)


def test_status_is_not_ok_while_the_only_replica_cannot_log_in():
    data = ready_set(2, 1)
    primary, (replica,) = data.primary(), data.replicas()
    replica.call("CONFIG", "SET", "masterauth", "wrong")
    primary.call("CLIENT", "KILL", "TYPE", "REPLICA")
    for server in data.all:
        wait_verdict(server, "at-risk", "no-recent-copy")
    wait_until(lambda: "no" in primary.fields("SWIM.CLUSTER", "INFO")["swim_automatic_failover"], "CLUSTER INFO agrees")
    replica.call("CONFIG", "SET", "masterauth", "")
    wait_verdict(primary, "ok")


@pytest.mark.parametrize("setting", ["swim.min-sync-replicas", "min-replicas-to-write"])
def test_status_is_not_ok_while_writes_need_every_replica(setting):
    data = ready_set(3)
    for server in data.primary(), data.replicas()[0]:
        server.call("CONFIG", "SET", setting, 2)
        wait_verdict(server, "at-risk", "no-spare-replica")
        server.call("CONFIG", "SET", setting, 1)
        wait_verdict(server, "ok")


@pytest.mark.also_on("8")
def test_status_is_not_ok_while_clients_are_refused_for_lack_of_memory():
    data = ready_set(2, 1)
    primary = data.primary()
    primary.call("CONFIG", "SET", "maxmemory", int(primary.fields("INFO", "memory")["used_memory"]) + 500_000)
    check("OOM" in str(primary.ask("SET", "large", "x" * 1_000_000)), "a write that a dry run does not foresee is refused")
    check("(OOM)" in wait_verdict(primary, "down", "writes-refused")["findings"][0]["text"], "the cause")
    primary.call("CONFIG", "SET", "maxmemory", "1gb")
    wait_verdict(primary, "ok")


@pytest.mark.parametrize("policy", ["noeviction", "volatile-lru"])
def test_status_is_not_ok_while_a_replica_could_not_take_writes(policy):
    data = ready_set(2, 1, config=DUMPS | {"maxmemory-policy": policy, "repl-ping-replica-period": 50})
    primary, (replica,) = data.primary(), data.replicas()
    replica.call("CONFIG", "SET", "maxmemory", "100kb")
    check("(OOM)" in wait_verdict(primary, "at-risk", "replica-refuses")["findings"][0]["text"], "its memory is full")
    replica.call("CONFIG", "SET", "maxmemory", 0)
    wait_verdict(primary, "ok")
    fill_disk(replica)
    check("(MISCONF)" in wait_verdict(primary, "at-risk", "replica-refuses")["findings"][0]["text"], "its disk is full")
    write(data, "SET", "key", "new")
    wait_until(lambda: replica.call("GET", "key") == "new", "the replica survives the next write")


@pytest.mark.namespaces
def test_status_is_not_ok_while_the_only_replica_receives_nothing():
    with Network(3, trace=False) as network:
        data = DataSet(2, 1, of=network.servers).start()
        write(data, "SET", "key", "old")
        primary, (replica,) = data.primary(), data.replicas()
        wait_verdict(primary, "ok")
        rules = f"table ip lost {{ chain in {{ type filter hook input priority 0; tcp sport {primary.port} drop; }}; }}"
        subprocess.run([*replica.inside, "nft", "-f", "-"], input=rules, text=True, check=True)
        primary.call("SET", "key", "new")
        wait_verdict(primary, "at-risk", "no-recent-copy")
        equal(replica.replication()["master_link_status"], "up", "what the server itself believes")


def test_status_names_replicas_that_are_shut_down():
    data = ready_set()
    for replica in data.replicas():
        shut_down(replica)
    wait_verdict(data.primary(), "at-risk", "replicas-failed")


def test_the_remedies_for_priority_zero_work():
    data = ready_set(2, 1)
    primary, (replica,) = data.primary(), data.replicas()
    replica.call("CONFIG", "SET", "replica-priority", 0)
    follow(wait_verdict(primary, "at-risk", "no-failover")["findings"][0], replica)
    wait_verdict(primary, "ok")

    replica.call("CONFIG", "SET", "replica-priority", 0)
    wait_verdict(primary, "at-risk", "no-failover")
    shut_down(primary)
    primary.start()
    wait_until(lambda: "FAILOVER" in str(status(primary)["findings"]), "the status no longer advises waiting")
    follow(wait_verdict(primary, "down", "not-serving")["findings"][0], replica)
    still_serves(replica)


def test_status_names_takeover_when_the_only_voter_is_down():
    data = ready_set(2, 1, config=DUMPS)
    primary, (replica,) = data.primary(), data.replicas()
    shut_down(replica)
    wait_until(lambda: [v["role"] for v in status(primary)["shards"][0]["voters"]] == ["data", "learner"], "it votes alone")
    shut_down(primary)
    replica.start()
    wait_verdict(data.arbiters[0], "down", "no-majority")
    follow(wait_verdict(replica, "down", "no-majority")["findings"][0], replica)
    still_serves(replica)


def test_status_names_a_slot_that_only_its_owner_has_given_away():
    with Cluster(2).start() as cluster:
        source, target = cluster
        cluster.create_small([source, target], [])
        equal(source.call("CLUSTER", "SETSLOT", 0, "NODE", target.id()), "OK", "SETSLOT at the owner")
        follow(wait_verdict(target, "down", "stranded")["findings"][0], target)
        wait_verdict(source, "at-risk")
        equal(target.call("CLUSTER", "SLOTS")[0][2][1], target.port, "the port of the slot's owner")


def test_status_is_not_ok_while_a_dead_primary_still_has_its_vote():
    data = ready_set(config={"swim.keeper": "no"})
    old = data.primary()
    old.kill()
    equal(status(data.primary(other_than=old))["verdict"], "at-risk", "the verdict right after the failover")


def read_at_replica(server, key):
    return server.connect().pipeline([["READONLY"], ["GET", key]])[1]


def test_a_replica_in_its_first_sync_redirects_readers():
    with Cluster(2).start() as cluster:
        primary, replica = cluster
        cluster.create_small([primary], [])
        primary.call("SET", "key", "value")
        primary.call("CONFIG", "SET", "repl-diskless-sync-delay", 600)
        wait_until(lambda: replica.call("CLUSTER", "REPLICATE", primary.id()), "REPLICATE is accepted")
        wait_until(lambda: primary.replication()["connected_slaves"] == "1", "the replica waits for its sync")
        wait_until(lambda: "CLUSTERDOWN" not in str(read_at_replica(replica, "key")), "it has a lease in its new shard")
        check("MOVED" in str(read_at_replica(replica, "key")), "a reader is sent to the primary")
        primary.call("CONFIG", "SET", "repl-diskless-sync-delay", 0)
        wait_until(lambda: read_at_replica(replica, "key") == "value", "the replica answers")


def test_a_replica_of_a_set_refuses_readers_before_its_first_sync():
    data = ready_set(2, 1)
    primary, (replica,) = data.primary(), data.replicas()
    primary.call("CONFIG", "SET", "repl-diskless-sync-delay", 600)
    replica.kill()
    (replica.folder / "dump.rdb").unlink(missing_ok=True)
    replica.start()
    wait_until(lambda: primary.replication().get("slave0", "").count("wait_bgsave"), "the replica waits for its sync")
    check("MASTERDOWN" in str(replica.ask("GET", "key")), "a reader is refused")


def test_a_replica_that_is_cut_off_serves_reads_if_that_is_allowed():
    with Cluster(3, config={"cluster-allow-reads-when-down": "yes"}).start() as cluster:
        primary, replica, witness = cluster
        cluster.create_small([primary], [(replica, primary)])
        primary.call("SET", "key", "value")
        cluster.wait_replicated()
        for server in primary, witness:
            server.stop()
        wait_until(lambda: replica.fields("INFO", "swim")["swim_lease_left_ms"] == "0", "its lease has ended")
        client = replica.connect()
        client.call("READONLY")
        equal([client.call("GET", "key") for _ in range(3)], ["value"] * 3, "reads on one connection")


def test_a_lone_substitute_refuses_clients_until_it_hears_the_other_shards():
    with Cluster(4, config={"swim.serve-without-majority": "yes"}).start() as cluster:
        primary, other, replica, witness = cluster
        cluster.create_small([primary, other], [(replica, primary)])
        primary.call("SET", "b", "value")
        cluster.wait_replicated()
        for server in primary, other, witness:
            server.stop()
        wait_until(lambda: replica.role() == "master", "the replica substitutes", 60)
        wait_until(lambda: "primary of shard" in replica.log().rpartition("creates a new shard")[2], "it has its lease")
        for _ in range(50):
            check(isinstance(replica.ask("GET", "b"), RespError), "cluster-require-full-coverage holds")
        other.cont()
        wait_until(lambda: replica.call("GET", "b") == "value", "it serves", 60)


@pytest.mark.parametrize("restarted", [False, True])
def test_a_takeover_keeps_cluster_enable(restarted):
    with Cluster(3) as cluster:
        data = DataSet(3, 0, config=DUMPS, of=cluster.servers).start()
        write(data, "SET", "key", "value")
        primary, survivor = data.primary(), data.replicas()[0]
        primary.call("CLUSTER", "ENABLE")
        wait_until(lambda: "MOVED" in str(survivor.ask("GET", "key")), "the replica knows that it is in a cluster")
        survivor.save()
        wait_until(lambda: b":cluster-enabled" in (survivor.folder / "nodes.conf.swim").read_bytes(), "it has saved the gossip")
        cluster.kill([server for server in cluster if restarted or server is not survivor])
        if restarted:
            survivor.start()
        wait_until(lambda: survivor.call("CLUSTER", "FAILOVER", "TAKEOVER"), "TAKEOVER is accepted")
        wait_until(lambda: survivor.call("SET", "key", "new"), "the survivor serves")
        check("CROSSSLOT" in str(survivor.ask("MSET", "a", 1, "b", 2)), "it is still a cluster")


def test_a_primary_that_waits_for_a_forgotten_server_has_a_remedy():
    """The remedy keeps the newest of the remaining copies."""
    data = ready_set(4, config=DUMPS | {"swim.min-sync-replicas": 1})
    primary, (lost, newest, _) = data.primary(), data.replicas()
    lost_id = lost.call("SWIM.CLUSTER", "MYID")
    primary.call("SET", "key", "old")
    primary.save()
    primary.call("SET", "key", "value")
    data.wait_replicated()
    newest.save()
    for server in data.all:
        server.kill_keeper()
        server.stop()
    for server in data.all:
        server.lose()
    for server in set(data.all) - {lost}:
        server.start()
    wait_until(lambda: primary.call("SWIM.CLUSTER", "FORGET", lost_id), "the lost server is forgotten")
    wait_until(lambda: "waits for a forgotten server" in str(status(primary)), "the status names the cause", 60)
    follow(status(primary)["findings"][0], newest)
    still_serves(newest)


def test_a_wiped_seed_learns_of_a_set_that_has_no_majority():
    """Otherwise its status advises beginning a second set."""
    data = DataSet(2, 0, config=DUMPS)
    seed, other = data.all
    for server in data.all:
        server.config["swim.seeds"] = f"{seed.host}:{seed.port}"
    seed.config["replica-priority"] = 1
    write(data.start(), "SET", "key", "value")
    equal(data.primary(), seed, "the primary")
    data.wait_replicated()
    other.save()
    other.stop()
    seed.lose()
    shutil.rmtree(seed.folder)
    seed.folder.mkdir()
    other.lose()
    for server in data.all:
        server.start()
    follow(wait_verdict(seed, "down", "no-majority")["findings"][0], other)
    still_serves(other)


def test_the_remedies_bring_back_slots_that_only_the_shard_log_has():
    """The servers fail within seconds of getting their slots, before they have saved what gossip says of them."""
    survivor, *lost = cluster = Cluster(3, config=DUMPS).start()
    cluster.create_small([], [(replica, survivor) for replica in lost])
    wait_until(lambda: survivor.cluster_info()["swim_shard_data_voters"] == "3", "all three vote")
    saved = survivor.folder / "nodes.conf.swim"
    survivor.call("CONFIG", "SET", "cluster-announce-human-nodename", "saved-just-now")
    wait_until(lambda: b"saved-just-now" in saved.read_bytes(), "the gossip is saved")
    survivor.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    wait_until(lambda: survivor.call("SET", "key", "value"), "the first write")
    survivor.save()
    cluster.kill()
    survivor.start()
    for newcomer in Cluster(2).start():
        newcomer.call("CLUSTER", "MEET", *survivor.address)
    wait_until(lambda: len(survivor.nodes()) == 5, "the new servers have joined")
    follow(wait_verdict(survivor, "down", "no-majority")["findings"][0], survivor)

    def serves():
        for finding in status(survivor)["findings"]:
            for command in re.findall(rf"-p {survivor.port} (CLUSTER ADDSLOTSRANGE [\d ]+)", finding["remedy"]):
                survivor.ask(*command.split())
        return survivor.ask("GET", "key") == "value"

    wait_until(serves, "the key is served again", 60)


if __name__ == "__main__":
    main()
