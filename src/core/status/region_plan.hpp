// Chooses the servers that take over when the homes of shards move to another region. These are pure functions of a status.
#pragma once

#include "core/messages/core_messages.hpp"
#include "core/status/cluster_status.hpp"

namespace vswim::core::status {

struct RegionMove {
  std::string from, to;  // An empty `from` stands for all other regions.
  NodeId coordinator;
  bool may_take_over = false;  // PROMOTE
  bool is_forced = false;      // Losses are accepted, and shards that cannot move stay where they are.
};

struct HomeChange {
  ShardId shard;
  NodeId successor;
  std::string description;
  std::optional<PromotionRequest> takeover{};  // Without it, the primary hands over.
};

struct RegionPlan {
  std::vector<HomeChange> changes;
  std::vector<std::string> obstacles;  // one for each shard that cannot move
  std::vector<std::string> losses;     // what may be lost beyond the last moments
  bool takes_over = false;
  std::optional<std::uint64_t> age_ms = 0;  // of the oldest copy that takes over, if all are known
  SlotSet moving_slots;                     // Their keys may be missing, whatever their age.
};

RegionPlan plan_move(Cluster cluster, const RegionMove& move);

}  // namespace vswim::core::status
