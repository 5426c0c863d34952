"""What the servers looked like when they were examined. Advice is computed from these values alone, without any connection."""
from __future__ import annotations

import dataclasses
import enum
from typing import Any, Iterable

from ..topology import NodeLine


class Kind(enum.Enum):
    """The values are shown to the operator."""

    SILENT = "silent"
    REFUSING = "not examined"  # It runs, but replies with an error such as LOADING or NOAUTH.
    NATIVE_PRIMARY = "native primary"
    NATIVE_REPLICA = "native replica"
    FOLLOWER = "follower"  # It runs the module, and replicates a primary of the old deployment.
    MEMBER = "member"
    ARBITER = "arbiter"


@dataclasses.dataclass
class NativeFacts:
    """What the preflight needs to know about a server without the module."""

    version: str
    is_redis: bool = False
    needs_password: bool = False
    settings: dict[str, str] = dataclasses.field(default_factory=dict)
    missing_commands: list[str] = dataclasses.field(default_factory=list)  # These are renamed or disabled.
    disabled_commands: list[str] = dataclasses.field(default_factory=list)  # The module does not start without them.
    denied_commands: dict[str, str] = dataclasses.field(default_factory=dict)  # The values are the server's reasons.
    is_migrating: bool = False
    other_databases: list[str] = dataclasses.field(default_factory=list)  # These are the ones with keys, apart from db0.
    modules: list[str] = dataclasses.field(default_factory=list)
    shard_id: str = ""

    @property
    def release(self) -> tuple[int, ...]:
        return tuple(map(int, self.version.split(".")[:2]))

    def replicas_to_write(self) -> int:
        return int(self.settings.get("min-replicas-to-write") or 0)


@dataclasses.dataclass
class Sentinel:
    address: str  # This is the one that it announces.
    name: str  # It watches the deployment's primary under this name.
    problem: str = ""  # It says why the fields below are unknown.
    ip: str = ""  # It was reached at this IP address.
    needs_password: bool = False
    listens_on: str = ""  # It is empty unless the Sentinel announces another port.
    users: list[str] = dataclasses.field(default_factory=list)  # These are its ACL users, apart from the default one.
    primary_host: str = ""
    primary_run_id: str = ""
    other_names: list[str] = dataclasses.field(default_factory=list)
    replicas: list[str] = dataclasses.field(default_factory=list)  # These include a former primary that is down.


@dataclasses.dataclass
class Server:
    address: str
    kind: Kind = Kind.SILENT
    problem: str = ""  # It says why the server could not be examined.
    run_id: str = ""
    ip: str = ""  # It was reached at this IP address.
    aliases: set[str] = dataclasses.field(default_factory=set)  # It was also found at these addresses.
    standalone: bool = False  # Its clients do not use the cluster protocol.
    replication: dict[str, str] = dataclasses.field(default_factory=dict)  # INFO replication
    keys: int = 0
    nodes: list[NodeLine] = dataclasses.field(default_factory=list)
    neighbours: list[str] = dataclasses.field(default_factory=list)  # These are all addresses that the server mentions.
    sentinels: list[Sentinel] = dataclasses.field(default_factory=list)  # These watch this primary.
    native: NativeFacts | None = None  # Only a server without the module has them.

    # Only a server with the module has these.
    cluster_name: str = ""  # swim.cluster-name
    follow_setting: list[str] = dataclasses.field(default_factory=list)  # swim.follow
    native_bus: dict[str, str] = dataclasses.field(default_factory=dict)  # the settings for its native bus port
    confirms_writes: bool = False  # swim.min-sync-replicas
    sentinel_port: str = "0"
    sentinel_name: str = ""
    follow_report: dict[str, Any] = dataclasses.field(default_factory=dict)  # SWIM.FOLLOW JSON

    @property
    def is_primary(self) -> bool:
        return self.replication.get("role") == "master"

    @property
    def shard_id(self) -> str:
        return self.native.shard_id if self.native else ""

    @property
    def node_id(self) -> str:
        return next((node.id for node in self.nodes if "myself" in node.flags), "")

    @property
    def primary_address(self) -> str:
        return f"{self.replication.get('master_host')}:{self.replication.get('master_port')}"

    @property
    def has_outside_replicas(self) -> bool:
        """Servers that are no nodes of its cluster replicate from it, as those of a standby do."""
        listed = sum(node.primary_id == self.node_id for node in self.nodes)
        return self.has_slots and int(self.replication.get("connected_slaves", 0)) > listed

    @property
    def has_slots(self) -> bool:
        return any("myself" in node.flags and node.slots for node in self.nodes)

    @property
    def slot_ranges(self) -> list[tuple[int, int]]:
        return [bounds for node in self.nodes if "myself" in node.flags for bounds in node.slot_ranges]

    def competes_with(self, other: Server) -> bool:
        """Both of these primaries accept writes for the same keys."""
        return self.standalone or self.has_any_of(other.slot_ranges)

    def has_any_of(self, ranges: list[tuple[int, int]]) -> bool:
        return any(first <= other_last and other_first <= last
                   for first, last in self.slot_ranges for other_first, other_last in ranges)

    def can_succeed(self, primary: Server) -> bool:
        if self.is_primary:
            return self.competes_with(primary) and pings_since_promotion(self.replication, primary.replication) is not None
        return (self.replication["master_replid"] == primary.replication["master_replid"]
                and self.replication["master_link_status"] == "up")


