#include "core/formation/surplus.hpp"

#include <tuple>

namespace vswim::core {

std::set<ShardId> surplus_shards(const LocalNode& local, const Picture& picture) {
  const auto servers = std::ranges::count_if(local.view.members(), [&](const auto& member) {
    return !local.is_draining(member.first) && !local.says(member.first, &NodeInfo::arbiter);
  });
  const auto most =
      static_cast<std::size_t>(std::max(local.settings.shards, servers / (1 + local.settings.replicas)));
  if (!local.settings.rebalance || picture.shards.size() <= most) return {};
  // The shards that lose most servers go first, and then the smallest. Moving their slots away does not change that order.
  auto slots = local.slots_by_shard();
  std::vector<std::tuple<std::ptrdiff_t, std::size_t, ShardId>> ranks;
  for (const auto& shard : picture.shards) {
    const auto draining = std::ranges::count_if(local.view.members_of(shard.shard),
                                                [&](const NodeId& node) { return local.is_draining(node); });
    ranks.emplace_back(-draining, slots[shard.shard].count(), shard.shard);
  }
  std::ranges::sort(ranks);
  ranks.resize(ranks.size() - most);
  std::set<ShardId> surplus;
  for (const auto& rank : ranks) surplus.insert(std::get<ShardId>(rank));
  return surplus;
}

}  // namespace vswim::core
