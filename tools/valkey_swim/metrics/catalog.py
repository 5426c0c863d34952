"""The names, types and descriptions of all metrics."""
from __future__ import annotations

from typing import NamedTuple

PREFIX = "valkey_swim_"


class Definition(NamedTuple):
    name: str
    type: str
    description: str
    # The fields of INFO swim and CLUSTER INFO that match this pattern are added up. A group in it becomes the label `kind`.
    fields: str = ""
    divisor: int = 1


class Sample(NamedTuple):
    name: str
    labels: dict[str, str]
    value: float


FROM_FIELDS = (
    Definition("lease_left_seconds", "gauge", "Time until the lease ends unless it is renewed.", "swim_lease_left_ms", 1000),
    Definition("lease_lapses_total", "counter", "Leases that ended unrenewed. A replica counts one when its primary is replaced.",
               "swim_lease_lapses"),
    Definition("fences_total", "counter", "Times that a lease ended while commands ran.", "swim_fences"),
    Definition("closed_clients_total", "counter", "Clients disconnected because a lease ended; their outcome is unknown.",
               "swim_fence_clients_closed"),
    Definition("held_clients", "gauge", "Clients whose write waits for the end of a failover or migration.", "swim_clients_held"),
    Definition("refused_commands_total", "counter", "Commands refused since the node may not run them.", "swim_commands_refused"),
    Definition("redirects_total", "counter", "Commands answered with the redirect or error that `kind` names.",
               "swim_redirects_(moved|clusterdown|crossslot)"),
    Definition("unconfirmed_replies_total", "counter", "Clients that were told UNCONFIRMED, or NOREPLICAS.",
               "swim_confirmations_(unknown|refused)"),
    Definition("dropped_bytes_total", "counter", "Bytes of writes dropped after a failover or a takeover.", "swim_dropped_bytes"),
    Definition("replica_age_seconds", "gauge", "Age of the copy on a replica that is remote or has swim.replica-max-age-ms.",
               "swim_replica_age_ms", 1000),
    Definition("majority", "gauge", "1: the node is in touch with a majority of its shard's voters.", "swim_log_has_majority"),
    Definition("pauses_total", "counter", "Times that the process stalled and gave up its lease.", "swim_clock_gaps"),
    Definition("state_file_writes_total", "counter", "Writes of the state file.", "swim_disk_writes"),
    Definition("bus_received_bytes_total", "counter", "Bytes received on the cluster bus.", "swim_bytes_in"),
    Definition("bus_sent_bytes_total", "counter", "Bytes sent on the cluster bus.", "swim_bytes_out"),
    Definition("bus_refused_total", "counter", "Packets and connections that the cluster bus refused; INFO swim has the reasons.",
               "swim_(?:refused_(?!values|core_).*|bad_.*|wrong_cluster|unknown_sender|oversize)"),
)

# These are computed in node.py, cluster.py and regions.py.
COMPUTED = (
    Definition("up", "gauge", "1: the node answers."),
    Definition("primary", "gauge", "1: the node is its shard's primary and has the lease to serve."),
    Definition("failover_possible", "gauge", "1: the shard would survive the loss of its primary now; 0: `reason` says why not."),
    Definition("writes_refused", "gauge",
               "1: the primary answers every write with an error; `reason` has its code (MAXCLIENTS: it takes no new clients)."),
    Definition("replica_in_sync", "gauge", "1: the replica is connected to its primary and has its data."),
    Definition("replication_offset_bytes", "gauge",
               "Position in the replication stream. A replica's lag is its primary's offset minus its own."),
    Definition("follow_lag_seconds", "gauge",
               "Age of the copy on a server that follows another cluster. It is +Inf until the server has first caught up."),
    Definition("unreached_nodes", "gauge", "Nodes reachable by only one of UDP and TCP; `protocol` is the one that fails."),
    Definition("shard_slots", "gauge", "Slots of the shard."),
    Definition("node_region", "gauge", "1: the node is in `region`."),
    Definition("shard_home", "gauge", "1: `region` is the home of the shard."),
    Definition("region_copy_age_seconds", "gauge",
               "Age of the shard's newest copy in `region`, which is not its home. It is +Inf if no copy of known age answers."),
    Definition("unassigned_slots", "gauge", "Slots that belong to no shard."),
)

METRICS = FROM_FIELDS + COMPUTED
