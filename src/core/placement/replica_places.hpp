// Which server becomes a replica of which shard: a pure function of what is known of the cluster, so that all who know the
// same come to the same answer, and each server sees its own part of it.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/views/placed_server.hpp"

namespace vswim::core {

struct PlacedShard {
  ShardId shard;
  std::vector<PlacedServer> members;  // that are neither FAIL nor draining
  std::optional<NodeId> primary{};    // if it is not FAIL
  bool bereaved = false;              // others are FAIL
  bool orphaned = false;              // is owed a replica
  bool can_wait = false;  // Draining members keep its copies until a replica of another shard has come.
  std::string home{};
  bool keeps_its_primary() const;  // That one is neither FAIL nor draining.
  std::vector<PlacedServer> good_replicas() const;
};
struct Picture {
  std::vector<PlacedServer> free;       // alone in their shards, without slots; by id
  std::vector<PlacedShard> shards;      // that have slots; by id
  std::vector<PlacedShard> without;     // slots, but with replicas
  std::size_t confirming_replicas = 0;  // A shard with fewer at home refuses writes.
};

std::size_t copies_in(const std::vector<PlacedServer>& servers, const std::string& region);

// Prefers regions that have enough servers to confirm writes. Among those, it takes the first server, and then spreads the
// primaries over regions, hosts and zones, in that order.
std::vector<ShardId> choose_primaries(const std::vector<PlacedServer>& servers, std::size_t shards,
                                      std::size_t confirming_replicas = 0);

// Free servers go where `replicas` are not there yet: to the shard with the fewest first, to another host than the others of
// their shard, and to another zone, if that can be had for all. Who is not named is not needed.
// If a shard can wait, and a replica of a complete shard would suit it better, the free server replaces that replica instead.
// With regions, each shard first gets enough replicas at home to confirm writes, and then a copy in every other region. Both may
// exceed `replicas`. A shard never gives up its last copy in a region.
// Orphans that get none of them take one replica each, of the shard that has most, which keeps at least one and at least
// `barrier`. Among those of equal number: one that shares least with the orphan; then one whose zone is not the orphan's primary's, so that the orphaned shard spans two;
// then one whose shard keeps as many zones as it has; then the lowest node id.
std::map<NodeId, ShardId> plan_replicas(const Picture& picture, std::size_t replicas, std::size_t barrier);

// Remote replicas count towards `replicas`, but none of them takes over. So a shard without a replica at home gets one of the free
// servers there that `plan` leaves over.
void add_home_replicas(const Picture& picture, std::map<NodeId, ShardId>& plan);
// Likewise, a shard gets a free server in another region if it has too few there to confirm writes after a switchover.
void add_remote_replicas(const Picture& picture, std::map<NodeId, ShardId>& plan);

// A shard that has too few servers in a region to move its home there gets one remote replica of a shard that has at least two more
// there. Nothing moves while that region has free servers, or the shard has a failed member, because those may fill the gap.
std::map<NodeId, ShardId> share_remote_replicas(const Picture& picture);

}  // namespace vswim::core
