#!/usr/bin/python3
"""Prints the tables of README.md, docs/benchmarks.md and bench/profiles.md. They are generated from the results that
bench/record.py has stored in bench/results.

usage: bench/tables.py [--write]
  --write   updates the pages instead, replacing each table that has the same header row
"""
import json
import pathlib
import statistics
import sys
from typing import Callable

ROOT = pathlib.Path(__file__).resolve().parents[1]
CAUSES = {  # and the heap in MB, in the order of the page
    ("kill", 0): "its process is killed",
    ("power", 0): "its machine fails",
    ("isolate", 0): "its network is cut off",
    ("stop", 0): "its process freezes",
    ("term", 0): "it is shut down",
    ("crash", 0): "it crashes and logs a crash report",
    ("oom", 0): "it runs out of memory",
    ("kill", 2048): "it is killed with 2 GiB of data",
    ("save", 0): "it is killed while saving",
    ("half", 0): "two of four primaries are killed at once",
}
REQUESTS = {
    "GET": "GET", "SET": "SET", "MSET": "MSET of 10 keys", "MULTI": "MULTI, SET, GET, EXEC", "BLPOP": "RPUSH, then BLPOP",
    "PUBLISH": "PUBLISH, no subscribers", "EVAL": "EVAL that reads a key", "WATCH": "the same after WATCH",
    "SCRIPT": "MULTI, EVAL, EXEC",
}  # fmt: skip
OWNERS = {"kernel": "the kernel", "libraries": "libraries", "server": "the server's code", "module": "the module's code"}
WAYS = {"plain": "native", "module": "valkey-swim", "confirmed": "valkey-swim, confirmed writes"}


def results(name):
    return json.loads((ROOT / "bench/results" / f"{name}.json").read_text())


def spaced(number):
    return f"{number:,}".replace(",", " ")


def short(number):
    """With two digits that count, and all before the point."""
    rounded = float(f"{number:.2g}")
    digits = 0 if rounded >= 10 else 1 if rounded >= 1 else 2 if rounded >= 0.1 else 3
    return f"{number:.{digits}f}"


def table(*rows):
    head, *body = [f"| {' | '.join(map(str, row))} |" for row in rows]
    return "\n".join([head, "|---" * len(rows[0]) + "|", *body])


def span(values: list[float]) -> str:
    return " to ".join(dict.fromkeys((short(min(values)), short(max(values)))))


def typical(values: list[float]) -> str:
    return f"{short(statistics.median(values))} ({short(max(values))})"


def outage(writer: dict) -> str:
    return typical(writer["outage_s"]) if writer["max_s"] else "no failover"


def failovers(*names: str) -> dict[tuple[str, int, bool], list[dict]]:
    """Returns the writers of each run, by its cause, its heap and whether it is native."""
    runs = [run for name in names for run in results(name)["runs"]]
    return {(run["cause"], run["heap_mb"], run["mode"].startswith("native")): run["writers"] for run in runs}


def failover():
    runs = failovers("failover", "failover_large", "failover_causes")
    rows = [
        [text, *(outage(runs[*cause, native][patience]) for patience in (0, 1) for native in (False, True))]
        for cause, text in CAUSES.items()
    ]
    head = ["how a primary is lost", "valkey-swim", "native", "valkey-swim, 5 s client timeout", "native, 5 s client timeout"]
    return table(head, *rows)


def sidecar() -> str:
    runs = failovers("failover_sidecar", "failover_sidecar_large")
    rows = [
        [text, *(outage(runs[cause, heap_mb, False][-1]) for cause in ("container", "sidecar"))]
        for text, heap_mb in (("little data", 0), ("4 GiB of data", 4096))
    ]
    return table(["the primary has", "without a sidecar", "with a sidecar"], *rows)


def leases() -> str:
    def row(text: str, condition: str, value: Callable[[dict], object]) -> list[object]:
        return [text, *(value(run) for run in results("lease_ttl")["runs"] if run["condition"] == condition)]

    return table(
        row("`swim.lease-ttl-ms`", "idle", lambda run: run["lease_ms"]),
        row("outage when a primary is cut off, s", "isolated", outage),
        row("messages per second, per server", "idle", lambda run: round(run["packets_per_node_s"])),
        row("total CPU seconds per minute, per server", "idle", lambda run: short(run["cpu_s_per_node_minute"])),
        row("lapses on an idle machine", "idle", lambda run: run["lapses"]),
        row("lapses with 25 CPU-bound processes per core", "busy", lambda run: run["lapses"]),
        row("lapses while primaries continuously save 1 GiB", "save", lambda run: run["lapses"]),
    )


