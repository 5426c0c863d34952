#include "core/failover/remote_copies.hpp"

#include "base/joined.hpp"
#include "base/mutation.hpp"
#include "core/failover/eligibility.hpp"
#include "core/node/peers.hpp"

namespace vswim::core {

namespace {

// A snapshot may be of any age. An append-only file lacks only the last moments, unless the server had stopped writing to it.
bool may_have_loaded_old_data(const LocalNode& local) {
  return local.copy.is_as_loaded() && (loaded_term(local) == 0 || local.engine.report.loaded_abandoned_file);
}

// The server has loaded less than the copy with which its shard was promoted. The former home still has the rest.
bool lacks_promoted_data(const LocalNode& local) {
  const auto* founding = local.lineage.founding(local.shard());
  if (founding == nullptr || !founding->version.known() || !VSWIM_RULE(region_restart_promoted)) return false;
  const auto before = local.copy.version_in_ancestor();
  if (before.known()) return !has_reached(before, founding->version);
  return local.engine.report.keys == 0 || !local.copy.version().known();
}

}  // namespace

bool may_be_in_another_region(const LocalNode& local, const NodeId& node) {
  return !local.settings.region.empty() && local.region_of(node) != local.settings.region;
}

std::vector<NodeId> awaited_remote_copies(const LocalNode& local,
                                          const std::function<bool(const NodeId&)>& is_silent) {
  std::vector<NodeId> awaited;
  if (!may_have_loaded_old_data(local) || !local.log.slots().owns_any()) return awaited;
  auto holders = lacks_promoted_data(local) ? servers_of_ancestors(local) : std::vector<NodeId>{};
  holders.insert(holders.end(), local.shard_members().begin(), local.shard_members().end());
  for (const auto& node : holders) {
    if (!may_be_in_another_region(local, node) || !is_silent(node)) continue;
    const auto& member = *local.view.member(node);
    const bool has_lost_its_disk = member.health != contract::Health::ok && replacement_of(local, member);
    if (!has_lost_its_disk && VSWIM_RULE(region_restart_snapshot)) awaited.push_back(node);
  }
  return awaited;
}

std::string remote_wait_warning(const LocalNode& local, const std::vector<NodeId>& awaited) {
  return "this server has restarted with a file of uncertain age or without data, so it waits for remote "
         "replicas "
         "that may have newer data: " +
         joined(awaited, ", ", [&](const NodeId& node) { return local.name_of(node); }) +
         ". To serve without their data, run CLUSTER FAILOVER FORCE on this server";
}

}  // namespace vswim::core
