#include "core/formation/places.hpp"

#include <algorithm>
#include <map>
#include <string>
#include <tuple>

namespace vswim::core {

std::size_t grants_needed(std::size_t shards, std::size_t replicas, std::size_t known) {
  const auto servers = std::max(shards * (1 + replicas), known);
  return std::max(
      {servers / 2 + 1, shards, std::size_t{2}});  // A server that is alone may only have lost its disk.
}

SlotRange dealt_range(std::size_t index, std::size_t shards) {
  return {static_cast<Slot>(slot_count * index / shards),
          static_cast<Slot>(slot_count * (index + 1) / shards - 1)};
}

std::vector<ShardId> choose_primaries(const std::vector<PlacedServer>& servers, std::size_t shards) {
  std::map<std::string, std::size_t> hosts, zones;
  std::vector<const PlacedServer*> left;
  left.reserve(servers.size());
  for (const auto& server : servers) left.push_back(&server);
  std::vector<ShardId> chosen;
  while (chosen.size() < shards && !left.empty()) {
    const auto order = [&](const PlacedServer* server) {
      return std::tuple(server != servers.data(), hosts[server->host], zones[server->zone], server->id);
    };
    const auto best = std::ranges::min_element(left, {}, order);
    ++hosts[(*best)->host];
    ++zones[(*best)->zone];
    chosen.push_back((*best)->shard);
    left.erase(best);
  }
  return chosen;
}

}  // namespace vswim::core
