// What the end of a process proves (rule L11). It is a release that nobody had to give: the ballot that it led
// is over, and its own lease. What it granted to others runs on, what it promised is on its disk.
#include "shard_log/state.hpp"

namespace vswim::shard_log {

void ShardLog::State::on_death(Instant now, const Death& death) {
  if (ended || vacant() || (death.node == seat.node && !seat.stands_in)) return;
  if (auto* office = leading(); office != nullptr && office->table.died(death.node, death.start)) {
    settle(now);
    const bool proves = office->active && !office->install && deadline(now) > now;
    if (proves && find_voter(configuration, death.node) != nullptr) report(death.node, true);
  }
  const bool any_start = !VSWIM_RULE(l11) && leader_ballot.node == death.node;
  const auto& ballot = any_start ? leader_ballot : death.ballot;
  if (ballot.round == 0 || ballot.node != death.node) return;
  // Its leader may have removed a member since, which may hold a lease.
  if (death.epoch != configuration.epoch && !any_start) return;
  promise.outlive(ballot);
  fallen = std::max(fallen, ballot);
  if (leader_ballot != ballot || leading() != nullptr) return;
  if (!death.with_answers || !VSWIM_RULE(no_echo)) call_stand_ins();  // or each call brings the next
  if (heard_at == Instant::long_ago()) return;                        // it is told more than once
  heard_at = Instant::long_ago();
  not_before = std::max(not_before, now);
  if (standing() != nullptr && !standing()->preparing) role = Follower{};
}

// A successor suspects the members that it knows: while one that was removed may hold a lease, the ballot
// takes its time to end.
Ballot ShardLog::State::dying_ballot() const {
  const auto* office = leading();
  if (office == nullptr || office->install) return {};
  for (const auto& [node, line] : office->table.all()) {
    if (line.until > clock && find_voter(configuration, node) == nullptr) return {};
  }
  return office->ballot;
}

void ShardLog::on_death(Instant now, const Death& death) {
  state_->clock = now;
  state_->on_death(now, death);
  state_->after_input(now);
}
Ballot ShardLog::dying_ballot() const { return state_->dying_ballot(); }

}  // namespace vswim::shard_log
