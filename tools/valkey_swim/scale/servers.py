"""Checks that the servers can carry out a plan, and gives them the settings that make them do so."""
from __future__ import annotations

import contextlib
import itertools
from typing import Iterator

from ..connection import Access, Connection
from ..directory import TIMEOUT_S, naming
from ..errors import ErrorReply, Failure
from ..functions import Library, read_libraries
from ..progress import size_text
from .plan import Plan, Refusal
from .survey import Server, Survey, read_settings

USABLE_SHARE = 0.9  # The module moves no slots to a server that would be fuller than this.
PASSING_ERRORS = ("NOREPLICAS", "UNCONFIRMED", "READONLY", "CLUSTERDOWN", "TRYAGAIN", "BUSY")


@contextlib.contextmanager
def connected(server: Server, access: Access, binary: bool = False) -> Iterator[Connection]:
    with naming(server.name), Connection(server.address, access, TIMEOUT_S, binary=binary) as connection:
        yield connection


def check_settings(survey: Survey, plan: Plan, access: Access) -> None:
    """A draining server decides by its own settings whether its shard can do without it."""
    names = [] if survey.is_set else ["swim.replicas", "swim.rebalance"]
    names += ["min-replicas-to-write", "swim.min-sync-replicas"] if plan.drained or plan.released else []
    for server in survey.servers:
        with connected(server, access) as connection:
            settings = read_settings(connection)
            if "swim.drain" not in settings:
                raise Refusal("its release of the module cannot drain servers; upgrade all servers first")
            for name in [] if server.is_arbiter else names:
                if settings[name] != survey.settings[name]:
                    raise Refusal(f"it has {name} {settings[name]}, but another server has {survey.settings[name]}")


def memory_of(server: Server, access: Access) -> dict[str, int]:
    with connected(server, access) as connection:
        fields = connection.fields("INFO", "memory", "replication")
    return {name: int(value) for name, value in fields.items() if value.isdigit()}


def limit_of(memory: dict[str, int]) -> int:
    return memory["maxmemory"] or memory["total_system_memory"]


def check_room(survey: Survey, plan: Plan, access: Access) -> None:
    """It assumes that the data is spread evenly over the slots. The module checks each move again."""
    if not plan.drained:
        return
    overhead = "used_memory_startup", "mem_total_replication_buffers", "mem_clients_normal", "mem_aof_buffer"
    memories = [memory_of(shard.primary, access) for shard in survey.shards if shard.primary]
    share = sum(memory["used_memory"] - sum(memory[name] for name in overhead) for memory in memories) / plan.shards
    largest = max(limit_of(memory_of(server, access)) for server in plan.drained)
    takes_slots = plan.shards < len(survey.shards)
    for server in plan.staying:
        memory = memory_of(server, access)
        limit, needed = limit_of(memory), share + memory["used_memory_startup"]
        room = limit * USABLE_SHARE if takes_slots else limit
        needed += min(share, memory["repl_backlog_size"]) if takes_slots else 0  # The keys that arrive fill the backlog.
        if (takes_slots or limit < largest) and needed > room:  # A cache is always full.
            what = "maxmemory" if memory["maxmemory"] else "memory"
            raise Refusal(f"{server.name} would need {size_text(needed)}, and has room for {size_text(room)}; "
                          f"it needs more {what}")


def libraries_of(server: Server, access: Access) -> list[Library]:
    with connected(server, access, binary=True) as connection:
        try:
            return read_libraries(connection)
        except ErrorReply as error:
            if "unknown command" in str(error):  # FUNCTION is disabled.
                return []
            raise


def copy_functions(survey: Survey, plan: Plan, access: Access) -> None:
    """Functions do not move with slots, so every shard gets the libraries of the others."""
    owned = {shard.primary: libraries_of(shard.primary, access) for shard in survey.shards if shard.primary}
    distinct = {library for libraries in owned.values() for library in libraries}
    rivals = {one for one, other in itertools.permutations(distinct, 2) if one.overlaps(other)}
    if rivals and plan.shards < len(survey.shards):
        raise Refusal(f"the shards differ in their function library '{min(rivals).name}'; load the same one on all primaries")
    for primary, libraries in owned.items():
        for library in distinct.difference(libraries, rivals):
            with connected(primary, access) as connection:
                try:
                    connection.ask("FUNCTION", "LOAD", library.code)
                except ErrorReply as error:
                    if not str(error).startswith(PASSING_ERRORS):
                        raise
                    raise Failure(f"it cannot load functions yet: {error}") from error


def apply(survey: Survey, plan: Plan, access: Access) -> None:
    """A server that restarts forgets these settings, so this has to be repeated."""
    for server in survey.servers:
        with connected(server, access) as connection:
            settings = read_settings(connection)
            wanted = {"swim.drain": "yes" if server in plan.drained or server in plan.released else "no"}
            if not survey.is_set and int(settings["swim.shards"]) > plan.shards:
                wanted["swim.shards"] = str(plan.shards)
            if changes := [word for name, value in wanted.items() if settings.get(name) != value for word in (name, value)]:
                connection.ask("CONFIG", "SET", *changes)
