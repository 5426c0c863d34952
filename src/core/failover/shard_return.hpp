// A forgotten node that joins the cluster again is the primary of a shard of its own. This takes it back to its former shard if
// that shard waits for it, or has all of its data. Otherwise it stays where it is, because a sync would delete its keys.
#pragma once

#include "core/messages/status_messages.hpp"
#include "core/services/relocation.hpp"

namespace vswim::core {

class ShardReturn : Component {
 public:
  ShardReturn(Services& services, Relocation& relocation) : Component(services), relocation_(relocation) {}
  void step();
  void on_facts(const NodeId& from, const status::Facts& facts);

 private:
  std::optional<ShardId> waiting_shard() const;
  std::optional<ShardId> serving_shard_of_copy() const;
  bool may_move_to(const ShardId& shard) const;

  Relocation& relocation_;
  Instant next_check_{};
  Instant contained_at_ =
      Instant::long_ago();  // The former shard's primary last showed that it has this node's data.
};

}  // namespace vswim::core
