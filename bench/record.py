#!/usr/bin/python3
"""Runs the benchmarks of docs/benchmarks.md and bench/profiles.md one after another, and stores their results.

The output of benchmark NAME goes to bench/results/NAME.json. The file bench/results/runs.json records the command, the
machine and the duration of each one, and the last commit that changed src. A benchmark that fails keeps its previous result, and
the others still run. Afterwards, update the pages with `bench/tables.py --write` and `bench/plots.py`.
"""
import argparse
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time

from failover import machine

ROOT = pathlib.Path(__file__).resolve().parents[1]
RESULTS = ROOT / "bench/results"
RUNS = RESULTS / "runs.json"
# The other programs print their result. These take the name of a file after --json.
WRITE_FILES = ("confirmed.py", "durability.py", "hot_path.py", "regions.py", "sentinel.py", "sizes.py")
MISSED_TARGET = 3  # A benchmark with this exit status has a valid result, which is stored like any other.
NATIVE = "--native --node-timeouts 2000"
SIMULATE = "build/release/simulate swim"
COMMANDS = {
    "failover": f"bench/failover.py --count 30 {NATIVE}",
    "failover_large": f"bench/failover.py --count 3 {NATIVE} --native-count 1 --heap-mb 2048",
    "failover_causes":
        f"bench/failover.py --count 4 {NATIVE} --native-count 1 --causes half,save,oom,crash,term,stop,isolate,power",
    "failover_steps": "bench/failover_steps.py --count 20",
    "failover_sidecar": "bench/failover.py --causes container,sidecar --count 5",
    "failover_sidecar_large": "bench/failover.py --causes container,sidecar --count 4 --heap-mb 4096",
    "failover_adaptive": "bench/failover.py --adaptive-lease --causes power --count 4 --patience-ms 50",
    "fault_effects": "bench/fault_effects.py",
    "native": "bench/native.py --sizes 30,100 --idle 20 --kills 2",
    "hot_path": "bench/hot_path.py",
    "hot_path_set": "bench/hot_path.py --server 9.1 --rounds 3 --set",
    "hot_path_waiting": "bench/hot_path.py --waiting 4000",
    "sizes": "bench/sizes.py --times 100",
    "sentinel": "bench/sentinel.py",
    "kills": "bench/kills.py --seed 39 --count 30",
    "kills_native": "VSWIM_NATIVE=1 bench/kills.py --seed 39 --count 10",
    "lease_ttl": "bench/lease_ttl.py --minutes 1 --isolations 3",
    "confirmed": "bench/confirmed.py --seconds 1.5 --rounds 3 --away-ms 0,2",
    "confirmed_older": "bench/confirmed.py --seconds 1.5 --rounds 3 --away-ms 0 --clients 50 --server 8.0",
    "switch": "bench/switch.py --json",
    "standby": "bench/standby.py",
    "regions": "bench/regions.py writes failover promote switchover confirmed kills partitions "
               "--failovers 10 --machine-failovers 3 --promotions 3 --switchovers 10 --kills 20 --partitions 9",
    "backup_pause": "bench/backup_pause.py",
    "shared_configuration": "bench/shared_configuration.py",
    "rolling": "bench/rolling.py --rounds 5",
    "commit": "build/release/bench_commit --rounds 12 --turn-ms 150",
    "large_cluster": "build/release/bench_large_cluster --nodes 400 --idle 2 --limit 40",
    "large_cluster_1000": "build/release/bench_large_cluster --nodes 1000 --idle 2 --limit 60",
    "peers": "bench/peers.py --sizes 10,100 --runs 3 --idle 1",
    "platforms": "bench/platforms.py --rounds 3",
    "durability": "bench/durability.py --server 9.1",
    "hot_profile": "bench/hot_profile.py --seconds 1 --only GET,SET,MSET,BLPOP,PUBLISH,EVAL",
    "hot_profile_set": "bench/hot_profile.py --seconds 1 --only GET,SET,MSET,BLPOP,PUBLISH,EVAL --set",
    "idle": "bench/idle.py --sizes 6,30 --idle 30 --settle 32 --profile",
    "reshard_profile": "bench/reshard_profile.py",
    "regions_profile": "bench/regions_profile.py",
    "simulated_loss": f"{SIMULATE} --nodes 10000 --loss 0.05 --kill 10 --seconds 60",
    "simulated_kills": f"{SIMULATE} --nodes 1000 --seconds 12 --leases --kill-primaries 499",
    "simulated_split": f"{SIMULATE} --nodes 1000 --split --seconds 80",
    "simulated_start": f"{SIMULATE} --nodes 3000 --mass-start --seconds 20",
    "scale": "bench/scale.py --seeds 3 --loss 0,10,30,50",
}  # fmt: skip


def record(name: str) -> bool:
    """Runs one benchmark, and returns whether it succeeded."""
    command, began = COMMANDS[name], time.monotonic()
    commit = subprocess.check_output(["git", "log", "-1", "--format=%h", "--", "src"], cwd=ROOT, text=True).strip()
    print(f"== {name}: {command}", flush=True)
    with tempfile.TemporaryDirectory() as folder:
        result = pathlib.Path(folder, "result.json")
        output = "--json" if command.split()[0].endswith(WRITE_FILES) else ">"
        environment = os.environ | {"VSWIM_SERVER_VERSION": "9.1"}
        done = subprocess.run(f"{command} {output} {result}", shell=True, cwd=ROOT, env=environment)
        if done.returncode not in (0, MISSED_TARGET):
            return False
        shutil.copyfile(result, RESULTS / f"{name}.json")
    runs = json.loads(RUNS.read_text()) if RUNS.exists() else {}
    runs[name] = {"command": command, "commit": commit, "machine": machine(), "seconds": round(time.monotonic() - began)}
    RUNS.write_text(json.dumps(runs, indent=1, sort_keys=True) + "\n")
    return True


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"by default, all of them: {', '.join(COMMANDS)}")
    names = parser.parse_args().names or list(COMMANDS)
    if unknown := [name for name in names if name not in COMMANDS]:
        parser.error(f"there is no benchmark {unknown[0]!r}; the benchmarks are {', '.join(COMMANDS)}")
    if failed := [name for name in names if not record(name)]:
        sys.exit(f"these benchmarks failed: {', '.join(failed)}")


if __name__ == "__main__":
    main()
