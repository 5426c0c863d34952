// A primary that accepts writes while one of its replicas is down notes its version in the shard log. A replica that comes back
// with an older file knows from this that it has missed writes, even if the primary is down by then.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string_view>

#include "base/ids.hpp"
#include "base/time.hpp"

namespace vswim::core {

struct Machine;

struct MissedWritesState {  // of a primary
  std::set<NodeId> down;
  std::optional<std::uint64_t>
      since;  // its offset when a replica went down, until the log has a later version
  Instant next_try{};
};

void note_missed_writes(Machine& m);
// Whether this replica's file is known to be older than the data of a primary that may come back.
bool has_missed_writes(const Machine& m);

}  // namespace vswim::core
