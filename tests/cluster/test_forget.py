#!/usr/bin/python3
"""A running replica is removed with CLUSTER FORGET by mistake, and added again with CLUSTER MEET."""
import pytest

from harness import Cluster, check, equal, main, wait_until
from resp import tag_of
from test_follow import follows
from test_routine_operations import ready_set

pytestmark = pytest.mark.module_only("a native replica keeps replicating when it is forgotten")

KEY = f"{{{tag_of(0)}}}key"


def forget_and_meet(primary, replica, node_id, restarts):
    """After a restart, the replica's dump no longer shows which shard its keys came from."""
    def is_alone():
        return "swim_role:primary" in replica.call("INFO", "swim")

    def has_saved_alone():
        """The other servers of a set may invite it back first, and then it has to be forgotten again."""
        if follows(replica, primary):
            primary.call("CLUSTER", "FORGET", node_id)
        if is_alone():
            replica.runs_longer_than(1, "it has begun a history of its own")
            replica.save()
            return is_alone()

    primary.call("CLUSTER", "FORGET", node_id)
    wait_until(lambda: not follows(replica, primary), "the replica has left", 60)
    if restarts:
        wait_until(has_saved_alone, "it has saved its keys in a shard of its own", 90)
        replica.kill()
        replica.start()
    wait_until(lambda: primary.call("CLUSTER", "MEET", *replica.address), "it has joined again", 90)


def shard_with_a_key():
    cluster = Cluster(3).start()
    cluster.create_small(cluster[:1], [(replica, cluster[0]) for replica in cluster[1:]])
    cluster[0].call("SET", KEY, "deleted later")
    cluster.wait_replicated()
    return cluster


def warning_about(server, asked):
    start = f"{server.host}:{server.port} has keys in slots"
    return wait_until(lambda: next((line for line in asked.call("SWIM.STATUS") if start in line), None), "the status warns", 60)


def test_a_forgotten_replica_returns_to_its_shard():
    primary, forgotten, _ = shard_with_a_key()
    forget_and_meet(primary, forgotten, forgotten.id(), restarts=False)
    primary.call("DEL", KEY)
    wait_until(lambda: follows(forgotten, primary) and forgotten.call("DBSIZE") == 0, "it has replicated the deletion", 60)


def test_a_reshard_to_a_forgotten_replica_does_not_bring_back_deleted_keys():
    primary, forgotten, _ = cluster = shard_with_a_key()
    forget_and_meet(primary, forgotten, forgotten.id(), restarts=True)
    wait_until(lambda: forgotten.role() == "master" and "master" in primary.nodes()[forgotten.id()].flags, "it is a primary")
    cluster.wait_ok()
    primary.call("DEL", KEY)

    def reshard():
        return primary.cli("--cluster", "reshard", f"{primary.host}:{primary.port}", "--cluster-from", primary.id(),
                           "--cluster-to", forgotten.id(), "--cluster-slots", 1, "--cluster-yes")

    wait_until(lambda: "kept when it was forgotten" in reshard().stdout, "the reshard is refused")
    equal(primary.call("GET", KEY), None, "the key after the refused reshard")
    check("CLUSTER FLUSHSLOT" in warning_about(forgotten, primary), "the status says how to delete the keys")
    forgotten.call("CLUSTER", "FLUSHSLOT", 0)
    equal(reshard().returncode, 0, "the exit code of the reshard after the advised command")
    equal(forgotten.call("GET", KEY), None, "the key after the reshard")


def test_the_status_names_a_forgotten_replica_that_may_have_the_last_copy():
    primary, forgotten, other = cluster = Cluster(3).start()
    cluster.create_small([primary, other], [(forgotten, primary)])
    primary.call("SET", KEY, "kept")
    cluster.wait_replicated()
    other.call("CLUSTER", "FORGET", forgotten.id())
    wait_until(lambda: "swim_role:primary" in forgotten.call("INFO", "swim"), "it has a shard of its own", 60)
    primary.lose()
    wait_until(lambda: other.call("CLUSTER", "MEET", *forgotten.address), "it has joined again", 90)
    warning = warning_about(forgotten, other)
    check("last copy" in warning and "FLUSH" not in warning, warning)
    equal(forgotten.call("DBSIZE"), 1, "its keys")

    primary.start()
    wait_until(lambda: "last copy" not in warning_about(forgotten, other), "the shard serves again", 60)


def test_a_server_with_stale_keys_gets_no_shard_until_it_is_emptied():
    cluster = Cluster(4)
    first, newcomer = cluster[:3], cluster[3]
    seeds = ",".join(f"{server.host}:{server.port}" for server in first)
    for server in cluster:
        server.config |= {"swim.seeds": seeds, "swim.shards": 1, "swim.replicas": 1, "swim.rebalance": "yes"}
    for server in first:
        server.start()
    primary, forgotten = wait_until(lambda: next(((a, b) for a in first for b in first if follows(b, a)), None), "a shard", 60)
    wait_until(lambda: primary.call("SET", KEY, "stale"), "it accepts writes")
    wait_until(lambda: forgotten.call("DBSIZE") == 1, "the replica has the key")
    forget_and_meet(primary, forgotten, forgotten.id(), restarts=True)
    warning_about(forgotten, primary)
    wait_until(lambda: primary.replication()["connected_slaves"] == "1", "the spare has replaced it", 60)

    newcomer.start()
    newcomer.runs_longer_than(20, "every free server has had its turn")
    equal([newcomer.role(), forgotten.role()], ["master", "master"], "the roles of the two servers without slots")
    forgotten.call("FLUSHALL")
    wait_until(lambda: primary.cluster_info()["cluster_size"] == "2", "they form a second shard", 120)


@pytest.mark.parametrize("setting", ["swim.min-sync-replicas", "min-replicas-to-write"])
def test_the_status_does_not_advise_a_flush_that_would_be_refused(setting):
    data = ready_set()
    primary, (forgotten, _) = data.primary(), data.replicas()
    wait_until(lambda: forgotten.call("DBSIZE") == 1, "the replica has the key")
    forgotten.call("CONFIG", "SET", setting, 1)
    forget_and_meet(primary, forgotten, forgotten.call("SWIM.CLUSTER", "MYID"), restarts=True)

    def advice():
        return [line for line in primary.call("SWIM.STATUS") if "keys that are not the set's" in line]

    (line,) = wait_until(advice, "the status names the server", 60)
    check("FLUSHALL" not in line and "empty folder" in line, line)


if __name__ == "__main__":
    main()