def commands():
    rows = {}
    for row in results("hot_path")["rows"] + results("hot_path_set")["rows"]:
        native, module = (row[which]["ns"] / 1000 for which in ("native", "module"))
        rows.setdefault(row["command"], []).append(f"{native:.1f} / {module:.1f} ({row['module']['ratio']:.2f})")
    head = ["request", "8.0", "8.0, pipelined", "9.1", "9.1, pipelined", "9.1, a set", "9.1, a set, pipelined"]
    return table(head, *([REQUESTS[command], *cells] for command, cells in rows.items()))


def profile(pipeline: int) -> str:
    def cell(row: dict) -> str:
        native, own = sum(row["native"].values()), row["module"]["module"]
        return f"{(sum(row['module'].values()) - own) / native:.2f} + {own / native:.2f}"

    rows: dict[str, list[str]] = {}
    for row in results("hot_profile")["rows"] + results("hot_profile_set")["rows"]:
        if row["pipeline"] == pipeline:
            rows.setdefault(row["command"], []).append(cell(row))
    head = ["single request" if pipeline == 1 else "pipelined request", "8.0", "9.1", "8.0, a set", "9.1, a set"]
    return table(head, *([REQUESTS[command], *cells] for command, cells in rows.items()))


def alone() -> str:
    return profile(1)


def pipelined() -> str:
    return profile(16)


def idle() -> str:
    runs = results("idle")["runs"]

    def row(text: str, value: Callable[[dict], str]) -> list[str]:
        return [text, *(" / ".join(value(run[mode]) for run in runs) for mode in ("native", "module"))]

    def code(owner: str) -> list[str]:
        more = [[run[mode]["code"][owner] - run["standalone"]["code"][owner] for run in runs] for mode in ("native", "module")]
        return [f"of which in {OWNERS[owner]}", *(" / ".join(f"{one:.3f}" for one in of_mode) for of_mode in more)]

    return table(
        [" / ".join(str(run["nodes"]) for run in runs) + " servers", "native", "valkey-swim"],
        row("CPU seconds per minute", lambda one: f"{one['cpu_s_per_minute']:.3f}"),
        *map(code, OWNERS),
        row("wake-ups per second, all threads", lambda one: f"{sum(one['wakes_per_s'].values()):.0f}"),
    )


def confirmed():
    ways = ("plain", "module", "WAIT", "SET+WAIT", "confirmed")
    rows = [
        [f"{run['away_ms']:g} ms", run["clients"], *(f"{statistics.median(run['writes_per_s'][way]) / 1000:.1f}" for way in ways)]
        for run in results("confirmed")["runs"]
    ]
    head = ["added latency", "clients", "native", "valkey-swim", "native, WAIT", "native, SET+WAIT", "valkey-swim, confirmed"]
    return table(head, *rows)


def durability():
    keys = ("acknowledged", "lost", "confirmed", "lost_confirmed", "without_failover")
    rows = [[WAYS[run["way"]], *(spaced(run[key]) for key in keys)] for run in results("durability")["runs"]]
    head = ["mode", "acknowledged writes", "of those, lost", "confirmed by WAIT 1", "of those, lost",
            "faults with no failover within 60 s"]
    return table(head, *rows)


def servers():
    """Cells tell all sizes, smallest first."""
    runs = results("native")["runs"]
    of_module = [run["settings"][0] for run in runs if run["mode"] != "native"]
    ways = [[run["settings"][which] for run in runs if run["mode"] == "native"] for which in (0, 1)] + [of_module]

    def row(text, value):
        return [text, *(" / ".join(value(setting) for setting in way) for way in ways)]

    def after(what):
        return lambda setting: span([one[what] for one in setting["failovers"]])

    sizes = " / ".join(str(run["nodes"]) for run in runs if run["mode"] == "native")
    return table(
        [f"{sizes} servers", "native, 15 s", "native, 2 s", "valkey-swim"],
        row("CPU seconds per minute", lambda one: f"{one['cpu_above_standalone']:.2f}"),
        row("cluster traffic, KB/s", lambda one: short(one["bus_bytes_per_node_s"] / 1000)),
        row("cluster packets/s", lambda one: f"{one['bus_packets_per_node_s']:.0f}"),
        row("cluster connections", lambda one: f"{one['bus_sockets_per_node']:.0f}"),
        row("memory, MB", lambda one: f"{one['private_kb'] / 1000:.1f}"),
        row("time to replace a killed primary, s", after("promoted_s")),
        row("time until all servers know the successor, s", after("last_knows_s")),
    )


