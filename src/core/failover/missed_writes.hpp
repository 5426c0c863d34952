// A primary that accepts writes while one of its replicas is down notes its version in the shard log. A replica that comes back
// with an older copy knows from this that it has missed writes, even if the primary is down by then.
#pragma once

#include "core/services/component.hpp"

namespace vswim::core {

class MissedWrites : Component {
 public:
  using Component::Component;
  void step();
  void reset() { s_ = {}; }

 private:
  struct State {
    std::set<NodeId> down;
    std::optional<std::uint64_t> since;  // the offset at which a replica went down, until the log has more
    Instant next_try{};
  } s_;
};

// Whether this replica has not been receiving the writes of a primary that may come back, and is known to lack some of them.
bool has_missed_writes(const LocalNode& local);

}  // namespace vswim::core
