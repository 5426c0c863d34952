// With swim.rebalance, there are as many shards as the servers suffice for. A new shard gets slots when its replicas are in sync.
// A shard that is one too many gives its slots away, and so does the last server of a shard before it stops. All primaries compute
// the same moves, and each begins its own as by CLUSTER MIGRATESLOTS.
#pragma once

#include "core/failover/primary_changes.hpp"
#include "core/formation/shares.hpp"
#include "core/migration/exports.hpp"

namespace vswim::core {

class Rebalance : Component {
 public:
  Rebalance(Services& services, const PrimaryChanges& changes, Exports& exports)
      : Component(services), changes_(changes), exports_(exports) {}

  void tick();
  bool
  give_all_away();  // This is for a primary that is about to stop. It returns true while slots are on their way.
  void reset() { s_ = {}; }

 private:
  struct Emptying {
    std::size_t slots_before = 0;  // the last attempt
    bool has_given_up = false;
  };
  bool give(const std::vector<SlotMove>& moves, const std::string& reason);
  bool is_giving() const;

  const PrimaryChanges& changes_;
  Exports& exports_;
  struct State {
    std::map<ShardId, bool> may_receive;  // It lists the shards that should have slots.
    Instant sharers_since{}, gave_at = Instant::long_ago(), retry_at = Instant::long_ago();
    Ticket write;
    std::optional<Emptying> emptying;
  } s_;
};

}  // namespace vswim::core
