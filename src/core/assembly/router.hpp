// Builds the routing table again when something that it is made of has changed.
#pragma once

#include "core/assembly/components.hpp"

namespace vswim::core {

class Router : Component {
 public:
  Router(Components& parts, LocalNode& node) : Component(parts), parts_(parts), node_(node) {}
  bool update();  // Returns true if it has built the table.
  void watch_failed_primaries() { out_.invalidate_routing(clock_.due(next_loss_)); }

 private:
  bool update_flags();

  Components& parts_;
  LocalNode& node_;
  Instant next_loss_ =
      Instant::never();  // Then a shard whose primary has failed counts as down, unless it has a new one.
};

}  // namespace vswim::core
