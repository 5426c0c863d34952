"""What the chart renders and refuses, as far as the isolated machine cannot show it. These tests need only Helm."""
import re
import subprocess
import textwrap

import pytest

from expect import PROGRAMS, ROOT, check, equal

CHART = ROOT / "contrib/helm/valkey-swim"


def render(helm, settings, *options, name="db"):
    command = [helm, "template", name, CHART, "--namespace", "shop", "--kube-version", "1.34.0", "--set", settings, *options]
    return subprocess.run(command, capture_output=True, text=True)


def test_lint(helm):
    subprocess.run([helm, "lint", "--strict", "--kube-version", "1.34.0", CHART], check=True)


@pytest.mark.parametrize("settings, reason", [
    ("shard=3", "shard"),
    ("shards=0", "shards"),
    ("mode=sentinel", "mode"),
    ("maxmemory=1Gi", "maxmemory"),
    ("maxmemory=4gb", "greater than resources"),
    ("maxmemory=null", "maxmemory is missing"),
    ("persistence.storageClass=-", "storageClass"),
    ("auth.users.default=+@all", "default"),
    ("mode=set,replicas=1", "three servers"),
    ("minSyncReplicas=3", "every write would be refused"),
    ("tls.enabled=true", "tls.existingSecret"),
    ("auth.enabled=false,auth.users.app=+@all", "auth.users needs"),
])
def test_mistakes_are_refused(helm, settings, reason):
    done = render(helm, settings)
    check(done.returncode and reason in done.stderr, f"the refusal names {reason!r}: {done.stderr}")


def test_a_name_that_is_no_host_name_is_refused(helm):
    check("becomes a host name" in render(helm, "shards=3", name="db.one").stderr, "the refusal")


def test_an_empty_list_of_scrapers_admits_nobody(helm):
    policies = render(helm, "shards=3", "--set-json", "networkPolicy.scrapers=[]", "-s", "templates/networkpolicy.yaml").stdout
    equal((policies.count("kind: NetworkPolicy"), policies.count("ingress:")), (2, 1), "policies, and those that admit anybody")


@pytest.mark.parametrize("grace_period, wait", [(150, 60), (600, 510)])
def test_a_longer_grace_period_lets_an_only_copy_wait_longer(helm, grace_period, wait):
    pods = render(helm, f"terminationGracePeriodSeconds={grace_period}", "-s", "templates/statefulset.yaml").stdout
    check(f'- "{wait}"' in pods.partition("preStop:")[2], pods)


def test_alerts_are_valid_and_about_their_own_release(helm, tmp_path):
    objects = render(helm, "metrics.prometheusOperator.enabled=true", "-s", "templates/prometheus.yaml").stdout
    rule = next(one for one in objects.split("\n---\n") if "kind: PrometheusRule" in one)
    rules = textwrap.dedent(rule.partition("\nspec:\n")[2])
    (tmp_path / "rules.yml").write_text(rules)
    subprocess.run([PROGRAMS / "bin/promtool", "check", "rules", tmp_path / "rules.yml"], check=True)
    equal(rules.count("alert: "), (ROOT / "contrib/prometheus/valkey-swim.rules.yml").read_text().count("alert: "), "alerts")
    equal(set(re.findall(r"valkey_swim_\w+({.*?})?", rules)), {'{namespace="shop",service="db-metrics"}'}, "the selectors")
