#include "core/placement/picture.hpp"

#include <algorithm>

#include "core/machine.hpp"
#include "core/set/set.hpp"

namespace vswim::core {

PlacedServer placed(const Machine& m, const contract::Member& member) {
  const auto* info = m.view.info(member.id);
  const bool self = member.id == m.view.self();
  return {member.id, member.shard, member.address.has_ip() ? member.address.ip_text() : "",
          self              ? m.settings.availability_zone
          : info == nullptr ? ""
                            : info->zone,
          self ? !m.lacks_data() : info != nullptr && info->health == "online"};
}

std::set<ShardId> shards_with_slots(const Machine& m) {
  std::set<ShardId> shards;
  for (const auto& range : m.table.stretches) {
    const auto owner = m.table.owner[range.first];
    if (owner != RoutingTable::unowned) shards.insert(m.table.routes[owner].shard);
  }
  return shards;
}

Picture picture_of(const Machine& m) {
  Picture picture;
  const auto owners = shards_with_slots(m);
  for (const auto& [shard, members] : m.view.shards()) {
    PlacedShard known{shard, {}, m.view.primary_of(shard)};
    for (const auto& node : members) {
      const auto& member = *m.view.member(node);
      if (member.health != contract::Health::fail) {
        known.members.push_back(placed(m, member));
        continue;
      }
      known.bereaved = true;
      if (known.primary == node) known.primary.reset();
    }
    if (known.members.empty()) continue;
    if (owners.contains(shard)) {
      picture.shards.push_back(std::move(known));
    } else if (members.size() == 1) {
      if (!is_arbiter(m, members.front())) picture.free.push_back(known.members.front());
    } else {
      picture.without.push_back(std::move(known));
    }
  }
  std::ranges::sort(picture.free, {}, &PlacedServer::id);
  return picture;
}

}  // namespace vswim::core
