#!/usr/bin/python3
"""Servers with one configuration for all become a cluster by themselves, and replace one of them that lost its disk."""
import random
import shutil

import pytest

from clusters import Cluster
from harness import check, equal, main, missing_keys, say, wait_until
from writer import load_keys

pytestmark = pytest.mark.module_only("natively somebody has to create the cluster")

LIMIT_S = 60
SHARDS, REPLICAS = 3, 1


def own_line(server):
    return next(node for node in server.nodes().values() if "myself" in node.flags)


def followed(servers):
    """For every primary with slots how many replicas follow it; nothing while somebody sees a cluster that is not whole."""
    if any(s.cluster_info()["cluster_state"] != "ok" for s in servers):
        return []
    replicas = {s.port: 0 for s in servers if own_line(s).ranges}
    for server in servers:
        replication = server.replication()
        if replication["role"] == "slave" and replication["master_link_status"] == "up":
            replicas[int(replication["master_port"])] += 1
    return sorted(replicas.values())


def wait_whole(servers, what):
    wait_until(lambda: followed(servers) == [REPLICAS] * SHARDS, what, LIMIT_S, every_s=0.2)


@pytest.mark.smoke
def test_servers_form_a_cluster():
    with Cluster(SHARDS * (1 + REPLICAS) + 2) as cluster:
        first, later = cluster[:-2], cluster[-2:]
        everywhere = {
            "swim.seeds": ",".join(f"{s.host}:{s.port}" for s in first),
            "swim.shards": SHARDS, "swim.replicas": REPLICAS,
        }  # fmt: skip
        for server in cluster:
            server.config |= everywhere
        order = random.sample(first, len(first))
        say(f"in this order: {order}")
        for server in order[:-1]:
            server.start()
        order[1].kill()
        order[1].start()
        wait_until(lambda: all(s.cluster_info()["cluster_state"] == "ok" for s in order[:-1]), "all slots are served", LIMIT_S)
        order[-1].start()
        wait_whole(first, "each shard has a replica")
        equal(len({frozenset(s.nodes()) for s in first}), 1, "clusters")
        sizes = [sum(last - low + 1 for low, last in own_line(s).ranges) for s in first if own_line(s).ranges]
        check(max(sizes) - min(sizes) <= 1, f"slots are dealt out evenly: {sizes}")

        keys = load_keys([s.address for s in first], 300)
        cluster.wait_replicated()
        lost = next(s for s in first if own_line(s).ranges)
        old = lost.id()
        lost.lose()  # A keeper that survived could write the state file again.
        for entry in lost.folder.iterdir():
            shutil.rmtree(entry) if entry.is_dir() else entry.unlink()
        lost.start()
        wait_whole(first, f"{lost}, whose disk is lost, takes its place anew")
        check(lost.id() != old, f"{lost} is another node now")
        equal(missing_keys([s.address for s in first], keys, LIMIT_S), [], "keys that are lost")

        for server in later:
            server.start()
        wait_until(lambda: all(s.cluster_info()["cluster_state"] == "ok" for s in later), "two more servers are members", LIMIT_S)
        wait_whole(cluster.servers, "nobody moved for them")


if __name__ == "__main__":
    main()
