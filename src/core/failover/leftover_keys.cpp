#include "core/failover/leftover_keys.hpp"

#include "core/failover/kinship.hpp"
#include "core/node/slot_batch.hpp"

namespace vswim::core {

SlotSet partly_imported_slots(const LocalNode& local) {
  const auto* founding = local.lineage.founding(local.shard());
  const SlotSet open =
      local.log.slots().where([](const SlotEntry& one) { return one.state == SlotState::importing; });
  return founding == nullptr ? open : open | founding->imported;
}

SlotSet LeftoverKeys::slots_with_leftovers() const {
  const auto* founding = local_.lineage.founding(local_.shard());
  if (!local_.primary_here || founding == nullptr || !founding->has_region() ||
      !VSWIM_RULE(region_leftover_keys))
    return {};
  // A slot that has ever been brought here has an entry in the log, or an import that is still running.
  SlotSet slots = log_.slots().where([](const SlotEntry& one) { return one == SlotEntry{}; });
  for (const auto& [job, import] : log_.imports()) slots &= ~import.value.slots;
  return with_keys(local_, slots & ~founding->slots & ~founding->imported);
}

void LeftoverKeys::tick() {
  const SlotSet slots = slots_with_leftovers();
  if (slots.none()) return;
  for (const auto& [shard, owned] : local_.slots_by_shard()) {
    if (const auto primary = view_.primary_of(shard); primary && (owned & slots).any())
      out_.ask_for_facts(*primary);
  }
}

void LeftoverKeys::on_facts(const NodeId& from, const status::Facts& facts) {
  if (!facts.serves || !operations_.may_follow(write_)) return;
  const SlotSet slots = slots_with_leftovers() & facts.complete_slots;
  if (slots.none()) return;
  const ShardId owner = view_.member(from)->shard;
  // A shard that a takeover has replaced is about to lose its data.
  if (owner == local_.shard() || successor_of(local_, owner)) return;
  const SlotSet moved = slots & local_.slots_of(owner);
  if (moved.none()) return;
  auto batch = slot_batch(local_, moved, [&](Slot, const SlotEntry& entry) { return lost(entry, owner); });
  write_ = operations_.write_log(std::move(batch), [this, moved, owner,
                                                    keys = count_keys(local_, moved)](const auto& done) {
    if (succeeded(done))
      discarded_.report_keys(moved, keys, owner, "the slots had moved there before this copy was promoted");
  });
}

}  // namespace vswim::core
