// The choice of voters while members are down, in every state of a shard of up to seven servers.
#include "shard_log/attendance.hpp"

#include <algorithm>
#include <catch2/catch_test_macros.hpp>
#include <catch2/generators/catch_generators.hpp>
#include <catch2/generators/catch_generators_range.hpp>

#include "shard_log/quorum.hpp"
#include "shard_log/reconfiguration.hpp"

using namespace vswim;
using namespace vswim::shard_log;

namespace {

NodeId numbered(std::size_t number) {
  NodeId id;
  id.bytes[0] = static_cast<std::uint8_t>(number);
  return id;
}

constexpr std::size_t member_states = 8;  // up, stopping, silent or dead; with a vote or without
constexpr std::size_t witness_number = 99;

struct ShardState {
  Attendance attendance;
  PlanInput plan;
};

// Member 1 leads. Each digit of `code` is the state of another member.
ShardState state_of(std::size_t members, std::size_t code, WitnessState witness, bool primary) {
  ShardState state{{1, {}, witness, primary}, {}};
  state.plan.leader = numbered(1);
  state.plan.data.push_back({numbered(1), {}, Role::data});
  for (std::size_t number = 2; number <= members; ++number, code /= member_states) {
    const bool votes = code % 2 == 0;
    const std::size_t how = code % member_states / 2;
    state.plan.data.push_back({numbered(number), {}, votes ? Role::data : Role::learner});
    if (how == 0) {
      ++state.attendance.present;
      continue;
    }
    state.attendance.absentees.push_back({numbered(number), static_cast<Absence>(how - 1), votes});
    state.plan.ailing.push_back(numbered(number));
  }
  if (witness != WitnessState::none)
    state.plan.witnesses.push_back({numbered(witness_number), {}, Role::witness});
  state.plan.absent = without_vote(state.attendance);
  return state;
}

// Empty if the plan keeps every rule.
std::string broken_rule(const ShardState& state) {
  const Attendance& attendance = state.attendance;
  const Configuration next{{1}, plan_configuration(state.plan)};
  std::size_t down = 0;
  bool one_stops = false, had_other_voter = false;
  for (const auto& absentee : attendance.absentees) {
    const bool keeps = counts(*find_voter(next, absentee.node));
    if (keeps && !absentee.votes) return "a vote goes to a server that is down";
    if (keeps && attendance.present >= 3) return "a server that is down keeps a vote that another could have";
    down += keeps ? 1U : 0U;
    one_stops |= absentee.votes && absentee.why == Absence::stopping;
    had_other_voter |= absentee.votes;
  }
  const bool has_witness = find_voter(next, numbered(witness_number)) != nullptr;
  down += has_witness && attendance.witness != WitnessState::up ? 1U : 0U;
  const auto failed = std::ranges::count_if(attendance.absentees, [](const Absentee& absentee) {
    return absentee.votes && absentee.why != Absence::stopping;
  });
  const bool has_majority = voter_count(next) - down >= quorum_of(next);
  if (attendance.leader_is_primary && one_stops && failed < 2 && !has_majority)
    return "a clean shutdown leaves the primary without a majority";
  const bool could_have_three = attendance.witness != WitnessState::none || attendance.present == 2;
  if (!attendance.leader_is_primary && had_other_voter && could_have_three && voter_count(next) == 1)
    return "a server that is not the primary becomes the only voter";
  return "";
}

}  // namespace

TEST_CASE("no vote goes to a server that is down, and a clean shutdown leaves the primary a majority") {
  const auto members = GENERATE(range<std::size_t>(1, 8));
  const auto witness =
      GENERATE(WitnessState::none, WitnessState::down, WitnessState::stopping, WitnessState::up);
  const bool primary = GENERATE(false, true);
  std::size_t states = 1;
  for (std::size_t other = 1; other < members; ++other) states *= member_states;
  for (std::size_t code = 0; code < states; ++code) {
    const auto rule = broken_rule(state_of(members, code, witness, primary));
    if (!rule.empty())
      FAIL(rule << ": " << members << " members, state " << code << ", witness "
                << static_cast<int>(witness));
  }
  SUCCEED();
}
