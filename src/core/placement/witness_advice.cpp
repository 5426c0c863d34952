#include "core/placement/witness_advice.hpp"

#include <map>

#include "base/hash.hpp"

namespace vswim::core {

// With ten thousand nodes the list is long, so it is computed only when it may have changed.
void WitnessAdvice::tick() {
  if (!settings_.advises_witnesses || std::exchange(builds_, table_.builds) == table_.builds) return;
  std::map<NodeId, contract::WitnessCost> costs;
  for (const auto& [node, member] : view_.members()) {
    const auto* info = view_.info(node);
    if (info != nullptr && !info->zone.empty()) costs[node].zone = hash64(info->zone) | 1U;  // never 0
    if (regions_differ(settings_.region, local_.region_of(node))) costs[node].is_remote = true;
  }
  for (const auto& route : table_.routes) {
    const auto* meta = view_.shard(route.shard);
    if (route.known && route.shard != local_.shard() && meta != nullptr && !meta->claims.empty())
      costs[route.primary].cost = 1;
  }
  for (const auto& [node, member] : view_.members()) {
    if (local_.is_draining(node)) costs[node].cost = contract::cost_of_leaving_node;
  }
  std::vector<contract::WitnessCost> list;
  list.reserve(costs.size());
  for (const auto& [node, said] : costs) list.push_back({node, said.cost, said.zone, said.is_remote});
  if (std::exchange(costs_, list) != list) out_.operate(contract::WitnessCosts{std::move(list)});
}

}  // namespace vswim::core
