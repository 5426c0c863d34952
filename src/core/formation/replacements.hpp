// A server that has lost its disk comes back as a new node. The old node is gone for good then, and is forgotten automatically.
// So is a server that has ended after it was drained.
#pragma once

#include "core/policy/policy.hpp"
#include "core/slots/slot_jobs.hpp"

namespace vswim::core {

class Replacements : Component {
 public:
  Replacements(Services& services, Policy& policy, SlotJobs& jobs)
      : Component(services), policy_(policy), jobs_(jobs) {}

  void forget_replaced();
  void begin_anew_if_all_are_lost();
  bool should_invite_seeds() const;
  void reset() { failed_since_.clear(); }

 private:
  std::string why_gone_for_good(const NodeId& node) const;
  bool is_replaced(const NodeId& node, Duration delay) const;

  Policy& policy_;
  SlotJobs& jobs_;
  std::map<NodeId, Instant> failed_since_;
};

}  // namespace vswim::core
