"""The Helm chart on real Kubernetes, under writers whose writes are confirmed. bench/platforms.py measures the pauses."""
import json
import shlex

import pytest

from control_plane import NODE, ZONE
from deployment import LIMIT_S
from expect import check, equal, wait_until
from pods import CHART
from writing import writing

TLS = {"tls": {"enabled": True, "existingSecret": "certificates", "authClients": True}}
USERS = {"auth": {"users": {"app": "~app:* +@all -@admin"}}}
SLOW_SYNCS = {"extraConfig": "rdb-key-save-delay 20000"}


def survive_faults(pods, writers, shards, replicas):
    """A container is killed, a pod is evicted, and all pods are upgraded. The generated secrets stay the same."""
    secrets = pods.get("secret/valkey-secret")["data"]
    pods.kill_primary_beside_its_sidecar()
    pods.wait_whole(shards, replicas)
    writers.survive("a killed container")
    pods.evict(pods.primary())
    pods.wait_whole(shards, replicas)
    writers.survive("an eviction")
    before = pods.identities()
    pods.upgrade(SLOW_SYNCS)
    pods.wait_whole(shards, replicas)
    writers.survive("a rolling upgrade")
    check(all(before[pod] != now for pod, now in pods.identities().items()), "every pod has been replaced")
    equal(pods.get("secret/valkey-secret")["data"], secrets, "the secrets after an upgrade")


def test_cluster_with_tls_and_users(pods):
    certificates = pods.add_certificates()
    pods.install({"replicas": 1} | TLS | USERS)
    pods.wait_whole(3, 1)
    equal({node["zone"] for node in pods.nodes()}, {NODE}, "the failure domains")
    pods.wait_for_metrics(pods.metrics_host, 6)
    as_app = f"-c --no-auth-warning --user app --pass {pods.secret('password', 'valkey-user.app')}"
    equal(pods.call("valkey-0", f"{as_app} SET app:1 x"), "OK", "the user's own key")
    check("NOPERM" in pods.call("valkey-0", f"{as_app} SET other x"), "the user may not write other keys")
    check("NOAUTH" in pods.kubectl(f"exec valkey-0 -- env -u REDISCLI_AUTH {pods.cli} PING"), "a password is required")
    with writing(pods.machine, f"{pods.host}:6379", "--certificates", certificates, password=pods.secret("password")) as writers:
        survive_faults(pods, writers, 3, 1)
    pods.wait_for_metrics(pods.metrics_host, 6)


def test_set_without_volumes(pods):
    pods.install({"mode": "set", "persistence": {"enabled": False}, "failureDomain": "zone", "minSyncReplicas": 1} | USERS)
    pods.wait_whole(1, 2)
    equal({node["zone"] for node in pods.nodes()}, {ZONE}, "the failure domains")
    pods.wait_for_metrics(pods.metrics_host, 3)
    with writing(pods.machine, f"{pods.host}:6379", password=pods.secret("password")) as writers:
        survive_faults(pods, writers, 1, 2)
    for login in ("", f"--no-auth-warning --user app --pass {pods.secret('password', 'valkey-user.app')}"):
        answer = pods.call("valkey-0", f"-p 26379 {login} SENTINEL GET-MASTER-ADDR-BY-NAME mymaster")
        equal(answer.split(), [f"{pods.primary()}.{pods.host}", "6379"], "the primary that the Sentinel port names")


def test_serving_without_a_majority(pods):
    """Both replicas lose their pods and their votes at once, without a chance to hand them over."""
    pods.install({"mode": "set", "persistence": {"enabled": False}, "auth": {"enabled": False}, "serveWithoutMajority": True})
    pods.wait_whole(1, 2)
    with writing(pods.machine, f"{pods.host}:6379", "--unconfirmed") as writers:
        replicas = [node["name"] for node in pods.nodes("replica")]
        pods.lose(replicas)
        writers.survive("the loss of both replicas")
        pods.wait_whole(1, 2)


def test_own_secret_and_disruption_budget(pods):
    password = "a \"b\" 'c' \\x41 $d #e"
    pods.kubectl("create secret generic own --from-literal cluster-secret=0123456789abcdef0123456789abcdef"
                 f" --from-literal password={shlex.quote(password)}")
    pods.install({"mode": "set", "existingSecret": "own", "metrics": {"enabled": False}})
    pods.wait_whole(1, 2)
    with writing(pods.machine, f"{pods.host}:6379", password=password):
        pods.kubectl(f"cordon {NODE}")  # The evicted pod cannot come back.
        try:
            wait_until(lambda: pods.try_eviction("valkey-2").returncode == 0, "one pod may be evicted", 60, 1)
            check("disruption budget" in pods.try_eviction("valkey-1").stderr, "a second eviction is refused")
        finally:
            pods.kubectl(f"uncordon {NODE}")
        pods.wait_whole(1, 2)
    for change in ("mode=cluster", "auth.enabled=false", "persistence.enabled=false"):
        refusal = pods.machine.attempt(f"helm -n {pods.namespace} upgrade valkey {CHART} --reuse-values --set {change}").stderr
        check("An upgrade cannot change" in refusal, f"{change} is refused: {refusal}")


