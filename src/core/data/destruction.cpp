#include "core/data/destruction.hpp"

#include "core/node/slot_batch.hpp"

namespace vswim::core {

bool may_overwrite(const LocalNode& local, Instant now, bool follows_source, bool may_have_newer_data) {
  const bool has_data = local.primary_here || (follows_source && local.copy.is_current());
  if (!has_data || now >= local.lease.current() || may_have_newer_data) return false;
  // This may be a fresh node at the address of a primary that lost its state, and the asker a replica of that primary.
  return local.log.slots().owns_any() || local.shard_members().size() > 1;
}

void drop_slots(const LocalNode& local, Outbox& out, const SlotSet& slots) {
  if (!local.primary_here) return;
  auto dropped = slot_list(slots);
  std::erase_if(dropped, [&](Slot slot) {
    const auto written = local.log.revision(slots_key(bucket_of(slot)));
    return local.log.slots().at(slot).state != SlotState::none || !written || !local.log.is_settled(*written);
  });
  if (!dropped.empty()) out.act(DropSlots{std::move(dropped)});
}

bool may_dissolve_shard(const LocalNode& local) {
  const auto is_another = [&](const ShardId& one) {
    return one != local.shard() && local.has_live_member(one);
  };
  return local.primary_here &&
         std::ranges::count_if(local.shards_with_slots(), is_another) >= local.settings.shards;
}

}  // namespace vswim::core
