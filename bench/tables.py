#!/usr/bin/python3
"""Prints the tables of docs/benchmarks.md and bench/profiles.md that are generated from bench/results. There, NAME.json is the
JSON output of bench/NAME.py.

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
    ("crash", 0): "it crashes and writes a report",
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
    digits = 0 if number >= 10 else 1 if number >= 1 else 2 if number >= 0.1 else 3
    return f"{number:.{digits}f}"


def table(*rows):
    head, *body = [f"| {' | '.join(map(str, row))} |" for row in rows]
    return "\n".join([head, "|---" * len(rows[0]) + "|", *body])


def failover():
    runs = {(run["cause"], run["heap_mb"], run["mode"][:6] == "native"): run["writers"] for run in results("failover")["runs"]}

    def outage(writer):
        return f"{short(writer['median_s'])} ({short(writer['max_s'])})" if writer["max_s"] else "no failover"

    rows = [
        [text, *(outage(runs[*cause, native][patience]) for patience in (0, 1) for native in (False, True))]
        for cause, text in CAUSES.items()
    ]
    head = ["how a primary is lost", "valkey-swim", "native", "valkey-swim, 5 s client timeout", "native, 5 s client timeout"]
    return table(head, *rows)


def commands():
    rows = {}
    for row in results("hot_path")["rows"]:
        native, module = (row[which]["ns"] / 1000 for which in ("native", "module"))
        rows.setdefault(row["command"], []).append(f"{native:.1f} / {module:.1f} ({row['module']['ratio']:.2f})")
    head = ["request", "8.0", "8.0, pipelined", "9.1", "9.1, pipelined"]
    return table(head, *([REQUESTS[command], *cells] for command, cells in rows.items()))


def transactions() -> str:
    rows: dict[str, list[str]] = {}
    for timed, counted in zip(results("transactions")["rows"], results("transaction_instructions")["rows"], strict=True):
        rows.setdefault(timed["command"], []).append(f"{timed['module']['ratio']:.2f} ({counted['module']['ratio']:.2f})")
    head = ["transaction", "8.0", "8.0, pipelined", "9.1", "9.1, pipelined"]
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
    rows = [
        [WAYS[run["way"]], *(spaced(run[key]) for key in ("acknowledged", "lost", "confirmed", "lost_confirmed"))]
        for run in results("durability")["runs"]
    ]
    return table(["mode", "acknowledged writes", "lost", "confirmed by WAIT 1", "lost"], *rows)


def servers():
    """Cells tell all sizes, smallest first."""
    runs = results("native")["runs"]
    of_module = [run["settings"][0] for run in runs if run["mode"] != "native"]
    ways = [[run["settings"][which] for run in runs if run["mode"] == "native"] for which in (0, 1)] + [of_module]

    def row(text, value):
        return [text, *(" / ".join(value(setting) for setting in way) for way in ways)]

    def after(what):
        def times(setting):
            found = [one[what] for one in setting["failovers"]]
            return f"{short(min(found))}–{short(max(found))}"

        return times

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
    largest = {row["operation"]: row for row in results("sizes")["rows"]}  # the last of each
    del largest["reshard"]  # it has a table of its own
    rows = [
        [f"{spaced(row['size'])} {row['of']}"]
        + [f"{write(row['native'][key])} / {write(row['module'][key])}"
           for key, write in (("seconds", short), ("others_ms", "{:.0f}".format), ("mb", "{:.0f}".format))]
        for row in largest.values()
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
        return spaced(row["median_ms"]) + (f", {spaced(row['lost'])} lost" if row["lost"] else "")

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


PAGES = {
    ROOT / "docs/benchmarks.md": (failover, kills, sentinel, commands, transactions, servers, confirmed, durability, sizes),
    ROOT / "bench/profiles.md": (alone, pipelined, idle, reshard),
}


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
