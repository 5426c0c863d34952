// Lets a server without slots find the others. It asks its seeds to let it join. Groups that have met apart from each other merge,
// because such a server may leave its cluster for one that has slots, or else for one with a lower id.
#pragma once

#include "core/failover/primary_changes.hpp"
#include "core/slots/disputes.hpp"

namespace vswim::core {

class Newcomer : Component {
 public:
  Newcomer(Services& services, const PrimaryChanges& changes, const SlotJobs& jobs, Disputes& disputes)
      : Component(services), changes_(changes), jobs_(jobs), disputes_(disputes) {}

  void look_at(std::vector<Address> servers);  // by their bus addresses; if there are none, at the seeds
  void invite_seeds();
  void review_join(const contract::JoinReview& review);
  void reset() { join_ = {}; }
  bool is_looking() const { return operations_.in_flight(join_); }
  bool is_free() const;  // It is alone in its shard and has no slots, so it can still become anything.

 private:
  const PrimaryChanges& changes_;
  const SlotJobs& jobs_;
  Disputes& disputes_;
  Ticket join_;
};

}  // namespace vswim::core
