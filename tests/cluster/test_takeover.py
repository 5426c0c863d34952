#!/usr/bin/python3
"""CLUSTER FAILOVER TAKEOVER where the majority of a shard's voters will not come back: whoever survived serves again, the primary
itself too, in a cluster of any size. When the others come back after all they follow, or stay away. And the same without a
user, by swim.serve-without-majority. Servers have no keeper here: they are lost as with their machines."""
import contextlib
import json
import re
import shutil
import time

import pytest

from faults import witness_of
from harness import Cluster, check, equal, main, say, wait_until
from network import Network
from sets import DataSet

# The other shard may lose its majority as well.
CONFIG = {"appendonly": "yes", "appendfsync": "always", "cluster-require-full-coverage": "no", "swim.keeper": "no"}
SETTING = "swim.serve-without-majority"


def serves(server, key):
    """Its value, from this server itself."""
    try:
        return server.ask("GET", key) == "kept"
    except OSError:
        return False


def taken_over(cluster, survivor, key):
    began = time.monotonic()
    equal(survivor.call("CLUSTER", "FAILOVER", "TAKEOVER"), "OK", "CLUSTER FAILOVER TAKEOVER")
    wait_until(lambda: serves(survivor, key), f"{survivor} serves what it has", 60, every_s=0.02)
    say(f"served {time.monotonic() - began:.2f} s after TAKEOVER")
    equal(survivor.cluster_info()["cluster_slots_assigned"], "16384", "slots with an owner")


def follows(server, primary):
    replication = server.replication()
    linked = replication["role"] == "slave" and replication["master_link_status"] == "up"
    return linked and replication["master_port"] == str(primary.port)


def status(server):
    return json.loads(server.call("CLUSTER", "STATUS", "JSON"))


def address(server):
    return f"{server.host}:{server.port}"


def says_for_whom_it_waits(survivor, lost):
    """`lost`: servers, and whether they only vote."""

    def waits():
        told = [finding["waits"] for finding in status(survivor)["findings"] if "waits" in finding]
        return next((one for one in told if one["survivor"] == address(survivor) and len(one["for"]) == len(lost)), None)

    told = wait_until(waits, "SWIM.STATUS says that the shard waits", 60)
    say("\n".join(survivor.call("CLUSTER", "STATUS")))
    equal({one["address"]: one["only_votes"] for one in told["for"]}, {address(s): v for s, v in lost.items()}, "for whom")
    for one in told["for"]:
        check(0 < time.time() * 1000 - one["last_seen_ms"] < 120_000, f"when it was seen: {one}")
    equal(told["lost_bytes"], 0, "what the replica had beyond its primary")
    equal(told["command"], f"valkey-cli -h {survivor.host} -p {survivor.port} CLUSTER FAILOVER TAKEOVER", "the command")
    check("continues with its 1 key," in told["cost"], told["cost"])


def comes_back_and_follows(server, survivor, key):
    """As a replica, without a word by anybody."""
    server.start()
    wait_until(lambda: follows(server, survivor), f"{server} is a replica of {survivor}", 60, every_s=0.02)
    equal(survivor.role(), "master", f"the role of {survivor}")


@pytest.mark.module_only("a native primary needs no replica")
def test_takeover_by_a_surviving_primary():
    """Its replica and its witness die at the same moment. They come back after all."""
    with Cluster(4, config=CONFIG).start() as cluster:
        cluster.create_small(cluster[:2], [(cluster[2], cluster[0]), (cluster[3], cluster[1])])
        primary, replica = cluster[0], cluster[2]
        key = "{%s}" % next(str(i) for i in range(100) if primary.ask("SET", "{%d}" % i, "kept") == "OK")
        check("replica" in str(primary.ask("CLUSTER", "FAILOVER", "TAKEOVER")), "a primary that serves refuses TAKEOVER")
        cluster.wait_replicated()
        wait_until(lambda: primary.cluster_info()["swim_automatic_failover"] == "yes", "the replica has told its offset", 60)
        witness = witness_of(cluster, primary)
        replica.kill()
        witness.kill()
        wait_until(lambda: primary.cluster_info()["swim_shard_majority"] == "no", "it has no majority")
        check(not serves(primary, key), f"{primary} serves without a majority")
        says_for_whom_it_waits(primary, {replica: False, witness: True})
        taken_over(cluster, primary, key)
        witness.start()
        comes_back_and_follows(replica, primary, key)
        cluster.wait_ok()
        wait_until(lambda: primary.cluster_info()["swim_automatic_failover"] == "yes", "a failover is possible again", 60)


