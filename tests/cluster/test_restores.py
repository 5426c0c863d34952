#!/usr/bin/python3
"""What docs/recovering.md has for operators: its commands for lost servers, dumps in the place of every shard's data, and dumps
of any other layout through valkey-cli --cluster import."""
import re
import shlex
import shutil

import pytest

from clusters import survives_a_loss
from harness import HOST, ROOT, Cluster, Server, check, equal, load_keys, main, missing_keys, say, wait_until
from servers import cli
from sets import DataSet
from sources import plain_servers
from test_metrics import name_of
from test_status import status

DUMPS = {"save": "3600 1"}
APPEND_ONLY = {"appendonly": "yes"}
KEYS = 600


def follow(heading, at, words={}):
    """The commands that the page has below this heading, for the server `at`."""
    _, _, below = (ROOT / "docs/recovering.md").read_text().partition(f"\n## {heading}\n")
    block = re.search(r"^```console\n(.*?)^```", below, re.M | re.S)[1]
    for name, value in (words | {"HOST:PORT": name_of(at), "HOST": at.host, "PORT": at.port}).items():
        block = block.replace(name, str(value))
    for line in block.splitlines():
        say(line)
        done = cli(at.program("valkey-cli"), *shlex.split(line)[1:])
        check(done.returncode == 0 and "ERR" not in done.stdout, f"{line}:\n{done.stdout}")


@pytest.mark.module_only("native primaries need no replicas")
def test_all_replicas_are_lost():
    """With their disks, at one moment: the primaries go on by the operator's word, and get new replicas."""
    with Cluster(6).start() as cluster:
        cluster.create(replicas=1)
        keys = load_keys(cluster.addresses, KEYS)
        cluster.wait_replicated()
        primaries = [primary for primary, _, _ in cluster.shards()]
        lost = {server: server.id() for server in cluster if server not in primaries}
        cluster.kill(lost)
        for primary in primaries:
            wait_until(lambda: primary.cluster_info()["cluster_state"] == "fail", f"{primary} stops")
        follow("A rack with all replicas is lost", primaries[0])
        cluster.wait_ok(primaries)
        # Or valkey-cli takes the new server at such an address for the lost one.
        wait_until(lambda: all(p.nodes()[node].failed for p in primaries for node in lost.values()), "the lost are FAIL", 60)
        for server, node in lost.items():
            shutil.rmtree(server.folder)
            server.folder.mkdir()
            server.start()
            follow("A disk is lost", primaries[0], {"NEW-HOST:PORT": name_of(server), "OLD-ID": node})
        cluster.wait_ok()
        for primary in primaries:
            wait_until(lambda: survives_a_loss(primary), f"{primary} has a replica again")
        equal(len(primaries[0].nodes()), len(cluster), "nodes that are known")
        equal(missing_keys(cluster.addresses, keys), [], "lost keys")


@pytest.mark.module_only("natively nobody takes over")
def test_a_machine_is_lost_while_nobody_runs():
    """Its replica takes over by itself, with a dump or an append-only file."""
    for config in (DUMPS, APPEND_ONLY):
        with Cluster(6, config=config).start() as cluster:
            cluster.create(replicas=1)
            keys = load_keys(cluster.addresses, KEYS)
            cluster.wait_replicated()
            cluster.wait_on_disk() if config == APPEND_ONLY else cluster.save()
            primary, (replica,), _ = cluster.shards()[0]
            cluster.kill()
            others = [server for server in cluster if server is not primary]
            for server in others:
                server.start()
            wait_until(lambda: replica.role() == "master", f"{replica} takes over")
            cluster.wait_ok(others)
            equal(missing_keys([server.address for server in others], keys), [], "lost keys")
            told = next(shard for shard in status(replica)["shards"] if shard["id"] == replica.call("CLUSTER", "MYSHARDID"))
            check(told["last_failover"]["outage_ms"] < 60_000, f"nobody was away for so long: {told}")


