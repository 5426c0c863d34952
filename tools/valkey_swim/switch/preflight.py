"""Finds what would prevent the migration or make it harmful, and what it costs. It reads only what the survey has found."""
from __future__ import annotations

from typing import Iterator

from .deployment import Deployment, Kind, NativeFacts, Server, list_addresses

SLOTS = 16384
OLDEST_REDIS, NEWEST_REDIS = (6, 2), (7, 2)
SPLIT_PUBSUB = ("a message sent with PUBLISH does not pass between servers with and without the module. Until all have been "
                "restarted, subscribers may miss messages; keep them and their publishers on the primaries")


def server_obstacles(server: Server, facts: NativeFacts, as_set: bool) -> Iterator[str]:
    if facts.is_redis and facts.release > NEWEST_REDIS:
        yield (f"it runs Redis {facts.version}. Valkey cannot load the dumps of Redis 7.4 and later, and does not know all of "
               "their commands, so it cannot be a replica of this server. The data has to be copied key by key")
    if facts.release < OLDEST_REDIS:
        yield f"it runs Redis {facts.version}, which cannot pause only its writes: upgrade it to Redis 6.2 first"
    if facts.missing_commands:
        yield (f"the takeover needs {', '.join(facts.missing_commands)} under the usual name: restart it without that "
               "rename-command line, and restrict the command with ACL rules instead")
    if facts.disabled_commands:
        yield f"the module does not start while {', '.join(facts.disabled_commands)} is disabled: give it a secret name instead"
    uses_tls = facts.settings.get("tls-replication") == "yes"
    if server.address.rpartition(":")[2] == facts.settings.get("port" if uses_tls else "tls-port"):
        yield f"swim.follow has to name the port that replicas use: run this tool at its {'TLS' if uses_tls else 'plain'} port"
    for command, reason in facts.denied_commands.items():
        yield f"the takeover needs {command}: {reason}"
    if facts.is_migrating:
        yield "it is migrating slots: wait for that, or cancel it with CLUSTER CANCELSLOTMIGRATIONS at the source"
    if open_slots := [slot for node in server.nodes if "myself" in node.flags for slot in node.slots if slot.startswith("[")]:
        yield f"it has open slots ({' '.join(open_slots[:3])}): close them with valkey-cli --cluster fix {server.address}"
    if facts.other_databases and not as_set:
        yield f"it has keys in {', '.join(facts.other_databases)}, which only a set serves (--set)"
    if server.is_primary and facts.replicas_to_write() > 1:
        yield ("min-replicas-to-write would stop all writes, because only one replica stays connected to an old primary. Run "
               "CONFIG SET min-replicas-to-write 1 on it; the servers with the module can keep the higher value")


def server_notes(server: Server, facts: NativeFacts) -> Iterator[str]:
    if facts.release < (8, 0):
        yield (f"{'Redis' if facts.is_redis else 'Valkey'} {facts.version} is replaced with Valkey 8.0 or later at the restart. "
               "Keep a copy of the dump: an older server may not load what Valkey saves, so the way back leads to Valkey")
    if facts.settings.get("appendonly") == "yes":
        yield ("an append-only file does not record its replication offset, so each restart copies all data from the primary. "
               "Restart one server at a time")
    elif facts.settings.get("save") == "":
        yield ("no dump is saved, so each restart copies all data from the primary. A new primary that crashes before it has a "
               "replica loses all data. CONFIG SET save '3600 1' avoids both")
    if server.is_primary and facts.settings.get("unixsocket"):
        yield ("the takeover cannot close a unix socket. Until this server is restarted, clients there wait with their writes "
               "and may read outdated values, so move them to its port first")
    if facts.modules:
        yield f"keep the loadmodule lines for {', '.join(facts.modules)}: a follower without them cannot apply their writes"
    if not server.is_primary and facts.settings.get("replica-priority") == "0":
        yield "replica-priority 0 does not keep a server from becoming the primary in the takeover"
    if server.is_primary and facts.replicas_to_write() == 1:
        yield "min-replicas-to-write stops writes while no replica is connected, which includes the time after the takeover"


def unassigned_slots(server: Server) -> int:
    return SLOTS - sum(last - first + 1 for node in server.nodes for first, last in node.slot_ranges)


def bus_distances(server: Server) -> set[int]:
    ports = [node.endpoint.partition(",")[0].rpartition(":")[2].split("@") for node in server.nodes]
    return {int(bus) - int(port) for port, bus in ports if port != "0"}


def endangered_copies(deployment: Deployment) -> Iterator[str]:
    """The next restart could destroy what these servers have."""
    followers = deployment.of_kind(Kind.FOLLOWER)
    yield from sorted({text for server in followers for text in server.follow_report["missing"] if "SWIM.FOLLOW RESYNC" in text})
    if deployment.serving():  # The takeover has closed the old primaries, so their replicas cannot connect again.
        return
    for server in deployment.of_kind(Kind.NATIVE_REPLICA):
        primary = f"{server.replication['master_host']}:{server.replication['master_port']}"
        if server.replication["master_link_status"] != "up" and primary not in [follower.address for follower in followers]:
            yield (f"{server.address}: it has no link to its primary {primary}, and may have the only copy. Wait for its sync, "
                   "or bring back or replace that primary")


def obstacles(deployment: Deployment, as_set: bool) -> list[str]:
    found = [f"{server.address}: {obstacle}" for server in deployment.servers if server.native
             for obstacle in server_obstacles(server, server.native, as_set)]
    found += endangered_copies(deployment)
    for sentinel in deployment.sentinels():
        if sentinel.other_names:
            found.append(f"{sentinel.address}: this Sentinel also watches {', '.join(sentinel.other_names)}, and the migration "
                         "stops it. Give those other Sentinels, point their clients there, and run SENTINEL REMOVE for them here")
    clustered = [server for server in deployment.of_kind(Kind.NATIVE_PRIMARY) if server.nodes]
    if clustered and not deployment.serving() and (count := unassigned_slots(clustered[0])):
        found.append(f"{count} slots have no owner: assign them with valkey-cli --cluster fix {clustered[0].address}")
    if clustered and len(bus_distances(clustered[0])) > 1:
        found.append("the servers find each other only if cluster-port lies the same distance above port on all of them")
    if as_set and len([server for server in clustered if server.has_slots]) > 1:
        found.append("a set has one shard, and this cluster has more: leave out --set")
    return found


def notes(deployment: Deployment) -> list[str]:
    """A note that applies to several servers is given once."""
    servers_by_note: dict[str, list[Server]] = {}
    for server in deployment.servers:
        for note in server_notes(server, server.native) if server.native else ():
            servers_by_note.setdefault(note, []).append(server)
    found = [f"{list_addresses(servers)}: {note}" for note, servers in servers_by_note.items()]
    found += [f"{sentinel.address}: this Sentinel was not checked ({sentinel.problem}). Make sure that it watches no other "
              "primary and has no ACL users (see swim.sentinel-users), or give its password in SENTINEL_AUTH"
              for sentinel in deployment.sentinels() if sentinel.problem]
    if any(server.nodes for server in deployment.of_kind(Kind.NATIVE_PRIMARY)):
        found.append(SPLIT_PUBSUB)
    if not deployment.of_kind(Kind.FOLLOWER):
        found.append("give all servers the same swim.secret-file, or anybody who reaches the cluster bus can join")
    if silent := deployment.of_kind(Kind.SILENT):
        found.append(f"{list_addresses(silent)}: not checked. A server that is down must not come back without the module")
    return found
