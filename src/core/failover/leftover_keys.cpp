#include "core/failover/leftover_keys.hpp"

#include "core/failover/kinship.hpp"
#include "core/node/slot_batch.hpp"

namespace vswim::core {

void LeftoverKeys::on_founding(const Founding& founding) {
  if (!founding.by_user || settings_.region.empty() || !VSWIM_RULE(region_leftover_keys)) return;
  shard_ = founding.of;
  // The keys that have arrived in a migration key by key exist nowhere else.
  slots_ = slots_where(local_, with_keys(local_, ~founding.slots),
                       [](const SlotEntry& one) { return one.state != SlotState::importing; });
}

// A slot that a user has begun to bring here is left alone from then on.
void LeftoverKeys::forget_settled_slots() {
  const auto* founding = local_.lineage.founding(local_.shard());
  if (founding == nullptr || founding->of != shard_) slots_.reset();
  slots_ = slots_where(local_, slots_,
                       [](const SlotEntry& one) { return one.state == SlotState::none && !is_lost(one); });
}

void LeftoverKeys::tick() {
  if (slots_.none() || !local_.primary_here) return;
  forget_settled_slots();
  for (const auto& [shard, owned] : local_.slots_by_shard()) {
    if (const auto primary = view_.primary_of(shard); primary && (owned & slots_).any())
      out_.ask_for_facts(*primary);
  }
}

void LeftoverKeys::on_facts(const NodeId& from, const status::Facts& facts) {
  if (slots_.none() || !facts.serves || !local_.primary_here || !operations_.may_follow(write_)) return;
  const ShardId owner = view_.member(from)->shard;
  // A shard that a takeover has replaced is about to lose its data.
  if (owner == local_.shard() || successor_of(local_, owner)) return;
  forget_settled_slots();
  const SlotSet moved = slots_ & facts.complete_slots & local_.slots_of(owner);
  if (moved.none()) return;
  auto batch = slot_batch(local_, moved, [&](Slot, const SlotEntry& entry) { return lost(entry, owner); });
  write_ = operations_.write_log(std::move(batch), [this, moved, owner,
                                                    keys = count_keys(local_, moved)](const auto& done) {
    if (succeeded(done))
      discarded_.report_keys(moved, keys, owner, "the slots had moved there before this copy was promoted");
  });
}

}  // namespace vswim::core
