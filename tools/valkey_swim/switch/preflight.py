"""Finds what would prevent the restart of a native server, or the takeover. No check changes anything."""
from __future__ import annotations

from typing import Iterator

from ..connection import Connection, pairs
from ..errors import ErrorReply
from .deployment import Deployment

# The module runs these commands on the old primaries, as the user of the replicas.
TAKEOVER_COMMANDS = (
    ("INFO", "replication"),
    ("CLIENT", "PAUSE", "1"),
    ("CONFIG", "SET", "port", "1"),
    ("CONFIG", "GET", "port"),
    ("CLUSTER", "MYID"),
    ("CLUSTER", "DELSLOTSRANGE", "1", "2"),
)


def check_version(connection: Connection) -> Iterator[str]:
    version = connection.fields("INFO", "server").get("valkey_version", "")
    if not version or int(version.split(".")[0]) < 8:
        yield "it is no Valkey 8.0 or later"


def check_persistence(connection: Connection) -> Iterator[str]:
    if not connection.setting("save"):
        yield "it saves no dump when it ends (save): all of its data would be copied. CONFIG SET save '3600 1'"
    if connection.setting("appendonly") == "yes":
        yield "appendonly is yes: such a file does not tell how new it is, and all of the data would be copied"


def check_slot_migrations(connection: Connection) -> Iterator[str]:
    try:
        jobs = connection.ask("CLUSTER", "GETSLOTMIGRATIONS")
    except ErrorReply:  # The server is older than 9.0, or is not in cluster mode.
        return
    if any(pairs(job)["state"] not in ("success", "failed", "cancelled") for job in jobs):
        yield "it is migrating slots: wait for that, or cancel it with CLUSTER CANCELSLOTMIGRATIONS at the source"


def check_permissions(connection: Connection) -> Iterator[str]:
    user = connection.setting("primaryuser") or "default"
    for command in TAKEOVER_COMMANDS:
        try:
            reply = connection.ask("ACL", "DRYRUN", user, *command)
        except ErrorReply:  # The operator's own user may not be allowed to ask.
            continue
        if reply != "OK":
            yield f"the takeover needs {' '.join(command[:2])}: {reply}"


SERVER_CHECKS = (check_version, check_persistence, check_slot_migrations, check_permissions)


def server_obstacles(connection: Connection) -> list[str]:
    """Runs the checks that concern one server without the module."""
    return [obstacle for check in SERVER_CHECKS for obstacle in check(connection)]


def deployment_obstacles(deployment: Deployment, as_set: bool) -> list[str]:
    """Returns the obstacles of all servers, and those that depend on what the deployment is to become."""
    obstacles = [f"{server.address}: {obstacle}" for server in deployment.servers for obstacle in server.obstacles]
    if not as_set:
        obstacles += [f"{server.address}: it has keys in {', '.join(server.other_databases)}, which only a set serves (--set)"
                      for server in deployment.servers if server.other_databases]
    return obstacles
