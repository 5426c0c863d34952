"""The lines that each server's configuration needs when it is restarted with the module. Passwords are never printed."""
from __future__ import annotations

import ipaddress
from typing import Iterable, Iterator

from ..address import split_address
from .deployment import Deployment, Kind, NativeFacts, Sentinel, Server


def indented(lines: Iterable[str]) -> str:
    return "\n".join(f"    {line}" for line in lines)


def shares_machine(one: Server | Sentinel, server: Server) -> bool:
    """One of them may announce a host name, and the other an IP address."""
    return one.ip == server.ip or split_address(one.address)[0] == split_address(server.address)[0]


def is_name(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return bool(host)
    return False


def common_lines(deployment: Deployment, as_set: bool) -> Iterator[str]:
    """Once a server has swim.follow, all others are given the same list."""
    settings = [server.follow_setting for server in deployment.servers if server.follow_setting]
    addresses = settings[0] if settings else [server.address for server in deployment.servers]
    yield "loadmodule /usr/lib/valkey/modules/libvalkey_swim.so"
    if as_set:
        yield "swim.slots no"
    if not as_set or not all(server.standalone for server in deployment.answering()):
        yield "cluster-enabled no"
    yield f"swim.follow \"{','.join(addresses)}\""
    if names := [server.cluster_name for server in deployment.servers if server.cluster_name]:
        yield f"swim.cluster-name {names[0]}"
    elif not settings and any(server.has_outside_replicas for server in deployment.of_kind(Kind.NATIVE_PRIMARY)):
        yield "# Servers outside the cluster replicate from it. A standby would merge with it unless their names differ."
        yield "swim.cluster-name <a name that no standby has>"
        yield "swim.secret-file <the file with the cluster secret, which a name requires>"
    if sentinels := deployment.sentinels():
        yield f"swim.sentinel-name {sentinels[0].name}"
    elif models := [server for server in deployment.servers if server.sentinel_port != "0"]:
        yield f"swim.sentinel-name {models[0].sentinel_name}"
        yield f"# This is the Sentinel port of {models[0].address}. Each server takes that of the Sentinel which ran beside it."
        yield f"swim.sentinel-port {models[0].sentinel_port}"


def sentinel_beside(server: Server, deployment: Deployment) -> Sentinel | None:
    """Several servers on one machine take its Sentinels in order, beginning with the replicas."""
    natives = deployment.of_kind(Kind.NATIVE_REPLICA) + deployment.of_kind(Kind.NATIVE_PRIMARY)
    servers = [other for other in natives if shares_machine(other, server)]
    sentinels = [sentinel for sentinel in deployment.sentinels() if shares_machine(sentinel, server)]
    return next((sentinel for other, sentinel in zip(servers, sentinels) if other is server), None)


def sentinel_lines(sentinel: Sentinel, facts: NativeFacts) -> Iterator[str]:
    announced = sentinel.address.rpartition(":")[2]
    yield f"swim.sentinel-port {sentinel.listens_on or announced}"
    if sentinel.listens_on not in ("", announced):
        yield f"swim.sentinel-announce-port {announced}"
    if sentinel.needs_password:
        yield "swim.sentinel-password <the password of the Sentinels>"
    if sentinel.users:
        yield "# Define these users of the Sentinels on the servers too."
        yield f"swim.sentinel-users {','.join(sentinel.users)}"
    if facts.needs_password and facts.settings.get("protected-mode") == "yes" and not sentinel.needs_password:
        yield "# The Sentinel port has no password, so protected mode would refuse all clients on other machines."
        yield "protected-mode no"


def login_lines(facts: NativeFacts, deployment: Deployment) -> Iterator[str]:
    """Any server may become a replica, and every server queries the others."""
    if (user := deployment.replication_user()) and not facts.settings.get("masteruser"):
        yield f"primaryuser {user}"
    if facts.needs_password and not facts.settings.get("masterauth"):
        yield "primaryauth <the password of the replicas>"


def own_lines(server: Server, facts: NativeFacts, deployment: Deployment) -> Iterator[str]:
    yield from login_lines(facts, deployment)
    is_protected = facts.settings.get("protected-mode") == "yes" and not facts.needs_password
    if is_protected and facts.release < (7, 0) and facts.settings.get("bind"):
        yield "# In Redis 6.2 a bind line turns protected mode off, but in Valkey it does not."
        yield "protected-mode no"
    if sentinels := deployment.sentinels():
        sentinel = sentinel_beside(server, deployment) or sentinels[0]
        yield from sentinel_lines(sentinel, facts)
        if server.is_primary and is_name(sentinel.primary_host) and not facts.settings.get("replica-announce-ip"):
            yield f"replica-announce-ip {sentinel.primary_host}"


def configuration(deployment: Deployment, as_set: bool) -> str:
    """Describes the configuration of all servers that are still to be restarted."""
    parts = [f"All servers need these lines:\n{indented(common_lines(deployment, as_set))}"]
    for server in deployment.servers:
        if server.native and (lines := list(own_lines(server, server.native, deployment))):
            parts.append(f"{server.address} also needs:\n{indented(lines)}")
    return "\n".join(parts)


def arbiter_configuration(deployment: Deployment) -> str:
    """An arbiter is a new server, so it has none of the old primary's settings."""
    old = [server.native for server in deployment.of_kind(Kind.NATIVE_PRIMARY) if server.native]
    facts = NativeFacts("8.0", needs_password=any(one.needs_password for one in old), settings={"protected-mode": "yes"})
    lines = [*common_lines(deployment, True), "swim.arbiter yes", *login_lines(facts, deployment)]
    if facts.needs_password:
        lines.append("# Give it the same requirepass or users as the other servers.")
    parts = [indented(lines)]
    for sentinel in deployment.sentinels():
        parts.append(f"In place of {sentinel.address} it also needs:\n{indented(sentinel_lines(sentinel, facts))}")
    return "\n".join(parts)