def sizes():
    rows = [
        [f"{spaced(row['size'])} {row['of']}"]
        + [f"{write(row['native'][key])} / {write(row['module'][key])}"
           for key, write in (("seconds", short), ("others_ms", "{:.0f}".format), ("mb", "{:.0f}".format))]
        for row in results("sizes")["rows"]
    ]  # fmt: skip
    return table(["operation", "duration, s", "longest latency of other clients, ms", "extra memory, MB"], *rows)


def reshard() -> str:
    kinds = results("reshard_profile")["kinds"].values()
    return table(
        ["one slot of ten keys", "native", "valkey-swim"],
        ["duration, ms", *(f"{one['us'] / 1000:.2f}" for one in kinds)],
        *([f"CPU ms in {OWNERS[code]}", *(f"{one['code_us'][code] / 1000:.2f}" for one in kinds)] for code in OWNERS),
        ["wake-ups of all threads", *(f"{sum(one['sleeps'].values()):.0f}" for one in kinds)],
    )


def sentinel() -> str:
    cells = {(row["library"], row["side"], row["cause"]): row for row in results("sentinel")["rows"]}
    columns = ("set", "kill"), ("stock", "kill"), ("set", "planned"), ("stock", "planned"), ("stock", "coordinated")

    def cell(row: dict) -> str:
        return spaced(row["median_ms"]) + (f" ms; {spaced(row['lost'])} writes lost" if row["lost"] else "")

    libraries = dict.fromkeys(library for library, _, _ in cells)
    head = ["library", "set, killed", "Sentinel, killed", "set, planned", "Sentinel, planned", "Sentinel, COORDINATED"]
    return table(head, *([library, *(cell(cells[library, side, cause]) for side, cause in columns)] for library in libraries))


def kills() -> str:
    def cell(run: dict) -> str:
        waits = f": {short(run['median_s'])} ({short(run['max_s'])})" if run["went_on"] else ""
        return f"{run['went_on']} of {run['rounds']}{waits}"

    runs = zip(results("kills")["runs"], results("kills_native")["runs"])
    rows = [[ours["lost"], cell(ours), cell(native)] for ours, native in runs]
    return table(["what fails at the same time", "valkey-swim", "native"], *rows)


def switch() -> str:
    runs = results("switch")["runs"]
    steps = {
        "nothing, before": "baseline, measured for 5 s", "replica": "restarting the replicas",
        "SWIM.FOLLOW TAKEOVER": "`SWIM.FOLLOW TAKEOVER`", "old primary": "restarting the old primaries",
    }  # fmt: skip

    def longest(run: dict, prefix: str) -> str:
        return short(max(step["longest_wait_ms"] for step in run["steps"] if step["step"].startswith(prefix)))

    rows = ([text, *(longest(run, prefix) for run in runs)] for prefix, text in steps.items())
    return table(["step", *(f"Valkey {run['server']}" for run in runs)], *rows)


def standby() -> str:
    lags = results("standby")["lag_ms"]
    texts = {
        "standby": "actual lag of the standby", "plain_replica": "actual lag of the plain replica",
        "reported": "lag that the standby reports",
    }  # fmt: skip
    rows = ([text, short(lags[key]["median"]), short(lags[key]["longest"])] for key, text in texts.items())
    return table(["lag in milliseconds", "median", "maximum"], *rows)


def regions() -> str:
    parts = results("regions")
    writes, kills, reads = parts["writes"], parts["kills"], parts["partitions"]

    def seconds(times: dict) -> str:
        return f"{short(times['median_ms'] / 1000)} ({short(times['longest_ms'] / 1000)}) s"

    def failover_row(text: str, cause: str) -> list[str]:
        sides = parts["failover"][cause]
        return [text, seconds(sides["regions"]), f"{seconds(sides['without_remote_replicas'])} without remote replicas"]

    def pause(part: str, side: str = "regions") -> str:
        return seconds(parts[part][side]["client_in_old_home"])

    return table(
        ["measurement", "with regions", "for comparison"],
        ["median latency of a confirmed write", f"{short(writes['regions']['median_ms'])} ms",
         f"{short(writes['without_remote_replicas']['median_ms'])} ms without remote replicas"],
        failover_row("outage when the primary is killed", "process_dies"),
        failover_row("outage when its machine fails", "machine_dies"),
        ["pause of asynchronous writes in a switchover", pause("switchover"),
         f"{pause('switchover', 'native')} in a native failover"],
        ["pause of confirmed writes in a switchover", pause("confirmed"), ""],
        ["time from `PROMOTE` to the first confirmed write", seconds(parts["promote"]["promote"]),
         f"{short(parts['promote']['takeover']['median_ms'] / 1000)} s for `CLUSTER FAILOVER TAKEOVER`"],
        ["failovers that left the home region", "{left_home} of {kills}".format(**kills["regions"]),
         "{left_home} of {kills} without `swim.region`".format(**kills["without_regions"])],
        [f"greatest staleness of a read from a remote replica, across {reads['partitions']} partitions",
         f"{short(reads['bounded']['oldest_ms'] / 1000)} s with `swim.replica-max-age-ms {reads['bound_ms']}`",
         f"{short(reads['unbounded']['oldest_ms'] / 1000)} s without that setting"],
    )  # fmt: skip