@contextlib.contextmanager
def the_last_of_two():
    """(the primary, which was killed; the replica, which has taken over): two nodes are the whole cluster."""
    with Cluster(2, config=CONFIG).start() as cluster:
        cluster.create_small(cluster[:1], [(cluster[1], cluster[0])])
        primary, replica = cluster
        equal(primary.call("SET", "key", "kept"), "OK", "SET")
        cluster.wait_replicated()
        cluster.wait_on_disk()
        primary.kill()
        taken_over(cluster, replica, "key")
        yield primary, replica


@pytest.mark.module_only("natively TAKEOVER needs nobody")
@pytest.mark.smoke
def test_takeover_by_the_last_of_two():
    """The primary comes back later than it should."""
    with the_last_of_two() as (primary, replica):
        comes_back_and_follows(primary, replica, "key")


@pytest.mark.module_only("natively TAKEOVER needs nobody")
def test_who_was_forgotten_stays_away():
    """The same, but the lost primary is forgotten before it comes back. By its shard's log it could serve alone."""
    with the_last_of_two() as (primary, replica):
        lost = next(node.id for node in replica.nodes().values() if node.port == primary.port)
        equal(replica.call("CLUSTER", "FORGET", lost), "OK", "CLUSTER FORGET")
        primary.start()
        wait_until(lambda: "the cluster has forgotten this node" in primary.log(), f"{primary} hears of it", 60)
        wait_until(lambda: not serves(primary, "key"), f"{primary} does not serve", 10)
        time.sleep(3)  # leases of its own
        check(not serves(primary, "key"), f"{primary} serves beside {replica}")


@pytest.mark.module_only("a setting of the module")
def test_the_setting_when_it_is_too_late():
    """One data set of two servers and an arbiter. The replica is left alone, and is then told to serve."""
    servers = DataSet(config=CONFIG).start()
    primary, (replica,), (arbiter,) = servers.primary(), servers.replicas(), servers.arbiters
    equal(primary.call("SET", "key", "kept"), "OK", "SET")
    servers.wait_replicated()
    arbiter.kill()
    primary.kill()
    wait_until(lambda: replica.fields("INFO", "swim")["swim_log_has_majority"] == "0", "it has no majority")
    began = time.monotonic()
    equal(replica.call("CONFIG", "SET", SETTING, "YES"), "OK", "CONFIG SET")
    wait_until(lambda: replica.ask("SET", "more", 1) == "OK", f"{replica} takes writes", 60, every_s=0.02)
    say(f"served {time.monotonic() - began:.2f} s after CONFIG SET")
    check(serves(replica, "key"), "it serves what it had")
    arbiter.start()
    comes_back_and_follows(primary, replica, "key")


@pytest.mark.module_only("a setting of the module")
@pytest.mark.namespaces
def test_who_was_cut_off_tells_what_it_dropped():
    """With the setting a primary serves on alone, beside its successor. That one has the majority, and wins."""
    with Network(3, trace=False, config={**CONFIG, SETTING: "yes"}).start() as network:
        primary, replica, witness = network
        network.create_small([primary], [(replica, primary)])
        wait_until(lambda: primary.cluster_info()["swim_automatic_failover"] == "yes", "a failover is possible", 60)
        began = time.monotonic()
        network.isolate(primary)
        wait_until(lambda: replica.ask("SET", "key", "kept") == "OK", "the replica takes over", 60)
        succeeded = time.monotonic()
        wait_until(lambda: primary.ask("SET", "lost", "x" * 1000) == "OK", "the primary serves alone", 60, every_s=0.02)
        say(f"served alone {time.monotonic() - began:.2f} s after the cut")
        wait_until(lambda: time.monotonic() > succeeded + 2, "the successor has served for more than a lease")
        network.heal()
        wait_until(lambda: follows(primary, replica), f"{primary} gives way", 60)
        equal(replica.call("KEYS", "*"), ["key"], "what is left")
        dropped = wait_until(lambda: status(witness)["shards"][0]["last_dropped"], "everybody hears what was dropped")
        say(dropped["text"])
        equal((dropped["nodes"], dropped["from"]), ([address(primary)], address(replica)), "who gave way to whom")
        check(1000 < dropped["bytes"] < 2000 and dropped["since_ms"] < dropped["time_ms"], str(dropped))
        equal(int(primary.cluster_info()["swim_dropped_bytes"]), dropped["bytes"], "the counter")
        check(dropped["text"] in primary.log(), "the server log tells it")
        check(dropped in json.loads(witness.call("CLUSTER", "EVENTS", "JSON")), "it is an event")
        wait_until(lambda: str(witness.ask("GET", "key")).endswith(address(replica)), "clients are led to the winner")


