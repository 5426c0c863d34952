// With swim.rebalance, there are as many shards as the servers suffice for. This decides which shards go, and which are new.
#pragma once

#include <set>

#include "core/node/local_node.hpp"
#include "core/placement/replica_places.hpp"

namespace vswim::core {

// Failed servers count until they are forgotten, and those with swim.drain do not. At least swim.shards shards remain.
std::set<ShardId> surplus_shards(const LocalNode& local, const Picture& picture);

// These have no slots yet. They get their replicas first, so that no key ever has a single copy.
std::vector<PlacedShard> new_shards(const LocalNode& local, Picture picture);
bool is_in_new_shard(const LocalNode& local);

// Plans where the free servers go, among the shards that stay and the new ones.
std::map<NodeId, ShardId> places_of_free_servers(const LocalNode& local);

}  // namespace vswim::core
