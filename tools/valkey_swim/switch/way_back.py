"""Chooses the operator's next step on the way back to servers without the module."""
from __future__ import annotations

from ..errors import Failure
from .advice import Advice, Outcome, next_step
from .deployment import Deployment, Kind, Server, list_addresses
from .preflight import SPLIT_PUBSUB

NODE_TIMEOUT_MS = 600_000  # The primaries do not answer on the native cluster bus, and must not count as failed meanwhile.
# A Sentinel cannot demote a primary that runs the module, so it must not promote a replica before the handover.
NO_EARLY_FAILOVER = f"Set down-after-milliseconds {NODE_TIMEOUT_MS} on each new Sentinel, to prevent an early failover."
MANAGED_VALUES = ("Settings and users from SWIM.ALL are not in the servers' own files. If you have used it, first run "
                  "CONFIG REWRITE on every server, and ACL SAVE if they have an ACL file.")


def advise_back(deployment: Deployment, program: str) -> Advice:
    if replaced := replaced_primaries(deployment):
        how = how_to_start_natively(replaced[0], deployment, program)
        return next_step(f"restart an old primary without the module: {replaced[0].address}\n"
                         f"Any writes that it has accepted since the handover are lost.\n{how}")
    if followers := deployment.of_kind(Kind.FOLLOWER):
        return next_step(f"restart these as they were before the module: {list_addresses(followers)}")
    if step := step_before_handing_back(deployment, program):
        return next_step(step)
    if primaries := deployment.serving():
        risk = " Otherwise a later restart would make it accept writes that are then lost." if primaries[0].standalone else ""
        return next_step(f"hand the slots back. {program} --back --takeover {primaries[0].address}\n"
                         f"First remove the module from the configuration file of each primary, but leave it running.{risk}")
    if stopped := silent_slot_owners(deployment):
        return next_step(f"start these primaries again unchanged, because they still own slots: {list_addresses(stopped)}")
    spares = silent_spares(deployment)
    if old := [server for server in deployment.of_kind(Kind.SILENT) if server.address not in spares]:
        how = how_to_start_natively(old[0], deployment, program)
        return next_step(f"restart an old primary without the module: {old[0].address}\n{how}")
    reminder = " Set cluster-node-timeout back."
    if spares:
        reminder += f" Remove the stopped servers with CLUSTER FORGET on every server: {', '.join(spares.values())}."
    if deployment.servers[0].standalone:
        reminder = " Run CONFIG REWRITE on each server, or correct replicaof in its file: the primary must not have that line. "
        reminder += ("Set down-after-milliseconds back on each Sentinel, and enable its service for the next reboot."
                     if deployment.sentinels() else
                     "If the old primary is missing from the list above, it has closed its port: restart it as a replica without "
                     "the module.")
    reminder += " Turn automatic restarts back on."
    return Advice(Outcome.DONE, f"Done: no server runs the module.{reminder} Before another migration, delete nodes.conf.swim* "
                                "in each server's folder (the names begin with that of cluster-config-file).")


def replaced_primaries(deployment: Deployment) -> list[Server]:
    """Returns the servers that have handed their slots back, and were then restarted with the module."""
    def was_replaced(server: Server, native: Server) -> bool:
        is_known = any("myself" in own.flags and own.id == node.id for own in server.nodes for node in native.nodes)
        return is_known and (not server.has_slots or native.competes_with(server) and not native.can_succeed(server))

    return [server for server in deployment.of_kind(Kind.FOLLOWER, Kind.MEMBER)
            if any(was_replaced(server, native) for native in deployment.of_kind(Kind.NATIVE_PRIMARY))]


def silent_slot_owners(deployment: Deployment) -> list[Server]:
    """Right after the handover, a server may still list an old primary of another shard with its slots. That does not count."""
    natives = deployment.of_kind(Kind.NATIVE_PRIMARY)
    owners = {node.address for server in natives for node in server.nodes
              if node.slots and not any(other.has_any_of(node.slot_ranges) for other in natives)}
    return [server for server in deployment.of_kind(Kind.SILENT) if server.address in owners]


