#include "shard_log/attendance.hpp"

#include <algorithm>

namespace vswim::shard_log {

namespace {

// While the primary is the only voter, nobody can replace it. Any other member may lack what an absentee has, so only the primary
// may do that, and only if the votes of the absentees are of no more use or would leave it without a majority.
bool primary_votes_alone(const Attendance& attendance) {
  const bool has_witness = attendance.witness == WitnessState::up;
  bool one_stops = attendance.witness == WitnessState::stopping;
  bool all_are_gone = true;
  for (const auto& absentee : attendance.absentees) {
    if (!absentee.votes) continue;
    const bool stops = absentee.why == Absence::stopping;
    one_stops |= stops;
    all_are_gone &= absentee.why == Absence::dead || (stops && !has_witness);
  }
  const bool loses_majority = one_stops && attendance.present == 1 && !has_witness;
  return attendance.leader_is_primary && (all_are_gone || loses_majority);
}

}  // namespace

std::vector<NodeId> without_vote(const Attendance& attendance) {
  auto learners = attendance.absentees;
  const std::size_t members_needed = attendance.witness == WitnessState::none ? 3 : 2;
  const auto too_few = [&] {
    return attendance.present + attendance.absentees.size() - learners.size() < members_needed;
  };
  if (too_few() && !primary_votes_alone(attendance)) {
    // Any of those that failed may be the one that comes back, so they all keep their votes.
    std::erase_if(learners, [](const Absentee& one) { return one.votes && one.why != Absence::stopping; });
    while (too_few()) {
      const auto last =
          std::find_if(learners.rbegin(), learners.rend(), [](const Absentee& one) { return one.votes; });
      if (last == learners.rend()) break;
      learners.erase(std::next(last).base());
    }
  }
  std::vector<NodeId> nodes(learners.size());
  std::ranges::transform(learners, nodes.begin(), &Absentee::node);
  return nodes;
}

}  // namespace vswim::shard_log
