"""Chooses the operator's next step on the way back to servers without the module."""
from __future__ import annotations

from ..errors import Failure
from .advice import Advice, Outcome, next_step
from .deployment import Deployment, Kind, Server, list_addresses

NODE_TIMEOUT_MS = 600_000  # The primaries do not answer on the native cluster bus, and must not count as failed meanwhile.


def advise_back(deployment: Deployment, program: str) -> Advice:
    if followers := deployment.of_kind(Kind.FOLLOWER):
        return next_step(f"restart these as they were before the module: {list_addresses(followers)}")
    if step := step_before_handing_back(deployment, program):
        return next_step(step)
    if primaries := deployment.serving():
        return next_step(f"hand the slots back. {program} --back --takeover {primaries[0].address}")
    if old := deployment.of_kind(Kind.SILENT):
        how = how_to_start_natively(old[0], deployment, program)
        return next_step(f"restart an old primary without the module: {old[0].address}\n{how}")
    reminder = "" if deployment.servers[0].standalone else " Set cluster-node-timeout back."
    return Advice(Outcome.DONE, f"Done: no server runs the module.{reminder} Before another migration, delete nodes.conf.swim* "
                                "in each server's folder (the names begin with that of cluster-config-file).")


def step_before_handing_back(deployment: Deployment, program: str) -> str | None:
    """Returns None if native replicas are ready to take over from every primary."""
    if replicas := [server for server in deployment.of_kind(Kind.MEMBER) if not server.is_primary]:
        how = how_to_start_natively(replicas[0], deployment, program)
        return f"restart a replica without the module: {replicas[0].address}\n{how}"
    serving = deployment.serving()
    if idle := [server for server in deployment.of_kind(Kind.MEMBER, Kind.ARBITER) if server not in serving]:
        return f"shut down the arbiters one by one, and start a Sentinel on each sentinel port: {list_addresses(idle)}"
    if alone := [primary for primary in serving if not deployment.successors_of(primary)]:
        return f"wait until a native replica has a link to each of: {list_addresses(alone)}"
    return None


def how_to_start_natively(server: Server, deployment: Deployment, program: str) -> str:
    """Explains how the server becomes a replica without the module."""
    primaries = [other for other in deployment.answering() if other.kind is not Kind.ARBITER and other.is_primary]
    if not primaries:
        raise Failure("no primary answers")
    if primaries[0].standalone:
        primary = " ".join(primaries[0].address.rsplit(":", 1))
        return (
            f"Start it without loadmodule and the swim.* lines, with: replicaof {primary}\n"
            f"If it had a sentinel port, start a Sentinel there that monitors {primary} under the same name."
        )
    return (
        f"    {program} --nodes-conf {server.address} {primaries[0].address} > nodes.new\n"
        "Then end it, put that file in its folder as nodes.conf, and start it without loadmodule and the swim.* lines, with:\n"
        f"    cluster-enabled yes\n    cluster-node-timeout {NODE_TIMEOUT_MS}"
    )
