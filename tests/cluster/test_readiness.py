#!/usr/bin/python3
"""SWIM.READY holds a rollout back for as long as waiting helps, and never blocks a cold start."""
import shutil
import subprocess

import pytest

from backups import TOOL
from clusters import Cluster
from expect import check_error, equal, wait_until
from harness import main
from sets import DataSet

pytestmark = pytest.mark.module_only("a native server has no such command")

LIMIT_S = 90


def wait_ready(*servers):
    wait_until(lambda: all(server.call("SWIM.READY") == "OK" for server in servers), f"{servers} are ready", LIMIT_S)


def replace_by_empty(server):
    server.terminate()
    server.wait_exit(LIMIT_S)
    shutil.rmtree(server.folder)
    server.folder.mkdir()
    server.start()


@pytest.mark.smoke
@pytest.mark.also_on("8")
def test_a_replica_is_not_ready_until_its_sync_has_ended():
    servers = DataSet(2, 1, {"repl-diskless-sync-delay": 0, "rdbcompression": "no"}).start()
    wait_ready(*servers.all)
    primary, (replica,) = servers.primary(), servers.replicas()
    primary.call("DEBUG", "POPULATE", 1000, "key", 20_000)  # A server notices a lost replica only when it has data to send.
    primary.call("CONFIG", "SET", "rdb-key-save-delay", 200_000)
    replace_by_empty(replica)
    check_error(replica.ask("SWIM.READY"), "NOTREADY")
    wait_until(lambda: "full sync" in str(replica.ask("SWIM.READY")), "it gives the reason", LIMIT_S)
    equal(replica.cli("-e", "SWIM.READY").returncode, 1, "the exit code of the probe")
    primary.call("CONFIG", "SET", "rdb-key-save-delay", 0)
    primary.call("CLIENT", "KILL", "TYPE", "replica")
    wait_ready(replica)
    equal(replica.call("DBSIZE"), 1000, "the keys of the ready replica")


def test_a_rollout_without_volumes_that_waits_only_for_readiness_loses_nothing():
    cluster = Cluster(4, config={"swim.shards": 2, "swim.replicas": 1, "rdb-key-save-delay": 10_000})
    for server in cluster:
        server.config["swim.seeds"] = ",".join(f"{host}:{port}" for host, port in cluster.addresses)
    cluster.start().wait_ok()
    wait_ready(*cluster)
    for primary, _, _ in cluster.shards():
        for number in range(200):
            primary.ask("SET", f"key:{number}", number)  # The other shard's keys are redirected.
    cluster.wait_replicated()
    for server in cluster:
        replace_by_empty(server)
        wait_ready(server)
    equal([sum(server.call("DBSIZE") for server in cluster if server.role() == role) for role in ("master", "slave")],
          [200, 200], "the keys of the primaries and of the replicas")


def test_a_server_becomes_ready_while_the_others_have_yet_to_start_unless_the_check_is_strict():
    new, restarted = DataSet(2, 1), DataSet(2, 1).start()
    (replica,) = restarted.replicas()
    for server in restarted.all:
        server.lose()
    for server in new.servers[0], replica:
        server.start()
    wait_ready(new.servers[0], replica)
    check_error(new.servers[0].ask("SWIM.READY", "STRICT"), "NOTREADY it has not found any other server")
    check_error(replica.ask("SWIM.READY", "STRICT"), "NOTREADY its shard has no quorum")
    check_error(replica.ask("SWIM.READY", "STRICTLY"), "ERR syntax error")
    new.start()
    wait_until(lambda: all(server.call("SWIM.READY", "strict") == "OK" for server in new.all), "all are ready", LIMIT_S)


def test_the_tool_objects_if_a_rollout_would_stop_the_only_copy_before_its_replica_is_back():
    servers = DataSet(2, 1).start()
    primary, (replica,) = servers.primary(), servers.replicas()

    def wait_for_answer(code, text):
        def is_given():
            done = subprocess.run([TOOL, "check-rollout", f"{primary.host}:{primary.port}"], capture_output=True, text=True)
            return done.returncode == code and text in done.stdout

        wait_until(is_given, f"the tool says: {text}", LIMIT_S)

    primary.call("CONFIG", "SET", "cluster-announce-hostname", "db-10.db")
    replica.call("CONFIG", "SET", "cluster-announce-hostname", "db-9.db")
    wait_until(lambda: all(name in primary.call("SWIM.STATUS", "JSON") for name in ("db-9.db", "db-10.db")), "both have names")
    wait_for_answer(0, "may begin")
    replica.kill()
    wait_for_answer(1, "db-10 has the only copy of its shard, and could be replaced before db-9 has one")
    primary.call("CONFIG", "SET", "cluster-announce-hostname", "db-8.db")
    wait_for_answer(0, "may begin")


def test_a_user_who_may_see_cluster_info_may_ask():
    server = DataSet(2, 1).start().primary()
    wait_ready(server)
    for rights, expected in ("+cluster|info", "OK"), ("+ping", "NOPERM"):
        server.call("ACL", "SETUSER", "probe", "reset", "on", "nopass", rights)
        reply = server.connect().pipeline([["AUTH", "probe", "any"], ["SWIM.READY"]])[-1]
        equal(str(reply).split()[0], expected, f"the reply with {rights}")


if __name__ == "__main__":
    main()
