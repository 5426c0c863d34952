#include "core/failover/remote_copies.hpp"

#include "base/joined.hpp"
#include "base/mutation.hpp"
#include "core/failover/eligibility.hpp"
#include "core/failover/kinship.hpp"
#include "core/failover/rival_takeovers.hpp"
#include "core/node/peers.hpp"

namespace vswim::core {

namespace {

// A snapshot may be of any age. An append-only file lacks only the last moments, unless the server had stopped writing to it, or
// is a replica that was down while its primary accepted writes.
bool may_have_loaded_old_data(const LocalNode& local) {
  if (!local.copy.is_as_loaded()) return false;
  const bool has_missed_writes = !local.is_named() && supersedes(local.log.served(), local.copy.version());
  // The file of a server that has just been promoted still belongs to the shard that it has replaced.
  const bool has_known_age = loaded_term(local) != 0 || local.copy.version_in_ancestor().term != 0;
  const auto& report = local.engine.report;
  return !report.loaded_append_only || !has_known_age || report.loaded_abandoned_file || has_missed_writes;
}

// The server has loaded less than the copy with which its shard was promoted. The former home still has the rest.
bool lacks_promoted_data(const LocalNode& local) {
  const auto* founding = local.lineage.founding(local.shard());
  if (founding == nullptr || !founding->version.known() || !VSWIM_RULE(region_restart_promoted)) return false;
  const auto before = local.copy.version_in_ancestor();
  if (before.known()) return !has_reached(before, founding->version);
  return local.engine.report.keys == 0 || !local.copy.version().known();
}

// A server that has failed to join this shard waits in a shard of its own, which names this one as its successor.
bool comes_from_replaced_shard(const LocalNode& local, const contract::Member& member) {
  return local.lineage.descends_from(local.shard(), member.shard) ||
         successor_of(local, member.shard) == local.shard();
}

// A replica leaves its shard to be promoted, and may fail before it has announced the new one. It still has this shard's data.
bool has_left_to_take_over(const LocalNode& local, const NodeId& node) {
  const auto intent = intent_of(local, node);
  return intent && intent->of == local.shard() && VSWIM_RULE(region_restart_interrupted);
}

}  // namespace

bool may_be_in_another_region(const LocalNode& local, const NodeId& node) {
  // A server may have restarted without its region, but the shard's log still knows the home.
  return local.settings.region.empty() ? local.is_remote(node)
                                       : local.region_of(node) != local.settings.region;
}

std::vector<NodeId> awaited_remote_copies(const LocalNode& local,
                                          const std::function<bool(const NodeId&)>& is_silent) {
  std::vector<NodeId> awaited;
  if (!may_have_loaded_old_data(local) || !local.log.slots().owns_any()) return awaited;
  const bool needs_former_home = lacks_promoted_data(local);
  for (const auto& [node, member] : local.view.members()) {
    if (!may_be_in_another_region(local, node) || !is_silent(node)) continue;
    const bool may_have_copy = member.shard == local.shard() || has_left_to_take_over(local, node) ||
                               (needs_former_home && comes_from_replaced_shard(local, member));
    if (!may_have_copy) continue;
    const bool has_lost_its_disk = member.health != contract::Health::ok && replacement_of(local, member);
    if (!has_lost_its_disk && VSWIM_RULE(region_restart_snapshot)) awaited.push_back(node);
  }
  return awaited;
}

std::string remote_wait_warning(const LocalNode& local, const std::vector<NodeId>& awaited) {
  return "this server has restarted with a file of uncertain age or without data, so it waits for remote "
         "replicas that may have newer data: " +
         joined(awaited, ", ", [&](const NodeId& node) { return local.name_of(node); }) +
         ". To serve without their data, run CLUSTER FAILOVER FORCE on this server";
}

}  // namespace vswim::core