def test_a_pod_that_cannot_join_stops_the_rollout_and_a_rollback_keeps_the_secret(pods):
    pods.install({"mode": "set", "persistence": {"enabled": False}, "metrics": {"enabled": False}})
    pods.wait_whole(1, 2)
    pods.call(pods.primary(), "SET key value")
    before, rotated = pods.identities(), pods.secret("cluster-secret") + "\n" + "7" * 64
    pods.kubectl(f"patch secret valkey-secret -p {shlex.quote(json.dumps({'stringData': {'cluster-secret': rotated}}))}")
    upgrade = f"helm -n {pods.namespace} upgrade valkey {CHART} --reuse-values --set 'extraConfig=bind 127.0.0.1'"
    check(not pods.machine.succeeds(f"{upgrade} --wait --timeout 60s"), "the upgrade fails")
    equal([pod for pod, now in pods.identities().items() if now != before[pod]], ["valkey-2"], "the pods that were replaced")
    pods.helm("rollback valkey")
    pods.kubectl("delete pod valkey-2")
    pods.wait_ready()
    pods.wait_whole(1, 2)
    equal((pods.call(pods.primary(), "GET key"), pods.secret("cluster-secret")), ("value", rotated), "the key and the secret")


def test_no_secret_is_ever_replaced(pods):
    """Helm deletes a hook's object before it creates it again, so an interruption could lose a Secret that is replaced."""
    def secrets():
        found = pods.get("secrets -l app.kubernetes.io/instance=valkey")["items"]
        return {one["metadata"]["name"]: (one["metadata"]["uid"], one["data"]) for one in found}

    pods.install({"mode": "set", "metrics": {"enabled": False}} | USERS)
    before = secrets()
    pods.upgrade({"auth": {"users": {"Night_Job": "+ping"}}, "metrics": {"enabled": True}})
    after = secrets()
    equal({name: after[name] for name in before}, before, "the earlier Secrets")
    (added,) = after.keys() - before.keys()
    login = f"--no-auth-warning --user Night_Job --pass {pods.secret('password', added)}"
    equal(pods.call("valkey-0", f"{login} PING"), "PONG", "the new user's reply")
    pods.wait_for_metrics(pods.metrics_host, 3)
    pods.helm("rollback valkey")
    equal(secrets(), after, "the Secrets after a rollback")


def test_the_password_for_the_metrics_is_changed_as_the_manual_says(pods):
    pods.install({"mode": "set"})
    pods.wait_whole(1, 2)
    old, new = pods.secret("password-metrics"), "7" * 64
    for pod in pods.identities():
        equal(pods.call(pod, f"ACL SETUSER metrics '>{new}'"), "OK", f"the new password at {pod}")
    pods.kubectl(f"patch secret valkey-secret -p {shlex.quote(json.dumps({'stringData': {'password-metrics': new}}))}")
    for workload in ("deployment/valkey-metrics", "statefulset/valkey"):
        pods.kubectl(f"rollout restart {workload}")
        pods.kubectl(f"rollout status {workload}")
        pods.wait_for_metrics(pods.metrics_host, 3)
    check("WRONGPASS" in pods.call("valkey-0", f"AUTH metrics {old}"), "the old password is refused")


def pods_by_shard(pods):
    """The shard of the pod that a rollout replaces first is the last one."""
    shards = [shard for shard in pods.status()["shards"] if shard["slot_count"]]
    return sorted((sorted(node["name"] for node in shard["nodes"] if node["answers"]) for shard in shards), key=max)


def test_a_restart_waits_while_a_shard_has_only_one_copy(pods):
    """kubectl rollout restart runs no Job. The preStop hook protects the first pod, and its readiness protects the others."""
    pods.install({"shards": 2, "replicas": 1, "persistence": {"enabled": False}, "metrics": {"enabled": False}})
    pods.wait_whole(2, 1)
    for key in "ab":  # They are in different shards.
        pods.call("valkey-0", f"-c SET {key} value")
    _, (partner, first) = pods_by_shard(pods)
    with pods.absent(partner):
        before = pods.identities()
        pods.kubectl("rollout restart statefulset/valkey")
        wait_until(lambda: "deletionTimestamp" in pods.get(f"pod/{first}")["metadata"], "Kubernetes deletes it anyway", 60, 1)
        pods.wait_for_uptime(first, pods.uptime(first) + 5)
        equal(pods.identities(), before, "the containers while the first pod has an only copy")
    pods.wait_ready()
    pods.wait_whole(2, 1)
    (other, _), _ = pods_by_shard(pods)
    with pods.absent(other):
        before, uptime = pods.identities(), pods.uptime(first)
        pods.kubectl("rollout restart statefulset/valkey")
        wait_until(lambda: pods.uptime(first) < uptime, "the first pod is replaced", LIMIT_S, 1)
        pods.wait_for_uptime(first, 35)  # Without STRICT, it would be ready by now.
        check("has the only copy" in pods.call(first, "SWIM.READY STRICT"), "it says why it is not ready")
        equal([pod for pod, now in pods.identities().items() if now != before[pod]], [first], "the pods that were replaced")
    pods.wait_ready()
    equal([pods.call("valkey-0", f"-c GET {key}") for key in "ab"], ["value"] * 2, "the keys")


@pytest.mark.parametrize("has_volumes", [False, True])
def test_an_upgrade_is_refused_if_it_could_replace_the_only_copy_or_the_secret_is_missing(pods, has_volumes):
    pods.install({"shards": 2, "replicas": 1, "persistence": {"enabled": has_volumes}, "metrics": {"enabled": False}})
    pods.wait_whole(2, 1)
    _, (partner, _) = pods_by_shard(pods)
    upgrade = f"helm -n {pods.namespace} upgrade valkey {CHART} --reuse-values --set maxmemory=20mb"
    with pods.absent(partner):
        check(not pods.machine.succeeds(upgrade), "the upgrade fails")
    check("valkey-3 has the only copy" in pods.kubectl("logs job/valkey-shrink"), "the Job says why")
    pods.kubectl("delete secret valkey-secret")
    check("is missing" in pods.machine.attempt(upgrade).stderr, "no new secrets are generated")
