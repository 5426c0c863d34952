// What a server remembers as a member of a set (set.hpp).
#pragma once

#include <optional>
#include <string>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "contract/types.hpp"

namespace vswim::core {

struct SetState {
  Ticket enabling;  // slots: clients are held to them while the log is asked
  // FAILOVER at the primary: whom it asks to take over, until when, and whether a user has taken that back.
  std::optional<NodeId> heir;
  Instant limit{}, ask_at{};
  bool aborted = false;
  bool warned_of_arbiter = false;
  std::string told;  // last, of what the set waits for before it forms
};

}  // namespace vswim::core
