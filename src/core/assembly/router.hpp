// Builds the routing table again when something that it is made of has changed.
#pragma once

#include "core/assembly/components.hpp"

namespace vswim::core {

class Router : Component {
 public:
  Router(Components& parts, LocalNode& node) : Component(parts), parts_(parts), node_(node) {}
  bool update();  // Returns true if it has built the table.
  void watch_failed_primaries() { out_.invalidate_routing(clock_.due(next_loss_)); }
  void watch_fences() { out_.invalidate_routing(flushes_wait() != table_.flushes_wait); }

 private:
  // FLUSHALL would tear a copy, or change what a fence holds still. So it waits until the slots are on one side or the other.
  bool flushes_wait() const { return parts_.exports.has_fence() || parts_.imports.has_fence(); }

  Components& parts_;
  LocalNode& node_;
  Instant next_loss_ =
      Instant::never();  // Then a shard whose primary has failed counts as down, unless it has a new one.
};

}  // namespace vswim::core
