#!/usr/bin/python3
"""Every node restarts at once, under the same ports or others: the cluster finds itself again, with the same ids, the
same slots and every key."""
import contextlib
import os
import pathlib
import re
import shutil
import signal
import time

import pytest

from harness import HOST, NATIVE, Cluster, check, equal, load_keys, main, missing_keys, say, take_port, wait_until
from resp import tag_of
from sets import DataSet

PERSISTENT = {"appendonly": "yes", "appendfsync": "everysec"}
DUMPS = {"save": "3600 1"}


def restart(cluster, moved, seeds=False, meet=False):
    """kill -9 of everybody (the page cache keeps the AOF), then everybody again; `moved` get new ports."""
    ids = {s.name: s.id() for s in cluster}
    slots_before = sorted(tuple(slots) for _, _, slots in cluster.shards())
    shard_ids = {s.name: s.call("CLUSTER", "MYSHARDID") for s in cluster}
    cluster.kill()
    for server in moved:
        server.port = take_port()
    if seeds:
        listed = ",".join(f"{HOST}:{s.port}" for s in cluster.servers[:3])
        for server in cluster:
            server.config["swim.seeds"] = f'"{listed}"'
    for server in cluster:
        server.start(wait=False)
    for server in cluster:
        server.wait_for_ping()
    say("all started again")
    if meet:
        for server in cluster.servers[1:]:
            equal(server.call("CLUSTER", "MEET", HOST, cluster[0].port), "OK", f"MEET from {server}")
    cluster.wait_ok(limit_s=120)
    equal({s.name: s.id() for s in cluster}, ids, "node ids after the restart")
    equal({s.name: s.call("CLUSTER", "MYSHARDID") for s in cluster}, shard_ids, "shard ids after the restart")
    equal(sorted(tuple(slots) for _, _, slots in cluster.shards()), slots_before, "slots of the shards")
    for server in cluster:
        ports = sorted(n.port for n in server.nodes().values())
        equal(ports, sorted(s.port for s in cluster), f"ports that {server} knows")


def scenario(**how):
    with Cluster(6, config=PERSISTENT).start() as cluster:
        cluster.create(replicas=1)
        expected = load_keys(cluster.addresses, 1000)
        cluster.wait_replicated()
        moved = how.pop("moved")
        restart(cluster, moved(cluster.servers), **how)
        equal(missing_keys(cluster.addresses, expected), [], "lost keys")
        expected |= load_keys(cluster.addresses, 300, name="later")
        cluster.wait_replicated()
        equal(missing_keys(cluster.addresses, expected), [], "lost keys")


def syncs(server):
    """How many replicas got everything from it, and how many only what they lacked."""
    stats = dict(line.split(":", 1) for line in server.call("INFO", "stats").splitlines() if ":" in line)
    return int(stats["sync_full"]), int(stats["sync_partial_ok"])


def filled(cluster):
    """A replica and its primary, which have keys."""
    cluster.create(replicas=1)
    load_keys(cluster.addresses, 1000)
    cluster.wait_replicated()
    replica = next(s for s in cluster if s.call("ROLE")[0] == "slave")
    return replica, next(s for s in cluster if s.port == replica.call("ROLE")[2])


def test_a_replica_that_restarts_gets_what_it_lacks():
    with Cluster(6, config=DUMPS).start() as cluster:
        replica, primary = filled(cluster)
        for how in ("SIGTERM", "SAVE and kill -9"):
            full, partial = syncs(primary)
            if how == "SIGTERM":
                replica.terminate()
                replica.wait_exit()
            else:
                replica.save()
                replica.kill()
            load_keys(cluster.addresses, 300, name=how)
            replica.start()
            cluster.wait_replicated()
            equal(syncs(primary), (full, partial + 1), f"full and partial syncs after {how}")
            equal(replica.call("DBSIZE"), primary.call("DBSIZE"), f"keys after {how}")


def test_an_emptied_replica_gets_everything_though_it_restarted():
    """Its dump says how far it was in the stream, and has none of the keys."""
    with Cluster(6, config=DUMPS).start() as cluster:
        replica, primary = filled(cluster)
        equal(replica.call("CLUSTER", "RESET"), "OK", "RESET")
        replica.terminate()
        replica.wait_exit()
        replica.start()
        equal(replica.call("DBSIZE"), 0, "keys of who was emptied")
        equal(replica.call("CLUSTER", "MEET", HOST, primary.port), "OK", "MEET")
        wait_until(lambda: primary.id() in replica.nodes(), "the replica knows its former primary")
        wait_until(lambda: replica.call("CLUSTER", "REPLICATE", primary.id()) == "OK", "REPLICATE")
        wait_until(lambda: replica.call("DBSIZE") == primary.call("DBSIZE"), "the replica has every key again")


