"""Brings the dumps in line with the data, once the drained servers are empty."""
from __future__ import annotations

import time

from ..connection import Access, Connection
from ..errors import Failure
from ..progress import Progress
from .plan import Plan, Refusal
from .servers import connected, libraries_of
from .survey import Server, Survey

POLL_S = 0.2


def relies_on_dumps(server: Server, access: Access) -> bool:
    with connected(server, access) as connection:
        info = connection.fields("INFO", "persistence")
        return info["aof_enabled"] == "0" and (connection.setting("save") != "" or info["rdb_saves"] != "0")


def save_in_background(server: Server, access: Access) -> None:
    with connected(server, access) as connection:
        def result_of_save() -> str:
            while (info := connection.fields("INFO", "persistence"))["rdb_bgsave_in_progress"] != "0":
                time.sleep(POLL_S)
            return info["rdb_last_bgsave_status"]

        result_of_save()  # One that is running may have begun before the last slots arrived.
        connection.ask("BGSAVE")
        if result_of_save() != "ok":
            raise Refusal("it cannot save its data; see its log")


def save_moved_keys(plan: Plan, access: Access, progress: Progress) -> None:
    if any(relies_on_dumps(server, access) for server in plan.drained):  # Their dumps may be the only ones of the moved keys.
        for server in plan.staying:
            progress.say(f"Saving the data of {server.name}")
            save_in_background(server, access)


def flush_functions(connection: Connection) -> None:
    """A drained server has no replicas, so it would refuse the write if it needs any."""
    needed = connection.setting("min-replicas-to-write")
    connection.ask("CLIENT", "CAPA", "unconfirmed-writes")
    connection.ask("CONFIG", "SET", "min-replicas-to-write", "0")
    try:
        connection.ask("FUNCTION", "FLUSH")
    finally:
        connection.ask("CONFIG", "SET", "min-replicas-to-write", needed)


def clear_drained_servers(survey: Survey, plan: Plan, access: Access, progress: Progress) -> None:
    for server in plan.drained:  # With the keys of an old dump, it could not join the cluster again.
        try:
            with connected(server, access) as connection:
                if not survey.is_set and libraries_of(server, access):  # They would be out of date in a later shard.
                    flush_functions(connection)
                connection.ask("SAVE")
        except Failure as failure:
            progress.say(f"warning: {failure}; restart it without its data files before you use it again")
