// The leader's book of leases: who may hold one, what they show, and so what is settled (rules L3, L4, L5),
// and whose lease has provably ended (L10).
#include "shard_log/state.hpp"

namespace vswim::shard_log {

// Rule L4: a node that has kept a committed revision waiting for T/4 is not renewed until it shows it. The
// primary may be busy with a command, whose answer would be lost with the lease: as long as rule L8 has it.
bool ShardLog::State::kept_waiting(Instant now, const Leader& office, Revision shown_there,
                                   bool primary) const {
  if (shown_there >= registers.revision()) return false;
  const auto patience = primary ? std::max(settings.core_stall_limit, fraction(4)) : fraction(4);
  for (const auto& [revision, when] : office.commit_times) {
    if (revision > shown_there) return now - when >= patience;
  }
  return false;
}

std::optional<Duration> ShardLog::State::grant(Instant now, const NodeId& node, const LeaseRequest& request) {
  auto& office = *leading();
  const auto* member = find_voter(configuration, node);
  if (!office.active || office.install || office.finishing || member == nullptr ||
      member->role == Role::witness) {
    return std::nullopt;
  }
  auto& line = office.table.at(node);
  // Rule L4: only to who shows the no-op and everything that was ever acknowledged.
  const auto required = VSWIM_RULE(l4) ? std::max(office.noop, settled) : Revision{0};
  if (line.shown < required || (VSWIM_RULE(l4) && kept_waiting(now, office, line.shown, request.rank == 0)))
    return std::nullopt;
  const auto d = terms.grant(now, deadline(now));
  if (d == Duration{}) return std::nullopt;
  office.table.granted(node, request.number, terms.held_until(now, d));  // rule L3: before the grant leaves
  line.granted_at = now;
  report(node, false);
  return d;
}

void ShardLog::State::on(Instant now, const NodeId& from, const LeaseRequest& message) {
  auto* office = leading();
  const bool member = find_voter(configuration, from) != nullptr;
  if (message.epoch < configuration.epoch && !member) answer_moved(from);
  repeat_release(now, from);
  if (office == nullptr) return;
  if (!member && office->table.find(from) == nullptr)
    return;  // a removed member's reports still count (rule L4)
  if (!office->table.report(from, message.start, std::min(message.shown, registers.revision()))) return;
  auto& line = office->table.at(from);
  line.rank = message.rank;
  if (const auto end = stopped.find(from); end != stopped.end() && end->second <= message.start)
    stopped.erase(end);
  if (office->predecessor == from) office->predecessor.reset();
  settle(now);
  if (!message.renew) return;
  line.asked = now;
  if (const auto d = grant(now, from, message)) {
    out.send(from,
             LeaseGrant{configuration.epoch, office->ballot, message.start, message.number, *d, settled});
  }
  if (seat.stands_in) hand_to(now, from);
}

void ShardLog::State::on(Instant now, const NodeId& from, const LeaseRelease& message) {
  auto* office = leading();
  if (office == nullptr || (VSWIM_RULE(l9) && message.ballot != office->ballot)) return;
  const auto* voter = find_voter(configuration, from);
  if (voter != nullptr && voter->role == Role::witness) {  // it has no lease; another one may take its place
    if (!message.ends) stopped.erase(from);                // it goes on after all
  } else {
    if (!office->table.released(from, message.start, message.number)) return;
    settle(now);
    if (office->active && deadline(now) > now && voter != nullptr) report(from, true);
  }
  if (!message.ends || voter == nullptr) return;
  stopped[from] = message.start;
  tick_changes(now);
}

void ShardLog::State::serve_own_core(Instant now) {
  auto* office = leading();
  if (office == nullptr) return;
  if (!seat.has_core) return leave_to_a_living_core(now);  // a mover's old seat tells its shard nothing
  if (lease_released || !is_member()) return;
  LeaseRequest request{configuration.epoch,  seat.start,      {},
                       applied_by_core(now), core_alive(now), rank_advised ? rank : rank_unadvised};
  office->table.report(seat.node, seat.start, request.shown);
  if (!request.renew) return leave_to_a_living_core(now);
  request.number = holder.ask(now);
  if (const auto d = grant(now, seat.node, request)) take_lease(now, request.number, *d);
}

// Rule L14: a successful proposal does not wait for the members that it leaves unaffected. All entries before it must be
// settled or empty, because those members need not have applied them either.
Revision ShardLog::State::settled_without_unaffected(Instant now, Revision reached) const {
  const auto is_empty = [&](Revision revision) {
    const auto* entry = log.at(revision);
    return entry != nullptr && entry->batch.empty();
  };
  std::map<Revision, std::span<const NodeId>> succeeded;
  for (const auto& [proposal, unaffected] : leading()->unaffected) {
    const auto& [proposer, start, sequence] = proposal;
    if (const auto result = registers.result(proposer, start, sequence); result && result->matched)
      succeeded[result->revision] = unaffected;
  }
  for (const auto& [revision, unaffected] : succeeded) {
    Revision next = reached + 1;
    while (next < revision && is_empty(next)) ++next;
    if (next == revision && leading()->table.settled(now, revision, unaffected) == revision)
      reached = revision;
  }
  return reached;
}

// Rules L4 and S1: acknowledging is for a leader whose no-op is committed.
void ShardLog::State::settle(Instant now) {
  auto* office = leading();
  if (office == nullptr || !office->active || office->install) return;
  const auto reached = office->table.settled(now, registers.revision());
  while (!office->commit_times.empty() && office->commit_times.front().first <= reached) {
    bool all = true;
    for (const auto& [node, line] : office->table.all()) {
      all = all && (line.until <= now || line.shown >= office->commit_times.front().first);
    }
    if (!all) break;
    office->commit_times.pop_front();
  }
  const auto newest = settled_without_unaffected(now, std::max(reached, settled));
  if (newest == settled) return;
  settled = newest;
  if (settled == log.last()) office->unaffected.clear();
  notify_settled(false);
  answer_settled();
  // The votes of the dead go as soon as a successor is named, not a tick later: that one may die next. Not
  // before: the change would keep its name waiting.
  if (!dead_since.empty() && settled > office->noop) tick_changes(now);
}

void ShardLog::State::report(const NodeId& node, bool ended_lease) {
  auto& line = leading()->table.at(node);
  if (line.reported_ended == ended_lease) return;
  line.reported_ended = ended_lease;
  out.event(PeerLease{node, ended_lease});
}

// Rule L10: only what the book proves. Silence alone is no proof, and an ended lease alone no news: a member
// that goes on asking is alive. The leader before us, unheard of since, needs no second wait.
void ShardLog::State::report_peers(Instant now) {
  auto* office = leading();
  if (office == nullptr || !office->active || office->install) return;
  if (VSWIM_RULE(l10) && deadline(now) <= now)
    return;  // another leader may grant by now, and ours is no proof
  for (const auto& voter : configuration.voters) {
    if (voter.role == Role::witness || voter.node == seat.node) continue;
    const auto& line = office->table.at(voter.node);
    if (VSWIM_RULE(l10) && line.until > now) continue;
    const bool quiet = now - std::max(line.asked, office->since) >= fraction(2);
    if (quiet || office->predecessor == voter.node || stand_ins.contains(voter.node))
      report(voter.node, true);
  }
}

// Nobody grants to a node that is no member. What it was granted as one is in this book, or was granted by an
// earlier leader and is over when a later one grants (rules L1, L3): 2 T of office are more than enough.
void ShardLog::State::judge_absent(Instant now, const NodeId& node) {
  const auto* office = leading();
  if (office == nullptr || !office->active || office->install || deadline(now) <= now) return;
  const auto* voter = find_voter(configuration, node);
  if (voter != nullptr && voter->role != Role::witness) return;
  const auto* line = office->table.find(node);
  const bool over = line == nullptr || line->until <= now;
  if (over && now - office->since >= settings.lease_ttl * 2) report(node, true);
}

}  // namespace vswim::shard_log