def regions_profile() -> str:
    measured = results("regions_profile")

    def row(text: str, part: str, key: str, suffix: str = "") -> list[str]:
        values = measured[part]
        return [text, *(f"{values[kind][key]} / {values[f'{kind}_remote{suffix}'][key]}" for kind in ("native", "module"))]

    return table(
        ["µs per write, without / with remote replicas", "native, with `WAIT 1`", "valkey-swim"],
        row("median latency", "us", "latency"),
        row("the same, while the relay is suspended", "us", "latency", "_relay_suspended"),
        row("CPU time of the relay", "us", "relay"),
        row("CPU time of the primary", "us", "primary"),
        *(row(f"of which in {text}", "primary_code_us", owner) for owner, text in OWNERS.items()),
    )


def rolling() -> str:
    def row(run: dict) -> list[str]:
        kind = "a set of three" if run["kind"] == "set" else "two shards of two"
        disks = "with append-only files" if run["disks"] else "without disks"
        return [f"{kind}, {disks}", spaced(run["confirmed"]), spaced(run["lost"]), f"{short(run['longest_pause_s'])} s"]

    return table(["deployment", "confirmed writes", "lost", "longest pause"], *map(row, results("rolling")["runs"]))


def platforms() -> str:
    columns = {
        "systemd": "systemd", "systemd-sidecar": "systemd, with a sidecar", "compose": "Compose",
        "kubernetes-cluster": "Kubernetes, cluster", "kubernetes-set": "Kubernetes, one data set",
    }  # fmt: skip
    events = {
        "the primary's process is killed": ["process killed"],
        "its whole container or unit is killed": ["unit killed", "container killed"],
        "its pod is evicted": ["pod evicted"],
        "rolling upgrade or restart": ["rolling restart", "rolling upgrade"],
        "scaling a cluster from 3 to 5 shards, or a set from 3 to 5 servers, and back": ["from 3 to 5 to 3"],
        "all replicas crash three times, with asynchronous writes": ["all replicas in a crash loop, unconfirmed writes"],
    }

    def cell(platform: str, names: list[str]) -> str:
        measured = results("platforms")[platform]
        pauses = [pause for name in names if name in measured for pause in measured[name]["all"]]
        return typical(pauses) if len(pauses) > 1 else "".join(map(short, pauses))

    rows = ([text, *(cell(platform, names) for platform in columns)] for text, names in events.items())
    return table(["fault", *columns.values()], *rows)


def backups() -> str:
    def cell(name: str) -> str:
        return "{median:g} ({longest:g})".format(**results("backup_pause")[name])

    return table(
        ["time in milliseconds", "`valkey-swim backup`", "`BGSAVE` on all primaries"],
        ["pause of writes that the tool reports", cell("pause that the tool reports"), ""],
        ["longest latency of the client, which includes the forks", cell("longest wait during a backup"),
         cell("longest wait during BGSAVE")],
    )  # fmt: skip


def shared_configuration() -> str:
    measured = results("shared_configuration")
    traffic = measured["idle bytes per server and second"], measured["idle bytes with managed users"]
    return table(
        ["measurement", "nothing else is managed", "1 000 managed users"],
        ["`SWIM.ALL`, until every server has saved and applied the change",
         *(f"{short(measured[name])} s" for name in ("seconds for SWIM.ALL", "seconds for SWIM.ALL with managed users"))],
        ["sending an ordinary command to each server in turn, without storing the change",
         f"{short(measured['seconds for one server after the other'])} s", ""],
        ["idle traffic of one server", *(f"{short(size / 1000)} KB/s" for size in traffic)],
    )  # fmt: skip


