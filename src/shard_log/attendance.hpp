// Which members that are down do without a vote. This is a pure function, so that it can be checked in every state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/ids.hpp"

namespace vswim::shard_log {

enum class Absence : std::uint8_t {
  stopping,  // It has said that it shuts down, and waits a moment for its vote to go.
  silent,    // It is not heard, but may only be restarting or cut off from the leader.
  dead,      // Nobody has heard from it for long enough.
};

struct Absentee {
  NodeId node;
  Absence why = Absence::silent;
  bool votes = false;
};

enum class WitnessState : std::uint8_t {
  none,
  down,
  stopping,
  up
};  // of the best witness that the shard can have

struct Attendance {
  std::size_t present = 1;  // members that are up, including the leader
  std::vector<Absentee> absentees;
  WitnessState witness = WitnessState::none;
  bool leader_is_primary = false;
};

// The absentees that are to be learners. One that has no vote never gets one. Others keep theirs only where three votes cannot be
// had without them, and the primary cannot go on as the only voter.
std::vector<NodeId> without_vote(const Attendance& attendance);

}  // namespace vswim::shard_log
