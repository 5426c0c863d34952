#include "core/data/destruction.hpp"

#include "base/mutation.hpp"
#include "core/node/slot_batch.hpp"

namespace vswim::core {

namespace {

// A cutover deletes the slots of its source, with which a follower may still have to catch up.
bool keeps_keys_of_former_slots(const LocalNode& local) {
  for (std::uint16_t bucket = 0; bucket < bucket_count; ++bucket) {
    if (local.log.revision(slots_key(bucket))) return local.engine.report.keys > 0;
  }
  return false;
}

}  // namespace

bool may_overwrite(const LocalNode& local, Instant now, bool follows_source, bool may_have_newer_data) {
  const bool has_data = local.primary_here || (follows_source && local.copy.is_current());
  if (!has_data || now >= local.lease.current() || may_have_newer_data) return false;
  // This may be a fresh node at the address of a primary that lost its state, and the asker a replica of that primary.
  return local.log.slots().owns_any() || local.shard_members().size() > 1 ||
         keeps_keys_of_former_slots(local);
}

bool is_primary_silent(const LocalNode& local, Instant leaseless_since) {
  // A shard without slots has no data of its own. If its primary aborts a migration, that restarts at its address without the module.
  if (!local.is_replica_role() || !local.log.slots().owns_any()) return false;
  // After a period of packet loss, SWIM may take many seconds to suspect the primary.
  if (leaseless_since != Instant::never() && local.clock.now > leaseless_since + local.settings.lease_ttl)
    return true;
  const auto* primary = local.view.member(local.log.primaryship()->node);
  return primary == nullptr || primary->health != contract::Health::ok;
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

bool can_replace_source(const LocalNode& local, const ShardId& source, const std::vector<NodeId>& copies) {
  const auto loses_copy = [&](const NodeId& node) {
    const auto is_near = [&](const NodeId& peer) {
      return local.is_remote(peer) && local.region_of(peer) == local.region_of(node);
    };
    return local.view.is_alive(node) && std::ranges::any_of(local.shard_members(), is_near) &&
           std::ranges::none_of(copies, is_near) && VSWIM_UNIT_RULE(region_keeps_copy);
  };
  return (local.only_member() || !copies.empty()) &&
         std::ranges::none_of(local.view.members_of(source), loses_copy);
}

bool may_abandon_shard(const LocalNode& local) {
  const auto& slots = local.log.slots();
  const auto copied = slots.where([](const SlotEntry& one) { return one.state == SlotState::taking_over; });
  const auto unused = slots.where([](const SlotEntry& one) { return one.state == SlotState::none; });
  // A server that has restarted does not see its log, so it cannot account for any of its keys.
  const bool has_own_data = !(copied | unused).all() || (local.engine.report.keys > 0 && copied.none()) ||
                            with_keys(local, ~copied).any();
  if (has_own_data && VSWIM_UNIT_RULE(region_abandons_copies)) return false;
  const auto serves_elsewhere = [&](const ShardId& shard) {
    const auto primary = local.view.primary_of(shard);
    return primary && local.view.is_alive(*primary) &&
           regions_differ(local.home_of(shard), local.home_of(local.shard()));
  };
  // Without a quorum, the other members of the shard are only ever suspected.
  const auto runs_at_home = [&](const NodeId& node) {
    return local.view.member(node)->health == contract::Health::ok && !local.is_remote(node);
  };
  return !local.lineage.has_heirs(local.shard()) &&
         std::ranges::none_of(local.shard_members(), runs_at_home) && local.every_slot_has_owner() &&
         std::ranges::all_of(local.shards_with_slots(), serves_elsewhere);
}

}  // namespace vswim::core
