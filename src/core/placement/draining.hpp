// Takes a server with swim.drain out of its shard, once the other members are enough without it. A primary hands over first.
// Placement does not count such a server, so its shard is either given a replacement or dissolved (shard_count.hpp).
#pragma once

#include "core/failover/primary_changes.hpp"

namespace vswim::core {

class Draining : Component {
 public:
  Draining(Services& services, const PrimaryChanges& changes) : Component(services), changes_(changes) {}

  void tick();
  void reset() { s_ = {}; }

 private:
  std::vector<NodeId> remaining_copies() const;
  bool is_needed_for_confirmed_writes(const std::vector<NodeId>& remaining) const;
  void hand_over(const std::vector<NodeId>& remaining);

  const PrimaryChanges& changes_;
  struct State {
    NodeId primary;
    Instant primary_since{}, next_handover = Instant::long_ago();
  } s_;
};

}  // namespace vswim::core
