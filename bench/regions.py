#!/usr/bin/python3
"""Measures two regions that are 80 ms apart, with three servers at home and confirmed writes. It needs root.

These parts need a quiet machine:
  writes       the latency of a confirmed write, beside a cluster without remote replicas
  failover     the pause when a primary's process or machine dies, beside a cluster without remote replicas
  switchover   the pause, losses and full syncs, beside CLUSTER FAILOVER in native cluster mode; writes are not confirmed
  confirmed    the same with confirmed writes
  promote      the time until the other region serves and the reported loss, beside CLUSTER FAILOVER TAKEOVER
  get          the instructions for a GET at a replica, with and without a bound; it needs valgrind
These parts only count, and can run beside other work:
  kills        the failovers that leave home, beside the same servers without swim.region
  partitions   the failed writes at home and the oldest answer of a remote replica, beside a replica without a bound

Each part replaces its own entry in the result file as soon as it ends. The exit status is 3 if a target was missed.
"""
import argparse
import concurrent.futures
import contextlib
import json
import os
import pathlib
import statistics
import sys
import time
from typing import Any, Iterator

import instructions
from failover import machine, percentile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/cluster"))

from harness import ROOT, VERSION, Cluster, Server, Skipped, check, check_server_logs, print_logs, say, wait_until  # noqa: E402
from numbered_writes import AgeReader, NumberedWriter, reading_client  # noqa: E402
from resp import SLOTS, encode  # noqa: E402
from two_regions import CONFIG, CONFIRMED, LIMIT_S, Region, TwoRegions, ask_patiently, info, loss_time  # noqa: E402

Result = dict[str, Any]
BOUND, BOUND_MS = "swim.replica-max-age-ms", 300
SIDES = "regions", "without_remote_replicas"
CLIENTS = "client_without_delay", "client_in_old_home", "client_in_new_home"


def summary(seconds: list[float]) -> Result:
    values = {"median_ms": statistics.median(seconds), "p99_ms": percentile(seconds, 99), "longest_ms": max(seconds)}
    return {"count": len(seconds)} | {name: round(1000 * value, 3) for name, value in values.items()}


def compared(seconds: dict[str, list[float]]) -> Result:
    ours, peer = (statistics.median(seconds[side]) for side in SIDES)
    return {**{side: summary(seconds[side]) for side in SIDES}, "ratio": round(ours / peer, 3), "reached": ours <= 1.2 * peer}


def without_regions(cluster: TwoRegions, native: bool = False) -> TwoRegions:
    for server in cluster:
        del server.config["swim.region"]
        server.native = native
    return cluster


def ready_primary(cluster: TwoRegions) -> Server:
    """Waits until all replicas follow the primary, and it could be replaced."""
    def ready() -> Server | None:
        (primary,) = cluster.east.primaries() + cluster.west.primaries()
        fields = info(primary)
        confirming = 2 if "swim.region" in primary.config else len(cluster) - 1
        if fields["swim_automatic_failover"] != "yes" or int(fields["swim_in_sync_replicas"]) < confirming:
            return None
        replicas = [server for server in cluster if server is not primary]
        follow = all(s.call("ROLE")[2:4] == [primary.port, "connected"] and int(info(s)["swim_lease_ms"]) for s in replicas)
        return primary if follow else None

    return wait_until(ready, "the shard is complete", LIMIT_S)


@contextlib.contextmanager
def both_sides() -> Iterator[dict[str, TwoRegions]]:
    with TwoRegions(3, 2, CONFIRMED).assemble() as ours, without_regions(TwoRegions(3, 0, CONFIRMED)).assemble() as peer:
        ours.wait_homes(ours.east)
        yield dict(zip(SIDES, (ours, peer)))


def measure_writes(options: argparse.Namespace) -> Result:
    """The sides take turns, so that a change in the machine's speed affects both."""
    turn = 200
    seconds: dict[str, list[float]] = {side: [] for side in SIDES}
    with both_sides() as clusters:
        for done in range(0, options.writes, turn):
            for side, cluster in clusters.items():
                primary = ready_primary(cluster)
                with cluster.east.entered(), contextlib.closing(primary.connect()) as client:
                    for number in range(done, min(done + turn, options.writes)):
                        began = time.perf_counter()
                        client.call("SET", "key", number)
                        seconds[side].append(time.perf_counter() - began)
                cluster.wait_replicated()
    return compared(seconds)


