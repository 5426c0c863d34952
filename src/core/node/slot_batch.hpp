// Writes of this shard's slot registers: the buckets that a change touches, each with the revision that it expects.
#pragma once

#include "core/node/local_node.hpp"

namespace vswim::core {

using EntryChange = std::function<SlotEntry(Slot, const SlotEntry&)>;

// The batch is empty if the change has no effect.
contract::Batch slot_batch(const LocalNode& local, const SlotSet& touched, const EntryChange& change);
// The entry that makes a slot this shard's, with a claim above all that it has seen. `lead` and `lowest` raise the claim further.
SlotEntry claimed(const LocalNode& local, Slot slot, const SlotEntry& entry, std::uint32_t lead = 0,
                  ClaimNumber lowest = 0);
contract::Write leftover_write(const LocalNode& local, const SlotSet& slots);
SlotSet slots_where(const LocalNode& local, const SlotSet& among,
                    const std::function<bool(const SlotEntry&)>& is);
SlotSet with_keys(const LocalNode& local, SlotSet slots);  // those among them that hold any here
SlotSet unserved_slots(const LocalNode& local);            // They have no owner in this cluster.
// A set does not count the keys of each slot, so all of its keys are attributed to any of them.
std::uint64_t count_keys(const LocalNode& local, const SlotSet& slots);
std::vector<Slot> slot_list(const SlotSet& slots);

}  // namespace vswim::core
