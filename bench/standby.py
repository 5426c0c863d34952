#!/usr/bin/python3
"""Measures how far a standby cluster lags behind a distant source, and how soon it serves once the source is lost.

The source is one shard, and valkey-benchmark writes to it at a steady rate. A relay delays everything between the source and its
followers. A marker key shows how old a copy really is, at the standby and at a plain replica that uses the same relay. In the end
the relay drops all traffic, and the standby is promoted by force. The result is printed as JSON.
"""
import argparse
import asyncio
import json
import multiprocessing
import pathlib
import statistics
import subprocess
import sys
import time
from multiprocessing.synchronize import Event

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/cluster"))

from harness import HOST, Cluster, Server, wait_until  # noqa: E402
from processes import take_port  # noqa: E402
from test_follow import command_takeover, wait_ready  # noqa: E402

MARKER = "marker"
SAMPLE_INTERVAL_S = 0.007


def relay(port: int, source_port: int, delay_s: float, is_cut: Event) -> None:
    async def forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        loop = asyncio.get_running_loop()
        while data := await reader.read(1 << 16):
            if not is_cut.is_set():
                loop.call_later(delay_s, writer.write, data)
        loop.call_later(delay_s, writer.close)

    async def connect(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        source_reader, source_writer = await asyncio.open_connection(HOST, source_port)
        await asyncio.gather(forward(reader, source_writer), forward(source_reader, writer), return_exceptions=True)

    async def serve() -> None:
        await (await asyncio.start_server(connect, HOST, port)).serve_forever()

    asyncio.run(serve())


def summary(samples_ms: list[float]) -> dict[str, float]:
    return {"median": round(statistics.median(samples_ms), 1), "longest": round(max(samples_ms), 1)}


def measure_lag(source: Server, follower: Server, replica: Server, seconds: float) -> dict[str, object]:
    readers = {"standby": follower.connect(), "plain_replica": replica.connect()}
    readers["standby"].call("READONLY")
    samples: dict[str, list[float]] = {name: [] for name in (*readers, "reported")}
    commands_before, began = int(source.fields("INFO", "stats")["total_commands_processed"]), time.monotonic()
    while time.monotonic() < began + seconds:
        source.call("SET", MARKER, time.monotonic())
        for name, reader in readers.items():
            if written_at := reader.call("GET", MARKER):
                samples[name].append(1000 * (time.monotonic() - float(written_at)))
        samples["reported"].append(float(follower.cluster_info()["swim_follow_lag_ms"]))
        time.sleep(SAMPLE_INTERVAL_S)
    commands = int(source.fields("INFO", "stats")["total_commands_processed"]) - commands_before
    lags = {name: summary(all_ms) for name, all_ms in samples.items()}
    return {"commands_per_second": round(commands / seconds), "lag_ms": lags}


def measure_promotion(follower: Server) -> float:
    began = time.monotonic()
    reply = command_takeover(follower, "FORCE")
    if not reply.startswith("OK"):
        raise SystemExit(f"TAKEOVER FORCE: {reply}")
    wait_until(lambda: follower.call("SET", MARKER, 0), "the standby serves", every_s=0.002)
    return round(time.monotonic() - began, 2)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--round-trip-ms", type=float, default=80)
    parser.add_argument("--writes-per-second", type=int, default=20_000)
    parser.add_argument("--seconds", type=float, default=30)
    options = parser.parse_args()
    port, is_cut = take_port(), multiprocessing.Event()
    with Cluster(1, config={"cluster-announce-port": port}, version="9.1") as sources:
        (source,) = sources.start()
        multiprocessing.Process(target=relay, args=(port, source.port, options.round_trip_ms / 2000, is_cut), daemon=True).start()
        source.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        (follower,) = Cluster(1, config={"swim.follow": f"{HOST}:{port}"}, version="9.1").start()
        plain = {"cluster-enabled": "no", "replicaof": f"{HOST} {port}"}
        replica = Server(sources.folder, "replica", config=plain, version="9.1", native=True).start()
        wait_ready([follower])
        wait_until(lambda: replica.replication()["master_link_status"] == "up", "the plain replica has synced")
        load = f"-p {source.port} -t set -r 100000 -d 100 -l -q -c 4 -P 10 --rps {options.writes_per_second}".split()
        with subprocess.Popen([source.program("valkey-benchmark"), *load], stdout=subprocess.DEVNULL) as writers:
            source.runs_longer_than(2, "the load is steady")
            result = measure_lag(source, follower, replica, options.seconds)
            writers.kill()
        is_cut.set()
        print(json.dumps({"bench": "standby", **vars(options), **result, "promotion_s": measure_promotion(follower)}, indent=2))


if __name__ == "__main__":
    main()
