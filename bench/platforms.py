#!/usr/bin/python3
"""Measures outages on real systemd, Docker Compose and Kubernetes, in the isolated machine of tests/platform. Prints JSON.

Ten writers each write every 10 ms, with confirmation unless the fault says otherwise. A figure is the longest time, in seconds,
between two acknowledgements of one writer, from the fault until all servers are in sync again. The run fails if a write is lost.
It needs root, `tools/setup --for release`, and the packages in build/release/packages or in VSWIM_PACKAGES.
"""
# mypy: disable-error-code=import
import argparse
import contextlib
import json
import pathlib
import statistics
import sys
from typing import Any, Callable

from failover import machine as hardware

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parents[1] / "tests" / folder) for folder in ("platform", "cluster")]

from containers import composed  # noqa: E402
from control_plane import start_kubernetes  # noqa: E402
from expect import say  # noqa: E402
from images import build_images  # noqa: E402
from machine import booted, obstacle  # noqa: E402
from pods import restricted_namespace  # noqa: E402
from units import SIDECAR, configured_units  # noqa: E402
from writing import writing  # noqa: E402

PLATFORMS = ("systemd", "systemd-sidecar", "compose", "kubernetes-cluster", "kubernetes-set")
BALLAST_PER_SHARD = 620  # With the replication backlog, these keys fill about 75 % of the pods' maxmemory.
SLOW_SYNCS = {"extraConfig": "rdb-key-save-delay 5000"}
# With one replica, a shard would refuse confirmed writes until the server is back, and that wait would hide the failover.
ONE_REPLICA = "swim.sync-shortage-refuses no"
Results = dict[str, Any]


def pauses(writers: Any, fault: Callable[[], object], recover: Callable[[], object], rounds: int = 1) -> Results:
    found = []
    for _ in range(rounds):
        writers.longest_pause()
        fault()
        recover()
        found.append(writers.longest_pause())
    say(f"pauses: {found}")
    return {"median": statistics.median(found), "all": found}


def on_systemd(machine: Any, rounds: int, has_sidecar: bool) -> Results:
    with configured_units(machine, 6, "swim.shards 3", ONE_REPLICA, SIDECAR if has_sidecar else "") as units:
        def whole() -> None:
            units.wait_whole(3, 1)

        if has_sidecar:
            units.start_sidecar()
        units.start()
        whole()
        with writing(machine, *units.seeds) as writers:
            return {
                "process killed": pauses(writers, lambda: units.kill_process(units.primary()), whole, rounds),
                "unit killed": pauses(writers, lambda: units.kill_container(units.primary()), whole, rounds),
                "rolling restart": pauses(writers, units.restart_all, whole),
            }


def on_compose(machine: Any, rounds: int) -> Results:
    with composed(machine, ONE_REPLICA) as containers:
        def whole() -> None:
            containers.wait_whole(3, 1)
            containers.publish_names()

        with writing(machine, *containers.publish_names(), password=containers.password()) as writers:
            return {
                "container killed": pauses(writers, lambda: containers.kill_container(containers.primary()), whole, rounds),
                "rolling upgrade": pauses(writers, containers.upgrade, whole),
            }


def memory_in_use(pods: Any) -> float:
    fields = dict(line.split(":") for line in pods.call(pods.primary(), "INFO memory").splitlines() if ":" in line)
    return round(int(fields["used_memory"]) / int(fields["maxmemory"]), 2)


def crash_replicas(pods: Any) -> None:
    """Kubernetes waits longer before each restart."""
    replicas = [node["name"] for node in pods.nodes("replica")]
    for _ in range(3):
        pods.kill_container(*replicas)


def on_kubernetes(machine: Any, rounds: int, mode: str) -> Results:
    shards = 3 if mode == "cluster" else 1
    with restricted_namespace(machine) as pods:
        def whole() -> None:
            pods.wait_whole(shards, 2)

        def scale() -> None:
            pods.upgrade({"shards": 5} if mode == "cluster" else {"replicas": 4})
            pods.wait_whole(*((5, 2) if mode == "cluster" else (1, 4)))
            pods.upgrade({"shards": 3, "replicas": 2})

        pods.install({"mode": mode} | SLOW_SYNCS)
        whole()
        seed, password = f"{pods.host}:6379", pods.secret("password")
        with writing(machine, seed, "--ballast", str(BALLAST_PER_SHARD * shards), password=password) as writers:
            results = {
                "share of maxmemory in use": memory_in_use(pods),
                "container killed": pauses(writers, lambda: pods.kill_container(pods.primary()), whole, rounds),
                "pod evicted": pauses(writers, lambda: pods.evict(pods.primary()), whole, rounds),
                "rolling upgrade": pauses(writers, lambda: pods.upgrade({"podAnnotations": {"upgraded": "yes"}}), whole),
                "from 3 to 5 to 3": pauses(writers, scale, whole),
            }
        with writing(machine, seed, "--ballast", "0", "--unconfirmed", password=password) as writers:
            results["all replicas in a crash loop, unconfirmed writes"] = pauses(writers, lambda: crash_replicas(pods), whole)
        return results


def measure(machine: Any, platform: str, rounds: int) -> Results:
    if platform.startswith("kubernetes"):
        return on_kubernetes(machine, rounds, platform.partition("-")[2])
    if platform.startswith("systemd"):
        return on_systemd(machine, rounds, platform.endswith("sidecar"))
    return on_compose(machine, rounds)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--platforms", nargs="+", choices=PLATFORMS, default=PLATFORMS)
    parser.add_argument("--rounds", type=int, default=5, help="how often a primary is killed or evicted (default 5)")
    options = parser.parse_args()
    if reason := obstacle():
        parser.error(reason)
    results = {"machine": hardware()}
    with contextlib.redirect_stdout(sys.stderr), booted() as machine:
        build_images(machine)
        if any(platform.startswith("kubernetes") for platform in options.platforms):
            start_kubernetes(machine)
        results |= {platform: measure(machine, platform, options.rounds) for platform in options.platforms}
    print(json.dumps(results, indent=1))


if __name__ == "__main__":
    main()
