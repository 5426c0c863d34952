#include "core/status/places.hpp"

#include <algorithm>
#include <set>

#include "core/status/advice.hpp"

namespace vswim::core::status {

namespace {

// Members in two places and a voter in a third one survive the loss of each. Who names no zone is in its own.
bool has_three(const Cluster& cluster, std::string Node::*place) {
  std::set<std::string> places;
  for (const auto& shard : cluster.shards) {
    for (const auto& node : shard.nodes) {
      if (!node.failed()) places.insert((node.*place).empty() ? node.machine : node.*place);
    }
  }
  return places.size() >= 3;
}

std::string third_place(const Cluster& cluster, const Finding& finding) {
  const bool zone = finding.nodes.front()->zone == finding.place;
  if (has_three(cluster, zone ? &Node::zone : &Node::machine))
    return "votes move within seconds if servers in other locations answer, so look again shortly";
  const std::string where = zone ? "in a third zone" : "on a third machine";
  if (cluster.policy.has_one_shard)
    return "start a server with this configuration " + where +
           ", and add swim.arbiter yes if it should only vote";
  return "add an empty server " + where + ", which then votes: valkey-cli --cluster add-node <host:port> " +
         finding.nodes.front()->address;
}

}  // namespace

std::string remedy_of_place(const Cluster& cluster, const Finding& finding) {
  const auto lost = [&](const NodeId& id) {
    return std::ranges::any_of(finding.nodes, [&](const Node* node) { return node->id == id; });
  };
  std::string without_heir, without_majority;
  for (const auto* shard : finding.shards) {
    const auto cause = outage_without(*shard, lost);
    auto& names =
        cause == Cause::too_few_voters || cause == Cause::no_witness ? without_majority : without_heir;
    names += (names.empty() ? "" : ", ") + shard_name(cluster, *shard);
  }
  std::string text;
  if (!without_heir.empty()) text = "in another location, run a replica that can take over " + without_heir;
  if (without_majority.empty()) return text;
  return text + (text.empty() ? "" : "; ") + without_majority +
         " would keep a server with the data, but lose the quorum: " + third_place(cluster, finding);
}

}  // namespace vswim::core::status
