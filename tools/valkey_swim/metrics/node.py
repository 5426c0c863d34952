"""Reads the metrics of one server."""
from __future__ import annotations

import collections
import dataclasses
import math
import re
from typing import Iterator

from ..connection import Connection
from ..errors import Failure
from ..topology import cluster_command, module_fields
from .catalog import FROM_FIELDS, Sample


@dataclasses.dataclass(frozen=True)
class Node:
    id: str
    shard: str
    cluster_command: str  # A server of one data set refuses CLUSTER, and answers SWIM.CLUSTER instead.
    cluster_is_ok: bool
    known_nodes: int
    is_standby: bool
    has_region: bool
    samples: list[Sample]


def read_node(connection: Connection) -> Node:
    fields = module_fields(connection)
    command = cluster_command(fields)
    fields |= connection.fields(command, "INFO")
    replication = connection.fields("INFO", "replication")
    try:
        return Node(
            id=connection.ask(command, "MYID"),
            shard=connection.ask(command, "MYSHARDID"),
            cluster_command=command,
            cluster_is_ok=fields["cluster_state"] == "ok",
            known_nodes=int(fields["cluster_known_nodes"]),
            is_standby="swim_follows" in fields,
            has_region="swim_region" in fields,
            samples=[*summed_fields(fields), *health(fields), *replication_state(replication)],
        )
    except (KeyError, ValueError) as error:
        raise Failure(f"a field of INFO is missing or malformed: {error}") from error


def summed_fields(fields: dict[str, str]) -> Iterator[Sample]:
    for metric in FROM_FIELDS:
        sums: collections.Counter[str] = collections.Counter()
        for field, value in fields.items():
            if (match := re.fullmatch(metric.fields, field)) and value.isdecimal():
                sums[match[1] if match.groups() else ""] += int(value)
        for kind, total in sums.items():
            yield Sample(metric.name, {"kind": kind}, total / metric.divisor)


def health(fields: dict[str, str]) -> Iterator[Sample]:
    serves = fields["swim_role"] == "primary" and fields["swim_lease_left_ms"] != "0"
    yield Sample("primary", {}, serves)
    possible, _, reason = fields.get("swim_automatic_failover", "").partition(": ")
    if possible and reason != "the shard has no slots":
        yield Sample("failover_possible", {"reason": reason}, possible == "yes")
    if serves:
        refusal = fields.get("swim_writes_refused", "no")
        yield Sample("writes_refused", {} if refusal == "no" else {"reason": refusal}, refusal != "no")
    if lag_ms := fields.get("swim_follow_lag_ms"):
        yield Sample("follow_lag_seconds", {}, int(lag_ms) / 1000 if lag_ms.isdecimal() else math.inf)
    if region := fields.get("swim_region"):
        yield Sample("node_region", {"region": region}, 1)
    for protocol in ("tcp", "udp"):
        names = re.findall(r"\w+", fields.get(f"swim_not_reached_by_{protocol}", ""))
        yield Sample("unreached_nodes", {"protocol": protocol}, len(names))


def replication_state(replication: dict[str, str]) -> Iterator[Sample]:
    is_replica = replication["role"] == "slave"
    if is_replica:
        in_sync = replication["master_link_status"] == "up" and replication["master_sync_in_progress"] == "0"
        yield Sample("replica_in_sync", {}, in_sync)
    yield Sample("replication_offset_bytes", {}, int(replication["slave_repl_offset" if is_replica else "master_repl_offset"]))
