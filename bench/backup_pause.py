#!/usr/bin/python3
"""Measures how long `valkey-swim backup` holds up writes in a cluster of three primaries. Prints JSON.

One client writes to each primary in turn, as fast as it can. Its longest wait during a backup is compared with that during a
plain BGSAVE on all primaries, which costs the same forks but gives no consistent cut. All times are in milliseconds.
"""
# mypy: disable-error-code=import
import argparse
import concurrent.futures
import json
import pathlib
import re
import shutil
import statistics
import sys
import threading
import time
from typing import Any, Callable

from failover import machine

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/cluster"))

from backups import NO_DELAY, run  # noqa: E402
from clusters import Cluster  # noqa: E402
from expect import equal, wait_until  # noqa: E402
from processes import new_folder  # noqa: E402
from resp import tag_of  # noqa: E402
from writer import load_keys  # noqa: E402


def longest_wait(cluster: Any, action: Callable[[], object]) -> float:
    targets = [(primary.connect(), f"{{{tag_of(slots[0])}}}") for primary, _, slots in cluster.shards()]
    stopping = threading.Event()

    def write() -> float:
        longest = 0.0
        while not stopping.is_set():
            for client, key in targets:
                began = time.monotonic()
                client.call("INCR", key)
                longest = max(longest, time.monotonic() - began)
        return longest

    with concurrent.futures.ThreadPoolExecutor() as pool:
        writing = pool.submit(write)
        try:
            action()
        finally:
            stopping.set()
    return 1000 * writing.result()


def summary(times: list[float]) -> dict[str, float]:
    return {"median": round(statistics.median(times), 1), "longest": round(max(times), 1)}


def measure(cluster: Any, rounds: int) -> dict[str, Any]:
    pauses: list[float] = []

    def back_up() -> None:
        done = run("backup", cluster[0], folder := new_folder())
        equal(done.returncode, 0, f"the exit code of the backup, which said {done.stderr}")
        pauses.extend(map(float, re.findall(r"paused for (\d+) ms", done.stdout)))
        shutil.rmtree(folder)

    def save() -> None:
        for server in cluster:
            server.call("BGSAVE")
        wait_until(lambda: all("rdb_bgsave_in_progress:0" in server.call("INFO") for server in cluster), "all have saved")

    waits = [(longest_wait(cluster, back_up), longest_wait(cluster, save)) for _ in range(rounds)]
    return {
        "pause that the tool reports": summary(pauses),
        "longest wait during a backup": summary([pair[0] for pair in waits]),
        "longest wait during BGSAVE": summary([pair[1] for pair in waits]),
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--keys", type=int, default=300_000)
    parser.add_argument("--rounds", type=int, default=30)
    options = parser.parse_args()
    with Cluster(3, config=NO_DELAY).start() as cluster:
        cluster.create(replicas=0)
        load_keys(cluster.addresses, options.keys, value="x" * 100)
        print(json.dumps({"machine": machine(), **vars(options), **measure(cluster, options.rounds)}, indent=2))


if __name__ == "__main__":
    main()
