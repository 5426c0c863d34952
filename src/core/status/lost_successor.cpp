#include "core/status/lost_successor.hpp"

#include <algorithm>
#include <map>

#include "core/status/advice.hpp"
#include "core/status/module_warnings.hpp"
#include "core/status/region_advice.hpp"
#include "core/status/waiting.hpp"

namespace vswim::core::status {

Shard servers_awaiting(const Cluster& cluster, const ShardId& successor) {
  Shard all;
  for (const auto& shard : cluster.shards) {
    if (shard.lost_successor() == successor)
      all.nodes.insert(all.nodes.end(), shard.nodes.begin(), shard.nodes.end());
  }
  return all;
}

std::optional<std::string> remedy_of_lost_successor(const Cluster& cluster, const Shard& down) {
  const ShardId id = down.successor.value_or(down.id);
  const Shard waiting = servers_awaiting(cluster, id);
  const Node* survivor = best_survivor(waiting, true);
  if (survivor == nullptr) return std::nullopt;
  const Shard* successor = cluster.find(id);
  return (successor == nullptr ? "the server that took over has been forgotten; "
                               : start_again(successor->nodes.front().address) +
                                     "; only if it and its replicas are lost for good, ") +
         "continue with a copy from before the takeover: " + at(*survivor, "CLUSTER FAILOVER TAKEOVER");
}

void move_slots_to_waiting_successors(Cluster& cluster) {
  for (auto& successor : cluster.shards) {
    if (std::ranges::none_of(successor.nodes, awaits_remote_copy)) continue;
    for (auto& replaced : cluster.shards) {
      if (replaced.successor != successor.id || is_serving(replaced)) continue;
      successor.slots |= replaced.slots & successor.taken_over;
      replaced.slots &= ~successor.taken_over;
    }
  }
}

void add_replaced_servers(Cluster& cluster) {
  std::map<ShardId, std::vector<std::string>> by_successor;
  for (const auto& shard : cluster.shards) {
    const Node* survivor = shard.is_replaced && shard.successor ? best_survivor(shard, true) : nullptr;
    if (survivor != nullptr && survivor->facts->keys > 0)
      by_successor[*shard.successor].push_back(survivor->address);
  }
  for (auto& shard : cluster.shards) shard.replaced_servers = std::move(by_successor[shard.id]);
}

std::vector<std::string> replaced_data_warnings(const Cluster& cluster) {
  std::vector<std::string> replaced, successors;
  for (const auto& shard : cluster.shards) {
    // A successor without slots has just been created, and is about to serve.
    if (shard.slots.none() || is_serving(shard) || shard.replaced_servers.empty()) continue;
    replaced.insert(replaced.end(), shard.replaced_servers.begin(), shard.replaced_servers.end());
    for (const auto& node : shard.nodes) successors.push_back(node.address);
  }
  if (replaced.empty()) return {};
  return {"a takeover has replaced the shards of " + some_of(replaced) +
          ". Any writes that they have accepted since then are discarded as soon as the new shards serve "
          "again. To keep those writes "
          "and discard the data of the new shards instead, stop " +
          some_of(successors) + ", remove them with CLUSTER FORGET, and run SWIM.STATUS again"};
}

std::vector<std::string> lost_successor_warnings(const Cluster& cluster) {
  std::vector<std::string> waiting;
  for (const auto& shard : cluster.shards) {
    if (const auto lost = shard.lost_successor(); !lost || cluster.find(*lost) != nullptr) continue;
    if (shard.slots.any()) return {};  // Its data is still needed.
    for (const auto& node : shard.nodes) {
      if (node.facts) waiting.push_back(node.address);
    }
  }
  if (waiting.empty() || cluster.unowned().any()) return {};
  return {"the data on " + some_of(waiting) +
          " is from before a takeover, and the shard that took over no longer exists; to reuse such a server "
          "without its data, "
          "start it with an empty folder"};
}

}  // namespace vswim::core::status
