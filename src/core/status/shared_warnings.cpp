#include "core/status/shared_warnings.hpp"

#include <algorithm>
#include <set>

#include "base/joined.hpp"
#include "core/status/module_warnings.hpp"

namespace vswim::core::status {

std::vector<std::string> shared_warnings(const Cluster& cluster) {
  const auto follows = [](const Node& node) { return node.facts && node.facts->follows; };
  std::set<std::uint64_t> users, libraries, settings;
  std::vector<std::string> unconfirmed, failing, ignoring;
  for (const auto& shard : cluster.shards) {
    for (const auto& node : shard.nodes) {
      if (!node.facts) continue;
      const Facts& facts = *node.facts;
      if (facts.shared_is_unconfirmed) unconfirmed.push_back(node.address);
      if (facts.shared_has_failed) failing.push_back(node.address);
      if (facts.ignores_managed_users) ignoring.push_back(node.address);
      if (shard.slots.none() && std::ranges::none_of(shard.nodes, follows)) continue;
      users.insert(facts.user_fingerprint);
      settings.insert(facts.setting_fingerprint);
      if (facts.serves) libraries.insert(facts.library_fingerprint);  // Replicas get theirs by replication.
    }
  }
  std::vector<std::string> warnings, differing;
  const auto compare = [&](std::set<std::uint64_t>& fingerprints, const char* what) {
    fingerprints.erase(0);
    if (fingerprints.size() > 1) differing.emplace_back(what);
  };
  compare(users, "users");
  compare(libraries, "functions");
  compare(settings, "important settings");
  if (!differing.empty())
    warnings.push_back("the servers differ in their " + joined(differing, " and ") +
                       "; SWIM.ALL DIFF shows how");
  if (!unconfirmed.empty())
    warnings.push_back("the settings and users from SWIM.ALL may be out of date on " + some_of(unconfirmed) +
                       ", which could not compare them with a majority of the servers");
  if (!failing.empty())
    warnings.push_back("changes from SWIM.ALL could not be applied or saved on " + some_of(failing) +
                       "; SWIM.ALL DIFF and the log there say why");
  if (!ignoring.empty())
    warnings.push_back("the users from SWIM.ALL are not applied on " + some_of(ignoring) +
                       ", because swim.ignore-managed-users is set");
  return warnings;
}

}  // namespace vswim::core::status
