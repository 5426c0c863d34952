// For whom a shard waits that is down, and what it costs to go on without them.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "core/status/verdict.hpp"

namespace vswim::core::status {

struct Awaited {
  const Node* node = nullptr;
  bool only_votes = false;
  std::optional<std::uint64_t> silent_ms;  // none: nobody has heard it since their own start
  std::optional<std::uint64_t> offset;     // as it last told
};

struct Waiting {  // points into the Cluster that it is about
  std::vector<Awaited> awaited;
  const Node* survivor = nullptr;  // who is to go on without them,
  const char* command = "";        // by this
  bool two_primaries = false;      // if they are only cut off
  // What one of them is known to have had beyond the survivor; none: that cannot be told.
  std::optional<std::uint64_t> lost_bytes;
  std::vector<std::string>
      replaced;  // These servers of a replaced shard lose their data when this one serves again.
  std::vector<std::string> missing_copies;  // the addresses of members that do not answer, and have no vote
};

// If versions do not decide, this is the primary unless that is empty, then a copy with a version, and then the highest offset.
const Node* newest_copy(const Shard& shard, const std::function<bool(const Node&)>& is_candidate);
const Node* best_survivor(const Shard& shard, bool primary_too);
std::vector<const Node*> missing_voters(const Cluster& cluster, const Shard& shard);
// Absent: the finding is about something else, or nobody of the shard is left to go on.
std::optional<Waiting> waiting_of(const Cluster& cluster, const Finding& finding);
std::string awaited_text(const Cluster& cluster, const Waiting& waiting, const Awaited& awaited);
std::string cost_text(const Waiting& waiting);

}  // namespace vswim::core::status
