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
bool ShardLog::State::is_primary() const { return seat.has_core && rank_advised && rank == 0; }

// May the primary go on without any of these, as the only vote? Nobody can take its place then before they
// are back, so they are dead to all, not to this node alone, and not since a moment ago. Anybody else who is
// left may lack what one of them has. A learner has no vote to lose.
bool ShardLog::State::decides_alone(Instant now, const std::vector<NodeId>& without) const {
  return (is_primary() || !VSWIM_RULE(alone)) && std::ranges::all_of(without, [&](const NodeId& node) {
           const auto* voter = find_voter(configuration, node);
           if (voter == nullptr || voter->role == Role::learner) return true;
           const auto dead = dead_since.find(node);
           return dead != dead_since.end() && now - dead->second >= settings.lease_ttl * refutation_ttls &&
                  !alive_to_others.contains(node) && !heard_lately(now, node);
         });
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

// Who is dead gives its vote to those who are there: a shard of three that lost one survives the loss of
// another, and a replica that came to take a dead one's place counts. Who shuts down is as good as dead, and
// waits for it (ShardLog::release). Nobody gets a vote back unheard. It ends as soon as the member is back.
std::vector<NodeId> ShardLog::State::absent(Instant now, const std::vector<Voter>& data) const {
  const auto learns = [&](const NodeId& node) {
    const auto* named = find_voter(configuration, node);
    return named != nullptr && named->role == Role::learner;
  };
  std::vector<NodeId> nodes;
  for (const auto& voter : data) {
    const bool silent =
        (dead_since.contains(voter.node) || learns(voter.node)) && !heard_lately(now, voter.node);
    if (voter.node != seat.node && (silent || stopped.contains(voter.node))) nodes.push_back(voter.node);
  }
  const auto too_few = [&] { return data.size() < nodes.size() + 2; };
  if (too_few() && decides_alone(now, nodes)) return nodes;
  const auto votes = [&](const NodeId& node) { return !learns(node); };
  // The dead keep their votes together; of those who stop the last, as many as it takes.
  if (too_few())
    std::erase_if(nodes, [&](const NodeId& node) { return votes(node) && !stopped.contains(node); });
  while (too_few()) {
    const auto last = std::find_if(nodes.rbegin(), nodes.rend(), votes);
    if (last == nodes.rend()) break;
    nodes.erase(std::next(last).base());
  }
  return nodes;
}

bool ShardLog::answers(const NodeId& node, Instant now) const {
  const auto* office = state_->leading();
  if (office == nullptr) return false;
  const auto peer = office->peers.find(node);
  return peer != office->peers.end() &&
         now - std::max(peer->second.heard, office->since) <= state_->settings.lease_ttl * 3 / 2;
}

}  // namespace vswim::shard_log
