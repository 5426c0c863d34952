// Distributes the servers of this cluster over the shards of the source. Every member computes the same result from gossip.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.hpp"
#include "core/source/topology.hpp"

namespace vswim::core::cutover {

// A shard of this cluster whose first server, the follower, replicates from a primary of the source.
struct Group {
  ShardId shard;
  NodeId follower;
  std::string source_id;                        // of the shard that it follows
  bool has_copy = true;                         // The follower has completed a sync.
  std::pair<bool, std::uint32_t> preference{};  // as for the primary of a failover; the lowest is best
  std::vector<NodeId> replicas{};
};

// Of the groups that follow the same shard, this is the one that the others join. It is null if there is none.
const Group* main_group(const std::vector<Group>& groups, const std::string& source_id);
// The shards for which a new server is needed most: they have the fewest servers here, and then the fewest replicas there.
std::vector<const source::Shard*> neediest_shards(const std::vector<Group>& groups,
                                                  const source::Topology& topology);
// Assigns a spare server to each shard that nobody follows, as far as there are any. The values are ids of shards.
std::map<NodeId, std::string> assign_spares(const std::vector<Group>& groups,
                                            const source::Topology& topology);

}  // namespace vswim::core::cutover