def silent_spares(deployment: Deployment) -> dict[str, str]:
    """Maps the stopped primaries that had no slots to their ids. A successor names its shard after its old primary."""
    natives = deployment.of_kind(Kind.NATIVE_PRIMARY)
    silent = {server.address for server in deployment.of_kind(Kind.SILENT)}
    succeeded = {server.shard_id for server in natives}
    return {node.address: node.id for server in natives for node in server.nodes
            if node.address in silent and "master" in node.flags and node.id not in succeeded and not node.slots}


def step_for_lost_primary(deployment: Deployment) -> str | None:
    """No replica without the module takes over by itself from a primary that stops, or that restarts without its data."""
    # The replica that is named for a promotion has to be the one with the most writes.
    for replica in sorted(deployment.of_kind(Kind.NATIVE_REPLICA), key=lambda one: -int(one.replication["slave_repl_offset"])):
        primary = next((server for server in deployment.servers if replica.primary_address in server.aliases), None)
        if primary is None or replica.replication["master_link_status"] == "up":
            continue
        step = step_for_emptied_primary(deployment, replica, primary) or step_for_absent_primary(deployment, replica, primary)
        if step:
            return step
    return None


def promotion_of(replica: Server) -> str:
    return f"run {'REPLICAOF NO ONE' if replica.standalone else 'CLUSTER FAILOVER TAKEOVER'} on {replica.address}"


def step_for_emptied_primary(deployment: Deployment, replica: Server, primary: Server) -> str | None:
    has_other_history = replica.replication["master_replid"] != primary.replication.get("master_replid")
    if primary in deployment.serving() and has_other_history and primary.keys * 2 < replica.keys:
        return (f"if {primary.address} has restarted without its data, stop it at once, and then {promotion_of(replica)}\n"
                f"It has only {primary.keys} keys, and that replica would lose its {replica.keys} in a sync with it.")
    return None


def step_for_absent_primary(deployment: Deployment, replica: Server, primary: Server) -> str | None:
    """The primary has stopped, or has become a replica."""
    if primary.is_primary or primary.kind is Kind.REFUSING:
        return None
    ranges = [bounds for node in replica.nodes if node.address in primary.aliases for bounds in node.slot_ranges]
    if any(server.standalone or server.has_any_of(ranges) for server in deployment.serving()):
        return (f"start these with the module again: {replica.address}\n"
                f"It cannot sync with {primary.address}, which does not serve as the primary now.")
    is_replaced = any(server.has_any_of(ranges) for server in deployment.of_kind(Kind.NATIVE_PRIMARY))
    if not ranges or primary.kind is not Kind.SILENT or is_replaced:
        return None
    had_module = any(node.id == replica.shard_id and node.address in primary.aliases for node in replica.nodes)
    return (f"bring back the slots of {primary.address}, which does not answer\n"
            "If it has an append-only file or saved a dump when it stopped, start it "
            f"{'with' if had_module else 'without'} the module. Otherwise leave it down, because its replicas would sync "
            f"with its old data. If all of them are running, {promotion_of(replica)}. If not, start them and run this "
            "tool again.")


def stray_primaries(deployment: Deployment) -> list[Server]:
    """Returns the native primaries that have not taken over from a primary with the module, as far as their data shows."""
    serving = deployment.serving()
    return [server for server in deployment.of_kind(Kind.NATIVE_PRIMARY)
            if any(not server.has_slots or server.competes_with(primary) for primary in serving)
            and not any(server.can_succeed(primary) for primary in serving)]


def has_other_slots(server: Server, slot_map: dict[str, list[str]]) -> bool:
    """A node that has no slots in the server's table has already been replaced by its successor."""
    return any(node.slots and node.slots != slot_map.get(node.id, node.slots) for node in server.nodes)