def faults() -> str:
    runs = results("fault_effects")

    def seconds(run: str, measure: str) -> str:
        return f"{span(runs[run][measure])} s"

    return table(
        ["event", "effect on a client that writes"],
        ["A primary is cut off together with the client.",
         f"The primary accepts writes for another {seconds('isolated', 'served_s')}, and these are lost. "
         f"A native primary does so for {seconds('native isolated', 'served_s')}."],
        ["A primary can send to the other servers, but receives nothing from them.",
         f"A successor accepts writes after {seconds('hears nobody', 'outage_s')}."],
        ["A primary's disk is full.", f"Writes stop for {seconds('full disk', 'silence, primary')}."],
        ["A replica's disk is full.", f"Writes stop for {seconds('full disk', 'silence, replica')}."],
        ["A primary is killed while each disk sync of the voters takes 0.3 s.",
         f"Writes stop for {seconds('slow disk', 'outage_s')}."],
        ["A shard loses its quorum.",
         f"Writes stop after {seconds('no quorum', 'served_s')}, "
         f"and resume {seconds('no quorum', 'healed_s')} after a voter returns."],
    )  # fmt: skip


def large_clusters() -> str:
    runs = [results("large_cluster"), results("large_cluster_1000")]

    def row(text: str, key: str) -> list[str]:
        return [text, *("over the limit" if run[key] is None else short(run[key]) for run in runs)]

    return table(
        ["nodes on real sockets", *(spaced(run["nodes"]) for run in runs)],
        row("time to form the cluster, s", "form_s"),
        row("time until all nodes know the slot assignment, s", "slots_last_s"),
        row("time until all nodes know of a failure, s", "death_last_s"),
        ["times that a running node was declared dead", *(spaced(run["false_deaths"]) for run in runs)],
    )


def shard_log() -> str:
    sides = results("commit"), results("commit")["etcd"]
    return table(
        ["measurement", "shard log", "etcd 3.4"],
        ["median latency with one writer", *(f"{short(side['one']['answered']['median_us'] / 1000)} ms" for side in sides)],
        ["writes per second with 64 writers", *(spaced(side["many"]["per_s"]) for side in sides)],
    )


def headlines() -> str:
    """Each pair of results is native first, and valkey-swim second."""
    idle = [run["settings"][0] for run in results("native")["runs"] if run["nodes"] == 100]
    outages = [failovers("failover")["kill", 0, native][0]["outage_s"] for native in (True, False)]
    windows = [results("fault_effects")[name]["served_s"] for name in ("native isolated", "isolated")]
    get = {(row["server"], row["command"], row["pipeline"]): row for row in results("hot_path")["rows"]}["9.1", "GET", 1]
    move = next(row for row in results("sizes")["rows"] if "a sixth of all slots" in row["of"])
    return table(
        ["measurement", "native", "valkey-swim"],
        ["outage when a primary is killed, with six servers and a native node timeout of 2 s",
         *(f"{short(statistics.median(side))} s" for side in outages)],
        ["time until a killed primary is replaced, with 100 servers and default settings",
         *(f"{span([one['promoted_s'] for one in side['failovers']])} s" for side in idle)],
        ["time for which a cut-off primary accepts writes that are then lost, with a native node timeout of 2 s",
         *(f"{span(side)} s" for side in windows)],
        ["cluster traffic of one server, with 100 servers",
         *(f"{short(side['bus_bytes_per_node_s'] / 1000)} KB/s" for side in idle)],
        ["processor time for a GET on Valkey 9.1, relative to native", 1, f"{get['module']['ratio']:.2f}"],
        ["longest latency of other clients while 1 000 000 keys move (a sixth of all slots)",
         *(f"{move[side]['others_ms']:.0f} ms" for side in ("native", "module"))],
    )  # fmt: skip


PAGES = {
    ROOT / "README.md": (headlines,),
    ROOT / "docs/benchmarks.md": (
        failover, sidecar, kills, leases, sentinel, commands, confirmed, durability, switch, standby, regions, rolling, platforms,
        backups, shared_configuration, servers, sizes, faults, large_clusters, shard_log,
    ),
    ROOT / "bench/profiles.md": (alone, pipelined, idle, reshard, regions_profile),
}  # fmt: skip


def replace_table(page: pathlib.Path, made: str) -> None:
    before, found, rest = page.read_text().partition(made.partition("\n")[0] + "\n")
    if not found:
        sys.exit(f"{page.name} has no table with this header row:\n{made}")
    page.write_text(before + made + "\n\n" + rest.partition("\n\n")[2])


def main():
    if sys.argv[1:] not in ([], ["--write"]):
        sys.exit(__doc__)
    for page, generators in PAGES.items():
        for generate in generators:
            if sys.argv[1:]:
                replace_table(page, generate())
            else:
                print(generate(), end="\n\n")


if __name__ == "__main__":
    main()
