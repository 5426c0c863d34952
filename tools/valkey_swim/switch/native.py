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
    ("CLIENT", "UNPAUSE"),
    ("CLIENT", "KILL", "TYPE", "normal"),
    ("CONFIG", "SET", "port", "1"),
    ("CONFIG", "GET", "port"),
    *(("CLUSTER", name) for name in ("INFO", "MYID", "NODES", "SLOTS")),
    ("CLUSTER", "DELSLOTSRANGE", "1", "2"),
)
NEEDED_COMMANDS = ("CLIENT", "CLUSTER", "CONFIG", "HELLO")
# The module needs one command of each group on its own server, under any name.
OWN_COMMANDS = (("replicaof", "slaveof"), ("unlink", "del"), ("dump",), ("restore",))
NEEDED_WITH = {"evalsha": "script", "fcall": "function"}
# Redis 6.2 has no other names for these.
SETTINGS = ("appendonly", "bind", "save", "masterauth", "masteruser", "min-replicas-to-write", "port", "protected-mode",
            "replica-announce-ip", "replica-priority", "tls-port", "tls-replication", "unixsocket")


def optional(connection: Connection, *words: str) -> Any:
    """Returns None if the server does not have this command, or the operator's user may not run it."""
    with contextlib.suppress(ErrorReply):
        return connection.ask(*words)
    return None


def disabled_commands(connection: Connection) -> list[str]:
    """The list of commands has a renamed one under its original name."""
    names = optional(connection, "COMMAND", "LIST") or [command[0] for command in optional(connection, "COMMAND") or []]
    groups = [*OWN_COMMANDS, *((needed,) for command, needed in NEEDED_WITH.items() if command in names)]
    return [group[0].upper() for group in groups if names and not set(group) & set(names)]


def rules_allow(connection: Connection, rules: list[str], command: tuple[str, ...]) -> bool:
    name, subcommand = (word.lower() for word in command[:2])
    is_allowed = False
    for rule in rules:
        target = rule[1:]
        in_category = target.startswith("@") and name in (optional(connection, "ACL", "CAT", target[1:]) or [])
        if in_category or target in ("@all", name, f"{name}|{subcommand.removesuffix('range')}"):
            is_allowed = rule.startswith("+")
    return is_allowed


def denied_commands(connection: Connection, user: str) -> dict[str, str]:
    """Redis 6.2 has no ACL DRYRUN, so there the user's rules are applied in their order."""
    if connection.fields("INFO", "server")["redis_version"].startswith("6."):
        description = optional(connection, "ACL", "GETUSER", user)
        rules = pairs(description)["commands"].split() if description else ["+@all"]
        return {" ".join(command[:2]): f"the user {user} may not run it"
                for command in TAKEOVER_COMMANDS if not rules_allow(connection, rules, command)}
    verdicts = {" ".join(command[:2]): optional(connection, "ACL", "DRYRUN", user, *command) for command in TAKEOVER_COMMANDS}
    return {command: verdict for command, verdict in verdicts.items() if verdict and verdict != "OK"}


def native_facts(connection: Connection, info: dict[str, str], needs_password: bool) -> NativeFacts:
    """`info` holds the fields of INFO server."""
    facts = NativeFacts(info.get("valkey_version") or info["redis_version"], "valkey_version" not in info, needs_password)
    described = optional(connection, "COMMAND", "INFO", *NEEDED_COMMANDS) or []
    facts.missing_commands = [name for name, description in zip(NEEDED_COMMANDS, described) if description is None]
    if "CONFIG" not in facts.missing_commands:
        facts.settings = {name: connection.setting(name) for name in SETTINGS}
    facts.disabled_commands = disabled_commands(connection)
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
    sentinel.primary_run_id = primaries.get(sentinel.name, {}).get("runid", "")
    sentinel.replicas = [pairs(one)["name"] for one in optional(connection, "SENTINEL", "REPLICAS", sentinel.name) or []]
    sentinel.users = sorted(set(optional(connection, "ACL", "USERS") or []) - {"default"})
    if pairs(optional(connection, "SENTINEL", "CONFIG", "GET", "announce-port") or []).get("announce-port", "0") != "0":
        sentinel.listens_on = connection.fields("INFO", "server").get("tcp_port", "")