def step_before_handing_back(deployment: Deployment, program: str) -> str | None:
    """Returns None if native replicas are ready to take over from every primary."""
    strays = stray_primaries(deployment)
    if promoted := [server for server in strays if any(one.primary_run_id == server.run_id for one in deployment.sentinels())]:
        return (f"stop the old primary at once: {list_addresses(deployment.serving())}\n"
                f"The Sentinels have promoted {promoted[0].address}, so both accept writes. Those that the old primary has "
                f"accepted since are lost.\n{how_to_start_natively(deployment.serving()[0], deployment, program)}")
    if strays:
        return (f"start these with the module again: {list_addresses(strays)}\n"
                "They are primaries, but lack writes of the primary with the module. Check replicaof or cluster-config-file in "
                "their configuration. Writes that they have accepted are lost.\n"
                "Do not do this if the slots have been handed back to them, and an old primary was then restarted with the "
                "module. Restart that one as their replica instead; the writes that it has accepted since then are lost.")
    if step := step_for_lost_primary(deployment):
        return step
    if confirming := [server for server in deployment.of_kind(Kind.MEMBER) if server.confirms_writes]:
        return (f"run CONFIG SET swim.min-sync-replicas 0 on {list_addresses(confirming)}\n"
                "Replicas without the module cannot confirm writes, so all writes would be refused.")
    if replicas := [server for server in deployment.of_kind(Kind.MEMBER) if not server.is_primary]:
        how = how_to_start_natively(replicas[0], deployment, program)
        note = "" if replicas[0].standalone else f"\nnote: {SPLIT_PUBSUB}"
        return (f"restart a replica without the module: {replicas[0].address}\n"
                "Turn off any automatic restart of the primaries until the rollback is complete.\n"
                f"{how}{note}\nnote: {MANAGED_VALUES}")
    serving = deployment.serving()
    if idle := [server for server in deployment.of_kind(Kind.MEMBER, Kind.ARBITER) if server not in serving]:
        if not idle[0].standalone:
            return f"shut down the servers without slots one by one: {list_addresses(idle)}"
        return (f"shut down the arbiters one by one, and start a Sentinel on each sentinel port: {list_addresses(idle)}\n"
                f"{NO_EARLY_FAILOVER}")
    if alone := [primary for primary in serving if not deployment.successors_of(primary)]:
        silent = list_addresses(deployment.of_kind(Kind.SILENT))
        return (f"wait until a native replica has a link to each of: {list_addresses(alone)}"
                + (f"\nThese do not answer: {silent}. If they are the old primaries of a migration, first restart them with "
                   "the module." if silent else ""))
    slot_map = {node.id: node.slots for primary in serving for node in primary.nodes if "myself" in node.flags}
    if outdated := [server for server in deployment.of_kind(Kind.NATIVE_REPLICA) if has_other_slots(server, slot_map)]:
        return (f"start these with the module again: {list_addresses(outdated)}\n"
                "Slots have moved since their nodes.conf was written, or are still moving. Let that end before you go on.")
    return None


def how_to_start_natively(server: Server, deployment: Deployment, program: str) -> str:
    """Explains how the server becomes a replica without the module."""
    primaries = [other for other in deployment.answering() if other.kind is not Kind.ARBITER and other.is_primary]
    if server.is_primary or server.kind is Kind.FOLLOWER:
        primaries = deployment.of_kind(Kind.NATIVE_PRIMARY)
    if not primaries:
        raise Failure("no primary answers")
    if primaries[0].standalone:
        primary = " ".join(primaries[0].address.rsplit(":", 1))
        return (
            f"Start it without loadmodule and the swim.* lines, with: replicaof {primary}\n"
            f"If it had a sentinel port, start a Sentinel there that monitors {primary} under the same name."
            + (f"\n{NO_EARLY_FAILOVER}" if primaries[0].kind is Kind.MEMBER else "")
        )
    return (
        f"    {program} --nodes-conf {server.address} {primaries[0].address} > nodes.new\n"
        "Then stop it, and put that file in its folder under the name in cluster-config-file (nodes.conf by default).\n"
        "Start it without loadmodule and the swim.* lines, with:\n"
        f"    cluster-enabled yes\n    cluster-node-timeout {NODE_TIMEOUT_MS}"
    )
