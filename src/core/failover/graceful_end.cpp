// SHUTDOWN and SIGTERM: hold writes, wait until the best replica has everything, name it in the log, give the
// lease back. The server begins its own end after two seconds at most. It waits for connected replicas then
// (shutdown-timeout), and so does this node, still primary: who took over before would lose what is missing.
// If its only replicas are still syncing, the primary first keeps serving until one of them has the data.
// With swim.rebalance the last server of a shard gives its slots away first, and serves until they are gone.
#include <algorithm>
#include <utility>

#include "core/failover/failover.hpp"
#include "core/failover/standing.hpp"
#include "core/machine.hpp"

namespace vswim::core {

namespace {

using Phase = EndState::Phase;
constexpr Duration waiting_limit = milliseconds(1'500);  // leaves time for the log
constexpr Duration others_first = milliseconds(750);     // before one with cluster-replica-no-failover
constexpr Duration preferred_first = milliseconds(200);  // before one with a worse replica-priority
constexpr Duration sync_wait_max = seconds(60);
constexpr Duration retry_after = milliseconds(20);
constexpr Duration courtship = seconds(1);  // from the question to the answer in the log

void finish(Machine& m) {
  m.end.phase = Phase::done;
  forget_lease(m);
  m.out.graceful_end_done = true;
}

void release(Machine& m) {
  note_missed_writes(m);
  m.end.phase = Phase::releasing;
  stop_serving(m);
  m.end.release = order(m, contract::ReleaseLease{}, [](Machine& machine, const auto&) {
    if (machine.end.phase == Phase::releasing) finish(machine);
  });
}

bool told_not_to_stand(const Machine& m, const NodeId& node) {
  const auto* info = m.view.info(node);
  return info != nullptr && info->no_failover;
}

// cluster-replica-no-failover keeps a replica from standing, not from being named when that is asked for; but
// who may stand goes first.
bool may_be_named(const Machine& m, const NodeId& node, const OffsetAnswer& answer) {
  if (answer.may_stand) return true;
  return m.end.failover_asked && told_not_to_stand(m, node) && answer.synced &&
         m.now >= m.end.started + others_first;
}

bool has_possible_heirs(const Machine& m) {
  const auto peers = m.reachable_peers();
  return std::ranges::any_of(
      peers, [&](const NodeId& peer) { return m.end.failover_asked || !told_not_to_stand(m, peer); });
}

// Whether a replica with a better priority than this one's may still catch up.
bool is_second_choice(const Machine& m, const NodeId& node) {
  return std::ranges::any_of(m.reachable_peers(), [&](const NodeId& peer) {
    const auto told = m.view.offset(peer);
    return told && told->may_stand && preference_of(m, peer) < preference_of(m, node) &&
           !m.due(m.end.started + preferred_first);
  });
}

std::optional<NodeId> heir(const Machine& m) {
  if (m.engine.reports == m.end.reports) return std::nullopt;  // how far this primary got is not known yet
  std::optional<Candidate> best;
  for (const auto& node : m.reachable_peers()) {
    const auto* answer = offset_since(m, node, m.end.asked);
    if (answer == nullptr || !may_be_named(m, node, *answer) || answer->offset < m.engine.report.offset)
      continue;
    if (is_second_choice(m, node) || supersedes(m.copy.version(), answer->version)) continue;
    const Candidate candidate{node, answer->offset, answer->synced, 0, {}, priority_of(m, node)};
    if (!best || stands_before(candidate, *best)) best = candidate;
  }
  return best ? std::optional(best->node) : std::nullopt;
}

// No replica can take over yet, but one is receiving or loading the data.
bool only_syncing_replicas(const Machine& m) {
  const auto& report = m.engine.report;
  bool syncing = report.syncing_replicas > 0;
  for (const auto& node : m.reachable_peers()) {
    const auto* answer = offset_since(m, node, m.end.asked);
    if (answer != nullptr && may_be_named(m, node, *answer)) return false;
    // Once the wait has begun, it also covers the time between a sync that fails and the next attempt.
    syncing |= answer != nullptr && !answer->synced && (report.replicas > 0 || m.end.sync_limit.has_value());
  }
  return syncing && has_possible_heirs(m);
}

// Writes resume only if no earlier attempt may still name a successor.
bool begins_to_await_sync(Machine& m) {
  if (m.end.sync_limit || m.end.doubtful || m.proposes() || !only_syncing_replicas(m)) return false;
  m.note(NoteLevel::notice,
         "shutdown: a replica is still syncing, so this primary keeps serving for at most " +
             std::to_string(sync_wait_max.ms() / 1'000) + " s");
  m.end.phase = Phase::awaiting_sync;
  m.end.sync_limit = m.in(sync_wait_max);
  m.end.limit = Instant::never();
  m.dirty = true;
  return true;
}

bool empties_itself(Machine& m) {
  if (!give_slots_away(m)) return false;
  m.end.phase = Phase::emptying;
  m.end.limit = Instant::never();
  m.dirty = true;
  return true;
}

void on_heir_named(Machine& m, const contract::Completed& done) {
  if (m.end.phase != Phase::writing) return;
  if (done.outcome == contract::Outcome::ok) {
    m.note(NoteLevel::notice, "shutdown: primaryship handed over");
    return release(m);
  }
  // A change of voters may have been under way: tried again until the limit, with writes held.
  m.note(NoteLevel::notice, "shutdown: the hand-over was not confirmed (" + done.text + ")");
  m.end.doubtful |= done.outcome == contract::Outcome::unknown;
  m.end.phase = Phase::waiting;
  m.end.asked = m.in(retry_after);
}

void wait_for_heir(Machine& m) {
  if (!m.primary_here) return release(m);  // the lease is lost, or a user named somebody else
  if (!has_possible_heirs(m) && empties_itself(m)) return;
  if (const auto node = heir(m); node && m.propose_primaryship(*node, on_heir_named)) {
    m.end.phase = Phase::writing;
    m.note(NoteLevel::notice, "shutdown: handing primaryship to " + m.name_of(*node));
    return;
  }
  if (m.due(m.end.started + waiting_limit)) {
    const auto peers = m.reachable_peers();
    const bool somebody_lags =
        m.engine.report.replicas != 0 && std::ranges::any_of(peers, [&](const NodeId& node) {
          const auto* answer = offset_since(m, node, m.end.asked);
          return answer != nullptr && may_be_named(m, node, *answer);
        });
    if (begins_to_await_sync(m) || (!somebody_lags && empties_itself(m))) return;
    if (m.engine.report.replicas == 0) {
      m.note(NoteLevel::warning, "shutdown: no replica caught up in time, leaving the choice to failover");
      return release(m);
    }
    if (m.end.limit != Instant::never()) {
      m.note(NoteLevel::warning,
             "shutdown: no replica has everything yet, waiting as long as the server does");
      m.end.limit = Instant::never();
      m.out.graceful_end_done = true;
    }
  }
  ask_offsets(m, m.end.asked);
}

// Its primary ends and may name it, or has: the right is there when the last lease of before is over.
bool is_to_be_primary(const Machine& m) {
  if (m.primary_here) return false;
  const auto& named = m.log.primaryship();
  const bool here = named && named->node == m.view.self();
  return m.now < m.end.courted_until + (here ? m.settings.lease_ttl * 2 : Duration{});
}

void hand_over(Machine& m) {
  const bool hands_over = m.primary_here && has_possible_heirs(m);
  m.end.started = m.end.asked = m.now;
  m.end.reports = m.engine.reports;
  m.out.report_wanted = true;
  m.end.limit = m.in(Core::graceful_end_limit);
  if (m.primary_here) {
    m.note(NoteLevel::notice,
           hands_over ? "shutdown: writes are held" : "shutdown: this primary stops serving");
    m.act(CutOff{});
  }
  end_slot_jobs(m, "the server is shutting down");
  m.dirty = true;
  if (!hands_over) return release(m);
  m.end.phase = Phase::waiting;
  m.wake_at(m.now);
}

void await_sync(Machine& m) {
  if (!m.primary_here || m.due(*m.end.sync_limit) || !only_syncing_replicas(m)) return hand_over(m);
  ask_offsets(m, m.end.asked);
}

}  // namespace

void start_graceful_end(Machine& m, bool failover_asked) {
  if (m.end.phase != Phase::idle) return;
  m.end.failover_asked = failover_asked;
  if (is_to_be_primary(m)) {
    m.end.phase = Phase::courted;  // If it is named, it has to hand over in its turn.
    m.end.limit = m.in(retry_after);
    return;
  }
  if (has_possible_heirs(m) || !empties_itself(m)) hand_over(m);
}

bool holds_writes_to_end(const Machine& m) {
  return m.end.phase == Phase::waiting || m.end.phase == Phase::writing;
}

void cancel_graceful_end_of(Machine& m) {
  const EndState end = std::exchange(m.end, {});
  if (end.phase == Phase::idle) return;
  // An heir that may still be named lacks what is written now.
  if (end.doubtful || m.proposes()) doubt_primaryship(m);
  if (end.phase == Phase::releasing || end.phase == Phase::done) {
    // What Core knows of a lease, and what is on its way here, is of the one that it gave back.
    if (in_flight(m, end.release)) {
      stand_aside(m, end.release);
    } else {
      on_lease_lost(m, "it was given back");
    }
    m.operate(contract::ResumeLease{});
  }
  m.dirty = true;
  m.note(NoteLevel::warning, "the server did not shut down: this node takes part again");
}

void step_graceful_end(Machine& m) {
  if (m.end.phase == Phase::idle || m.end.phase == Phase::done) return;
  if (m.end.phase == Phase::courted) {
    m.end.phase = Phase::idle;
    return start_graceful_end(m, m.end.failover_asked);
  }
  if (m.due(m.end.limit)) {
    if (m.end.phase != Phase::releasing) release(m);
    return finish(m);
  }
  if (m.end.phase == Phase::waiting) wait_for_heir(m);
  if (m.end.phase == Phase::awaiting_sync) await_sync(m);
  if (m.end.phase == Phase::emptying && !give_slots_away(m)) hand_over(m);
}

void on_courted(Machine& m, const NodeId& by) {
  if (m.is_replica_role() && m.log.primaryship()->node == by) m.end.courted_until = m.now + courtship;
}

bool postpones_end(const Machine& m) {
  return m.end.phase == Phase::emptying || m.end.phase == Phase::awaiting_sync;
}

}  // namespace vswim::core
