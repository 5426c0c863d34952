// Slots that this shard has given up a moment ago. Who hears first that they are not this shard's any more
// would call the whole cluster down: they stay published until gossip has the new owner everywhere.
#include <algorithm>

#include "core/machine.hpp"
#include "core/slots/slot_batch.hpp"

namespace vswim::core {

namespace {

constexpr Duration linger_time = seconds(10);  // whom a rumour missed finds out after three periods

void keep_published(Machine& m, Slot slot, ClaimNumber claim) {
  m.lingering.claims.set(slot, {SlotState::active, claim, {}});
}

}  // namespace

void linger(Machine& m, const SlotSet& slots) {
  if (slots.none()) return;
  for (const Slot slot : slot_list(slots)) keep_published(m, slot, m.log.slots().at(slot).claim);
  auto& until = m.lingering.until;
  until = until == Instant::never() ? m.now + linger_time : std::max(until, m.now + linger_time);
}

void linger_deleted(Machine& m, const SlotSet& slots) {
  linger(m, slots);
  m.lingering.deleted |= slots;
}

// The taker may not have heard of this shard's claim when it made its own: any is higher than what stays here.
void linger_handed(Machine& m, const SlotSet& slots, const ShardId& taker) {
  linger(m, slots);
  for (const Slot slot : slot_list(slots)) keep_published(m, slot, 0);
  m.lingering.handed[taker] |= slots;
}

// What gossip still says of this shard: its former primary has given it up a moment ago.
void linger_published(Machine& m) {
  const auto* published = m.view.shard(m.view.own_shard());
  if (published == nullptr) return;
  for (const auto& claimed : published->claims) {
    for (std::uint32_t slot = claimed.range.first; slot <= claimed.range.last; ++slot) {
      if (!m.log.slots().owned()[slot]) keep_published(m, static_cast<Slot>(slot), 0);
    }
  }
  if (m.lingering.claims.owns_any()) m.lingering.until = m.now + linger_time;
}

// Gossip knows by now. What the taker publishes may also be left from an earlier time: a claim below this shard's.
void forget_handed(Machine& m) {
  auto& handed = m.lingering.handed;
  for (auto it = handed.begin(); it != handed.end();) {
    const auto* meta = m.view.shard(it->first);
    if (meta == nullptr) {
      it = handed.erase(it);
      continue;
    }
    for (const auto& claimed : meta->claims) {
      for (std::uint32_t slot = claimed.range.first; slot <= claimed.range.last; ++slot) {
        if (claimed.claim > m.log.claim_seen(static_cast<Slot>(slot))) it->second.reset(slot);
      }
    }
    it = it->second.none() ? handed.erase(it) : std::next(it);
  }
}

void cut_lingering_short(Machine& m) {
  if (m.lingering.until != Instant::never()) m.lingering.until = m.wake_at(m.now);
}

void end_lingering(Machine& m) {
  auto& lingering = m.lingering;
  if (!m.due(lingering.until) && (m.primary_here || lingering.until == Instant::never())) return;
  lingering.claims.clear();
  lingering.handed.clear();
  lingering.deleted.reset();
  lingering.until = Instant::never();
  m.unpublished = true;
}

}  // namespace vswim::core
