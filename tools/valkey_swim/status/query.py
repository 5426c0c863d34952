"""Finds the server that knows most about the cluster, and reads its verdict."""
from __future__ import annotations

import concurrent.futures
import enum
import json
from typing import Callable, TypeVar

from ..connection import Access, Connection
from ..errors import Failure

TIMEOUT_S = 5  # A server waits at most one second for the other servers.
Answer = TypeVar("Answer")


class Verdict(enum.IntEnum):
    """The values are the exit codes."""

    OK = 0
    AT_RISK = 1
    DOWN = 2
    NO_ANSWER = 3


VERDICTS = {"OK": Verdict.OK, "AT RISK": Verdict.AT_RISK, "DOWN": Verdict.DOWN}


class NobodyAnswers(Failure):
    """Its text has one line for each server."""


def verdict_of(summary: str) -> Verdict:
    """The summary is the first line of a status."""
    try:
        return VERDICTS[summary.partition(":")[0]]
    except KeyError:
        raise Failure(f"the reply begins with an unknown verdict: {summary[:60]!r}") from None


def text_status(connection: Connection) -> tuple[Verdict, list[str]]:
    lines = connection.ask("CLUSTER", "STATUS")
    return verdict_of(lines[0]), lines


def json_status(connection: Connection) -> tuple[Verdict, list[str]]:
    text = connection.ask("CLUSTER", "STATUS", "JSON")
    return verdict_of(json.loads(text)["summary"]), [text]


def first_answer(addresses: list[str], access: Access, question: Callable[[Connection], Answer]) -> tuple[str, Answer]:
    """Asks the servers in turn, and returns the address and the answer of the first one that answers."""
    problems = []
    for address in addresses:
        try:
            with Connection(address, access, TIMEOUT_S) as connection:
                return address, question(connection)
        except Failure as problem:
            problems.append(f"{address}: {problem}")
    raise NobodyAnswers("\n".join(problems))


def best_informed_first(addresses: list[str], access: Access) -> list[str]:
    """Sorts the servers by how many others they hear from. One that is cut off or was forgotten knows only about itself."""
    if len(addresses) == 1:
        return addresses

    def nodes_heard_by(address: str) -> int:
        try:
            with Connection(address, access, TIMEOUT_S) as connection:
                status = json.loads(connection.ask("CLUSTER", "STATUS", "JSON"))
        except Failure:
            return 0
        return sum(node["answers"] for shard in status["shards"] for node in shard["nodes"])

    with concurrent.futures.ThreadPoolExecutor(len(addresses)) as pool:
        heard = dict(zip(addresses, pool.map(nodes_heard_by, addresses)))
    return sorted(addresses, key=lambda address: heard[address], reverse=True)
