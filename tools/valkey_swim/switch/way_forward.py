"""Chooses the operator's next step on the way to the module."""
from __future__ import annotations

from .advice import Advice, Outcome, next_step
from .configuration import arbiter_configuration, configuration
from ..topology import NodeLine
from .deployment import Deployment, Kind, Server, list_addresses
from .preflight import notes, obstacles

NODE_TIMEOUT_MS = 86_400_000  # The restarted replicas do not answer on the native cluster bus, and must not count as failed.


def advise_forward(deployment: Deployment, set_requested: bool, program: str) -> Advice:
    sentinels = deployment.sentinels()
    with_module = deployment.of_kind(Kind.FOLLOWER, Kind.MEMBER, Kind.ARBITER)
    as_set = with_module[0].standalone if with_module else set_requested or bool(sentinels)
    if advice := bring_source_back(deployment):
        return advice
    if found := obstacles(deployment, as_set):
        return Advice(Outcome.OBSTACLE, "This stands in the way:\n  " + "\n  ".join(found))
    preparation = configuration(deployment, as_set) + "".join(f"\nnote: {note}" for note in notes(deployment))
    alone = [server for server in deployment.of_kind(Kind.NATIVE_PRIMARY)
             if server.replication["connected_slaves"] == "0" and (server.standalone or server.has_slots)]
    if alone and not with_module:
        return next_step(f"give each of these primaries a replica, without the module: {list_addresses(alone)}\n"
                         "If it has one that is being restarted or is not connected, name that one in this command too.")
    if replicas := deployment.of_kind(Kind.NATIVE_REPLICA):
        return restart_replica(replicas, bool(sentinels), preparation)
    if deployment.of_kind(Kind.FOLLOWER):
        return stop_sentinels(deployment) if sentinels else take_over_or_wait(deployment, program)
    if not (members := deployment.of_kind(Kind.MEMBER)):
        return Advice(Outcome.OBSTACLE, f"No replica answers, so the migration cannot begin.\n{preparation}")
    if not deployment.serving() and not any(node.slots for node in members[0].nodes):
        return Advice(Outcome.OBSTACLE, f"No server with the module has slots or follows a primary: {list_addresses(members)}. "
                                        "Check swim.follow in the configuration, and what SWIM.STATUS says.")
    if old := deployment.of_kind(Kind.SILENT, Kind.NATIVE_PRIMARY):
        return next_step(f"restart the old primaries with the module: {list_addresses(old)}\n"
                         "Also keep any password settings that this tool printed for them in an earlier step.\n"
                         + configuration(deployment, as_set))
    if unlinked := list(filter(lacks_link, members)):
        return next_step(f"wait until these replicas have a link, and restart any that gets none: {list_addresses(unlinked)}")
    if advice := move_spare_replica(members[0].nodes):
        return advice
    return Advice(Outcome.DONE, "Done: every server runs the module, and the cluster serves every slot.\n"
                                "You can turn automatic restarts back on.")


def lacks_link(member: Server) -> bool:
    """A cluster may have primaries without slots, but a set may not."""
    is_replica = not member.has_slots if member.standalone else not member.is_primary
    return is_replica and member.replication.get("master_link_status") != "up"


def bring_source_back(deployment: Deployment) -> Advice | None:
    """An old primary is down, or was given the module before the takeover."""
    followers = deployment.of_kind(Kind.FOLLOWER)
    if not followers or deployment.of_kind(Kind.MEMBER):
        return None
    sources = {shard["primary"] for server in followers for shard in server.follow_report["shards"]}
    gone = [server for server in deployment.of_kind(Kind.FOLLOWER, Kind.SILENT) if server.aliases & sources]
    if not gone and (sources or deployment.of_kind(Kind.NATIVE_PRIMARY)):
        return None
    return next_step(
        f"start the old primaries as they were, without the module{': ' if gone else '.'}{list_addresses(gone)}\n"
        "They need their data files, and get the module only after the takeover. Do not start one that has neither an "
        "append-only file nor a dump from its shutdown, because it would serve old data. For such a primary, or one that is "
        "lost for good, give the module to a replica of every other primary, and run SWIM.FOLLOW TAKEOVER FORCE at a follower. "
        "That continues with the newest copy of any follower, or names a replica that you have to promote first. If that "
        "primary is only cut off, both take writes until the follower reaches it, and those of the old primary are lost.\n"
        "Do not do this if other servers have already taken over: name one of those, and add them to swim.follow here."
    )


def restart_replica(replicas: list[Server], has_sentinels: bool, preparation: str) -> Advice:
    lines = [f"restart a replica with the module: {replicas[0].address}",
             "Turn off any automatic restart of the primaries until the migration is complete."]
    if has_sentinels:
        lines.append("Stop the Sentinel on its machine first, and disable its service: the server takes that port.")
    if not replicas[0].standalone:
        lines.append("Before you restart the first one, run this on every server: "
                     f"CONFIG SET cluster-node-timeout {NODE_TIMEOUT_MS}")
        lines.append("Otherwise the restarted replicas are marked as failed, and clients stop using them.")
    return next_step("\n".join([*lines, preparation, f"Replicas that are left: {list_addresses(replicas)}"]))


def stop_sentinels(deployment: Deployment) -> Advice:
    return next_step(
        f"stop the Sentinels that are left, one by one: {', '.join(sentinel.address for sentinel in deployment.sentinels())}\n"
        "Also disable their services, or they compete for the Sentinel port after a reboot.\n"
        f"Where one has no server beside it, start an arbiter in its place:\n{arbiter_configuration(deployment)}"
    )


def take_over_or_wait(deployment: Deployment, program: str) -> Advice:
    followers = deployment.of_kind(Kind.FOLLOWER)
    if all(server.follow_report["state"] == "ready" for server in followers):
        notes = "".join(f"\nnote: {note}" for note in followers[0].follow_report["notes"])
        return next_step(f"bring the slots over. {program} --takeover {followers[0].address}\n"
                         "First give the old primaries their new configuration. If one is restarted without the module after "
                         f"the takeover, it may accept writes that are then lost.{notes}")
    missing = dict.fromkeys(text for server in followers for text in server.follow_report["missing"])
    missing |= dict.fromkeys(f"{server.address} has not joined the new primaries. If that lasts, its log says why"
                             for server in followers if server.follow_report["state"] == "here")
    return next_step("wait until all is ready. Missing:\n  " + "\n  ".join(missing))


def move_spare_replica(nodes: list[NodeLine]) -> Advice | None:
    """Old primaries that start at the same time without their dumps may all choose the same shard."""
    replicas_of = {node.id: [other for other in nodes if other.primary_id == node.id] for node in nodes if node.slots}
    spares = [replicas[-1] for replicas in replicas_of.values() if len(replicas) > 1]
    alone = [primary for primary, replicas in replicas_of.items() if not replicas]
    if not spares or not alone:
        return None
    return next_step(f"a shard has no replica, and another has a spare one. At {spares[0].address}: CLUSTER REPLICATE {alone[0]}")
