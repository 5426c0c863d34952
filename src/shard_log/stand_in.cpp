// The vote of a node whose process has ended (rule L12). Another process has the node's file and answers from it, as
// the same voter and by the same rules. It has no Core, and is no sign of life: its vote goes to others as that of
// any dead node. It leads only to give the log to a living member that cannot get it by itself.
#include "shard_log/state.hpp"

namespace vswim::shard_log {

namespace {
constexpr std::int64_t call_ttls = 2;     // who looks for a leader says so again within this
constexpr std::int64_t living_first = 3;  // ranks of living voters that stand before any stand-in
}  // namespace

// ---- at the others ----

void ShardLog::State::note_speaker(Instant now, const NodeId& from, const Message& message,
                                   bool by_stand_in) {
  const auto* member = find_voter(configuration, from);
  if (by_stand_in) {
    std::erase_if(stand_ins, [&](const NodeId& node) { return find_voter(configuration, node) == nullptr; });
    stand_ins.insert(from);
    return;
  }
  stand_ins.erase(from);
  const bool calls =
      member != nullptr && member->role != Role::witness && std::holds_alternative<PreVote>(message);
  if (calls && now > called_at + settings.lease_ttl * call_ttls) called_at = now;
}

void ShardLog::State::hear(Instant now, Peer& peer) const {
  if (!stand_ins.contains(peer.voter.node)) peer.heard = now;
}

// A new leader suspects every member of a lease that the one before gave. This one had the node's file when the new
// ballot had begun, and a later start is too late for such a lease.
void ShardLog::State::on_stand_in_answer(Instant now, const NodeId& node, StartNonce start) {
  leading()->table.stood_in(node, start);
  report_peers(now);
}

// A learner cannot stand, and all voters may have died with their leader.
void ShardLog::State::call_stand_ins() {
  if (!seat.has_core || !is_member() || is_voter()) return;
  for (const auto& voter : configuration.voters) {
    if (voter.role == Role::data) out.send(voter.node, PreVote{configuration.epoch, {0, seat.node, 0}});
  }
}

// ---- at a stand-in ----

// Where nobody lives there is nobody to lead for.
Instant ShardLog::State::stand_in_stands_at() const {
  const auto free = std::max({promise.free_at(), not_before, heard_at + settings.lease_ttl, called_at,
                              promise.promised_at() + interval()});
  const auto before = std::ranges::count_if(configuration.voters, [&](const Voter& voter) {
    return voter.role == Role::data && voter.node < seat.node;
  });
  const auto at = lone_voter() ? free : free + fraction(16) * (living_first + before);
  return std::max(at, clock) <= called_at + settings.lease_ttl * call_ttls ? at : Instant::never();
}

// Whoever asks for a lease lives. A learner needs a voter's seat first.
void ShardLog::State::hand_to(Instant now, const NodeId& member) {
  auto* office = leading();
  if (office == nullptr || !office->active || office->transfer || office->install) return;
  if (const auto to = successor(now)) {
    office->transfer = Transfer{*to, now + fraction(2), std::nullopt};
    return;
  }
  if (!heard_lately(now, office->preferred)) office->preferred = member;
  tick_changes(now);
}

}  // namespace vswim::shard_log
