#include "core/placement/replica_places.hpp"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "core/registers/metadata.hpp"

namespace vswim::core {

namespace {

using Plan = std::map<NodeId, ShardId>;

// ---- free servers ----

// How badly a replica is placed: together with others of its shard it may be lost with them.
std::size_t cost(const PlacedServer& server, const PlacedShard& shard) {
  constexpr std::size_t without_primary = 100;
  const auto may_be_primary = [&](const PlacedServer& one) {
    return one.may_take_over || one.id == shard.primary;
  };
  std::size_t cost =
      server.may_take_over || std::ranges::any_of(shard.members, may_be_primary) ? 0 : without_primary;
  for (const auto& member : shard.members) {
    if (!server.host.empty() && member.host == server.host) cost += 2;
    if (!server.zone.empty() && member.zone == server.zone) cost += 1;
  }
  return cost;
}

std::vector<const PlacedShard*> vacancies(const std::vector<PlacedShard>& shards, std::size_t replicas,
                                          std::size_t most) {
  std::vector<const PlacedShard*> vacant;
  for (std::size_t level = 0; level <= replicas; ++level) {  // a shard without any comes first
    for (const auto& shard : shards) {
      if (shard.members.size() <= level && vacant.size() < most) vacant.push_back(&shard);
    }
  }
  return vacant;
}

// Two that are better off in each other's place.
bool swap_any(std::vector<PlacedServer>& servers, const std::vector<const PlacedShard*>& places) {
  bool swapped = false;
  for (std::size_t i = 0; i < places.size(); ++i) {
    for (std::size_t j = i + 1; j < servers.size(); ++j) {
      const bool stays_free = j >= places.size();
      const auto now = cost(servers[i], *places[i]) + (stays_free ? 0 : cost(servers[j], *places[j]));
      const auto then = cost(servers[j], *places[i]) + (stays_free ? 0 : cost(servers[i], *places[j]));
      if (then >= now) continue;
      std::swap(servers[i], servers[j]);
      swapped = true;
    }
  }
  return swapped;
}

// A complete shard that gets another replica has one to spare, which then migrates to the vacant shard.
const PlacedShard& first_stop(const PlacedServer& server, const PlacedShard& vacant, const Picture& picture,
                              std::size_t replicas) {
  for (const auto& shard : picture.shards) {
    if (shard.members.size() != 1 + replicas) continue;
    for (const auto& replica : shard.good_replicas()) {
      if (cost(replica, vacant) >= cost(server, vacant)) continue;
      auto rest = shard;
      std::erase_if(rest.members, [&](const PlacedServer& member) { return member.id == replica.id; });
      if (cost(replica, vacant) + cost(server, rest) < cost(server, vacant) + cost(replica, rest))
        return shard;
    }
  }
  return vacant;
}

// The copies of a shard are spread evenly over the regions, and the home gets the odd one.
Plan place_across_regions(Picture picture, std::size_t replicas) {
  Plan plan;
  // It adds a server from a region in which the shard has no more than this many copies.
  const auto add_best = [&](PlacedShard& shard, std::size_t copies, bool only_at_home) {
    const auto is_unwanted = [&](const PlacedServer& one) {
      return copies_in(shard.members, one.region) > copies || (copies == 0 && one.region.empty()) ||
             (only_at_home && one.region != shard.home);
    };
    const auto best = std::ranges::min_element(picture.free, {}, [&](const PlacedServer& one) {
      return std::pair(is_unwanted(one), cost(one, shard));
    });
    if (best == picture.free.end() || is_unwanted(*best)) return false;
    plan[best->id] = shard.shard;
    shard.members.push_back(*best);
    picture.free.erase(best);
    return true;
  };
  for (auto& shard : picture.shards) {
    while (!shard.home.empty() && add_best(shard, picture.confirming_replicas, true)) {
    }
  }
  for (std::size_t copies = 0; copies <= replicas; ++copies) {
    const auto has_room = [&](const PlacedShard& shard) {
      return copies == 0 || shard.members.size() <= replicas;
    };
    for (auto& shard : picture.shards) {
      if (has_room(shard)) add_best(shard, copies, true);
    }
    for (bool has_added = true; std::exchange(has_added, false);) {
      for (auto& shard : picture.shards) has_added |= has_room(shard) && add_best(shard, copies, false);
    }
  }
  return plan;
}

bool spans_regions(const Picture& picture) {
  std::set<std::string_view> regions;
  for (const auto& server : picture.free) regions.insert(server.region);
  for (const auto& shard : picture.shards) {
    regions.insert(shard.home);
    if (copies_in(shard.members, shard.home) > picture.confirming_replicas) continue;
    for (const auto& member : shard.members)
      regions.insert(member.region);  // They may fill the places that the home needs.
  }
  regions.erase("");
  return regions.size() > 1;
}

Plan place_free_servers(const Picture& picture, std::size_t replicas) {
  if (replicas > 0 && spans_regions(picture)) return place_across_regions(picture, replicas);
  const auto places = vacancies(picture.shards, replicas, picture.free.size());
  auto servers = picture.free;
  while (swap_any(servers, places)) {
  }
  Plan plan;
  // A server that is left over would fill the vacancy meanwhile, and the spare replica would never leave.
  const bool all_are_needed = places.size() == servers.size();
  for (std::size_t i = 0; i < places.size(); ++i) {
    const auto& place = *places[i];
    plan[servers[i].id] =
        (all_are_needed && place.can_wait ? first_stop(servers[i], place, picture, replicas) : place).shard;
  }
  return plan;
}

// ---- replicas of other shards ----

struct Donor {
  std::string primary_zone;
  std::vector<PlacedServer> replicas;  // that have its data
};

std::string primary_zone(const PlacedShard& shard) {
  const auto primary = std::ranges::find(shard.members, shard.primary, &PlacedServer::id);
  return primary == shard.members.end() ? "" : primary->zone;
}

std::size_t zones_of(const Donor& donor, const NodeId& without) {
  std::set<std::string> zones = {donor.primary_zone};
  for (const auto& replica : donor.replicas) {
    if (replica.id != without) zones.insert(replica.zone);
  }
  zones.erase("");
  return zones.size();
}

struct Offer {
  Donor* donor = nullptr;
  NodeId replica;
  std::size_t cost = 0;
  bool same_zone = false;   // as the orphan's primary, or not known to be another
  bool loses_zone = false;  // the donor does
  auto order() const { return std::tie(cost, same_zone, loses_zone, replica); }
};

std::optional<Offer> best_for(const PlacedShard& orphan, std::vector<Donor>& donors, std::size_t least) {
  const auto zone = primary_zone(orphan);
  std::size_t most = 0;
  for (const auto& donor : donors) most = std::max(most, donor.replicas.size());
  if (most < least) return std::nullopt;
  std::optional<Offer> best;
  for (auto& donor : donors) {
    if (donor.replicas.size() != most) continue;
    for (const auto& replica : donor.replicas) {
      if (!replica.region.empty() && copies_in(donor.replicas, replica.region) == 1) continue;
      const bool other = !replica.zone.empty() && !zone.empty() && replica.zone != zone;
      const Offer offer{&donor, replica.id, cost(replica, orphan), !other,
                        zones_of(donor, replica.id) < zones_of(donor, {})};
      if (!best || offer.order() < best->order()) best = offer;
    }
  }
  return best;
}

std::vector<Donor> donors_of(const Picture& picture) {
  std::vector<Donor> donors;
  for (const auto* shards : {&picture.shards, &picture.without}) {
    for (const auto& shard : *shards) {
      if (auto replicas = shard.good_replicas(); !replicas.empty())
        donors.push_back({primary_zone(shard), std::move(replicas)});
    }
  }
  return donors;
}

bool lacks_remote_copies(const Picture& picture, const PlacedShard& shard, const std::string& region) {
  return shard.keeps_its_primary() && !shard.bereaved && regions_differ(shard.home, region) &&
         copies_in(shard.members, region) <= picture.confirming_replicas &&
         copies_in(picture.free, region) == 0;
}

// Gives the shard one of the free servers in that region that `plan` leaves over, unless it will have `wanted` copies there.
void add_copy_if_needed(const Picture& picture, const PlacedShard& shard, const std::string& region,
                        std::size_t wanted, Plan& plan) {
  auto copies = copies_in(shard.members, region);
  const PlacedServer* best = nullptr;
  for (const auto& server : picture.free) {
    if (server.region != region) continue;
    if (const auto place = plan.find(server.id); place != plan.end()) {
      copies += place->second == shard.shard ? 1 : 0;
    } else if (best == nullptr || cost(server, shard) < cost(*best, shard)) {
      best = &server;
    }
  }
  if (copies < wanted && best != nullptr) plan[best->id] = shard.shard;
}

}  // namespace

std::size_t copies_in(const std::vector<PlacedServer>& servers, const std::string& region) {
  return static_cast<std::size_t>(std::ranges::count(servers, region, &PlacedServer::region));
}

bool PlacedShard::keeps_its_primary() const {
  return std::ranges::find(members, primary, &PlacedServer::id) != members.end();
}

// Nobody leaves a shard whose primary is lost or draining.
std::vector<PlacedServer> PlacedShard::good_replicas() const {
  std::vector<PlacedServer> good;
  if (!keeps_its_primary()) return good;
  for (const auto& member : members) {
    if (member.id != primary && member.has_data) good.push_back(member);
  }
  return good;
}

std::vector<ShardId> choose_primaries(const std::vector<PlacedServer>& servers, std::size_t shards,
                                      std::size_t confirming_replicas) {
  std::map<std::string, std::size_t> servers_in, regions, hosts, zones;
  for (const auto& server : servers) ++servers_in[server.region];
  enum class Shortage : std::uint8_t { none, remote_copies, confirmations };
  // Returns what a region would lack as the home of one more shard.
  const auto shortage_in = [&](const std::string& region) {
    const auto homes = regions[region] + 1, confirming = homes * confirming_replicas;
    if (region.empty() || confirming == 0 || servers_in[region] >= shards + confirming) return Shortage::none;
    return servers_in[region] >= homes + confirming ? Shortage::remote_copies : Shortage::confirmations;
  };
  std::vector<const PlacedServer*> left;
  left.reserve(servers.size());
  for (const auto& server : servers) left.push_back(&server);
  std::vector<ShardId> chosen;
  while (chosen.size() < shards && !left.empty()) {
    const auto order = [&](const PlacedServer* server) {
      return std::tuple(shortage_in(server->region), server != servers.data(), regions[server->region],
                        hosts[server->host], zones[server->zone], server->id);
    };
    const auto best = std::ranges::min_element(left, {}, order);
    ++regions[(*best)->region];
    ++hosts[(*best)->host];
    ++zones[(*best)->zone];
    chosen.push_back((*best)->shard);
    left.erase(best);
  }
  return chosen;
}

Plan plan_replicas(const Picture& picture, std::size_t replicas, std::size_t barrier) {
  auto plan = place_free_servers(picture, replicas);
  auto donors = donors_of(picture);
  const auto is_served = [&](const PlacedShard& shard) {
    return std::ranges::any_of(plan, [&](const auto& move) { return move.second == shard.shard; });
  };
  for (const auto& orphan : picture.shards) {
    if (!orphan.orphaned || is_served(orphan)) continue;
    const auto best = best_for(orphan, donors, std::max<std::size_t>(barrier, 1) + 1);
    if (!best) break;
    plan[best->replica] = orphan.shard;
    std::erase_if(best->donor->replicas, [&](const auto& replica) { return replica.id == best->replica; });
  }
  return plan;
}

void add_home_replicas(const Picture& picture, Plan& plan) {
  for (const auto& shard : picture.shards) {
    if (!shard.home.empty()) add_copy_if_needed(picture, shard, shard.home, 2, plan);
  }
}

void add_remote_replicas(const Picture& picture, Plan& plan) {
  std::set<std::string> regions;
  for (const auto& server : picture.free) regions.insert(server.region);
  for (const auto& shard : picture.shards) {
    for (const auto& region : regions) {
      if (regions_differ(shard.home, region))
        add_copy_if_needed(picture, shard, region, 1 + picture.confirming_replicas, plan);
    }
  }
}

Plan share_remote_replicas(const Picture& picture) {
  std::map<std::string, std::vector<std::vector<NodeId>>>
      donors;  // by region, the replicas of each shard there
  for (const auto& shard : picture.shards) {
    std::map<std::string, std::vector<NodeId>> remote;
    for (const auto& replica : shard.good_replicas()) {
      if (!shard.bereaved && regions_differ(shard.home, replica.region))
        remote[replica.region].push_back(replica.id);
    }
    for (auto& [region, replicas] : remote) {
      if (replicas.size() > 1) donors[region].push_back(std::move(replicas));
    }
  }
  Plan plan;
  for (auto& [region, offers] : donors) {
    for (const auto& shard : picture.shards) {
      if (!lacks_remote_copies(picture, shard, region)) continue;
      auto& largest = *std::ranges::max_element(offers, {}, [](const auto& one) { return one.size(); });
      if (largest.size() < copies_in(shard.members, region) + 2) continue;
      plan[largest.back()] = shard.shard;
      largest.pop_back();
    }
  }
  return plan;
}

}  // namespace vswim::core
