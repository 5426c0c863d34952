// Which slots go where so that every shard has its share: a pure function, so that all who see the same cluster
// come to the same moves, and each primary makes its own.
#pragma once

#include <vector>

#include "base/ids.hpp"
#include "core/registers/slot_ranges.hpp"

namespace vswim::core {

struct ShardSlots {
  ShardId shard;
  SlotSet slots;
};
struct SlotMove {
  ShardId from, to;
  SlotSet slots;
};

// Equal shares for all `sharers`, and everything of `leavers` to them. Nothing moves between sharers of whom none is
// off by more than 2 %, as with valkey-cli --cluster rebalance.
std::vector<SlotMove> plan_slot_moves(const std::vector<ShardSlots>& sharers,
                                      const std::vector<ShardSlots>& leavers,
                                      std::size_t slots_to_share = slot_count);

}  // namespace vswim::core
