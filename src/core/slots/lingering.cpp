#include "core/slots/lingering.hpp"

#include "core/node/slot_batch.hpp"

namespace vswim::core {

namespace {

constexpr Duration linger_time =
    seconds(10);  // A node that a rumour has missed finds out after three periods.

}  // namespace

void Lingering::add(const SlotSet& slots) {
  for (const Slot slot : slot_list(slots))
    claims_.set(slot, {SlotState::active, log_.slots().at(slot).claim, {}});
  if (slots.any()) until_ = now_ + linger_time;
}

void Lingering::add_deleted(const SlotSet& slots) {
  add(slots);
  deleted_ |= slots;
}

// The taker may not have heard of this shard's claim when it made its own. So the one that stays here is the lowest possible.
void Lingering::add_handed(const SlotSet& slots, const ShardId& taker) {
  add(slots);
  for (const Slot slot : slot_list(slots)) claims_.set(slot, {SlotState::active, 0, {}});
  handed_[taker] |= slots;
}

void Lingering::add_published() {
  const auto* meta = view_.shard(local_.shard());
  if (meta == nullptr) return;
  SlotSet published;
  for (const auto& claimed : meta->claims) add_range(published, claimed.range);
  for (const Slot slot : slot_list(published & ~log_.slots().owned()))
    claims_.set(slot, {SlotState::active, 0, {}});
  if (claims_.owns_any()) until_ = now_ + linger_time;
  // A standby that is taking over has to see at once that this shard has given up all of its slots.
  if (!log_.slots().owns_any()) deleted_ |= published;
}

// Forgets the taker of slots that gossip routes by now. A claim below this shard's may be left from an earlier time.
void Lingering::on_new_routing() {
  for (auto& [taker, slots] : handed_) {
    if (view_.shard(taker) == nullptr) continue;
    for (const auto& [range, claim] : view_.shard(taker)->claims) {
      for (Slot slot = range.first; slot <= range.last; ++slot)
        slots[slot] = slots[slot] && claim <= log_.claim_seen(slot);
    }
  }
  std::erase_if(handed_,
                [&](const auto& one) { return view_.shard(one.first) == nullptr || one.second.none(); });
}

void Lingering::cut_short() {
  if (until_) until_ = clock_.wake_at(now_);
}

void Lingering::step() {
  if (!until_ || (!clock_.due(*until_) && local_.primary_here)) return;
  claims_.clear();
  handed_.clear();
  deleted_.reset();
  until_.reset();
  gossip_.invalidate();
}

}  // namespace vswim::core
