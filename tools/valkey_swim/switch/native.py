"""Reads what the preflight needs to know about a server without the module, or about a Sentinel. It changes nothing."""
from __future__ import annotations

import contextlib
from typing import Any

from ..connection import Connection, pairs
from ..errors import ErrorReply
from .deployment import NativeFacts, Sentinel

# The module runs these commands on the old primaries, as the user of the replicas.
TAKEOVER_COMMANDS = (
    ("INFO", "replication"),
    ("CLIENT", "PAUSE", "1"),
    ("CONFIG", "SET", "port", "1"),
    ("CONFIG", "GET", "port"),
    ("CLUSTER", "MYID"),
    ("CLUSTER", "DELSLOTSRANGE", "1", "2"),
)
NEEDED_COMMANDS = ("CLIENT", "CLUSTER", "CONFIG", "HELLO")
# Every supported server knows these names.
SETTINGS = ("appendonly", "save", "masterauth", "masteruser", "min-replicas-to-write", "protected-mode", "replica-announce-ip",
            "replica-priority")


def optional(connection: Connection, *words: str) -> Any:
    """Returns None if the server does not have this command, or the operator's user may not run it."""
    with contextlib.suppress(ErrorReply):
        return connection.ask(*words)
    return None


def native_facts(connection: Connection, needs_password: bool) -> NativeFacts:
    info = connection.fields("INFO", "server")
    facts = NativeFacts(info.get("valkey_version") or info["redis_version"], "valkey_version" not in info, needs_password)
    described = optional(connection, "COMMAND", "INFO", *NEEDED_COMMANDS) or []
    facts.missing_commands = [name for name, description in zip(NEEDED_COMMANDS, described) if description is None]
    if "CONFIG" not in facts.missing_commands:
        facts.settings = {name: connection.setting(name) for name in SETTINGS}
    user = facts.settings.get("masteruser") or "default"
    verdicts = {" ".join(command[:2]): optional(connection, "ACL", "DRYRUN", user, *command) for command in TAKEOVER_COMMANDS}
    facts.denied_commands = {command: verdict for command, verdict in verdicts.items() if verdict not in ("OK", None)}
    states = {pairs(job)["state"] for job in optional(connection, "CLUSTER", "GETSLOTMIGRATIONS") or []}
    facts.is_migrating = bool(states - {"success", "failed", "cancelled"})
    facts.other_databases = [name for name in connection.fields("INFO", "keyspace") if name != "db0"]
    # Valkey 9.1 lists its built-in Lua engine as a module.
    facts.modules = sorted({pairs(module)["name"] for module in optional(connection, "MODULE", "LIST") or []} - {"lua"})
    facts.shard_id = optional(connection, "CLUSTER", "MYSHARDID") or ""
    return facts


def examine_sentinel(sentinel: Sentinel, connection: Connection) -> None:
    primaries = {primary["name"]: primary for primary in map(pairs, connection.ask("SENTINEL", "MASTERS"))}
    sentinel.other_names = sorted(set(primaries) - {sentinel.name})
    sentinel.primary_host = primaries.get(sentinel.name, {}).get("ip", "")
    sentinel.listens_on = connection.fields("INFO", "server").get("tcp_port", "")
