// CLUSTER FAILOVER, the replica's side: ask the primary to hold its writes, reach the offset that it tells,
// name oneself over the revision of its fence. FORCE asks nobody: the log alone lets it through, and the old
// primary's lease still has to end or to have shown it. The promotion itself is that of every failover.
#include "base/mutation.hpp"
#include "core/failover/standing.hpp"
#include "core/failover/takeover.hpp"
#include "core/machine.hpp"
#include "core/migration/migration_steps.hpp"

namespace vswim::core {

namespace {

using Phase = ManualState::Phase;

constexpr Duration attempt_limit = seconds(5);  // as natively
constexpr Duration ask_interval = milliseconds(100);
constexpr Duration ask_interval_fenced = milliseconds(20);  // the offer got lost, and clients are waiting
constexpr Duration look_interval = milliseconds(2);         // at the own offset: clients are waiting
constexpr Duration retry_after = milliseconds(200);

void end(Machine& m) {
  const auto arriving_until = m.manual.arriving_until;
  m.manual = ManualState{};
  m.manual.arriving_until = arriving_until;
}

void on_named(Machine& m, const contract::Completed& done) {
  auto& s = m.manual;
  if (done.outcome == contract::Outcome::ok) {
    named_in_this_life(m);
    m.note(NoteLevel::notice, "failover: the shard's log names this node primary" +
                                  (done.revision ? " (revision " + done.revision->text() + ")" : ""));
    return end(m);
  }
  end_inherited(m, false);
  if (s.phase == Phase::taking) {
    s.phase = Phase::asking;  // what was offered may not hold any more
    s.offer.reset();
    s.ask_at = m.in(retry_after);
  } else if (s.phase == Phase::forcing) {
    s.next = m.in(retry_after);
  }
}

void take_over(Machine& m) {
  auto& s = m.manual;
  if (!m.propose_primaryship(m.view.self(), on_named)) {
    s.next = m.in(look_interval);
    return;
  }
  end_inherited(m, true);
  if (s.phase != Phase::forcing) s.phase = Phase::taking;
}

bool caught_up(const Machine& m) {
  const auto& offer = *m.manual.offer;
  const auto& named = m.log.primaryship();
  if (!named->fenced || named->revision.minor != offer.fence) return false;
  if (!VSWIM_RULE(catch_up)) return true;
  const auto& engine = m.engine.report;
  return engine.is_replica && engine.link_up && !engine.sync_in_progress && engine.history == offer.history &&
         engine.offset >= offer.offset;
}

void catch_up(Machine& m) {
  auto& s = m.manual;
  if (m.every(ask_interval, s.ask_at)) m.send(s.primary, HandOverRequest{m.view.own_shard(), s.attempt});
  if (!s.offer) {
    if (m.log.primaryship()->fenced) s.ask_at = std::min(s.ask_at, m.in(ask_interval_fenced));
    return;
  }
  if (caught_up(m)) {
    m.note(NoteLevel::notice, "failover: caught up with the primary at replication offset " +
                                  std::to_string(m.engine.report.offset) + ", taking over");
    return take_over(m);
  }
  if (m.every(look_interval, s.next)) m.out.report_wanted = true;
}

bool is_ahead(const Machine& m, const NodeId& replica, const NodeId& primary) {
  const auto theirs = m.view.offset(replica);
  const auto& own = m.engine.report;
  if (!theirs || !theirs->may_stand) return false;
  if (theirs->history == own.history) return theirs->offset > own.offset;
  return theirs->history == m.view.offset(primary).value_or(OffsetRegister{}).history;
}

// Of TAKEOVER. Who has a lease, or had one a moment ago, has a majority that may still answer.
bool majority_is_silent(const Machine& m) {
  const auto since = m.substitute.leaseless_since;
  return since != Instant::never() && m.due(m.manual.silent_at) && m.due(since + m.settings.lease_ttl);
}

// TAKEOVER at a node whose log has no answer to ask for: the primary, which has lost its lease, or whoever
// was restarted since. It waits as long as a replica does for a majority that may be back.
Reply outlive_the_others(Machine& m) {
  const auto* meta = m.view.shard(m.view.own_shard());
  const bool primary = m.log.primaryship() || (meta != nullptr && meta->primary == m.view.self());
  const auto reason = m.engine.report.loading ? "the data set is still being loaded"
                      : primary               ? std::string()
                                              : why_not_take_over(m);
  if (!reason.empty()) return Reply::error("ERR this node cannot become primary: " + reason);
  if (m.end.phase != EndState::Phase::idle) return Reply::error("ERR this node is shutting down");
  end(m);
  m.manual.phase = Phase::forcing;
  m.manual.primary = m.view.self();
  m.manual.takeover = true;
  m.manual.silent_at = m.now + time_for_a_majority(m);
  m.note(NoteLevel::notice, "failover: a user says that the majority of this shard's voters is gone");
  return Reply::ok();
}

void outlive(Machine& m) {
  if (m.leased()) {
    m.note(NoteLevel::warning, "failover: the shard has a majority after all, nothing changed");
    return end(m);
  }
  if (!majority_is_silent(m)) return;
  end(m);
  leave_with_slots(m, true);
}

}  // namespace

Reply start_manual_failover(Machine& m, bool force, bool takeover) {
  const auto& named = m.log.primaryship();
  if (force && resume_by_force(m)) return Reply::ok();
  if (!m.is_replica_role()) {
    if (takeover && !m.leased()) return outlive_the_others(m);
    const bool orphan = !named && m.engine.report.is_replica;
    return Reply::error(orphan ? "ERR I'm a replica but my master is unknown to me"
                               : "ERR You should send CLUSTER FAILOVER to a replica");
  }
  if (m.is_gone(named->node) && !force) {
    return Reply::error("ERR Master is down or failed, please use CLUSTER FAILOVER FORCE");
  }
  if (m.end.phase != EndState::Phase::idle) return Reply::error("ERR this node is shutting down");
  const auto reason = takeover ? why_not_take_over(m) : force ? why_not_force(m) : "";
  if (!reason.empty()) {
    return Reply::error("ERR this replica cannot become primary: " + reason);
  }
  auto& s = m.manual;
  const auto arriving_until = s.arriving_until;
  s = ManualState{};
  s.arriving_until = arriving_until;
  s.phase = force ? Phase::forcing : Phase::asking;
  s.primary = named->node;
  s.takeover = takeover;
  s.silent_at = m.now + time_for_a_majority(m);
  s.attempt = m.rng.next() >> 2;
  s.limit = m.now + attempt_limit + (takeover ? m.settings.lease_ttl * 2 : Duration{});
  m.note(NoteLevel::notice, force ? "failover: forced by a user, without asking the primary"
                                  : "failover: asked for by a user, asking the primary to hold its writes");
  return Reply::ok();
}

void on_failover_wish(Machine& m, const NodeId& from, const FailoverWish& wish) {
  if (m.view.member(from) == nullptr || wish.shard != m.view.own_shard() || m.manual.phase != Phase::idle)
    return;
  start_manual_failover(m, false, false);
  if (m.manual.phase == Phase::asking) status::ask_for_facts(m, m.manual.primary);
}

// It cannot hand over, and SENTINEL FAILOVER is how people get past an endless script. Nobody can catch up with such a primary,
// so the request goes on to a replica that has more.
void on_busy_primary(Machine& m, const NodeId& primary) {
  if (m.manual.phase != Phase::asking || m.manual.primary != primary) return;
  auto ahead = m.reachable_peers();
  std::erase_if(ahead, [&](const NodeId& node) { return node == primary || !is_ahead(m, node, primary); });
  if (const auto successor = best_successor(m, std::move(ahead), false)) {
    m.note(NoteLevel::notice, "failover: the primary is busy, and " + m.name_of(*successor) +
                                  " has more of its data: asking that one");
    end(m);
    return m.send(*successor, FailoverWish{m.view.own_shard()});
  }
  start_manual_failover(m, true, false);
}

void on_hand_over_offer(Machine& m, const NodeId& from, const HandOverOffer& offer) {
  auto& s = m.manual;
  const bool waiting = s.phase == Phase::asking || s.phase == Phase::catching_up;
  if (!waiting || from != s.primary || offer.attempt != s.attempt || offer.shard != m.view.own_shard())
    return;
  s.phase = Phase::catching_up;
  s.offer = offer;
  s.next = m.now;
}

void step_manual_failover(Machine& m) {
  auto& s = m.manual;
  if (s.arriving_until != Instant::long_ago() && m.due(s.arriving_until)) {
    s.arriving_until = Instant::long_ago();
    m.dirty = true;
  }
  if (s.phase == Phase::idle) return;
  if (s.primary == m.view.self()) return outlive(m);
  const auto& named = m.log.primaryship();
  if (!named || named->node != s.primary) {
    if (named && named->node != m.view.self())
      m.note(NoteLevel::warning, "failover: another node became primary meanwhile");
    return end(m);
  }
  if (s.takeover && (majority_is_silent(m) || m.due(s.limit))) {
    end(m);
    return leave_with_slots(m, true);
  }
  if (m.due(s.limit)) {
    m.note(NoteLevel::warning, "failover: the manual failover timed out, nothing changed");
    return end(m);
  }
  switch (s.phase) {
    case Phase::idle:
    case Phase::taking: break;
    case Phase::asking:
    case Phase::catching_up: catch_up(m); break;
    case Phase::forcing:
      if (!m.proposes() && m.due(s.next)) take_over(m);
  }
}

// The log has just named this node, and it has the data: the promotion is on its way.
void expect_promotion(Machine& m) {
  if (!m.copy.is_as_loaded()) m.manual.arriving_until = m.in(m.settings.lease_ttl * 2);
}

bool arriving(const Machine& m) {
  const auto& named = m.log.primaryship();
  return named && named->node == m.view.self() && !m.primary_here && m.now < m.manual.arriving_until;
}

}  // namespace vswim::core
