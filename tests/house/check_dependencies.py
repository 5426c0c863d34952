#!/usr/bin/python3
"""Checks that the folders of Core and of the module depend on each other in one direction only.

Includes do not show that, because a header may declare functions that are defined far above it. So this reads the symbols of the
object files, of which the build has to have one for each source file (preset "objects").

usage: check_dependencies.py BUILD_FOLDER
"""
import collections
import pathlib
import subprocess
import sys

SOURCES = pathlib.Path(__file__).resolve().parents[2] / "src"
# Each folder may use those before it, and "" stands for the files that are in no folder. Every folder has to be listed.
ORDER = {
    "core": (
        "protocol", "registers", "views", "routing", "source", "messages", "node", "services", "shared", "regions", "policy",
        "data", "failover", "slots", "migration", "placement", "formation", "cutover", "role", "assembly", "status",
        "commands", "",
    ),  # fmt: skip
    "module": ("server_api", "keyspace", "config", "loader", "replication", "shared", "filter", "clients", "commands", ""),
}
LARGEST_CYCLE = 8  # of files


def symbols(path):
    """Returns those that the object file defines for others, and those that it needs. Inline functions belong to no file."""
    listing = subprocess.run(["nm", "--demangle", path], capture_output=True, text=True, check=True).stdout
    entries = [(line[17], line[19:]) for line in listing.splitlines()]
    return {name for kind, name in entries if kind in "TDBR"}, {name for kind, name in entries if kind == "U"}


def read_uses(build, layer):
    """Returns {file: {file that it uses: one of the symbols}}."""
    objects = build / f"CMakeFiles/vswim_{layer}.dir/src" / layer
    names = sorted(str(path.relative_to(SOURCES / layer)) for path in (SOURCES / layer).rglob("*.cpp"))
    tables = {name: symbols(objects / f"{name}.o") for name in names}
    home = {symbol: name for name, (defined, _) in tables.items() for symbol in defined}
    return {name: {home[symbol]: symbol for symbol in sorted(needed) if symbol in home} for name, (_, needed) in tables.items()}


def cycles(uses):
    """Returns the largest groups of files in which each one uses all others, directly or not."""
    reached = collections.defaultdict(set)
    for start in uses:
        todo = [start]
        while todo:
            found = uses[todo.pop()].keys() - reached[start]
            reached[start] |= found
            todo += found
    return {frozenset(other for other in reached[name] if name in reached[other]) for name in uses}


def violations(uses, order):
    def level(name):
        folder = name.rpartition("/")[0]
        return order.index(folder) if folder in order else len(order)

    for name, used in uses.items():
        if level(name) == len(order):
            yield f"the folder of {name} has no place in the order"
        yield from (f"{name} uses {other}, which is above it: {used[other]}" for other in used if level(other) > level(name))
    for cycle in cycles(uses):
        if len(cycle) > LARGEST_CYCLE:
            yield f"{len(cycle)} files form a cycle: {' '.join(sorted(cycle))}"


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    found = []
    for layer, order in ORDER.items():
        uses = read_uses(pathlib.Path(sys.argv[1]), layer)
        print(f"{layer}: {len(uses)} files, of which {max(map(len, cycles(uses)))} form the largest cycle")
        found += [f"{layer}: {text}" for text in violations(uses, order)]
    print("\n".join([*found, f"dependencies: {len(found)} violations"]))
    return int(bool(found))


if __name__ == "__main__":
    sys.exit(main())