@pytest.mark.module_only("the module's own file")
@pytest.mark.smoke
def test_state_file_of_the_first_release():
    """Its only node served all slots. What it stored opens in every later release."""
    with Cluster(1) as cluster:
        shutil.copy(pathlib.Path(__file__).parent / "data/state_file_1", cluster[0].folder / "nodes.conf.swim")
        cluster.start()
        wait_until(lambda: cluster[0].cluster_info()["cluster_state"] == "ok", "it serves")
        equal(cluster[0].id(), "ef3d616534d5275840f9fb607f15f98a09e05c14", "node id")
        equal(cluster[0].call("CLUSTER", "MYSHARDID"), "d3f4018068041da7523803bb1cceda90d2ee6d8d", "shard id")
        equal(next(iter(cluster[0].nodes().values())).ranges, [(0, 16383)], "slots")


@pytest.mark.smoke
def test_same_ports():
    scenario(moved=lambda servers: [])


def test_all_ports_but_one_changed():
    scenario(moved=lambda servers: servers[1:])


@pytest.mark.module_only("native knows no seeds")
def test_all_ports_changed_and_seeds():
    scenario(moved=lambda servers: servers, seeds=True)


def test_all_ports_changed_and_one_meet_per_node():
    scenario(moved=lambda servers: servers, meet=True)


def test_a_restarted_replica_is_forced():
    """An append-only file without marks is of unknown age, so a replica that loaded one does not stand by itself. When its
    primary never comes back a user's word is the way out."""
    with Cluster(6, config=PERSISTENT).start() as cluster:
        cluster.create(replicas=1)
        expected = load_keys(cluster.addresses, 500)
        cluster.wait_replicated()
        primary, (replica, *_), _ = cluster.shards()[0]
        time.sleep(1.5)  # everysec
        cluster.kill([primary, replica])
        (replica.folder / "nodes.conf.swim.marks").unlink(missing_ok=True)
        replica.start()
        if not NATIVE:
            wait_until(lambda: "is not eligible for promotion: no sync" in replica.log(), f"{replica} waits for a user", 60)
        wait_until(lambda: "CLUSTER FAILOVER FORCE" in str(replica.ask("CLUSTER", "FAILOVER")), "the primary is down", 60)
        equal(replica.call("CLUSTER", "FAILOVER", "FORCE"), "OK", "FAILOVER FORCE")
        wait_until(lambda: replica.nodes()[replica.id()].is_primary, "it took over", 60)
        cluster.wait_ok([s for s in cluster if s is not primary])
        equal(missing_keys([s.address for s in cluster if s is not primary], expected), [], "lost keys")


@pytest.mark.module_only("natively a primary never asks")
def test_an_orderly_end_has_everything():
    """Somebody waited for the replica, which is lost for good. The primary that is ended and started again had saved everything,
    and serves; after kill -9 nobody knows, and it waits for a user's word."""
    with Cluster(6, config=DUMPS).start() as cluster:
        cluster.create(replicas=1)
        by_dump, by_file, _ = cluster.shards()
        with_file = (by_file[0], *by_file[1])
        for server in with_file:
            server.config = PERSISTENT
            server.call("CONFIG", "SET", "appendonly", "yes")
        cluster.wait_on_disk(with_file)
        cluster.wait_replicated()
        for primary, (replica, *_), slots in (by_dump, by_file):
            key = f"k:{{{tag_of(min(slots))}}}"
            equal(primary.call("SET", key, "1"), "OK", "SET")
            equal(primary.call("WAIT", 1, 4_000), 1, "WAIT")
            lost = replica.id()
            replica.kill()
            wait_until(lambda p=primary, n=lost: p.nodes()[n].failed, f"{replica} is FAIL", 60)
            primary.terminate()
            equal(primary.wait_exit(60), 0, "exit code")
            primary.start()
            wait_until(lambda p=primary, k=key: p.ask("GET", k) == "1", f"{primary} serves", 60)
            primary.kill()
            primary.start()
            wait_until(lambda p=primary: "may have writes that were confirmed" in p.log(), f"{primary} waits", 60)
            check(str(primary.ask("GET", key)).startswith("CLUSTERDOWN"), "it serves nothing")
            equal(primary.call("CLUSTER", "FAILOVER", "FORCE"), "OK", "FAILOVER FORCE")
            wait_until(lambda p=primary, k=key: p.ask("GET", k) == "1", f"{primary} serves", 60)


