"""Writes the nodes.conf with which a server starts as a native replica on the way back."""
from __future__ import annotations

from ..errors import Failure
from ..topology import NodeLine
from .deployment import Deployment, Kind, Server

BUS_DISTANCE = 10_000


def native_endpoint(node: NodeLine, source: Server) -> str:
    """With tls-cluster, a native server derives its bus port from its TLS port. The module uses its plain port for that."""
    if source.native_bus.get("tls-cluster") != "yes":
        return node.endpoint
    if source.address.rpartition(":")[2] != source.native_bus["tls-port"]:
        raise Failure("the servers have tls-cluster yes: run this tool with --tls at their TLS ports")
    if source.native_bus["cluster-port"] != "0":
        return node.endpoint
    _, comma, names = node.endpoint.partition(",")
    return f"{node.address}@{int(node.address.rpartition(':')[2]) + BUS_DISTANCE}{comma}{names}"


def nodes_conf(address: str, deployment: Deployment) -> str:
    """The file tells the server its own id and its primary. Each shard is named after its primary that runs the module."""
    native_primaries = deployment.of_kind(Kind.NATIVE_PRIMARY)
    ids = {node.address: node.id for server in deployment.servers for node in server.nodes}
    # A replica's own view is used. An old primary no longer answers, so the view of its successor is used instead.
    sources = [server for server in deployment.of_kind(Kind.MEMBER) if server.address == address and not server.is_primary]
    sources += [server for server in native_primaries if server.shard_id == ids.get(address)]
    if not sources or address not in ids:
        raise Failure(f"{address} is neither a replica with the module nor an old primary that has a native successor")
    shard_ids = {ids.get(server.address): server.shard_id for server in native_primaries}
    lines = []
    for node in sources[0].nodes:
        flags, primary_id = [flag for flag in node.flags if flag != "myself"], node.primary_id
        if node.id == ids[address]:
            flags = ["myself", "slave"]
            if primary_id == "-":
                primary_id = ids[sources[0].address]
        shard_primary = node.id if primary_id == "-" else primary_id
        separator = "," if "," in node.endpoint else ",,"  # The host name has its place even if it is empty.
        endpoint = f"{native_endpoint(node, sources[0])}{separator}shard-id={shard_ids.get(shard_primary, shard_primary)}"
        lines.append(" ".join([node.id, endpoint, ",".join(flags), primary_id, *node.link, *node.slots]))
    return "\n".join([*lines, "vars currentEpoch 0 lastVoteEpoch 0"])
