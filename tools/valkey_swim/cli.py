"""Chooses the command, and imports only what that command needs."""
from __future__ import annotations

import argparse
import importlib
import os
import sys
from typing import NamedTuple

# Monitoring systems read the exit codes 1 and 2 as verdicts on the cluster, so a tool that cannot start must not use them.
CANNOT_RUN = 3
LIBRARIES = {"redis": "python3-redis", "prometheus_client": "python3-prometheus-client"}


class Command(NamedTuple):
    module: str
    function: str  # It takes the name of the program and the arguments, and returns the exit code.
    summary: str


COMMANDS = {
    "status": Command(".status.command", "status", "print whether the cluster would survive the next failure"),
    "top": Command(".status.command", "top", "show the status and the latest events continuously"),
    "metrics": Command(".metrics.command", "metrics", "serve the metrics of the whole cluster to Prometheus"),
    "switch": Command(".switch.command", "switch", "guide the migration from a native cluster or from Sentinel, and back"),
    "scale": Command(".scale.command", "scale", "change the number of shards, or drain servers before they are removed"),
    "check-rollout": Command(".scale.rollout", "check_rollout", "check that a rollout would not stop a shard's only copy"),
    "backup": Command(".backup.command", "backup", "save all shards as they were at one moment"),
    "restore": Command(".backup.command", "restore", "load a backup into a cluster of any shape"),
}


def run(name: str, program: str, arguments: list[str]) -> int:
    command = COMMANDS[name]
    try:
        module = importlib.import_module(command.module, __package__)
    except ModuleNotFoundError as error:
        if error.name not in LIBRARIES:
            raise
        print(f"{program} needs the Python library {error.name}. Install it for {sys.executable}; "
              f"on Debian and Ubuntu, the package is {LIBRARIES[error.name]}.", file=sys.stderr)
        return CANNOT_RUN
    return int(getattr(module, command.function)(program, arguments))


def run_as_program(name: str) -> int:
    """Runs a command that was started under its own name, such as valkey-swim-status."""
    return run(name, os.path.basename(sys.argv[0]), sys.argv[1:])


def main() -> int:
    parser = argparse.ArgumentParser(description="Monitors, scales and backs up a cluster, and guides the migration to one.",
                                     epilog="Each command describes its options and exit codes with --help.")
    commands = parser.add_subparsers(dest="command", required=True, title="commands")
    for name, command in COMMANDS.items():
        commands.add_parser(name, help=command.summary)
    try:
        name = parser.parse_args(sys.argv[1:2]).command
    except SystemExit as stop:
        return CANNOT_RUN if stop.code else 0
    return run(name, f"{os.path.basename(sys.argv[0])} {name}", sys.argv[2:])
