#!/usr/bin/python3
"""tools/metrics: a cluster that loses servers, a user with few rights, TLS, and wrong input. What the alerts, the dashboard and
--help name is what it shows."""
import collections
import math
import os
import re
import subprocess
import urllib.request

import pytest

from expect import settles
from harness import HOST, ROOT, Cluster, Server, check, equal, main, new_folder, wait_until
from processes import spawn, take_port
from sets import DataSet
from test_addresses import certificates, has_tls

TOOL = ROOT / "tools/metrics"
MONITORING = (ROOT / "docs/monitoring.md").read_text()
RIGHTS = re.search(r"ACL SETUSER metrics on >\S+ (.*)", MONITORING)[1].split()
OF_REGIONS = {"shard_home", "region_copy_age_seconds", "node_region", "replica_age_seconds"}


class Metrics:
    """tools/metrics while it runs."""

    def __init__(self, *arguments, password=None):
        self.log, self.port = new_folder() / "log", take_port(with_bus=False)
        environment = [f"VALKEYCLI_AUTH={password}"] if password else []
        command = [*environment, str(TOOL), *map(str, arguments), "--listen", f"{HOST}:{self.port}"]
        self.process = spawn(["env", *command], self.log, self.log.parent)
        wait_until(lambda: f"{self.port}/metrics" in self.log.read_text(), "tools/metrics listens")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait(10)

    def text(self):
        with urllib.request.urlopen(f"http://{HOST}:{self.port}/metrics", timeout=30) as page:
            return page.read().decode()

    def read(self):
        """{metric: {node or shard: (value, reason or region)}}"""
        found = collections.defaultdict(dict)
        for name, labels, value in re.findall(r"^valkey_swim_(\w+)(?:\{(.*)\})? (\S+)$", self.text(), re.M):
            labels = dict(re.findall(r'(\w+)="([^"]*)"', labels))
            found[name][labels.get("node") or labels.get("shard")] = float(value), labels.get("reason", labels.get("region", ""))
        return found


def name_of(server):
    return f"{server.host}:{server.port}"


def primaries(metrics):
    return {node for node, (serves, _) in metrics["primary"].items() if serves}


@pytest.mark.module_only("about the module")
@pytest.mark.smoke
def test_a_shard_dies():
    """First its replica, which is when the alert has to come, then its primary."""
    cluster = Cluster(4)
    tls = has_tls(cluster[0])
    if tls:
        ca, certificate, key = certificates(cluster.folder)
        for server in cluster:
            server.tls_port = take_port(with_bus=False)
            server.config = {
                "tls-port": server.tls_port, "tls-ca-cert-file": ca, "tls-cert-file": certificate, "tls-key-file": key,
                "tls-auth-clients": "no",
            }  # fmt: skip
    with cluster.start():
        first, second, replica, other = cluster
        cluster.create_small([first, second], [(replica, first), (other, second)])
        for server in cluster:
            equal(server.call("ACL", "SETUSER", "metrics", "on", ">secret", *RIGHTS), "OK", "ACL SETUSER")
        everybody = dict.fromkeys(map(name_of, cluster), (1.0, ""))
        with Metrics(name_of(other), "--user", "metrics", password="secret") as metrics:
            wait_until(lambda: metrics.read()["failover_possible"] == everybody, "every shard would survive a failure", 60)
            healthy = metrics.read()
            equal(healthy["up"], everybody, "who answers")
            equal(sorted(healthy["shard_slots"].values()), [(8192.0, "")] * 2, "slots of the shards")
            equal(primaries(healthy), {name_of(first), name_of(second)}, "primaries")
            equal(set(healthy["replica_in_sync"]), {name_of(replica), name_of(other)}, "replicas")
            equal(OF_REGIONS & set(healthy), set(), "metrics of regions")
            names_exist(metrics.text())
            fields_are_described(first)

            replica.kill()
            wait_until(
                lambda: metrics.read()["failover_possible"][name_of(first)] == (0.0, "no replica is alive"),
                "the shard would not survive the next failure",
            )
            now = metrics.read()
            equal((now["up"][name_of(replica)], now["primary"][name_of(first)]), ((0.0, ""), (1.0, "")), "replica and primary")
            first.kill()
            now = metrics.read()
            equal(now["up"], everybody | dict.fromkeys(map(name_of, (first, replica)), (0.0, "")), "who answers")
            equal(primaries(now), {name_of(second)}, "primaries")
            equal(now["shard_slots"], healthy["shard_slots"], "slots of the shards")

        with Metrics(name_of(other), "--user", "metrics", password="wrong") as metrics:
            equal(metrics.read()["up"], {name_of(other): (0.0, "")}, "who answers a wrong password")
            check("WRONGPASS" in metrics.log.read_text(), metrics.log.read_text())
        if tls:
            with Metrics(f"{HOST}:{other.tls_port}", "--only-these", "--tls", "--cacert", ca) as metrics:
                equal(metrics.read()["up"], {f"{HOST}:{other.tls_port}": (1.0, "")}, "who answers over TLS")
            with Metrics(f"{HOST}:{other.tls_port}", "--tls") as metrics:
                equal(metrics.read()["up"], {f"{HOST}:{other.tls_port}": (0.0, "")}, "whom it trusts without the CA")
                check("certificate" in metrics.log.read_text(), metrics.log.read_text())