@pytest.mark.module_only("a setting of the module")
def test_a_replica_drops_nothing_when_its_own_primary_continues_without_a_quorum():
    data = DataSet(2, 3, config={**CONFIG, SETTING: "yes"}).start()
    primary, (replica,) = data.primary(), data.replicas()
    wait_until(lambda: primary.fields("INFO", "swim")["swim_log_voters"] == "5", "all servers vote", 60)
    for arbiter in data.arbiters:
        arbiter.kill()
    wait_until(lambda: "creates a new shard" in primary.log(), "the primary continues alone", 60)
    replica.stop()
    wait_until(lambda: primary.ask("SET", "key", "x" * 1000) == "OK", "the primary accepts writes", 60, every_s=0.02)
    replica.cont()
    wait_until(lambda: "this node is a member of shard" in replica.log().partition("following it")[2], "the replica follows", 60)
    data.wait_replicated()
    check("gave way" not in replica.log(), "the replica reports no dropped writes")


def lose_with_data(server, keeps_state_file=False):
    server.lose()
    for path in server.folder.glob("appendonlydir" if keeps_state_file else "*"):
        if path != server.log_path:
            shutil.rmtree(path) if path.is_dir() else path.unlink()


def follow_advice(asked, survivor):
    def advised_command():
        remedies = [finding["remedy"] for finding in status(asked)["findings"] if finding["level"] == "down"]
        return re.search(rf"-p {survivor.port} (CLUSTER FAILOVER \w+)", " ".join(remedies))

    wait_until(lambda: (found := advised_command()) and survivor.call(*found[1].split()), "the advised command is accepted", 60)


@pytest.mark.module_only("the advice is the module's")
def test_status_names_the_takeover_for_a_replica_without_a_copy_whose_primary_was_forgotten():
    with Cluster(4, config=CONFIG).start() as cluster:
        primary, other, _, replica = cluster
        cluster.create_small(cluster[:3], [(replica, primary)])
        primary.call("SET", "b", "lost")
        cluster.wait_replicated()
        wait_until(lambda: primary.cluster_info()["swim_automatic_failover"] == "yes", "the shard has its witness", 60)
        lost = primary.id()
        lose_with_data(replica, keeps_state_file=True)
        primary.lose()
        replica.start()
        wait_until(lambda: "this replica is not eligible for promotion" in replica.log(), "the replica knows of the loss", 60)
        other.call("CLUSTER", "FORGET", lost)
        wait_until(lambda: lost not in replica.nodes(), "the primary is forgotten")
        follow_advice(other, replica)
        wait_until(lambda: replica.call("SET", "b", "new"), "the shard serves again", 60)


@pytest.mark.module_only("natively TAKEOVER needs nobody")
def test_a_set_of_two_begins_anew_after_both_disks_were_lost_in_turn():
    data = DataSet(2, 0, config=CONFIG).start()
    primary, (replica,) = data.primary(), data.replicas()
    primary.call("SET", "key", "lost")
    primary.call("CONFIG", "SET", "repl-diskless-sync-delay", 3600)
    lose_with_data(replica)
    replica.start()
    wait_until(lambda: replica.replication().get("master_port") == str(primary.port), "the empty server has joined", 60)
    lose_with_data(primary)
    primary.start()
    follow_advice(replica, replica)
    wait_until(lambda: replica.call("SET", "key", "new"), "the set serves again", 60)


if __name__ == "__main__":
    main()
