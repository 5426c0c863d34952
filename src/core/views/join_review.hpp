// Answers questions about the cluster that this node is about to join.
#pragma once

#include "contract/types.hpp"
#include "core/registers/slot_ranges.hpp"

namespace vswim::core {

bool knows_shard(const contract::JoinReview& review, const ShardId& shard);
SlotSet slots_claimed_by_others(const contract::JoinReview& review, const ShardId& own);

}  // namespace vswim::core
