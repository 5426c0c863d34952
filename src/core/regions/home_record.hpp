// Keeps the primary's region in the shard log, where the replicas read their home.
#pragma once

#include "core/services/component.hpp"

namespace vswim::core {

class HomeRecord : Component {
 public:
  using Component::Component;

  void step();

 private:
  Ticket write_;
};

}  // namespace vswim::core
