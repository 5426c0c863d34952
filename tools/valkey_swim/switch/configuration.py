"""The lines that each server's configuration needs when it is restarted with the module. Passwords are never printed."""
from __future__ import annotations

import ipaddress
from typing import Iterable, Iterator

from .deployment import Deployment, Kind, NativeFacts, Sentinel, Server


def indented(lines: Iterable[str]) -> str:
    return "\n".join(f"    {line}" for line in lines)


def host_of(address: str) -> str:
    return address.rpartition(":")[0].strip("[]")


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
    yield "swim.slots no" if as_set else "cluster-enabled no"
    yield f"swim.follow \"{','.join(addresses)}\""
    if sentinels := deployment.sentinels():
        yield f"swim.sentinel-name {sentinels[0].name}"


def sentinel_beside(server: Server, deployment: Deployment) -> Sentinel | None:
    """Several servers on one machine take its Sentinels in order, beginning with the replicas."""
    host = host_of(server.address)
    servers = [other for other in deployment.of_kind(Kind.NATIVE_REPLICA) + deployment.of_kind(Kind.NATIVE_PRIMARY)
               if host_of(other.address) == host]
    sentinels = [sentinel for sentinel in deployment.sentinels() if host_of(sentinel.address) == host]
    return next((sentinel for other, sentinel in zip(servers, sentinels) if other is server), None)


def sentinel_lines(sentinel: Sentinel) -> Iterator[str]:
    announced = sentinel.address.rpartition(":")[2]
    listens_on = sentinel.listens_on if sentinel.listens_on not in ("", "0") else announced
    yield f"swim.sentinel-port {listens_on}"
    if listens_on != announced:
        yield f"swim.sentinel-announce-port {announced}"
    if sentinel.needs_password:
        yield "swim.sentinel-password <the password of the Sentinels>"


def own_lines(server: Server, facts: NativeFacts, deployment: Deployment) -> Iterator[str]:
    if facts.needs_password and not facts.settings.get("masterauth"):
        yield "primaryauth <the password of the servers>"
    if not (sentinels := deployment.sentinels()):
        return
    sentinel = sentinel_beside(server, deployment) or sentinels[0]
    yield from sentinel_lines(sentinel)
    if facts.needs_password and facts.settings.get("protected-mode") == "yes" and not sentinel.needs_password:
        yield "# The Sentinel port has no password, so protected mode would refuse all clients on other machines."
        yield "protected-mode no"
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
    return indented([*common_lines(deployment, True), "swim.sentinel-port <the port of that Sentinel>", "swim.arbiter yes"])
