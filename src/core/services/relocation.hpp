// Moves this node to another shard without a user's command, by the same operation as CLUSTER REPLICATE. If the node has left its
// shard and the new one does not let it in, it is alone with a copy that nobody needs. In that case it goes back.
#pragma once

#include "core/services/rights.hpp"

namespace vswim::core {

class Relocation : Component {
 public:
  Relocation(Services& services, Rights& rights) : Component(services), rights_(rights) {}

  void join(const ShardId& shard, std::function<void(bool is_old_shard_gone)> on_arrival = {});
  void leave();  // A replica gets a shard of its own, and drops its copy.
  void return_home();
  bool is_ready() const;  // No move is under way, and none has been tried a moment ago.
  // The primary has left this shard empty for another one, and this replica goes there too.
  bool follows_primary() const;
  void reset() { is_left_behind_ = false; }

 private:
  Rights& rights_;
  Instant next_try_ = Instant::long_ago();
  std::optional<ShardId> home_;
  bool is_left_behind_ = false;  // It could not follow its primary.
};

bool shard_is_empty(const LocalNode& local);  // It has no slots, and none are on their way.
bool is_serving_shard(const LocalNode& local,
                      const ShardId& shard);  // It is another one, with slots and a live primary.

}  // namespace vswim::core
