// Whose vote goes to others: whoever is dead, was forgotten, was reset or ends. Each such change is an
// ordinary one (S1 to S5) and needs the majority that it takes the vote from: who waits may lose that one,
// too.
#include "shard_log/state.hpp"

namespace vswim::shard_log {

namespace {
constexpr std::int64_t refutation_ttls = 2;  // who is called dead and is not has said so by then
}

bool ShardLog::State::heard_lately(Instant now, const NodeId& node) const {
  const auto peer = leading()->peers.find(node);
  return node == seat.node ||
         (peer != leading()->peers.end() && now - peer->second.heard <= settings.lease_ttl);
}

// Its Core said that it should lead.
bool ShardLog::State::is_primary() const {
  return (seat.has_core && rank_advised && rank == 0 && !lease_released) || !VSWIM_RULE(alone);
}

// It is dead to all, not to this node alone, and has had the time to refute that.
bool ShardLog::State::is_long_dead(Instant now, const NodeId& node) const {
  const auto dead = dead_since.find(node);
  return dead != dead_since.end() && now - dead->second >= settings.lease_ttl * refutation_ttls &&
         !alive_to_others.contains(node) && !heard_lately(now, node);
}

// It ends, is dead, or does not answer although it is alive: its disk, its memory (I14) or its link is gone.
bool ShardLog::State::witness_is_bad(Instant now, const Voter& witness) const {
  const auto* office = leading();
  const auto peer = office->peers.find(witness.node);
  if (stopped.contains(witness.node) || peer == office->peers.end()) return true;
  if (dead_since.contains(witness.node) && !heard_lately(now, witness.node)) return true;
  // One of several is asked once within T only.
  const auto patience = std::max(settings.witness_replace_after, settings.lease_ttl * 3 / 2);
  return now - std::max(peer->second.heard, office->since) >= patience + replace_jitter;
}

// `wanted`: the witness of a shard with two members that vote. It may have only offered its seat so far.
WitnessState ShardLog::State::witness_state(Instant now, const std::optional<Voter>& wanted) const {
  if (wanted && find_voter(configuration, wanted->node, wanted->uuid) == nullptr) return WitnessState::up;
  auto best = WitnessState::none;
  for (const auto& voter : configuration.voters) {
    if (voter.role != Role::witness) continue;
    if (!witness_is_bad(now, voter) && !is_to_leave(voter.node)) return WitnessState::up;
    if (voter == wanted) best = stopped.contains(voter.node) ? WitnessState::stopping : WitnessState::down;
  }
  return best;
}

// A member that is dead gives its vote to those that are there: a shard of three that lost one survives the loss of another, and a
// replica that came to take a dead one's place counts. A member that shuts down waits for that (ShardLog::release). A learner stays
// absent until it is heard.
std::vector<NodeId> ShardLog::State::absent(Instant now, const std::vector<Voter>& data,
                                            WitnessState witness) const {
  Attendance attendance{0, {}, witness, is_primary()};
  std::vector<NodeId> too_far;
  for (const auto& member : data) {
    if (is_too_far_to_vote(member.node)) {
      too_far.push_back(member.node);
      continue;
    }
    const auto* named = find_voter(configuration, member.node);
    const bool learns = named != nullptr && named->role == Role::learner;
    const bool silent = (dead_since.contains(member.node) || learns) && !heard_lately(now, member.node);
    const bool stops = stopped.contains(member.node);
    if (member.node == seat.node || (!silent && !stops)) {
      ++attendance.present;
      continue;
    }
    auto why = stops ? Absence::stopping : Absence::silent;
    if (is_long_dead(now, member.node)) why = Absence::dead;
    attendance.absentees.push_back({member.node, why, named != nullptr && !learns});
  }
  auto learners = without_vote(attendance);
  learners.insert(learners.end(), too_far.begin(), too_far.end());
  return learners;
}

bool ShardLog::answers(const NodeId& node, Instant now) const {
  const auto* office = state_->leading();
  if (office == nullptr) return false;
  const auto peer = office->peers.find(node);
  return peer != office->peers.end() &&
         now - std::max(peer->second.heard, office->since) <= state_->settings.lease_ttl * 3 / 2;
}

}  // namespace vswim::shard_log