def pings_since_promotion(successor: dict[str, str], primary: dict[str, str]) -> int | None:
    """The arguments are their replies to INFO replication. A paused primary still adds a PING to its stream now and then.

    Returns None if the offsets show that the successor lacks more than a few PINGs. Only the stream can prove the opposite.
    """
    ping_bytes, most_pings = len("*1\r\n$4\r\nPING\r\n"), 60
    pings, rest = divmod(int(primary["master_repl_offset"]) - (int(successor["second_repl_offset"]) - 1), ping_bytes)
    return pings if successor["master_replid2"] == primary["master_replid"] and rest == 0 and 0 <= pings < most_pings else None


@dataclasses.dataclass(frozen=True)
class Deployment:
    servers: list[Server]  # They are sorted by address.

    def of_kind(self, *kinds: Kind) -> list[Server]:
        return [server for server in self.servers if server.kind in kinds]

    def answering(self) -> list[Server]:
        return [server for server in self.servers if server.kind not in (Kind.SILENT, Kind.REFUSING)]

    def sentinels(self) -> list[Sentinel]:
        by_address = {sentinel.address: sentinel for server in self.servers for sentinel in server.sentinels}
        return [by_address[address] for address in sorted(by_address)]

    def replication_user(self) -> str:
        """A primary often lacks this setting. It is empty for the default user."""
        return max((server.native.settings.get("masteruser", "") for server in self.servers if server.native), default="")

    def serving(self) -> list[Server]:
        """Returns the primaries that run the module and have slots."""
        return [server for server in self.of_kind(Kind.MEMBER) if server.has_slots]

    def standby_servers(self) -> list[Server]:
        """Returns the servers of other clusters that follow primaries with the module. They take no part in a migration."""
        serving = {address for server in self.serving() for address in server.aliases}
        own_nodes = {node.id for server in self.serving() for node in server.nodes}
        followers = [server for server in self.of_kind(Kind.FOLLOWER) if server.node_id not in own_nodes
                     and any(shard["primary"] in serving for shard in server.follow_report["shards"])]
        addresses = {node.address for server in followers for node in server.nodes if node.id not in own_nodes}
        return [server for server in self.servers if server in followers
                or server.kind in (Kind.ARBITER, Kind.SILENT, Kind.REFUSING) and server.aliases & addresses]

    def without_standbys(self) -> Deployment:
        standby = {server.address for server in self.standby_servers()}
        return Deployment([server for server in self.servers if server.address not in standby])

    def successors_of(self, primary: Server) -> list[Server]:
        """Returns the native servers that have the primary's data. One that has already taken over comes first."""
        natives = self.of_kind(Kind.NATIVE_PRIMARY) + self.of_kind(Kind.NATIVE_REPLICA)
        return [server for server in natives if server.can_succeed(primary)]


def list_addresses(servers: Iterable[Server]) -> str:
    return ", ".join(server.address for server in servers)
