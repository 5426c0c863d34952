#include "core/failover/remote_copies.hpp"

#include "base/joined.hpp"
#include "base/mutation.hpp"
#include "core/failover/eligibility.hpp"
#include "core/node/peers.hpp"

namespace vswim::core {

bool may_be_in_another_region(const LocalNode& local, const NodeId& node) {
  return !local.settings.region.empty() && local.region_of(node) != local.settings.region;
}

std::vector<NodeId> awaited_remote_copies(const LocalNode& local,
                                          const std::function<bool(const NodeId&)>& is_silent) {
  std::vector<NodeId> awaited;
  if (!local.copy.is_as_loaded() || loaded_term(local) != 0 || !local.log.slots().owns_any()) return awaited;
  for (const auto& node : local.shard_members()) {
    if (!may_be_in_another_region(local, node) || !is_silent(node)) continue;
    const auto& member = *local.view.member(node);
    const bool has_lost_its_disk = member.health != contract::Health::ok && replacement_of(local, member);
    if (!has_lost_its_disk && VSWIM_RULE(region_restart_snapshot)) awaited.push_back(node);
  }
  return awaited;
}

std::string remote_wait_warning(const LocalNode& local, const std::vector<NodeId>& awaited) {
  return "this server has restarted with a snapshot or without data, so it waits for remote replicas "
         "that may have newer data: " +
         joined(awaited, ", ", [&](const NodeId& node) { return local.name_of(node); }) +
         ". To serve without their data, run CLUSTER FAILOVER FORCE on this server";
}

}  // namespace vswim::core
