#include "core/placement/shard_count.hpp"

#include <tuple>

#include "core/placement/picture.hpp"

namespace vswim::core {

namespace {

// The servers in shards without slots count too, because they become free unless their shard is needed.
std::size_t shards_of_spare_servers(const Picture& picture, std::size_t shard_size) {
  std::size_t available = picture.free.size(), missing = 0;
  for (const auto& shard : picture.without) available += shard.members.size();
  for (const auto& shard : picture.shards) missing += shard_size - std::min(shard_size, shard.members.size());
  return (available - std::min(available, missing)) / shard_size;
}

}  // namespace

std::set<ShardId> surplus_shards(const LocalNode& local, const Picture& picture) {
  const auto owners = local.shards_with_slots();
  // A failed server counts only if it has a shard's data. Spares may have been removed for good without draining.
  const auto servers = std::ranges::count_if(local.view.members(), [&](const auto& entry) {
    const auto& [id, member] = entry;
    const bool is_lost_spare = member.health == contract::Health::fail && !owners.contains(member.shard);
    return !is_lost_spare && !local.is_draining(id) && !local.says(id, &NodeInfo::arbiter);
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

std::vector<PlacedShard> new_shards(const LocalNode& local, Picture picture) {
  if (!local.settings.rebalance || !local.settings.migration_obstacle.empty()) return {};
  const auto replicas = static_cast<std::size_t>(local.settings.replicas);
  const auto count = shards_of_spare_servers(picture, 1 + replicas);
  if (count == 0) return {};
  // Shards that already have replicas come first, so that the choice stays the same while servers join.
  auto shards = picture.without;
  std::erase_if(shards, [](const PlacedShard& shard) { return !shard.keeps_its_primary(); });
  std::ranges::stable_sort(shards, std::greater{}, [](const auto& shard) { return shard.members.size(); });
  shards.resize(std::min(shards.size(), count));
  picture.shards.insert(picture.shards.end(), shards.begin(), shards.end());
  const auto needed = plan_replicas(picture, replicas, 1);
  auto& spare = picture.free;
  std::erase_if(spare, [&](const PlacedServer& server) { return needed.contains(server.id); });
  const auto wanted = std::min(count - shards.size(), spare.size() / (1 + replicas));
  // Slots stay in their region, so a new shard gets any only where others are at home.
  std::erase_if(spare, [&](const PlacedServer& server) {
    const auto is_elsewhere = [&](const PlacedShard& shard) {
      return regions_differ(shard.home, server.region);
    };
    return !picture.shards.empty() && std::ranges::all_of(picture.shards, is_elsewhere);
  });
  for (const auto& id : choose_primaries(spare, wanted)) {
    const auto& primary = *std::ranges::find(spare, id, &PlacedServer::shard);
    shards.push_back({id, {primary}, primary.id});
    shards.back().home = primary.region;
  }
  return shards;
}

bool is_in_new_shard(const LocalNode& local) {
  return std::ranges::count(new_shards(local, picture_of(local)), local.shard(), &PlacedShard::shard) > 0;
}

std::map<NodeId, ShardId> places_of_free_servers(const LocalNode& local) {
  auto picture = picture_of(local);
  const auto surplus = surplus_shards(local, picture);
  auto added = new_shards(local, picture);
  std::erase_if(picture.shards, [&](const PlacedShard& shard) { return surplus.contains(shard.shard); });
  for (auto& shard : added) {
    std::erase_if(picture.free, [&](const PlacedServer& server) { return server.shard == shard.shard; });
    picture.shards.push_back(std::move(shard));
  }
  return plan_replicas(picture, static_cast<std::size_t>(local.settings.replicas), 1);
}

}  // namespace vswim::core
