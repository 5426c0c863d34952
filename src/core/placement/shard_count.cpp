#include "core/placement/shard_count.hpp"

#include <tuple>

#include "core/failover/kinship.hpp"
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

// Slots stay in their region, so a new shard gets any only where others are at home. It also has to confirm writes there.
bool may_be_new_home(const Picture& picture, const std::string& region, std::size_t servers) {
  const auto is_near = [&](const PlacedShard& shard) { return !regions_differ(shard.home, region); };
  return region.empty() || picture.shards.empty() ||
         (std::ranges::any_of(picture.shards, is_near) && servers > picture.confirming_replicas);
}

std::map<std::string, std::size_t> servers_by_region(const Picture& picture) {
  std::map<std::string, std::size_t> servers;
  for (const auto& server : picture.free) ++servers[server.region];
  for (const auto* shards : {&picture.shards, &picture.without}) {
    for (const auto& shard : *shards) {
      for (const auto& server : shard.members) ++servers[server.region];
    }
  }
  return servers;
}

// These regions have enough servers for the home of one shard, even if all other shards have their share of copies there.
std::set<std::string, std::less<>> lasting_homes(const Picture& picture, std::size_t shards,
                                                 std::size_t replicas) {
  const auto servers_in = servers_by_region(picture);
  std::set<std::string, std::less<>> regions;
  for (const auto& [region, servers] : servers_in) {
    const auto share = replicas / servers_in.size() + 1;
    if (servers + share > shards * share + picture.confirming_replicas) regions.insert(region);
  }
  return regions;
}

}  // namespace

std::set<ShardId> surplus_shards(const LocalNode& local, const Picture& picture) {
  const auto owners = local.shards_with_slots();
  // A failed server counts only if it has a shard's data. Spares may have been removed for good without draining.
  const auto servers = std::ranges::count_if(local.view.members(), [&](const auto& entry) {
    const auto& [id, member] = entry;
    const bool was_promoted_away =
        !local.region_of(id).empty() && successor_of(local, member.shard) && VSWIM_RULE(region_keeps_shards);
    const bool is_lost_spare =
        member.health == contract::Health::fail && !owners.contains(member.shard) && !was_promoted_away;
    return !is_lost_spare && !local.is_draining(id) && !local.says(id, &NodeInfo::arbiter);
  });
  const auto most =
      static_cast<std::size_t>(std::max(local.settings.shards, servers / (1 + local.settings.replicas)));
  if (!local.settings.rebalance || picture.shards.size() <= most) return {};
  // The shards whose home becomes too small go first, then those that lose most servers, and then the smallest. Moving their slots
  // away does not change that order.
  auto slots = local.slots_by_shard();
  auto servers_in = servers_by_region(picture);
  std::vector<std::tuple<bool, std::ptrdiff_t, std::size_t, ShardId>> ranks;
  for (const auto& shard : picture.shards) {
    const auto draining = std::ranges::count_if(local.view.members_of(shard.shard),
                                                [&](const NodeId& node) { return local.is_draining(node); });
    const bool can_confirm = shard.home.empty() || servers_in[shard.home] > picture.confirming_replicas;
    ranks.emplace_back(can_confirm, -draining, slots[shard.shard].count(), shard.shard);
  }
  std::ranges::sort(ranks);
  // The last shard of a home goes last, because its slots would leave the region for good.
  std::map<std::string_view, ShardId> last_of_home;
  for (const auto& rank : ranks)
    last_of_home[local.home_of(std::get<ShardId>(rank))] = std::get<ShardId>(rank);
  const auto homes = lasting_homes(picture, most, static_cast<std::size_t>(local.settings.replicas));
  std::stable_partition(ranks.begin(), ranks.end(), [&](const auto& rank) {
    const auto home = local.home_of(std::get<ShardId>(rank));
    return !homes.contains(home) || last_of_home.at(home) != std::get<ShardId>(rank);
  });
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
  std::erase_if(shards, [&](const PlacedShard& shard) {
    const auto servers = copies_in(shard.members, shard.home) + copies_in(picture.free, shard.home);
    return !shard.keeps_its_primary() || !may_be_new_home(picture, shard.home, servers);
  });
  std::ranges::stable_sort(shards, std::greater{}, [](const auto& shard) { return shard.members.size(); });
  shards.resize(std::min(shards.size(), count));
  picture.shards.insert(picture.shards.end(), shards.begin(), shards.end());
  const auto needed = plan_replicas(picture, replicas, 1);
  auto& spare = picture.free;
  std::erase_if(spare, [&](const PlacedServer& server) { return needed.contains(server.id); });
  const auto wanted = std::min(count - shards.size(), spare.size() / (1 + replicas));
  std::map<std::string, std::size_t> spares_in;
  for (const auto& server : spare) ++spares_in[server.region];
  std::erase_if(spare, [&](const PlacedServer& server) {
    return !may_be_new_home(picture, server.region, spares_in.at(server.region));
  });
  for (const auto& id : choose_primaries(spare, wanted, picture.confirming_replicas)) {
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
  auto plan = plan_replicas(picture, static_cast<std::size_t>(local.settings.replicas), 1);
  // If the cluster can grow, a spare may be the first server of a new shard. So it only replaces a replica that is leaving.
  const auto is_leaving_home = [&](const NodeId& node, const PlacedShard& shard) {
    return local.region_of(node) == shard.home && (local.is_draining(node) || !local.view.is_alive(node));
  };
  std::erase_if(picture.shards, [&](const PlacedShard& shard) {
    return local.settings.rebalance &&
           std::ranges::none_of(local.view.members_of(shard.shard),
                                [&](const NodeId& node) { return is_leaving_home(node, shard); });
  });
  if (local.settings.replicas > 0 && VSWIM_RULE(region_home_replica)) add_home_replicas(picture, plan);
  if (local.settings.replicas > 0 && !local.settings.rebalance && VSWIM_RULE(region_remote_replica))
    add_remote_replicas(picture, plan);
  return plan;
}

}  // namespace vswim::core
