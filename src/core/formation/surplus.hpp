// With swim.rebalance, this decides which shards are more than the servers suffice for. They give their slots away.
#pragma once

#include <set>

#include "core/node/local_node.hpp"
#include "core/placement/replica_places.hpp"

namespace vswim::core {

// Failed servers count until they are forgotten, and those with swim.drain do not. At least swim.shards shards remain.
std::set<ShardId> surplus_shards(const LocalNode& local, const Picture& picture);

}  // namespace vswim::core
