#!/usr/bin/python3
"""Runs fault tests from tests/cluster, and prints their counts and times as JSON. Progress goes to stderr. It needs root."""
import argparse
import json
import os
import pathlib
import subprocess
import sys
import tempfile

from failover import machine

TESTS = pathlib.Path(__file__).resolve().parents[1] / "tests/cluster"
# The arguments of each test, by the name of its result. Names that start with "native" run in native cluster mode.
RUNS = {
    "isolated": "test_isolation.py isolated_with_one_client --rounds 8",
    "native isolated": "test_isolation.py isolated_with_one_client --rounds 4",
    "frozen": "test_stops.py stops_under_load --rounds 8",
    "native frozen": "test_stops.py stops_under_load --rounds 4",
    "hears nobody": "test_isolation.py hears_nobody --rounds 6",
    "full disk": "test_disk_faults.py test_full_disk --rounds 3",
    "slow disk": "test_disk_faults.py slow_fsync --rounds 2",
    "no quorum": "test_majority.py loss_of_a_majority --rounds 4",
}


def measure(name: str, seed: int) -> dict:
    script, *arguments = RUNS[name].split()
    with tempfile.NamedTemporaryFile() as tally:
        environment = os.environ | {"VSWIM_TALLY": tally.name, "VSWIM_NATIVE": str(int(name.startswith("native")))}
        subprocess.run([TESTS / script, *arguments, "--seed", str(seed)], env=environment, stdout=sys.stderr, check=True)
        if not (text := tally.read()):
            sys.exit(f"{RUNS[name]} was skipped")
        return json.loads(text)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    seed = parser.parse_args().seed
    print(json.dumps({"machine": machine(), "seed": seed} | {name: measure(name, seed) for name in RUNS}, indent=1))


if __name__ == "__main__":
    main()
