#include "core/placement/picture.hpp"

namespace vswim::core {

namespace {

PlacedServer placed(const LocalNode& local, const contract::Member& member) {
  const auto host = member.address.has_ip() ? member.address.ip_text() : "";
  const bool may_take_over = !local.says(member.id, &NodeInfo::no_failover);
  const std::string region(local.region_of(member.id));
  if (member.id == local.self())
    return {member.id,           member.shard,  host,  local.settings.availability_zone,
            !local.lacks_data(), may_take_over, region};
  const auto* info = local.view.info(member.id);
  return {member.id,
          member.shard,
          host,
          info == nullptr ? "" : info->zone,
          info != nullptr && info->health == "online",
          may_take_over,
          region};
}

// In a cluster, a server with keys of its own neither becomes a replica nor takes slots, so no plan may count on it.
bool may_be_placed(const LocalNode& local, const NodeId& node) {
  const auto* info = local.view.info(node);
  const bool has_own_keys = info != nullptr && !info->slotless && info->brings_keys.value_or(false);
  return !local.says(node, &NodeInfo::arbiter) && !has_own_keys;
}

}  // namespace

std::vector<PlacedServer> healthy_servers(const LocalNode& local) {
  std::vector<PlacedServer> servers;
  for (const auto& [id, member] : local.view.members()) {
    if (member.health == contract::Health::ok) servers.push_back(placed(local, member));
  }
  return servers;
}

Picture picture_of(const LocalNode& local) {
  Picture picture;
  const auto owners = local.shards_with_slots();
  const auto& settings = local.settings;
  picture.confirming_replicas = settings.confirming_replicas;
  const bool replicas_migrate =
      settings.allow_replica_migration && settings.migration_barrier <= settings.replicas;
  for (const auto& [shard, members] : local.view.shards()) {
    PlacedShard known{shard, {}, local.view.primary_of(shard)};
    known.home = local.home_of(shard);
    bool is_alive = false;
    for (const auto& node : members) {
      if (local.view.is_alive(node)) {
        is_alive = true;
        known.can_wait |= replicas_migrate && local.is_draining(node);
        if (!local.is_draining(node)) known.members.push_back(placed(local, *local.view.member(node)));
        continue;
      }
      known.bereaved = true;
      if (known.primary == node) known.primary.reset();
    }
    if (!is_alive) continue;
    if (owners.contains(shard)) {
      picture.shards.push_back(std::move(known));
    } else if (members.size() > 1) {
      picture.without.push_back(std::move(known));
    } else if (!known.members.empty() && may_be_placed(local, members.front())) {
      picture.free.push_back(known.members.front());
    }
  }
  std::ranges::sort(picture.free, {}, &PlacedServer::id);
  return picture;
}

}  // namespace vswim::core