def kill_primary(cluster: TwoRegions, with_machine: bool) -> Result:
    victim = ready_primary(cluster)
    home = cluster.east if victim in cluster.east else cluster.west
    with NumberedWriter(home, f"key:{time.monotonic_ns()}", home, interval_s=0.001) as writer:
        writer.wait_for_writes()
        count = writer.count
        if with_machine:
            victim.kill_keeper()
        victim.kill()
        writer.wait_for_writes()
    victim.start()
    successor = ready_primary(cluster)
    has_lost = writer.first_missing(successor) is not None
    return {"pause_s": writer.longest_pause_s(count), "left_home": successor not in home, "lost_writes": has_lost}


def measure_failover(options: argparse.Namespace) -> Result:
    result: Result = {}
    with both_sides() as clusters:
        for cause, rounds in (("process_dies", options.failovers), ("machine_dies", options.machine_failovers)):
            seconds: dict[str, list[float]] = {side: [] for side in SIDES}
            for side in SIDES * rounds:
                seconds[side].append(kill_primary(clusters[side], cause == "machine_dies")["pause_s"])
            result[cause] = compared(seconds)
    return result | {"reached": all(one["reached"] for one in result.values())}


def count_kills(options: argparse.Namespace) -> Result:
    """Every fourth kill takes the keeper too, as the loss of a machine does."""
    def count(cluster: TwoRegions, rounds: int) -> Result:
        with cluster.assemble():
            kills = [kill_primary(cluster, number % 4 == 1) for number in range(rounds)]
        return {"kills": rounds} | {name: sum(kill[name] for kill in kills) for name in ("left_home", "lost_writes")}

    ours = count(TwoRegions(3, 3, CONFIRMED), options.kills)
    peer = count(without_regions(TwoRegions(3, 3, CONFIRMED)), options.peer_rounds)
    return {"regions": ours, "without_regions": peer, "reached": ours["left_home"] == ours["lost_writes"] == 0}


def count_partitions(options: argparse.Namespace) -> Result:
    """In turn, a partition outlasts the bound, the lease of a remote replica, and the failure detection."""
    with TwoRegions(3, 2, CONFIRMED).assemble() as cluster:
        east, west = cluster.east, cluster.west
        west[0].call("CONFIG", "SET", BOUND, BOUND_MS)
        cluster.wait_homes(east)
        writer = NumberedWriter([ready_primary(cluster), *east], "key", east)
        with writer, AgeReader(west[0], writer, west) as bounded, AgeReader(west[1], writer, west) as unbounded:
            for number in range(options.partitions):
                bounded.wait_for_answers()
                cluster.cut()
                wait_until(lambda: int(info(west[0])["swim_replica_age_ms"]) > BOUND_MS, "the copy is too old")
                if number % 3 > 0:
                    wait_until(lambda: info(west[1])["swim_lease_ms"] == "0", "the remote lease ends")
                if number % 3 > 1:
                    cluster.wait_partition_noticed()
                writer.wait_for_writes()
                cluster.restore()
                cluster.wait_homes(east)
        has_lost = writer.first_missing(east.primary()) is not None
    reads = {
        name: {"answers": reader.answers, "refusals": reader.errors, "oldest_ms": round(reader.oldest_ms, 1)}
        for name, reader in (("bounded", bounded), ("unbounded", unbounded))
    }
    return {
        "partitions": options.partitions, "writes": writer.count, "failed_writes": writer.errors, "lost_writes": has_lost,
        "longest_write_pause_ms": round(1000 * writer.longest_pause_s(1), 1), "bound_ms": BOUND_MS, **reads,
        "reached": not writer.errors and not has_lost and bounded.oldest_ms < BOUND_MS,
    }  # fmt: skip


def switch_over(cluster: TwoRegions, home: Region) -> int:
    """Returns how often the command was refused. That changes nothing, and is quicker than asking for the status first."""
    command = ("CLUSTER", "FAILOVER") if home[0].native else ("SWIM.REGION", "SWITCHOVER")
    replies = []

    def is_accepted() -> bool:
        replies.append(ask_patiently(home[0], *command))
        return not str(replies[-1]).startswith("ERR nothing was changed")

    wait_until(is_accepted, "the switchover is accepted", LIMIT_S)
    check(not isinstance(replies[-1], Exception), replies[-1])
    primary = home.primary()
    for replica in (server for server in cluster if server is not primary):
        wait_until(lambda: replica.call("ROLE")[2:4] == [primary.port, "connected"], f"{replica} follows", LIMIT_S)
    return len(replies) - 1


