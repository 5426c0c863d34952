"""helm upgrade and helm rollback change the number of pods, under writers whose writes are confirmed."""
import pytest

from expect import check, equal, wait_until
from pods import CHART
from writing import writing


def check_not_restarted(pods, before):
    equal({pod: now for pod, now in pods.identities().items() if pod in before}, before, "the containers of the pods that stay")


def wait_forgotten(pods, servers):
    wait_until(lambda: len(pods.nodes()) == servers, "the rest is forgotten", 180, 2)


def test_shards(pods):
    """The rollback grows the cluster again, with the volumes that the drained servers have left."""
    certificates = pods.add_certificates()
    pods.install({"replicas": 1, "tls": {"enabled": True, "existingSecret": "certificates"}})
    pods.wait_whole(3, 1)
    before = pods.identities()
    with writing(pods.machine, f"{pods.host}:6379", "--certificates", certificates, password=pods.secret("password")) as writers:
        for shards in (5, 3):
            pods.upgrade({"shards": shards})
            pods.wait_whole(shards, 1)
            writers.survive(f"an upgrade to {shards} shards")
        wait_forgotten(pods, 6)
        for revision, shards in ((2, 5), (1, 3)):
            pods.helm(f"rollback valkey {revision} --timeout 20m")
            pods.wait_ready()
            pods.wait_whole(shards, 1)
            writers.survive(f"a rollback to {shards} shards")
    check_not_restarted(pods, before)


def test_replicas_of_a_set(pods):
    """The primary is among the servers that leave."""
    pods.install({"mode": "set"})
    pods.wait_whole(1, 2)
    before = pods.identities()
    with writing(pods.machine, f"{pods.host}:6379", password=pods.secret("password")) as writers:
        pods.upgrade({"replicas": 4})
        pods.wait_whole(1, 4)
        pods.call("valkey-4", "SWIM.CLUSTER FAILOVER")
        wait_until(lambda: pods.primary() == "valkey-4", "valkey-4 is the primary", 60, 1)
        pods.upgrade({"replicas": 2})
        pods.wait_whole(1, 2)
        writers.survive("from three servers to five and back")
    wait_forgotten(pods, 3)
    check_not_restarted(pods, before)


@pytest.mark.parametrize("values, smaller", [({"shards": 3, "replicas": 1}, {"shards": 2}),
                                             ({"mode": "set", "replicas": 3}, {"replicas": 2})], ids=["cluster", "set"])
def test_a_pod_that_was_removed_undrained_does_not_block_scaling(pods, values, smaller):
    """This happens to a pod that joins while a scale-up is being rolled back."""
    pods.install(values | {"metrics": {"enabled": False}})
    count = len(pods.identities())
    for replicas in (count + 1, count):
        pods.kubectl(f"scale statefulset/valkey --replicas {replicas}")
        pods.wait_ready()
    with writing(pods.machine, f"{pods.host}:6379", password=pods.secret("password")):
        pods.upgrade(smaller)
        pods.wait_whole(smaller.get("shards", 1), (values | smaller)["replicas"])


def test_no_pod_is_removed_if_the_data_does_not_fit(pods):
    """A third of the ballast fits into a server, and half of it does not."""
    pods.install({"replicas": 1, "maxmemory": "32mb", "extraConfig": "repl-backlog-size 1mb"})
    pods.wait_whole(3, 1)
    before = pods.identities()
    with writing(pods.machine, f"{pods.host}:6379", "--ballast", "1100", password=pods.secret("password")):
        upgrade = pods.machine.attempt(f"helm -n {pods.namespace} upgrade valkey {CHART} --reuse-values --set shards=2")
        check("pre-upgrade hooks failed" in upgrade.stderr, f"the upgrade fails: {upgrade.stdout}{upgrade.stderr}")
        log = pods.kubectl("logs job/valkey-shrink")
        check("Nothing was changed" in log and "needs more maxmemory" in log, f"the Job gives the reason: {log}")
        pods.upgrade({"shards": 3})
        pods.wait_whole(3, 1)
    check_not_restarted(pods, before)


def test_a_release_keeps_its_secret_and_its_volumes(pods):
    def refusal(command):
        return pods.machine.attempt(f"helm -n {pods.namespace} {command}").stderr

    pods.install({"mode": "set", "replicas": 3})
    pods.wait_whole(1, 3)
    pods.kubectl("create secret generic other --from-literal cluster-secret=" + "7" * 64)
    check("same cluster-secret" in refusal(f"upgrade valkey {CHART} --reuse-values --set existingSecret=other"), "another secret")
    pods.call("valkey-3", "CONFIG SET swim.drain yes")
    wait_until(lambda: "without its data" in pods.call("valkey-3", "SWIM.STATUS"), "it has left", 90, 1)
    pods.upgrade({"replicas": 3})
    pods.wait_whole(1, 3)
    pods.helm("uninstall valkey --wait")
    for values in ("shards=3", "mode=set,replicas=2"):
        check("data of mode=set,replicas=3" in refusal(f"install valkey {CHART} --set {values}"),
              f"an installation with {values}")
