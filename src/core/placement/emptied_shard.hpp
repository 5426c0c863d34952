// When a shard's last slot has gone to another shard, its members become replicas there, as in a native cluster. Each goes by its
// own cluster-allow-replica-migration, and the replicas go first, so that nobody is elected for nothing. A replica whose primary has
// gone follows it in any case. A server that has keys stays, because they may be nowhere else. With swim.rebalance the members
// become free servers instead, unless they are needed as a new shard. So do the remote replicas of a new shard whose home is lost.
#pragma once

#include "core/failover/primary_changes.hpp"
#include "core/slots/lingering.hpp"
#include "core/slots/slot_taker.hpp"

namespace vswim::core {

class EmptiedShard : Component {
 public:
  EmptiedShard(Services& services, const PrimaryChanges& changes, const SlotJobs& jobs,
               const SlotTaker& taker, const Lingering& lingering)
      : Component(services), changes_(changes), jobs_(jobs), taker_(taker), lingering_(lingering) {}

  void tick();
  void reset() { since_ = Instant::long_ago(); }

 private:
  void become_free(bool is_unneeded);

  const PrimaryChanges& changes_;
  const SlotJobs& jobs_;
  const SlotTaker& taker_;
  const Lingering& lingering_;
  Instant since_ = Instant::long_ago();
};

}  // namespace vswim::core
