// Keeps a node from serving its slots after the cluster has forgotten it. The cluster may have given them to others, and a node that
// is the only voter of its shard would still get leases. The node keeps its keys and its log, so CLUSTER MEET brings both back.
#pragma once

#include "core/services/rights.hpp"

namespace vswim::core {

class ForgottenNode : Component {
 public:
  ForgottenNode(Services& services, Rights& rights) : Component(services), rights_(rights) {}

  bool could_serve() const;  // This has to be asked before the view of the cluster is reset.
  void on_forgotten();
  void step();
  void tick();
  bool is_barred() const;

 private:
  Rights& rights_;
};

}  // namespace vswim::core
