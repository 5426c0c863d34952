// A leader hands over to another voter, without waiting for the leases to expire (rule L9).
#include "shard_log/state.hpp"

namespace vswim::shard_log {

// Leadership follows the primary: to the leased member whose Core should lead now, unless ours should or has
// not said.
void ShardLog::State::follow_primary(Instant now) {
  auto* office = leading();
  if (office == nullptr || !office->active || office->transfer || office->install || now < office->follow_at)
    return;
  if (seat.has_core && !lease_released && (!rank_advised || rank == 0)) return;
  for (const auto& [node, line] : office->table.all()) {
    const auto* voter = find_voter(configuration, node);
    if (node == seat.node || voter == nullptr || line.rank != 0 || line.until <= now) continue;
    if (voter->role == Role::data && remote_voter_awaits_lease(now)) return;
    office->follow_at =
        now + settings.lease_ttl * 2;  // a hand-over that fails must not stop proposals again at once
    if (voter->role == Role::learner) {
      office->preferred = node;
    } else if (voter->role == Role::data) {
      office->transfer = Transfer{node, now + fraction(2), std::nullopt};
    }
    return;
  }
}

// Rule L8 ends the lease of a Core that hangs, and nobody reports the leader's own (rule L10 is about
// others): who leads next can, if its own Core still asks for leases.
void ShardLog::State::leave_to_a_living_core(Instant now) {
  auto* office = leading();
  if (!office->active || office->transfer || office->install || now < office->follow_at) return;
  const auto to = successor(now);
  const auto* line = to ? office->table.find(*to) : nullptr;
  if (line == nullptr || now - line->asked > settings.lease_ttl || stopped.contains(*to)) return;
  office->follow_at = now + settings.lease_ttl * 2;
  office->transfer = Transfer{*to, now + fraction(2), std::nullopt};
}

void ShardLog::State::tick_transfer(Instant now) {
  auto* office = leading();
  if (office == nullptr || !office->transfer) return;
  const auto transfer = *office->transfer;
  const auto peer = office->peers.find(transfer.to);
  const bool to_self = transfer.to == seat.node;
  const bool able = to_self || (peer != office->peers.end() && peer->second.matched == log.last());
  const bool ready = office->active && may_release_ballot(now) && able && may_lead(transfer.to) &&
                     registers.revision() == log.last() && settled == log.last();
  if (ready) {
    const auto ballot = office->ballot;
    give_up_ballot(now, to_self ? std::nullopt : std::optional(transfer.to));
    if (to_self) prepare(now, ballot);
  } else if (now >= transfer.give_up) {
    if (transfer.release && office->table.last_end() <= now) give_up_ballot(now, std::nullopt);
    if (leading() != nullptr) leading()->transfer.reset();
  } else {
    return;
  }
  if (!transfer.release) return;
  if (ready && node_ends) {
    leaving = Leaving{*transfer.release, now + fraction(2)};
  } else {
    out.event(Released{*transfer.release});
  }
}

// The next leader waits only for the leases of its own members. So the voters must not be changing, and no former member may hold one.
bool ShardLog::State::may_release_ballot(Instant now) const {
  const auto is_known_or_over = [&](const auto& entry) {
    return entry.second.until <= now || find_voter(configuration, entry.first) != nullptr;
  };
  return !leading()->install && log.seal_of(configuration.epoch) == nullptr &&
         std::ranges::all_of(leading()->table.all(), is_known_or_over);
}

// A leader that meets a higher ballot releases its voters. Otherwise they would refuse that ballot for up to T, and leases would expire.
void ShardLog::State::give_way(Instant now) {
  if (may_release_ballot(now) && VSWIM_RULE(outranked_leader)) return give_up_ballot(now, std::nullopt);
  step_down(now);
}

// After a ballot has been released, the voters wait this long for a chosen successor to sync its ballot and run for leader. If the
// successor may be in another region, they also allow for a round trip.
Duration ShardLog::State::head_start(Instant now) const {
  const auto is_remote = [&](const Voter& voter) { return is_remote_data_voter(voter); };
  const bool is_far = std::ranges::any_of(configuration.voters, is_remote) && VSWIM_RULE(region_head_start);
  return interval() * (std::int64_t{1} << failed_transfers) + sync_time(now) * 2 +
         (is_far ? contract::max_region_round_trip(settings.lease_ttl) : Duration{});
}

// A successor is late if this voter has already promised a newer ballot than the released one. If its disk is slower than the others,
// it would be late every time, so its head start has to grow.
void ShardLog::State::adapt_head_start(const Ballot& released) {
  constexpr std::uint32_t most_doublings = 4;
  if (released <= latest_transfer || !VSWIM_RULE(slow_successor)) return;
  latest_transfer = released;
  failed_transfers = promise.promised() > released ? std::min(failed_transfers + 1, most_doublings) : 0;
}

void ShardLog::State::give_up_ballot(Instant now, const std::optional<NodeId>& to) {
  note_lead(now);
  const auto ballot = leading()->ballot;
  last_release = {{configuration.epoch, ballot}, to, now + settings.lease_ttl};
  for (const auto& [node, peer] : leading()->peers) {
    if (node != to) out.send(node, last_release->message);
  }
  const auto holders_until = leading()->table.last_end();
  step_down(now);
  promise.release_lead(ballot, holders_until);
  if (to) out.send(*to, StandNow{configuration.epoch, ballot});
  leader.reset();
  out.event(LeaderChanged{std::nullopt, ballot});
  heard_at = Instant::long_ago();
  not_before = now + head_start(now) + interval();
}

// A server that has missed the release is still bound to the old ballot. It cannot follow the next leader, and keeps asking this node
// for a lease.
void ShardLog::State::repeat_release(Instant now, const NodeId& to) {
  if (!last_release || now >= last_release->repeat_until || !VSWIM_RULE(repeated_release)) return;
  const auto& release = last_release->message;
  if (to == last_release->successor && !leader) return out.send(to, StandNow{release.epoch, release.ballot});
  out.send(to, release);
}

}  // namespace vswim::shard_log
