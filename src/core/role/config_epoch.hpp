// The config epoch of this node's shard. In a native cluster it decides who owns a slot. Here claims do, and the epoch exists for
// those who read it: a promotion raises it, no two primaries keep the same one, and SET-CONFIG-EPOCH and BUMPEPOCH change it.
#pragma once

#include "base/ids.hpp"
#include "core/services/component.hpp"

namespace vswim::core {

class ConfigEpoch : Component {
 public:
  using Component::Component;

  void on_promotion(bool had_other_primary);
  void on_new_shard() { own_ = 0; }
  void on_cluster_reset(std::uint64_t kept, bool is_hard);  // RESET SOFT keeps the cluster's epoch.
  void resolve_ties();
  Reply set(const std::string& argument);
  Reply bump();

  std::uint64_t own() const { return own_; }
  std::uint64_t current() const { return std::max({view_.epoch_seen(), own_, before_reset_}); }
  // After BUMPEPOCH, SETSLOT NODE takes a slot although its owner has keys, as in a native cluster.
  bool was_bumped_above(const ShardId& shard) const {
    return bumped_ == own_ && own_ > view_.epoch_of(shard);
  }

 private:
  std::uint64_t own_ = 0, bumped_ = 0, before_reset_ = 0;
};

}  // namespace vswim::core
