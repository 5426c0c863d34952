#include "core/status/module_warnings.hpp"

#include <algorithm>
#include <set>
#include <span>

#include "base/joined.hpp"

namespace vswim::core::status {

std::string some_of(std::span<const std::string> addresses) {
  constexpr std::size_t most_shown = 3;
  return joined_briefly(addresses, most_shown, ", ");
}

std::vector<std::string> module_warnings(const Cluster& cluster) {
  std::vector<const Node*> servers;
  std::set<std::string> names;
  for (const auto& shard : cluster.shards) {
    for (const auto& node : shard.nodes) {
      if (node.arbiter || !node.facts || node.modules.empty()) continue;
      servers.push_back(&node);
      names.insert(node.modules.begin(), node.modules.end());
    }
  }
  std::vector<std::string> warnings;
  for (const auto& name : names) {
    std::vector<std::string> lacking, isolated;
    bool needs_cluster = name == "search";
    for (const Node* server : servers) {
      if (std::ranges::count(server->modules, name) == 0) {
        lacking.push_back(server->address);
      } else if (std::ranges::count(server->modules_in_cluster, name) == 0) {
        isolated.push_back(server->address);
      } else {
        needs_cluster = true;
      }
    }
    const std::string subject = "the module '" + name + "' ";
    if (!lacking.empty())
      warnings.push_back(subject + "is not loaded on " + some_of(lacking) + "; load it on every server");
    if (!needs_cluster || isolated.empty() || !cluster.policy.presents_cluster) continue;
    warnings.push_back(
        subject + "does not find the cluster on " + some_of(isolated) +
        ", so it answers for one server only; restart each of these servers with swim.slots yes and "
        "'loadmodule libvalkey_swim.so load PATH' in place of its own loadmodule line");
  }
  return warnings;
}

}  // namespace vswim::core::status
