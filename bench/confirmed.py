#!/usr/bin/python3
"""What it costs to be answered only when no failover can lose a write: SETs a second, one request in flight for each client.

usage: bench/confirmed.py [--server 9.1] [--clients 50,200] [--away-ms 0,0.5,2] [--seconds 3] [--rounds 5] [--json FILE]
  --away-ms  the replica's round trip beyond that of this machine; more than 0 needs root, ip and nft

One after another in every round, each on a primary with a replica that serve nobody else:
  plain        native cluster mode: a reply says that the primary has it
  WAIT         the same, and each client sends WAIT 1 0 when its SET is answered
  SET+WAIT     the same, both in one packet
  module       this module with its default settings
  confirmed    this module with swim.min-sync-replicas 1
The table shows medians, and the ratios of those. Needs what `cmake --build build/release` makes.
"""
import argparse
import json
import pathlib
import statistics
import subprocess
import sys

from failover import machine
from number_list import numbers

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/cluster"))

from clusters import Cluster  # noqa: E402
from expect import MODULE, equal, wait_until  # noqa: E402
from network import Network  # noqa: E402

SET = ["SET", "key:*", "v" * 16]
WAIT = ["WAIT", "1", "0"]
WAYS = {"plain": SET, "WAIT": [*SET, ";", *WAIT], "SET+WAIT": [*SET, ",", *WAIT], "module": SET, "confirmed": SET}
NATIVE = ("plain", "WAIT", "SET+WAIT")


def pair(version, native, away_ms):
    """A primary with all slots, its replica, and for the module the server whose vote it needs."""
    count, config = 2 if native else 3, {"save": ""}
    if away_ms:
        delays = [0, f"{away_ms / 2}-{away_ms / 2}", 0]
        network = Network(count, jitter_ms=delays, trace=False, version=version, config=config)
    else:
        network = Cluster(count, version=version, config=config)
    for server in network:
        server.native = native
    network.start()
    primary, replica = network[0], network[1]
    network.create_small([primary], [(replica, primary)])
    wait_until(lambda: primary.replication().get("slave0", "").find("state=online") >= 0, "the replica is online")
    return network


def rate(primary, clients, seconds, words):
    command = [MODULE.parent / "bench_clients", primary.host, primary.port, clients, seconds, *words]
    return float(subprocess.run(list(map(str, command)), check=True, capture_output=True, text=True).stdout)


def measure(options, away_ms):
    """{way: {clients: rates}}"""
    networks = {native: pair(options.server, native, away_ms) for native in (True, False)}
    rates = {way: {clients: [] for clients in options.clients} for way in WAYS}
    for number in range(options.rounds):
        for way in WAYS:
            primary = networks[way in NATIVE][0]
            if way not in NATIVE:
                equal(primary.call("CONFIG", "SET", "swim.min-sync-replicas", int(way == "confirmed")), "OK", "CONFIG SET")
            for clients in options.clients:
                rates[way][clients].append(rate(primary, clients, options.seconds, WAYS[way]))
                print(f"{away_ms} ms, round {number + 1}, {way}, {clients}: {rates[way][clients][-1]:.0f}", file=sys.stderr)
    for network in networks.values():
        network.end()
    return rates


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", default="9.1")
    parser.add_argument("--clients", type=numbers, default="50,200")
    parser.add_argument("--away-ms", type=lambda text: [float(ms) for ms in text.split(",")], default="0,0.5,2")
    parser.add_argument("--seconds", type=float, default=3)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--json", type=pathlib.Path)
    options = parser.parse_args()
    found = []
    print(f"| replica away | clients | {' | '.join(WAYS)} | confirmed / module | confirmed / WAIT |\n|{'---|' * (len(WAYS) + 4)}")
    for away_ms in options.away_ms:
        rates = measure(options, away_ms)
        for clients in options.clients:
            per_s = {way: statistics.median(rates[way][clients]) for way in WAYS}
            ratios = [per_s["confirmed"] / per_s[other] for other in ("module", "WAIT")]
            shown = [f"{per_s[way]:,.0f}" for way in WAYS] + [f"{ratio:.2f}" for ratio in ratios]
            print(f"| {away_ms:g} ms | {clients} | {' | '.join(shown)} |", flush=True)
            found.append({"away_ms": away_ms, "clients": clients, "writes_per_s": {way: rates[way][clients] for way in WAYS}})
    if options.json:
        options.json.write_text(json.dumps({"server": options.server, "machine": machine(), "runs": found}, indent=1) + "\n")


if __name__ == "__main__":
    main()
