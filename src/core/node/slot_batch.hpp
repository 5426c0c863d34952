// Writes of this shard's slot registers: the buckets that a change touches, each with the revision that it expects.
#pragma once

#include "core/node/local_node.hpp"

namespace vswim::core {

using EntryChange = std::function<SlotEntry(Slot, const SlotEntry&)>;

// The batch is empty if the change has no effect.
contract::Batch slot_batch(const LocalNode& local, const SlotSet& touched, const EntryChange& change);
// Makes the slots this shard's, with claims above all that it has seen. `lead` and `lowest` raise them further.
contract::Batch claim_batch(const LocalNode& local, const SlotSet& slots, std::uint32_t lead = 0,
                            ClaimNumber lowest = 0);
SlotSet slots_where(const LocalNode& local, const SlotSet& among,
                    const std::function<bool(const SlotEntry&)>& is);
SlotSet with_keys(const LocalNode& local, SlotSet slots);  // those among them that hold any here
// A set does not count the keys of each slot, so all of its keys are attributed to any of them.
std::uint64_t count_keys(const LocalNode& local, const SlotSet& slots);
std::vector<Slot> slot_list(const SlotSet& slots);

}  // namespace vswim::core