@pytest.mark.module_only("about the module")
def test_a_region_loses_its_copy():
    data = DataSet(2, 1)
    regions = dict(zip(data.all, ("east", "west", "only-an-arbiter")))
    for server, region in regions.items():
        server.config["swim.region"] = region
        server.start().call("ACL", "SETUSER", "metrics", "on", ">secret", *RIGHTS)
    wait_until(lambda: any("swim_replica_age_ms" in server.call("SWIM.CLUSTER", "INFO") for server in data.servers), "a copy", 60)
    primary, (remote,) = data.primary(), data.replicas()
    shard = primary.call("SWIM.CLUSTER", "MYSHARDID")

    def shows_copy():
        found = metrics.read()
        equal(found["shard_home"], {shard: (1, regions[primary])}, "homes")
        equal(found["node_region"][name_of(remote)], (1, regions[remote]), "the region of the replica")
        equal(set(found["replica_age_seconds"]), {name_of(remote)}, "servers with an age")
        age, region = found["region_copy_age_seconds"][shard]
        check(0 < age < 10 and region == regions[remote], f"the copy in {region} is {age} s old")
        equal(metrics.text().count("region_copy_age_seconds{"), 1, "regions that need a copy")

    with Metrics(name_of(primary), "--user", "metrics", password="secret") as metrics:
        settles(shows_copy)
    fields_are_described(primary)
    remote.lose()
    with Metrics(name_of(primary), "--user", "metrics", password="secret") as metrics:
        lost = {shard: (math.inf, regions[remote])}
        wait_until(lambda: metrics.read()["region_copy_age_seconds"] == lost, "an exporter that never saw the region misses it")


def names_exist(text):
    shown = set(re.findall(r"^# TYPE (\w+)", text, re.M))
    shown.add("valkey_swim_follow_lag_seconds")  # Only a follower has it, as test_standby.py checks.
    shown |= {f"valkey_swim_{name}" for name in OF_REGIONS}
    told = subprocess.run([TOOL, "--help"], capture_output=True, text=True, timeout=30).stdout
    equal(set(re.findall(r"^  (valkey_swim_\w+)", told, re.M)), shown, "metrics in --help")
    for path in [*(ROOT / "contrib").rglob("*.yml"), *(ROOT / "contrib").rglob("*.json")]:
        unknown = set(re.findall(r"valkey_swim_\w+", path.read_text())) - shown
        check(not unknown, f"{path} names {unknown}")


def fields_are_described(server):
    """Of SWIM.STATUS JSON and SWIM.EVENTS JSON, in docs/monitoring.md."""
    shown = [server.call("SWIM.STATUS", "JSON"), server.call("SWIM.EVENTS", "JSON")]
    missing = set(re.findall(r'"(\w+)":', "".join(shown))) - set(re.findall(r"`(\w+)`", MONITORING))
    equal(missing, set(), "fields that docs/monitoring.md does not have")


def test_wrong_input():
    for arguments, word in (
        (["localhost"], "'localhost' is not host:port"),
        (["localhost:99999"], "'localhost:99999' is not host:port"),
        (["--timeout", "soon"], "'soon' is no number of seconds"),
        (["--user", "metrics"], "--user needs a password"),
        (["--cacert", "/dev/null"], "--tls"),
        (["--tls", "--cacert", "/no/such/file"], "No such file"),
    ):
        environment = {name: value for name, value in os.environ.items() if not name.endswith("CLI_AUTH")}
        done = subprocess.run([TOOL, *arguments], capture_output=True, text=True, timeout=30, env=environment)
        check(done.returncode == 2 and word in done.stderr, f"{arguments}: {done.returncode} {done.stderr}")


def test_a_server_without_the_module():
    server = Server(new_folder(), "plain", native=True)
    with Metrics(name_of(server.start())) as metrics:
        equal(metrics.read()["up"], {name_of(server): (0.0, "")}, "who answers")
        check("without the module" in metrics.log.read_text(), metrics.log.read_text())


if __name__ == "__main__":
    main()
