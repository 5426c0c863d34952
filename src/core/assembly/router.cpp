#include "core/assembly/router.hpp"

#include "core/data/destruction.hpp"
#include "core/routing/routing.hpp"

namespace vswim::core {

namespace {

std::string why_down(const RoutingTable& table) {
  const auto slot = std::ranges::find(table.owner, RoutingTable::unowned) - table.owner.begin();
  return slot == slot_count ? ", a shard with slots has no live primary"
                            : ", nobody has slot " + std::to_string(slot);
}

Instant next_loss(const LocalNode& local) {
  auto next = Instant::never();
  for (const auto& route : local.table.routes) {
    const auto* primary = local.view.member(route.primary);
    if (primary == nullptr || primary->health != contract::Health::fail) continue;
    if (const auto at = primary->suspected_at + local.settings.lease_ttl; at > local.clock.now)
      next = std::min(next, at);
  }
  return next;
}

}  // namespace

// These are cheap to compute, so their components need not announce a change.
bool Router::update_flags() {
  auto& table = node_.table;
  const auto& changes = parts_.changes;
  bool has_changed = false;
  const auto set = [&](bool& flag, bool value) { has_changed |= std::exchange(flag, value) != value; };
  set(table.awaits_cutover, parts_.cutover.following.awaits_slots());
  has_changed |= table.holds_all_commands(now_) && !table.awaits_configuration;
  set(table.awaits_configuration, parts_.shared.reconciler.holds_clients());
  table.awaits_configuration_from = parts_.shared.reconciler.holds_clients_from();
  set(table.lacks_data, local_.lacks_data() && !engine_.loading);
  set(table.is_forgotten, changes.forgotten.is_barred());
  // No route depends on this flag.
  table.primary_is_silent =
      is_primary_silent(local_, changes.kinship.leaseless_since()) && VSWIM_RULE(sync_from_silent_primary);
  set(table.writes_held,
      VSWIM_RULE(hold_writes) && (changes.hand_over.holds_writes() || local_.holds_writes_to_stop()));
  set(table.hands_over, changes.initiator.is_commanded());
  set(table.admits_replicas, changes.initiator.admits_replicas());
  // FLUSHALL would tear a copy, or change what a fence holds still. So it waits until the slots are on one side or the other.
  set(table.flushes_wait, parts_.exports.has_fence() || parts_.imports.has_fence());
  set(table.arriving, parts_.rights.awaits_promotion());
  set(table.handed_over, local_.is_stopping() && local_.is_replica_role());
  return has_changed || table.waiting_keys.empty() != parts_.leaving_keys.waiting_keys().empty();
}

bool Router::update() {
  out_.invalidate_routing(update_flags());
  if (!out_.take_stale_routing()) return false;
  auto& table = node_.table;
  const bool was_ok = table.cluster_ok, is_replica = local_.is_replica_role();
  gossip_.invalidate();
  node_.copy_left &= !log_.slots().owns_any();
  table.has_remote_replicas =
      local_.primary_here &&
      std::ranges::any_of(local_.shard_members(), [&](const NodeId& node) { return local_.is_remote(node); });
  build_routing(
      table, view_, log_, settings_,
      {local_.primary_here, is_replica && engine_.is_replica, is_replica, parts_.disputes.yielding(),
       parts_.lingering.handed(), parts_.lingering.deleted(), now_ - settings_.lease_ttl,
       parts_.cutover.following.routes(), parts_.changes.substitution.unheard()});
  ++table.builds;
  table.policy = parts_.policy.qualifies_as_set() ? set_policy : cluster_policy;
  // A shutdown ends the service but keeps the lease, so that the fence does not disconnect replicas that have to catch up.
  table.lease_until =
      local_.shutdown == ShutdownPhase::done ? LeaseDeadline(Instant::long_ago()) : local_.lease.current();
  table.lapses = local_.lease.lapses;
  const auto waiting = parts_.leaving_keys.waiting_keys();
  table.waiting_keys = {waiting.begin(), waiting.end()};
  next_loss_ = clock_.wake_at(next_loss(local_));
  if (table.cluster_ok != was_ok)
    out_.notice("cluster state changed: " + (table.cluster_ok ? "ok" : "fail" + why_down(table)));
  parts_.lingering.on_new_routing();
  parts_.giver.on_new_routing();
  parts_.events.on_new_routing();
  return true;
}

}  // namespace vswim::core
