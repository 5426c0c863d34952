#!/usr/bin/python3
"""Measures how long SWIM.ALL takes on many real servers, and what managed users cost while nothing changes. Prints JSON.

A change is timed until its OK, when every server has applied it. Beside it, the same change is sent to one server after
the other, as an operator would do without SWIM.ALL. Idle traffic is that of the cluster bus, counted as in bench/native.py, first
without managed users and then with them. It needs root and nft.
"""
# mypy: disable-error-code=import
import argparse
import json
import statistics
import time
from typing import Any, Callable

import native
from failover import machine

SETTLING_S = 15


def median_seconds(change: Callable[[int], object], rounds: int) -> float:
    times = []
    for number in range(rounds):
        began = time.monotonic()
        change(number)
        times.append(time.monotonic() - began)
        time.sleep(2)
    native.progress(f"seconds: {[round(one, 3) for one in times]}")
    return round(statistics.median(times), 3)


def idle_bytes_per_second(servers: int, seconds: float) -> int:
    time.sleep(SETTLING_S)
    before = native.sent()["bus"][1]
    time.sleep(seconds)
    return int((native.sent()["bus"][1] - before) / seconds / servers)


def measure(servers: list[Any], options: argparse.Namespace) -> dict[str, float]:
    first = servers[0]
    results: dict[str, float] = {"idle bytes per server and second": idle_bytes_per_second(len(servers), options.idle)}
    results["seconds for one server after the other"] = median_seconds(
        lambda number: [server.call("CONFIG", "SET", "timeout", 1000 + number) for server in servers], options.rounds)
    results["seconds for SWIM.ALL"] = median_seconds(
        lambda number: first.call("SWIM.ALL", "CONFIG", "SET", "timeout", 2000 + number), options.rounds)
    for number in range(options.users):
        first.call("ACL", "SETUSER", f"user{number}", "on", f">password{number}", f"~user{number}:*", "+@read")
        # All servers share this machine's cores, and would lose their leases if they checked all users at the same moment.
        if number % 100 == 99 or number == options.users - 1:
            first.connect(timeout_s=60).call("SWIM.ALL", "ADOPT", "USERS")
            time.sleep(1)
    results["idle bytes with managed users"] = idle_bytes_per_second(len(servers), options.idle)
    results["seconds for SWIM.ALL with managed users"] = median_seconds(
        lambda number: first.call("SWIM.ALL", "ACL", "SETUSER", "user0", f">another{number}"), options.rounds)
    return results


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--servers", type=int, default=100)
    parser.add_argument("--users", type=int, default=1000)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--idle", type=float, default=20, help="seconds of each idle measurement")
    parser.add_argument("--server", default="9.1")
    options = parser.parse_args()
    native.enter_namespace()
    from processes import new_folder

    cluster = native.Measured(new_folder(), options.servers, False, options.server, 0)
    for server in cluster.servers:
        server.config["swim.secret"] = "5" * 64
    try:
        cluster.start()
        cluster.form()
        print(json.dumps({"machine": machine(), "options": vars(options)} | measure(cluster.servers, options), indent=1))
    finally:
        cluster.end()


if __name__ == "__main__":
    main()
