#include "core/data/destruction.hpp"

#include <algorithm>

#include "core/machine.hpp"
#include "core/placement/picture.hpp"
#include "core/set/set.hpp"
#include "core/slots/slot_batch.hpp"

namespace vswim::core {

bool may_overwrite(const Machine& m, Instant now, const ServerAddress& asker) {
  const bool has_data = m.primary_here || (cutover::primary_to_follow(m) && m.copy.is_current());
  if (!has_data || now >= m.lease_now() || would_wipe(m, asker) || gets_no_data(m, asker)) return false;
  // This may be a fresh node at the address of a primary that lost its state, and the asker a replica of that primary.
  return m.log.slots().owns_any() || m.view.members_of(m.view.own_shard()).size() > 1;
}

void drop_slots(Machine& m, const SlotSet& slots) {
  if (!m.primary_here) return;
  auto dropped = slot_list(slots);
  std::erase_if(dropped, [&](Slot slot) {
    const auto written = m.log.revision(slots_key(bucket_of(slot)));
    return m.log.slots().at(slot).state != SlotState::none || !written || !m.log.is_settled(*written);
  });
  if (!dropped.empty()) m.act(DropSlots{std::move(dropped)});
}

bool may_dissolve_shard(const Machine& m) {
  const auto is_another = [&](const PlacedShard& shard) { return shard.shard != m.view.own_shard(); };
  return m.primary_here && std::ranges::count_if(picture_of(m).shards, is_another) >= m.settings.shards;
}

}  // namespace vswim::core