def backed_up(cluster):
    """A dump of every shard, by its lowest slot."""
    folder = cluster.folder / "backups"
    folder.mkdir()
    for primary, _, slots in cluster.shards():
        done = primary.cli("--rdb", folder / f"{slots[0]}.rdb")
        equal(done.returncode, 0, f"valkey-cli --rdb said:\n{done.stdout}")
    return folder


def gone_back(cluster, backups, config):
    """All end, every shard's data is taken away, and one of its nodes gets the backup: of the first shard the replica."""
    places = {slots[0]: replicas[0] if slots[0] == 0 else primary for primary, replicas, slots in cluster.shards()}
    cluster.kill()
    for server in cluster:
        (server.folder / "dump.rdb").unlink(missing_ok=True)
        shutil.rmtree(server.folder / "appendonlydir", ignore_errors=True)
        server.config = config
    for first, server in places.items():
        shutil.copy(backups / f"{first}.rdb", server.folder / ("appendonly.aof" if config == APPEND_ONLY else "dump.rdb"))
    cluster.start()
    cluster.wait_ok()


def size(cluster):
    return sum(primary.call("DBSIZE") for primary, _, _ in cluster.shards())


@pytest.mark.module_only("an empty primary wipes its replica natively")
@pytest.mark.parametrize("config, name", [(DUMPS, "dump.rdb"), (APPEND_ONLY, "appendonly.aof")], ids=["dumps", "append_only"])
def test_a_set_is_restored_from_the_dump_of_a_plain_server(config, name):
    plain, _ = plain_servers(2)
    plain.call("SET", "key", "saved")
    plain.save()
    data_set = DataSet(config=config).start()
    data_set.primary().call("MSET", "key", "newer", "other", "newer")
    data_set.wait_replicated()
    (replica,) = data_set.replicas()
    for server in data_set.all:
        server.kill()
        (server.folder / "dump.rdb").unlink(missing_ok=True)
        shutil.rmtree(server.folder / "appendonlydir", ignore_errors=True)
    shutil.copy(plain.folder / "dump.rdb", replica.folder / name)
    for server in data_set.start().servers:
        equal(server.call("MGET", "key", "other"), ["saved", None], f"the values at {server}")


@pytest.mark.module_only("an empty primary wipes its replica natively")
def test_going_back():
    with Cluster(6, config=DUMPS).start() as cluster:
        cluster.create(replicas=1)
        wanted = load_keys(cluster.addresses, KEYS)
        backups = backed_up(cluster)
        for config in (DUMPS, APPEND_ONLY):
            load_keys(cluster.addresses, KEYS, name="later")
            cluster.wait_replicated()
            if config == DUMPS:  # what is newer lies on the disks as well
                cluster.save()
            gone_back(cluster, backups, config)
            equal(missing_keys(cluster.addresses, wanted), [], f"keys of the backup with {config}")
            equal(size(cluster), KEYS, "keys in all")
            cluster.wait_replicated()
            say(f"back with {config}")
        for primary, _, _ in cluster.shards():
            equal(primary.call("FLUSHALL"), "OK", "FLUSHALL")
        for dump in backups.iterdir():
            plain = Server(cluster.folder, dump.stem, native=True, config={"cluster-enabled": "no"})
            shutil.copy(dump, plain.folder / "dump.rdb")
            plain.start()
            source = ["--cluster-from", f"{HOST}:{plain.port}", "--cluster-copy"]
            done = cluster[0].cli("--cluster", "import", f"{HOST}:{cluster[0].port}", *source)
            equal(done.returncode, 0, f"valkey-cli --cluster import said:\n{done.stdout}")
            plain.kill()
        wait_until(lambda: size(cluster) == KEYS, "all are imported")
        equal(missing_keys(cluster.addresses, wanted), [], "imported keys")


if __name__ == "__main__":
    main()
