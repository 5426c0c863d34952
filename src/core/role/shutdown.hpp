// Handles SHUTDOWN and SIGTERM. A primary holds writes, waits until the best replica has everything, names it in the log, and gives
// its lease back. The server begins its own shutdown after two seconds at most. It waits for connected replicas then, and this node
// stays the primary meanwhile, because a successor would lose what it is missing.
//
// If its only replicas are still syncing, the primary first keeps serving until one of them has the data. With swim.rebalance, the
// last server of a shard first gives its slots away.
//
// A follower of another cluster names a successor too, because a replica cannot become the only voter. It holds no writes and waits
// for no sync, since its source has the data.
#pragma once

#include "core/formation/rebalance.hpp"

namespace vswim::core {

class Shutdown : Component {
 public:
  Shutdown(Services& services, ShutdownPhase& phase, PrimaryChanges& changes, SlotJobs& jobs,
           Rebalance& rebalance)
      : Component(services), phase_(phase), changes_(changes), jobs_(jobs), rebalance_(rebalance) {}

  void begin(
      bool
          is_failover_asked);  // If that is set, a replica with cluster-replica-no-failover may be named too.
  void cancel();
  void step();
  bool is_postponed() const {
    return phase_ == ShutdownPhase::emptying || phase_ == ShutdownPhase::awaiting_sync;
  }

 private:
  struct Attempt {
    bool is_failover_asked = false;
    bool is_in_doubt = false;  // An entry that names a successor may still be committed.
    Instant deadline = Instant::never();
    Instant began{}, offsets_since{};
    std::uint64_t reports_before = 0;  // of the engine, when writes were held
    // The successor of a follower needs this much, however far the source advances.
    std::uint64_t offset = 0;
    std::optional<Instant> sync_deadline{};
    Ticket release{};
  };
  void enter(ShutdownPhase phase, Instant deadline);
  bool has_candidates() const;
  bool may_have_returning_replica() const;
  const OffsetAnswer* offset_of_candidate(const NodeId& node) const;
  std::optional<NodeId> successor() const;
  bool has_only_syncing_replicas() const;
  bool begins_to_await_sync();
  bool begins_to_empty();
  void hand_over();
  void choose();
  void on_named(const contract::Completed& done);
  void release();
  void finish();

  ShutdownPhase&
      phase_;  // It is part of the LocalNode, because most components act differently during a shutdown.
  PrimaryChanges& changes_;
  SlotJobs& jobs_;
  Rebalance& rebalance_;
  std::optional<Attempt> attempt_;
};

}  // namespace vswim::core
