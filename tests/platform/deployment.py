"""What the servers of every platform have in common."""
import json

from expect import wait_until

LIMIT_S = 300
TOLERATED_IMBALANCE = 0.02  # The module moves no slots for less.


class Deployment:
    """A subclass provides status_script(), a script that prints the answer to SWIM.STATUS JSON. One with sidecars also provides
    info_script(name), which prints that server's INFO swim, and keeper_log(name)."""

    def __init__(self, machine):
        self.machine = machine

    def status(self):
        return json.loads(self.machine.attempt(self.status_script()).stdout)

    def nodes(self, role=None):
        return [node for shard in self.status()["shards"] for node in shard["nodes"] if role in (None, node["role"])]

    def primary(self):
        """The name of one of the primaries."""
        return self.nodes("primary")[-1]["name"]

    def wait_for_metrics(self, host, servers):
        fetch = f"import urllib.request as r; print(r.urlopen('http://{host}:9122/metrics', timeout=10).read().decode())"

        def up():
            lines = self.machine.attempt("python3", fetch).stdout.splitlines()
            return [float(line.split()[-1]) for line in lines if line.startswith("valkey_swim_up")]

        wait_until(lambda: up() == [1] * servers, f"the metrics show {servers} servers, all of them up", LIMIT_S, 2)

    def wait_whole(self, shards, replicas):
        """Waits until the slots are evenly shared, every replica is in sync, and any server may fail."""

        def whole():
            status = self.status()
            serving = [shard for shard in status["shards"] if shard["slot_count"]]
            sizes = [sum(node["role"] == "primary" or bool(node.get("in_sync")) for node in shard["nodes"]) for shard in serving]
            share = 16384 / shards
            even = all(abs(shard["slot_count"] - share) <= share * TOLERATED_IMBALANCE + 2 for shard in serving)
            if status["verdict"] != "ok" or sizes != [1 + replicas] * shards or not even:
                raise ValueError(f"{status['summary']}; servers in sync: {sizes}")
            return True

        wait_until(whole, f"there are {shards} shards with {replicas} replicas each", LIMIT_S, 1)

    def wait_for_sidecars(self, state="attached"):
        def all_agree():
            reports = (self.machine.attempt(self.info_script(node["name"])).stdout for node in self.nodes())
            return all(f"swim_sidecar:{state}" in report for report in reports)

        wait_until(all_agree, f"every server reports swim_sidecar:{state}", LIMIT_S, 1)

    def kill_primary_beside_its_sidecar(self):
        """The sidecar must see the death, and then attach to the next server."""
        self.wait_for_sidecars()
        name = self.primary()
        deaths = self.keeper_log(name).count("has ended")
        self.kill_container(name)
        wait_until(lambda: self.keeper_log(name).count("has ended") > deaths, f"the sidecar of {name} logs the death", 60, 1)
        self.wait_for_sidecars()

    def kill_cgroups_of(self, *pids):
        """Kills containers or units as a whole, as the kernel does when a container of Kubernetes is out of memory."""
        self.machine.run(f"""
            cgroups=$(for pid in {" ".join(pids)}; do sed -n 's/^0:://p' /proc/$pid/cgroup; done)
            for cgroup in $cgroups; do echo 1 > /sys/fs/cgroup$cgroup/cgroup.kill; done
        """)
