// Keeps a node from serving its shard's slots after the cluster has forgotten it. The cluster may have given them to others, and a
// node that is the only voter of its shard would still get leases. The node keeps its keys and its log, so CLUSTER MEET brings both
// back, unless its shard would then take slots from another one.
#pragma once

#include "core/services/rights.hpp"

namespace vswim::core {

class ForgottenNode : Component {
 public:
  ForgottenNode(Services& services, Rights& rights) : Component(services), rights_(rights) {}

  SlotSet slots_of_shard() const;  // This has to be asked before the view of the cluster is reset.
  void on_forgotten(const SlotSet& slots);
  void step();
  void tick();
  bool is_barred() const { return barred_slots() != nullptr; }
  bool refuses_join(const contract::JoinReview& review);

 private:
  const std::string* barred_slots() const;

  Rights& rights_;
};

}  // namespace vswim::core
