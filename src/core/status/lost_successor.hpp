// The servers of a replaced shard wait for its successor, even if that has failed before they could join it. These pure functions
// find those servers in a status, and say how to continue with one of them.
#pragma once

#include "core/status/cluster_status.hpp"

namespace vswim::core::status {

// Returns the servers that wait for `successor`, as if they were in one shard. Some may have left their shard while trying to join.
Shard servers_awaiting(const Cluster& cluster, const ShardId& successor);
// `down` is either the lost successor or a shard that waits for it.
std::optional<std::string> remedy_of_lost_successor(const Cluster& cluster, const Shard& down);
// A successor that crashes just after it has begun to serve may not have saved the announcement of its slots. If it then waits for
// a remote copy, gossip still assigns them to the shard that it has replaced, although its own log has them.
void move_slots_to_waiting_successors(Cluster& cluster);
void add_replaced_servers(Cluster& cluster);
// Names the servers that have returned to a takeover that does not serve. A user may still choose their data.
std::vector<std::string> replaced_data_warnings(const Cluster& cluster);
// Names the servers whose successor has vanished, if all slots belong to other shards.
std::vector<std::string> lost_successor_warnings(const Cluster& cluster);

}  // namespace vswim::core::status