def dumped(cluster):
    """Some keys, on everybody's disk."""
    expected = load_keys(cluster.addresses, 300)
    cluster.wait_replicated()
    cluster.save()
    return expected


def start_again(cluster, *servers):
    for server in servers or cluster:
        server.start(wait=False)
    for server in servers or cluster:
        server.wait_for_ping()


def forget_data(server):
    for path in (server.folder / "dump.rdb", server.folder / "appendonlydir"):
        shutil.rmtree(path) if path.is_dir() else path.unlink(missing_ok=True)


@pytest.mark.module_only("an empty primary wipes its replica natively")
def test_lost_data_and_lost_machines():
    """All are killed. A primary whose data is lost takes it from its replica, whatever kind of file that one has, and a replica
    with a dump takes over from a primary that stays away."""
    with Cluster(6, config=DUMPS).start() as cluster:
        cluster.create(replicas=1)
        expected = dumped(cluster)
        for kind in ("dump", "append-only file"):
            if kind != "dump":
                for server in cluster:
                    server.config = PERSISTENT
                    server.call("CONFIG", "SET", "appendonly", "yes")
                cluster.wait_on_disk()
            empty = cluster.shards()[0][0]
            cluster.kill()
            forget_data(empty)
            start_again(cluster)
            cluster.wait_ok()
            equal(missing_keys(cluster.addresses, expected), [], f"keys that were lost with a {kind}")
            say(f"a {kind} was lost")
        for server in cluster:
            server.config = DUMPS
            server.call("CONFIG", "SET", "appendonly", "no")
        cluster.save()
        away = cluster.shards()[0][0]
        cluster.kill()
        there = [server for server in cluster if server is not away]
        start_again(cluster, *there)
        cluster.wait_ok(there)
        equal(missing_keys([s.address for s in there], expected), [], "keys of the shard whose primary stays away")


def last_life(server):
    return server.log().split("Module 'swim' loaded")[-1]


def loaded_offset(server):
    """Of its append-only file, as it said at its last start."""
    return int(re.findall(r"append-only file has data of shard \w+ up to offset (\d+)", last_life(server))[0])


@pytest.mark.module_only("natively nobody takes over")
def test_the_newest_append_only_file_takes_over():
    """All are killed, and the primary stays away. The replica with the last write takes over: when the other one has missed it,
    and when the other one was killed between a full sync and the rewrite, with an old file and a higher offset."""
    with Cluster(3) as cluster:
        config = {"appendonly": "yes", "appendfsync": "always", "swim.keeper": "no"}
        data = DataSet(3, 0, config=config, of=cluster.servers).start()

        def write(primary, value):
            """Returns the offsets before and behind it."""
            before = int(primary.replication()["master_repl_offset"])
            wait_until(lambda: primary.ask("SET", "last", value) == "OK", f"{primary} takes a write")
            for server in data.running():
                wait_until(lambda: server.ask("GET", "last") == value, f"{server} has it")
            return before, int(primary.replication()["master_repl_offset"])

        def takes_over(heir, other, value):
            start_again(cluster, other, heir)
            wait_until(lambda: "master" in (heir.role(), other.role()), "a replica takes over", 60)
            equal(heir.role(), "master", f"the role of {heir}")
            wait_until(lambda: heir.ask("GET", "last") == value, f"{heir} serves the last write")

        primary = data.primary()
        behind, heir = sorted(data.replicas(), key=lambda s: s.call("SWIM.CLUSTER", "MYID"))  # the lower id wins a tie
        cluster.wait_on_disk()
        write(primary, "x" * 100_000)
        behind.kill()
        missed = "y" * 10_000  # more than the PINGs behind a mark, which are in no file
        before, after = write(primary, missed)
        cluster.kill()
        behind.config["rdb-key-save-delay"] = 100_000_000  # its rewrite does not end
        behind.config["aof-use-rdb-preamble"] = "no"  # or 9.1 takes the dump of the sync instead
        takes_over(heir, behind, missed)
        old = loaded_offset(behind)
        check(100_000 < old <= before < loaded_offset(heir) <= after, f"{old}, {before}, {loaded_offset(heir)}, {after}")

        primary.start()
        data.wait_whole()
        cluster.wait_on_disk([primary])
        write(heir, "counted anew")
        rewrite = wait_until(lambda: re.findall(r"rewriting started by pid (\d+)", last_life(behind)), "a rewrite")[-1]
        cluster.kill()
        with contextlib.suppress(ProcessLookupError):
            os.kill(int(rewrite), signal.SIGKILL)
        del behind.config["rdb-key-save-delay"]
        takes_over(primary, behind, "counted anew")
        equal(loaded_offset(behind), old, "the offset of the file that was not written anew")
        check(loaded_offset(primary) < old, "the newer file has the lower offset")


