// Of all nodes that could be witnesses of a shard, the few that its leader chooses from.
#pragma once

#include <vector>

#include "shard_log/voter_choice.hpp"

namespace vswim::provider {

// Who costs least first, then by rendezvous hash, so that the load spreads and few move. Takes time in
// proportion to `others`.
std::vector<shard_log::Contender> best_candidates(const ShardId& shard,
                                                  const std::vector<shard_log::Contender>& others,
                                                  const std::vector<shard_log::Contender>& members);

}  // namespace vswim::provider
