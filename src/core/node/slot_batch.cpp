#include "core/node/slot_batch.hpp"

namespace vswim::core {

contract::Batch slot_batch(const LocalNode& local, const SlotSet& touched, const EntryChange& change) {
  contract::Batch batch;
  for (auto next = touched._Find_first(); next < slot_count;) {
    const auto b = bucket_of(static_cast<Slot>(next));
    const auto* present = local.log.slots().bucket(b);
    const Bucket before = present != nullptr ? *present : Bucket{};
    Bucket after = before;
    for (; next < bucket_first(b) + std::size_t{bucket_slots}; next = touched._Find_next(next))
      after[next % bucket_slots] = change(static_cast<Slot>(next), before[next % bucket_slots]);
    if (after == before) continue;
    const auto text = bucket_text(b, after);
    batch.push_back(local.log_write(slots_key(b), text.empty() ? std::nullopt : std::optional(text)));
  }
  return batch;
}

SlotEntry claimed(const LocalNode& local, Slot slot, const SlotEntry& entry, std::uint32_t lead,
                  ClaimNumber lowest) {
  if (state_owns(entry.state)) return entry;
  const ClaimNumber above_known = next_claim(std::max(local.claim_seen(slot), entry.claim) + lead);
  return {SlotState::active, std::max(above_known, lowest), {}};
}

contract::Write leftover_write(const LocalNode& local, const SlotSet& slots) {
  return local.log_write(leftover_key,
                         slots.any() ? std::optional(slots_text(slots, slot_count)) : std::nullopt);
}

SlotSet slots_where(const LocalNode& local, const SlotSet& among,
                    const std::function<bool(const SlotEntry&)>& is) {
  SlotSet found;
  for (const Slot slot : slot_list(among)) found[slot] = is(local.log.slots().at(slot));
  return found;
}

SlotSet unserved_slots(const LocalNode& local) {
  SlotSet slots;
  for (const auto& range : local.table.stretches) {
    if (!local.owner_of(range.first)) add_range(slots, range);
  }
  return slots;
}

SlotSet with_keys(const LocalNode& local, SlotSet slots) {
  for (const Slot slot : slot_list(slots)) slots[slot] = local.counts.keys[slot] != 0;
  return slots;
}

std::uint64_t count_keys(const LocalNode& local, const SlotSet& slots) {
  if (!local.table.policy.counts_keys_by_slot) return slots.any() ? local.engine.report.keys : 0;
  std::uint64_t keys = 0;
  for (const Slot slot : slot_list(slots)) keys += local.counts.keys[slot];
  return keys;
}

std::vector<Slot> slot_list(const SlotSet& slots) {
  std::vector<Slot> list;
  for (auto slot = slots._Find_first(); slot < slot_count; slot = slots._Find_next(slot))
    list.push_back(static_cast<Slot>(slot));
  return list;
}

}  // namespace vswim::core