@pytest.mark.module_only("natively nobody takes over")
def test_a_replica_that_was_shut_down_has_what_was_confirmed():
    """All end, and the primary stays away. A replica that ended in good order takes over with the confirmed write, from either kind
    of file. One that was killed confirmed from memory, and waits: also if it had ended in good order the time before."""

    def confirmed(data, value):
        primary, (replica,) = data.primary(), data.replicas()
        wait_until(lambda: primary.ask("SET", "last", value) == "OK" and primary.ask("WAIT", 1, 1_000) == 1, "a confirmed write")
        return primary, replica

    def shut_down(server):
        server.terminate()
        equal(server.wait_exit(60), 0, "exit code")

    for files in (DUMPS, PERSISTENT):
        with Cluster(3) as cluster:
            data = DataSet(2, 1, config=files | {"swim.keeper": "no"}, of=cluster.servers).start()
            if files is PERSISTENT:
                cluster.wait_on_disk(data.servers)
            away, heir = confirmed(data, "1")
            shut_down(heir)
            cluster.kill()
            start_again(cluster, heir, *data.arbiters)
            wait_until(lambda: heir.role() == "master" and heir.ask("GET", "last") == "1", f"{heir} takes over", 60)
            if files is DUMPS:
                continue
            away.start()
            data.wait_whole()
            cluster.wait_on_disk(data.servers)
            away, heir = confirmed(data, "2")
            shut_down(heir)
            heir.start()
            data.wait_whole()
            cluster.wait_on_disk(data.servers)
            confirmed(data, "3")
            cluster.kill()
            start_again(cluster, heir, *data.arbiters)
            wait_until(lambda: "may lack writes that were confirmed" in last_life(heir), f"{heir} waits", 60)
            equal(heir.role(), "slave", f"the role of {heir}")


def test_a_replica_that_never_synced():
    """It holds another shard's data, and the primary that it was given to refuses it. It is not promoted: neither as it is,
    nor after a restart with its old dump, nor if its server has no REPLICAOF and stays nobody's replica."""
    with Cluster(6, config=DUMPS).start() as cluster:
        cluster.create(replicas=1)
        expected = dumped(cluster)
        refusal = "this replica is not eligible for promotion: no sync"
        (primary, (own,), _), (_, (moved,), _), _ = cluster.shards()
        own.call("CONFIG", "SET", "cluster-replica-no-failover", "yes")  # a vote, and nobody to be promoted
        moved.config["masterauth"] = "wrong"
        moved.call("CONFIG", "SET", "masterauth", "wrong")
        equal(moved.call("CLUSTER", "REPLICATE", primary.id()), "OK", "REPLICATE")
        wait_until(lambda: moved.replication().get("master_port") == str(primary.port), f"{moved} follows {primary}")
        for life in ("as it is", "restarted", "without REPLICAOF"):
            if life != "as it is":
                moved.kill()
                if life != "restarted":
                    moved.config["rename-command"] = 'REPLICAOF ""'
                moved.start()
                wait_until(lambda: "following" in moved.log().split("Module 'swim' loaded")[-1], f"{moved} is to follow")
            said = moved.log().count(refusal)
            primary.kill()
            wait_until(lambda: moved.log().count(refusal) > said, f"{moved} says that it does not stand", 60)
            time.sleep(4)  # longer than a primary is waited for
            check("failover: elected" not in moved.log(), f"{moved} was promoted {life}")
            primary.start()
            others = [server for server in cluster if server is not moved]
            cluster.wait_ok(others)
            equal(missing_keys([s.address for s in others], expected), [], "keys")


@pytest.mark.module_only("native knows no seeds")
def test_seeds_as_a_module_argument():
    """A fresh node with `seeds` in its loadmodule line of a formed cluster starts; a wrong seed does not hurt."""
    with Cluster(3).start() as cluster:
        cluster.create(replicas=0)
        cluster.kill()
        for server in cluster.servers[1:]:
            server.port = take_port()
        nowhere = take_port()
        for server in cluster:
            server.module_arguments = ["seeds", f"{HOST}:{nowhere},{HOST}:{cluster[1].port}"]
        cluster[0].port = take_port()
        cluster.start()
        cluster.wait_ok(limit_s=120)


if __name__ == "__main__":
    main()
