// Keeps a node from serving its slots after the cluster has forgotten it. The cluster may have given them to others, and a node that
// is the only voter of its shard would still get leases. The node keeps its keys and its log, so CLUSTER MEET brings both back.
#pragma once

#include "core/services/rights.hpp"

namespace vswim::core {

class ForgottenNode : Component {
 public:
  ForgottenNode(Services& services, Rights& rights) : Component(services), rights_(rights) {}

  void on_forgotten();  // The node had slots when it learned of that.
  void step();
  void tick();
  bool is_barred() const;

 private:
  Rights& rights_;
};

}  // namespace vswim::core
