"""Chooses the operator's next step on the way to the module."""
from __future__ import annotations

from .advice import Advice, Outcome, next_step
from .deployment import Deployment, Kind, NodeLine, Server, list_addresses
from .preflight import deployment_obstacles


def advise_forward(deployment: Deployment, set_requested: bool, program: str) -> Advice:
    sentinels = deployment.sentinels()
    with_module = deployment.of_kind(Kind.FOLLOWER, Kind.MEMBER, Kind.ARBITER)
    as_set = with_module[0].standalone if with_module else set_requested or bool(sentinels)
    if obstacles := deployment_obstacles(deployment, as_set):
        return Advice(Outcome.OBSTACLE, "This stands in the way:\n  " + "\n  ".join(obstacles))
    configuration = configuration_lines(deployment, as_set)
    if replicas := deployment.of_kind(Kind.NATIVE_REPLICA):
        return restart_replica(replicas, bool(sentinels), configuration)
    if followers := deployment.of_kind(Kind.FOLLOWER):
        return stop_sentinels(sorted(sentinels), configuration) if sentinels else take_over_or_wait(followers, program)
    members = deployment.of_kind(Kind.MEMBER)
    if not members:
        return next_step(f"start a server with the module and these lines for each shard:\n{configuration}")
    if old := deployment.of_kind(Kind.SILENT, Kind.NATIVE_PRIMARY):
        return next_step(f"restart the old primaries with the module: {list_addresses(old)}")
    if advice := move_spare_replica(members[0].nodes):
        return advice
    return Advice(Outcome.DONE, "Done: every server runs the module, and the cluster serves every slot.")


def configuration_lines(deployment: Deployment, as_set: bool) -> str:
    """Once a server has swim.follow, all others are given the same list."""
    settings = [server.follow_setting for server in deployment.servers if server.follow_setting]
    addresses = settings[0] if settings else [server.address for server in deployment.servers]
    lines = [
        "loadmodule /usr/lib/valkey/modules/libvalkey_swim.so",
        "swim.slots no" if as_set else "cluster-enabled no",
        f"swim.follow \"{','.join(addresses)}\"",
    ]
    if sentinels := deployment.sentinels():
        address, name = min(sentinels.items())
        lines += [f"swim.sentinel-port {address.rpartition(':')[2]}", f"swim.sentinel-name {name}"]
    return "\n".join(f"    {line}" for line in lines)


def restart_replica(replicas: list[Server], has_sentinels: bool, configuration: str) -> Advice:
    lines = [f"restart a replica with the module: {replicas[0].address}"]
    if has_sentinels:
        lines.append("Stop the Sentinel on its machine first: the server takes that port.")
    if not replicas[0].standalone:
        lines.append("Before the first one, at every server: CONFIG SET cluster-node-timeout 86400000")
        lines.append("(else clients forget the restarted replicas)")
    lines.append(f"Its configuration needs these lines, as all others will:\n{configuration}")
    lines.append(f"Replicas that are left: {list_addresses(replicas)}")
    return next_step("\n".join(lines))


def stop_sentinels(addresses: list[str], configuration: str) -> Advice:
    return next_step(
        f"stop the Sentinels that are left, one by one: {', '.join(addresses)}\n"
        f"Where one has no server beside it, start an arbiter in its place:\n{configuration}\n    swim.arbiter yes"
    )


def take_over_or_wait(followers: list[Server], program: str) -> Advice:
    if all(server.follow_report["state"] == "ready" for server in followers):
        notes = "".join(f"\nnote: {note}" for note in followers[0].follow_report["notes"])
        return next_step(f"bring the slots over. {program} --takeover {followers[0].address}{notes}")
    missing = dict.fromkeys(text for server in followers for text in server.follow_report["missing"])
    return next_step("wait until all is ready. Missing:\n  " + "\n  ".join(missing))


def move_spare_replica(nodes: list[NodeLine]) -> Advice | None:
    """Old primaries that start at the same time without their dumps may all choose the same shard."""
    replicas_of = {node.id: [other for other in nodes if other.primary_id == node.id] for node in nodes if node.slots}
    spares = [replicas[-1] for replicas in replicas_of.values() if len(replicas) > 1]
    alone = [primary for primary, replicas in replicas_of.items() if not replicas]
    if not spares or not alone:
        return None
    return next_step(f"a shard has no replica, and another has a spare one. At {spares[0].address}: CLUSTER REPLICATE {alone[0]}")
