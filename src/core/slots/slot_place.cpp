#include "core/slots/slot_place.hpp"

#include <algorithm>

#include "core/machine.hpp"

namespace vswim::core {

bool may_change(const SlotChange& change, const SlotEntry& entry) {
  return std::find(change.from.begin(), change.from.end(), entry.state) != change.from.end();
}

SlotEntry after(const Machine& m, const SlotJob& job, Slot slot, SlotEntry entry) {
  const auto claim = [&](ClaimNumber floor) {
    return next_claim(std::max({m.claim_seen(slot), entry.claim, floor}));
  };
  if (job.remove[slot] && entry.state != SlotState::none) {
    const auto taker = job.lost_to || m.counts.keys[slot] > 0 ? job.lost_to : job.moved_to;
    entry = taker ? lost(entry, *taker) : given_up(entry);
  }
  if (job.add[slot] && !state_owns(entry.state)) entry = {SlotState::active, claim(0), {}};
  if (!job.change || job.change->slot != slot || !may_change(*job.change, entry)) return entry;
  const auto& to = job.change->to;
  if (to.state == SlotState::none) return given_up(entry);
  const bool taken = state_owns(to.state) && !state_owns(entry.state);
  return {to.state, taken ? claim(to.claim) : entry.claim, to.peer};
}

SlotPlace place_of(const Machine& m, Slot slot) {
  const auto& logged = m.log.slots().at(slot);
  SlotPlace place{logged, m.owner_of(slot)};
  place.elsewhere = place.owner && *place.owner != m.view.own_shard();
  for (const auto& job : m.slot_jobs.queue) {
    place.planned = after(m, job, slot, place.planned);
    place.changes |= job.add[slot] || job.remove[slot] || (job.change && job.change->slot == slot);
  }
  place.ends = logged.state == SlotState::fenced || logged.state == SlotState::taking_over;
  place.migrates = place.ends || std::ranges::any_of(m.log.exports(), [&](const auto& job) {
                     return job.second.value.slots[slot];
                   });
  return place;
}

}  // namespace vswim::core
