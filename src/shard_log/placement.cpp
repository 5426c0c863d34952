// The leader's choice of voters (voter_choice.hpp), among the members that are there and the nodes that answer.
// A shard that is whole keeps its voters until all of the better ones have offered their seats.
#include <tuple>

#include "shard_log/state.hpp"

namespace vswim::shard_log {

// Voters come from the leader's region, and leadership follows the primary. Only the primary takes votes away from another region,
// because any other leader may be the one that is away from home.
bool ShardLog::State::is_too_far_to_vote(const NodeId& node) const {
  if (!remote.contains(node) || node == leading()->preferred || !VSWIM_RULE(region_votes)) return false;
  const auto* voter = find_voter(configuration, node);
  return voter == nullptr || !counts(*voter) || is_primary();
}

bool ShardLog::State::is_remote_data_voter(const Voter& voter) const {
  return voter.role == Role::data && remote.contains(voter.node);
}

// A switchover gives the new primary a vote, makes it the leader, and then moves the other votes. After each of these changes, a
// remote voter needs several round trips to renew its lease, which could run out if there were no renewal in between.
bool ShardLog::State::remote_voter_awaits_lease(Instant now) const {
  const auto& office = *leading();
  const auto awaits_lease = [&](const Voter& voter) {
    const auto* lease = office.table.find(voter.node);
    return is_remote_data_voter(voter) && lease != nullptr && lease->until > now &&
           lease->granted_at < office.since;
  };
  return std::ranges::any_of(configuration.voters, awaits_lease) &&
         VSWIM_RULE(region_renewal_between_changes);
}

// As a witness.
bool ShardLog::State::is_to_leave(const NodeId& node) const {
  return is_too_far_to_vote(node) || std::ranges::any_of(leading()->changes, [&](const Change& change) {
           return !change.add && change.node == node;
         });
}

void ShardLog::State::choose(Instant now, std::vector<Voter> data, const std::vector<NodeId>& gone) {
  const auto contender = [&](const NodeId& node, bool votes) {
    const auto known = witness_candidates.standings.find(node);
    return Contender{node, known == witness_candidates.standings.end() ? Standing{} : known->second, votes};
  };
  const auto& preferred = leading()->preferred;
  std::ranges::sort(data, {}, [&](const Voter& voter) {
    return std::tuple(voter.node != seat.node, voter.node != preferred, voter.role != Role::data, voter.node);
  });
  ChoiceInput input;
  for (const auto& voter : data) {
    if (std::ranges::find(gone, voter.node) != gone.end()) continue;
    input.members.push_back(contender(voter.node, voter.role == Role::data));
    if (voter.node == preferred) input.fixed = input.members.size();
  }
  const auto is_free = [&](const NodeId& node) {
    return node != seat.node && !is_to_leave(node) &&
           std::ranges::find(data, node, &Voter::node) == data.end() &&
           std::ranges::find(input.others, node, &Contender::node) == input.others.end();
  };
  for (const auto& voter : configuration.voters) {
    if (voter.role == Role::witness && is_free(voter.node) && !witness_is_bad(now, voter))
      input.others.push_back(contender(voter.node, true));
  }
  for (const auto& node : witness_candidates.nodes) {
    if (is_free(node) && may_be_asked(now, node)) input.others.push_back(contender(node, false));
  }
  // Nodes that are about to leave may all end at once, and could take a majority of five votes with them.
  const auto departing = static_cast<std::size_t>(std::ranges::count(
      input.others, contract::cost_of_leaving_node, [](const Contender& one) { return one.standing.cost; }));
  const bool has_five = departing == 0 || input.members.size() + input.others.size() - departing >= 5;
  input.five = has_five && (settings.tolerated_losses > 1 || data_seats(input.members.size(), false) > 3);
  if (input == chosen_from) return;  // at every heartbeat
  chosen_from = std::move(input);
  chosen = choose_voters(chosen_from);
}

// Empty where plan_configuration comes to the same by itself: it also knows who is ailing.
std::vector<NodeId> ShardLog::State::chosen_members() const {
  const auto& all = chosen_from.members;
  const auto usual = std::span(all).first(data_seats(all.size(), true));
  return std::ranges::equal(chosen.members, usual, {}, {}, &Contender::node) ? std::vector<NodeId>{}
                                                                             : chosen.members;
}

// Nothing speaks against the configuration but that a better one may be had.
bool ShardLog::State::is_whole(Instant now, const std::vector<Voter>& data,
                               const std::vector<NodeId>& gone) const {
  const bool hands_over = chosen_from.fixed > 1;
  if (voter_count(configuration) < 3 || !leading()->changes.empty() || hands_over) return false;
  return std::ranges::all_of(configuration.voters, [&](const Voter& voter) {
    if (voter.role == Role::witness) return !witness_is_bad(now, voter);
    return std::ranges::find(data, voter) != data.end() &&
           (voter.role == Role::learner || std::ranges::find(gone, voter.node) == gone.end());
  });
}

// Who is chosen and never answers must not be a reason to change anything, each time that it is asked again.
bool ShardLog::State::chosen_have_offered(Instant now) {
  bool all = true;
  for (const auto& node : chosen.witnesses) {
    if (find_voter(configuration, node) != nullptr) continue;
    search.spare.insert(node);
    if (offered(now, node, Role::witness) != nullptr) continue;
    if (now - search.asked_since[node] >= fraction(2)) leave_alone(now, node);
    all = false;
  }
  return all;
}

}  // namespace vswim::shard_log
