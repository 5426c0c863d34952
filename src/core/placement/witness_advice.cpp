// What the provider cannot know when it chooses the voters of this node's shard: who serves slots, since
// primaries that die together must not take each other's votes along, and who is in which zone.
#include <map>

#include "base/hash.hpp"
#include "core/machine.hpp"

namespace vswim::core {

namespace {
constexpr std::uint8_t serves_slots = 1;

std::vector<contract::WitnessCost> witness_costs(const Machine& m) {
  std::map<NodeId, contract::WitnessCost> costs;
  for (const auto& [node, member] : m.view.members()) {
    const auto* info = m.view.info(node);
    if (info != nullptr && !info->zone.empty()) costs[node].zone = hash64(info->zone) | 1U;  // never 0
  }
  for (const auto& route : m.table.routes) {
    const auto* meta = m.view.shard(route.shard);
    if (route.known && route.shard != m.view.own_shard() && meta != nullptr && !meta->claims.empty())
      costs[route.primary].cost = serves_slots;
  }
  std::vector<contract::WitnessCost> list;
  list.reserve(costs.size());
  for (const auto& [node, said] : costs) list.push_back({node, said.cost, said.zone});
  return list;
}
}  // namespace

// With ten thousand nodes it is a long list: only when it may have changed, and has.
void advise_witnesses(Machine& m) {
  auto& told = m.witness_advice;
  if (!m.settings.advises_witnesses || told.builds == m.table.builds) return;
  told.builds = m.table.builds;
  auto costs = witness_costs(m);
  if (costs == told.costs) return;
  told.costs = costs;
  m.operate(contract::WitnessCosts{std::move(costs)});
}

}  // namespace vswim::core
