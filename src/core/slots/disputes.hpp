// Settles conflicting claims. When gossip shows that two shards claim a slot, the primary with the lower claim asks the other one.
// Only with a response from that one's committed log does it clear its own log, and then drop the keys. Until then it keeps
// serving. Claims on empty slots yield to a cluster that this node joins.
#pragma once

#include "core/data/discarded_writes.hpp"
#include "core/failover/kinship.hpp"
#include "core/slots/lingering.hpp"
#include "core/slots/slot_giver.hpp"

namespace vswim::core {

class Disputes : Component {
 public:
  Disputes(Services& services, const Kinship& kinship, SlotJobs& jobs, Lingering& lingering,
           const SlotGiver& giver, DiscardedWrites& discarded);

  void step(bool has_routing_changed);
  void on_message(const NodeId& from, const ClaimQuestion& request);
  void on_message(const NodeId& from, const ClaimAnswer& response);

  void review_join(const contract::JoinReview& review);
  void on_joined();
  void on_join_failed();
  const SlotSet& yielding() const { return yielding_; }  // These slots are not served.

 private:
  void give_up(SlotJob job, const ShardId& winner);
  void give_way(const SlotJob& lost);
  SlotSet clear_promised(const ShardId& taker, const SlotSet& slots);

  const Kinship& kinship_;
  SlotJobs& jobs_;
  Lingering& lingering_;
  const SlotGiver& giver_;
  DiscardedWrites& discarded_;
  Instant next_request_ = Instant::never(), join_deadline_ = Instant::never();
  SlotSet yielding_, reported_;
};

}  // namespace vswim::core
