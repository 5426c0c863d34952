"""Moves the slots, in either direction. This is the only part of `switch` that changes anything on the servers."""
from __future__ import annotations

import contextlib
import time
from typing import Any, Callable, NoReturn

from ..connection import Access, Connection
from ..errors import ErrorReply, Failure
from .deployment import Deployment, Kind, Server, pings_since_promotion
from .survey import connect, sentinel_access
from .way_back import step_before_handing_back

PAUSE_MS = 600_000
CATCH_UP_S = 2  # Writers wait during this time.
SENTINEL_FAILOVER_S = 25


def take_over(deployment: Deployment, access: Access) -> str:
    """Asks a follower to take over. The module carries out all steps."""
    followers = deployment.of_kind(Kind.FOLLOWER)
    if not followers:
        raise Failure("no server follows another cluster")
    with connect(followers[0].address, access) as connection:
        remarks = connection.ask("SWIM.FOLLOW", "TAKEOVER").removeprefix("OK")
    return f"The slots are here{remarks}."


def hand_back(deployment: Deployment, access: Access, program: str) -> str:
    if step := step_before_handing_back(deployment, program):
        raise Failure(f"nothing has changed: first {step}")
    if not deployment.serving():
        raise Failure("no server with the module has slots")
    with contextlib.ExitStack() as stack:
        connections = {server.address: stack.enter_context(connect(server.address, access)) for server in deployment.answering()}
        sentinels = [(stack.enter_context(connect(sentinel.address, sentinel_access(access))), sentinel.name)
                     for sentinel in deployment.sentinels()]
        HandBack(deployment, access, connections, sentinels).run()
    return "The slots are back."


def wait_for(condition: Callable[[], bool], limit_s: float, failure: str) -> None:
    deadline = time.monotonic() + limit_s
    while not condition():
        if time.monotonic() > deadline:
            raise Failure(failure)
        time.sleep(0.002)


class HandBack:
    """Native replicas take over from the primaries that run the module. It can be repeated after an interruption."""

    def __init__(self, deployment: Deployment, access: Access, connections: dict[str, Connection],
                 sentinels: list[tuple[Connection, str]]) -> None:
        self._access = access
        self._connections = connections
        self._sentinels = sentinels
        self._primaries = deployment.serving()
        shards = [(primary, deployment.successors_of(primary)) for primary in self._primaries]
        self._pending = [(primary, successors) for primary, successors in shards if not successors[0].is_primary]
        self._promoted = [(primary, successors[0]) for primary, successors in shards if successors[0].is_primary]

    def run(self) -> None:
        named_before = self._primaries_named_by_sentinels()
        self._pause_and_catch_up()
        for primary, (successor, *others) in self._pending:
            if self._sentinels:
                self._promote_through_sentinels(named_before[0])
            elif primary.standalone:
                self._ask(successor, "REPLICAOF", "NO", "ONE")
                for other in others:
                    self._ask(other, "REPLICAOF", *successor.address.rsplit(":", 1))
            else:
                self._ask(successor, "CLUSTER", "FAILOVER", "TAKEOVER")
        for primary in self._primaries:
            self._shut_clients_out(primary)

    def _pause_and_catch_up(self) -> None:
        """This step can still be undone."""
        try:
            for primary in self._primaries:
                self._ask(primary, "CLIENT", "PAUSE", str(PAUSE_MS), "WRITE")
            for primary, successor in self._promoted:
                if not self._has_all_writes(successor, primary):
                    self._ask(primary, "CLIENT", "UNPAUSE")
                    raise Failure(f"{successor.address} lacks writes of {primary.address}. Start it with the module again; "
                                  "writes that it has accepted are lost")
            wait_for(self._successors_have_caught_up, CATCH_UP_S, "the replicas did not catch up in time")
        except Failure as failure:
            self._undo(failure)

    def _has_all_writes(self, successor: Server, primary: Server) -> bool:
        """Reads what the paused primary has replicated since the successor was promoted."""
        pings = pings_since_promotion(successor.replication, self._replication(primary))
        if not pings:
            return pings == 0
        with connect(primary.address, self._access) as stream:
            answer = stream.ask("PSYNC", successor.replication["master_replid2"], successor.replication["second_repl_offset"])
            return answer.startswith("CONTINUE") and all(stream.receive(CATCH_UP_S)[0].upper() == "PING" for _ in range(pings))

    def _successors_have_caught_up(self) -> bool:
        return all(self._offset(primary) <= self._offset(successor)
                   for primary, successors in self._pending for successor in successors)

    def _undo(self, cause: Failure) -> NoReturn:
        for primary, _ in self._pending:
            with contextlib.suppress(Failure):
                self._ask(primary, "CLIENT", "UNPAUSE")
        raise Failure(f"nothing has changed: {cause}") from cause

    def _promote_through_sentinels(self, old_primary: list[str]) -> None:
        sentinel, name = self._sentinels[0]
        try:
            sentinel.ask("SENTINEL", "FAILOVER", name)
        except ErrorReply as error:  # Without any reply the failover may be running, so writes have to stay paused.
            if not str(error).startswith("INPROG"):
                self._undo(error)
        wait_for(lambda: old_primary not in self._primaries_named_by_sentinels(), SENTINEL_FAILOVER_S,
                 "the Sentinels name no new primary; writes stay paused: repeat this")

    def _primaries_named_by_sentinels(self) -> list[list[str]]:
        """Returns the part of each Sentinel's reply that holds the primary's address and port."""
        return [sentinel.ask("SENTINEL", "MASTER", name)[3:6] for sentinel, name in self._sentinels]

    def _shut_clients_out(self, primary: Server) -> None:
        """The clients then find the new primary through the other addresses that they know."""
        self._ask(primary, "CONFIG", "SET", "port", "0")
        if self._connections[primary.address].setting("tls-port") not in ("", "0"):
            self._ask(primary, "CONFIG", "SET", "tls-port", "0")
        for client_type in ("normal", "pubsub"):
            self._ask(primary, "CLIENT", "KILL", "TYPE", client_type)
        if not primary.standalone:  # Otherwise it would serve them again if it were restarted with the module.
            self._ask(primary, "CLUSTER", "DELSLOTSRANGE", *(str(bound) for run in primary.slot_ranges for bound in run))

    def _offset(self, server: Server) -> int:
        return int(self._replication(server)["master_repl_offset"])

    def _replication(self, server: Server) -> dict[str, str]:
        return self._connections[server.address].fields("INFO", "replication")

    def _ask(self, server: Server, *words: str) -> Any:
        return self._connections[server.address].ask(*words)