def there_and_back(cluster: TwoRegions, rounds: int) -> Result:
    """A client without delay shows how long no server accepts writes. For the others, the pause includes their redirection."""
    east, west = cluster.east, cluster.west
    full_syncs, refusals = cluster.full_syncs(), 0
    pauses: dict[str, list[float]] = {client: [] for client in CLIENTS}
    writers = [NumberedWriter(cluster, f"key:{number}", region) for number, region in enumerate((None, east, west))]
    with writers[0] as direct, writers[1] as in_east, writers[2] as in_west:
        for writer in writers:
            writer.wait_for_writes()
        for home, clients in [(west, (direct, in_east, in_west)), (east, (direct, in_west, in_east))] * rounds:
            counts = [writer.count for writer in clients]
            refusals += switch_over(cluster, home)
            for seconds, writer, count in zip(pauses.values(), clients, counts):
                writer.wait_for_writes(1)
                seconds.append(writer.longest_pause_s(count))
    return {
        **{name: summary(seconds) for name, seconds in pauses.items()}, "refused_commands": refusals,
        "errors": direct.errors + in_east.errors + in_west.errors, "full_syncs": cluster.full_syncs() - full_syncs,
        "lost_writes": any(writer.first_missing(east.primary()) is not None for writer in writers),
    }  # fmt: skip


def is_quick_and_lossless(result: Result) -> bool:
    has_faults = result["lost_writes"] or result["full_syncs"] or set(result["errors"]) - {"MOVED"}
    return all(result[client]["longest_ms"] < 500 for client in CLIENTS) and not has_faults


