"""Finds all servers and Sentinels of a deployment, and examines them. It changes nothing."""
from __future__ import annotations

import collections
import contextlib
import dataclasses
import json
import os
import time

from ..connection import Access, Connection
from ..errors import ErrorReply, Failure, NoReply
from ..topology import parse_nodes
from .deployment import Deployment, Kind, Sentinel, Server
from .native import denied_commands, examine_sentinel, native_facts

CONNECT_TIMEOUT_S = 5
REPLY_TIMEOUT_S = 25  # A server replies to a takeover only when it is over.
HELLO_CHANNEL = "__sentinel__:hello"
HELLO_WAIT_S = 3  # Sentinels announce themselves every two seconds.


def connect(address: str, access: Access) -> Connection:
    return Connection(address, access, CONNECT_TIMEOUT_S, REPLY_TIMEOUT_S)


def sentinel_access(access: Access) -> Access:
    return dataclasses.replace(access, user=None, password=os.environ.get("SENTINEL_AUTH") or None)


def needs_password(address: str, access: Access) -> bool:
    with connect(address, Access(tls=access.tls)) as connection:
        try:
            connection.ask("PING")
        except ErrorReply as error:
            return str(error).startswith("NOAUTH")
    return False


def survey(addresses: list[str], access: Access, goes_back: bool) -> Deployment:
    """Examines these servers, and all that can be found through them.

    A set's primary that has handed back is known only to the Sentinels. On the way forward, their lists may be outdated.
    """
    found: dict[str, Server] = {}
    waiting = collections.deque(addresses)
    while waiting:
        address = waiting.popleft()
        if address in found:
            continue
        server = found[address] = Server(address)
        try:
            with connect(address, access) as connection:
                examine(server, connection, access)
        except (Failure, ValueError) as problem:
            server.problem, server.native = str(problem), None
            server.kind = Kind.REFUSING if isinstance(problem, ErrorReply) else Kind.SILENT
        waiting += server.neighbours
        if goes_back:
            waiting += [replica for sentinel in server.sentinels for replica in sentinel.replicas]
    deployment = Deployment(sorted(without_aliases(list(found.values())), key=lambda server: server.address))
    for server in deployment.servers:
        if server.native:
            with contextlib.suppress(NoReply), connect(server.address, access) as connection:
                server.native.denied_commands = denied_commands(connection, deployment.replication_user() or "default")
    return deployment


def without_aliases(servers: list[Server]) -> list[Server]:
    """A server may be found under a name and under an address. The one in CLUSTER NODES is kept, or else the first."""
    by_identity: dict[str, Server] = {}
    for server in sorted(servers, key=lambda one: one.address not in [node.address for node in one.nodes]):
        by_identity.setdefault(server.run_id or server.address, server).aliases.add(server.address)
    return list(by_identity.values())


def examine(server: Server, connection: Connection, access: Access) -> None:
    """Fills in the server's fields, and raises a Failure if the server does not answer, or refuses a command."""
    server.replication = connection.fields("INFO", "replication")
    info = connection.fields("INFO", "server")
    server.run_id, server.ip = info.get("run_id", ""), connection.raw_socket().getpeername()[0]
    server.standalone = connection.fields("INFO", "cluster").get("cluster_enabled") != "1"
    if "role" not in server.replication:
        raise Failure("this is a Sentinel: name a server that it watches")
    databases = connection.fields("INFO", "keyspace").values()
    server.keys = sum(int(text.partition(",")[0].removeprefix("keys=")) for text in databases)
    has_module = bool(connection.fields("INFO", "swim"))
    cluster_command = "SWIM.CLUSTER" if server.standalone else "CLUSTER"
    if has_module:
        kind = examine_with_module(server, connection, cluster_command)
    else:
        kind = Kind.NATIVE_PRIMARY if server.is_primary else Kind.NATIVE_REPLICA
        server.native = native_facts(connection, info, needs_password(server.address, access))
    if not server.native or not (server.standalone or "CLUSTER" in server.native.missing_commands):
        server.nodes = parse_nodes(connection.ask(cluster_command, "NODES"))
    neighbours = server.follow_setting + [node.address for node in server.nodes]
    if server.standalone and kind is not Kind.ARBITER and (server.is_primary or not has_module):
        neighbours += replication_neighbours(server.replication)
        if server.is_primary:
            server.sentinels = [visit(Sentinel(*found), access) for found in listen_for_sentinels(connection).items()]
    server.neighbours = [address for address in neighbours if address.rpartition(":")[0] and not address.endswith(":0")]
    server.kind = kind


def visit(sentinel: Sentinel, access: Access) -> Sentinel:
    try:
        sentinel.needs_password = needs_password(sentinel.address, access)
        with connect(sentinel.address, sentinel_access(access) if sentinel.needs_password else Access(tls=access.tls)) as link:
            sentinel.ip = link.raw_socket().getpeername()[0]
            examine_sentinel(sentinel, link)
    except Failure as problem:
        sentinel.problem = str(problem)
    return sentinel


def examine_with_module(server: Server, connection: Connection, cluster_command: str) -> Kind:
    server.follow_setting = connection.setting("swim.follow").replace(",", " ").split()
    server.cluster_name = connection.setting("swim.cluster-name")
    server.native_bus = {name: connection.setting(name) for name in ("tls-cluster", "tls-port", "cluster-port")}
    server.confirms_writes = connection.setting("swim.min-sync-replicas") not in ("", "0")
    server.sentinel_port, server.sentinel_name = (connection.setting(f"swim.sentinel-{name}") for name in ("port", "name"))
    if connection.setting("swim.arbiter") == "yes":
        return Kind.ARBITER
    if connection.fields(cluster_command, "INFO").get("swim_follows"):
        server.follow_report = json.loads(connection.ask("SWIM.FOLLOW", "JSON"))
        return Kind.FOLLOWER
    return Kind.MEMBER


def replication_neighbours(replication: dict[str, str]) -> list[str]:
    """Returns the replicas of a server, and its primary if it has one."""
    primary = [] if replication["role"] == "master" else [f"{replication['master_host']}:{replication['master_port']}"]
    replicas = [dict(field.split("=", 1) for field in text.split(","))
                for name, text in replication.items() if name.startswith("slave") and text.startswith("ip=")]
    return primary + [f"{replica['ip']}:{replica['port']}" for replica in replicas]


def listen_for_sentinels(connection: Connection) -> dict[str, str]:
    """Subscribes to the Sentinels' channel, so the connection cannot be used for other commands afterwards."""
    sentinels: dict[str, str] = {}
    with contextlib.suppress(NoReply):  # A refusal is not ignored, because the Sentinels would then be overlooked.
        expected = connection.ask("PUBSUB", "NUMSUB", HELLO_CHANNEL)[1]
        connection.ask("SUBSCRIBE", HELLO_CHANNEL)
        deadline = time.monotonic() + HELLO_WAIT_S
        while len(sentinels) < expected and time.monotonic() < deadline:
            host, port, _, _, name, *_ = connection.receive(HELLO_WAIT_S)[2].split(",")
            sentinels[f"{host}:{port}"] = name
    return sentinels