def measure_switchover(options: argparse.Namespace) -> Result:
    with without_regions(TwoRegions(3, 3), native=True).assemble() as cluster:
        peer = there_and_back(cluster, (options.peer_rounds + 1) // 2)
    with TwoRegions(3, 3).assemble() as cluster:
        cluster.wait_homes(cluster.east)
        ours = there_and_back(cluster, options.switchovers)
    return {"regions": ours, "native": peer, "reached": is_quick_and_lossless(ours)}


def measure_confirmed_switchover(options: argparse.Namespace) -> Result:
    with TwoRegions(3, 3, CONFIRMED).assemble() as cluster:
        cluster.wait_homes(cluster.east)
        ours = there_and_back(cluster, options.switchovers)
    return {"regions": ours, "reached": is_quick_and_lossless(ours)}


def measure_promote(options: argparse.Namespace) -> Result:
    """The regions are lost in turn. The margin is the time from the reported moment to the first write that is missing."""
    seconds: dict[str, list[float]] = {"promote": [], "takeover": []}
    margins_ms = []
    with TwoRegions(3, 3, CONFIRMED).assemble() as cluster:
        home, other = cluster.east, cluster.west
        for number, way in enumerate(["promote"] * options.promotions + ["takeover"]):
            cluster.wait_homes(home)
            with NumberedWriter(home, f"key:{number}", home, interval_s=0.001) as writer:
                writer.wait_for_writes(200)
                cluster.cut()
                writer.wait_for_writes()
            cluster.kill(home)
            command = f"SWIM.REGION PROMOTE FROM {home.name}" if way == "promote" else "CLUSTER FAILOVER TAKEOVER"
            began = time.monotonic()
            reply = ask_patiently(other[0], *command.split())
            check(not isinstance(reply, Exception), reply)
            wait_until(lambda: other.primary().call("SET", "probe", number), "a confirmed write", LIMIT_S)
            seconds[way].append(time.monotonic() - began)
            if way == "promote":
                margins_ms.append(round(1000 * (writer.unix_time(writer.first_missing(other.primary())) - loss_time(reply)), 1))
                cluster.restore()
                home.start()
                home, other = other, home
    reached = max(seconds["promote"]) <= 5 and min(margins_ms) >= 0
    return {**{way: summary(times) for way, times in seconds.items()}, "margins_ms": margins_ms, "reached": reached}


def count_get(options: argparse.Namespace) -> Result:
    """The bound is long enough for valgrind. The load runs in another process, because it pins itself to a core."""
    keys = [f"key:{number}" for number in range(50)]
    rows: dict[int, Result] = {depth: {"pipeline": depth, "unbounded": [], "bounded": []} for depth in instructions.TURNS}
    with concurrent.futures.ProcessPoolExecutor(1) as load, Cluster(2, config=CONFIG | instructions.CONFIG) as cluster:
        primary, replica = cluster[0], cluster[1]
        replica.inside = instructions.CALLGRIND
        for server in cluster:
            server.start(limit_s=300)
        primary.call("CLUSTER", "ADDSLOTSRANGE", 0, SLOTS - 1)
        primary.call("CLUSTER", "MEET", *replica.address)
        client = reading_client(replica)
        wait_until(lambda: client.call("CLUSTER", "REPLICATE", primary.id()), "the replica joins", 300, every_s=0.5)
        cluster.wait_ok(limit_s=300)
        for key in keys:
            primary.call("SET", key, "xxx")
        for side, bound_ms in (("unbounded", 0), ("bounded", 60_000)) * options.get_rounds:
            client.call("CONFIG", "SET", BOUND, bound_ms)
            wait_until(lambda: ("swim_replica_age_ms" in info(replica)) == bool(bound_ms), "the setting applies", LIMIT_S)
            wait_until(lambda: client.call("GET", keys[-1]), "the replica answers", LIMIT_S)
            for pipeline, turns in instructions.TURNS.items():
                batches = [(encode(("GET", key)) * pipeline, b"$3\r\nxxx\r\n" * pipeline) for key in keys]
                count = load.submit(instructions.of_a_turn, replica.address, replica.pid, replica.folder, batches, turns, True)
                rows[pipeline][side].append(round(count.result() / (len(keys) * pipeline)))
    for row in rows.values():
        row["ratio"] = round(statistics.median(row["bounded"]) / statistics.median(row["unbounded"]), 3)
    return {"instructions": list(rows.values()), "reached": all(row["ratio"] <= 1.03 for row in rows.values())}


PARTS = {
    "writes": measure_writes, "failover": measure_failover, "promote": measure_promote, "switchover": measure_switchover,
    "confirmed": measure_confirmed_switchover, "kills": count_kills, "partitions": count_partitions, "get": count_get,
}  # fmt: skip
COUNTS = {
    "writes": (10_000, "confirmed writes on each side"),
    "failovers": (20, "timed deaths of a process on each side"),
    "machine-failovers": (5, "timed losses of a machine on each side"),
    "promotions": (4, "losses of a region"),
    "switchovers": (100, "times there and back"),
    "kills": (100, "kills of the primary"),
    "partitions": (100, "cuts of the link"),
    "get-rounds": (3, "counts of instructions on each side"),
    "peer-rounds": (10, "kills without regions, and native switchovers"),
}


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", default=list(PARTS), metavar="PART", help="by default, all of them")
    for name, (default, meaning) in COUNTS.items():
        parser.add_argument(f"--{name}", type=positive, default=default, metavar="N", help=f"{meaning} (default {default})")
    parser.add_argument("--json", type=pathlib.Path, default=ROOT / "bench/results/regions.json", help="the result file")
    options = parser.parse_args()
    if unknown := [part for part in options.parts if part not in PARTS]:
        parser.error(f"there is no part {unknown[0]}; the parts are {', '.join(PARTS)}")
    if "get" in options.parts:
        instructions.require_valgrind(parser)
    return options


def run_part(part: str, options: argparse.Namespace) -> bool:
    began, load = time.monotonic(), round(os.getloadavg()[0], 2)
    result = PARTS[part](options)
    check_server_logs()
    result |= {"server": VERSION, "machine": machine(), "load_before": load, "took_s": round(time.monotonic() - began)}
    say(f"{part}: {json.dumps(result)}")
    earlier = json.loads(options.json.read_text()) if options.json.exists() else {"bench": "regions"}
    options.json.write_text(json.dumps(earlier | {part: result}, indent=2) + "\n")
    return result["reached"]


def main() -> None:
    options = parse_options()
    try:
        missed = [part for part in options.parts if not run_part(part, options)]
    except Skipped as reason:
        sys.exit(str(reason))
    except (AssertionError, OSError):
        print_logs()
        raise
    if missed:
        say(f"missed targets: {', '.join(missed)}")
        sys.exit(3)


if __name__ == "__main__":
    main()
