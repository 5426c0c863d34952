// Who becomes primary: the first node of a fresh shard, and the best replica when the provider has proven the
// primary's lease ended (FAIL) or the primary announced a restart. The shard log lets one proposal through.
#include <algorithm>

#include "core/failover/failover.hpp"
#include "core/failover/standing.hpp"
#include "core/failover/takeover.hpp"
#include "core/machine.hpp"

namespace vswim::core {

namespace {

using Phase = FailoverState::Phase;

constexpr Duration exchange_limit =
    milliseconds(80);  // for peers' last offsets, FAIL peers are not waited for
constexpr Duration loaded_exchange_limit =
    seconds(5);  // as long as a restarted primary waits for a silent replica
constexpr Duration turn_interval =
    milliseconds(250);                  // the next best waits this long per rank before it asks again
constexpr std::uint32_t turns_max = 8;  // then it stands although somebody better answers: that one never did
constexpr std::uint32_t turns_for_newer_file = 24;  // Its holder first gives the primary 3 s to come back.
constexpr Duration retry_after = milliseconds(200);
constexpr std::uint32_t rank_never = 1'000;  // advice of a replica that must not stand

bool is_lost(const Machine& m, const NodeId& node) {
  return m.is_peer(node) ? !m.view.is_alive(node) : m.view.has_left(node);
}

// Whom the log newly names was a living member to propose that, whatever was known of it before: its lease is
// on its way.
void weigh_old_news(Machine& m) {
  auto& f = m.failover;
  const auto& named = m.log.primaryship();
  const bool lost = named && is_lost(m, named->node);
  if (!lost) f.old_news_until = Instant::long_ago();
  if (!named || named->revision == f.named) return;
  f.named = named->revision;
  on_named_anew(m);
  if (lost) f.old_news_until = m.now + m.settings.lease_ttl * 2;
}

// The primary that has to be replaced, if this node is one of those that could.
std::optional<NodeId> lost_primary(const Machine& m) {
  const auto& named = m.log.primaryship();
  if (!named || named->node == m.view.self() || m.view.member(m.view.self()) == nullptr) return std::nullopt;
  if (m.restart.is_announced(m.now) && m.restart.announced_by == named->node) return named->node;
  if (follows_elsewhere(m) || m.now < m.failover.old_news_until) return std::nullopt;
  return is_lost(m, named->node) ? std::optional(named->node) : std::nullopt;
}

void enter(Machine& m, Phase phase, std::optional<Duration> time = {}) {
  m.failover.phase = phase;
  m.failover.deadline = time ? m.in(*time) : Instant::never();
}

void exchange(Machine& m) {
  m.failover.asked = m.now;
  enter(m, Phase::exchanging, m.copy.is_as_loaded() ? loaded_exchange_limit : exchange_limit);
}

bool everybody_answered(const Machine& m) {
  const auto peers = m.reachable_peers();
  return std::all_of(peers.begin(), peers.end(), [&](const NodeId& peer) {
    return peer == m.failover.deposed || offset_since(m, peer, m.failover.asked) != nullptr;
  });
}

Candidate in_sync_candidate(const Machine& m, const NodeId& node, std::uint64_t offset) {
  return {node, offset, true, 0, {}, priority_of(m, node)};
}

// Fresh answers first; a peer that is not FAIL and said nothing counts with what it last gossiped, for one
// turn: who neither answers nor stands keeps nobody waiting for ever.
std::vector<Candidate> candidates(const Machine& m) {
  std::vector<Candidate> others;
  for (const auto& peer : m.reachable_peers()) {
    if (peer == m.failover.deposed) continue;
    const auto* fresh = offset_since(m, peer, m.failover.asked);
    const bool newer = fresh != nullptr && supersedes(fresh->version, standing_version(m));
    if (m.log.in_sync() && !m.log.in_sync()->value.nodes.contains(peer) && !newer)
      continue;  // it does not stand
    if (fresh != nullptr) {
      const auto* info = m.view.info(peer);
      const auto reign = info != nullptr ? info->loaded_reign : 0;
      if (fresh->may_stand)
        others.push_back({peer, fresh->offset, fresh->synced, reign, fresh->version, priority_of(m, peer)});
    } else if (const auto known = m.view.offset(peer); known && known->may_stand && m.failover.turns == 0) {
      others.push_back(in_sync_candidate(m, peer, known->offset));
    }
  }
  return others;
}

void on_elected(Machine& m, const contract::Completed& done) {
  if (done.outcome == contract::Outcome::ok) {
    named_in_this_life(m);
    m.note(NoteLevel::notice, "failover: elected, the shard's log names this node primary" +
                                  (done.revision ? " (revision " + done.revision->text() + ")" : ""));
    return enter(m, Phase::idle);
  }
  delay_bootstrap(m, retry_after);
  enter(m, Phase::backoff, retry_after);
  if (done.outcome != contract::Outcome::stale) {
    m.note(NoteLevel::notice,
           "failover: no answer from the shard's log yet (" + done.text + "), trying again");
  }
}

void decide_standing(Machine& m) {
  const bool synced = m.copy.is_current() || keeps_confirmed(m);
  const Candidate self{m.view.self(),     standing_offset(m),  synced,
                       standing_reign(m), standing_version(m), priority_of(m, m.view.self())};
  const auto others = candidates(m);
  const auto rank = rank_of(self, others);
  const bool newer_file = std::ranges::any_of(others, [&](const Candidate& other) {
    return !other.synced && supersedes(other.version, self.version);
  });
  if (rank > 0 && m.failover.turns < (newer_file ? turns_for_newer_file : turns_max)) {
    ++m.failover.turns;
    enter(m, Phase::waiting_turn, turn_interval * rank);
    return;
  }
  if (confirmed_lives_on(m) || !m.propose_primaryship(m.view.self(), on_elected)) {
    enter(m, Phase::backoff, retry_after);
    return;
  }
  m.note(NoteLevel::notice, "failover: standing for primary of this shard with replication offset " +
                                std::to_string(standing_offset(m)));
  enter(m, Phase::proposing);
}

// What was proposed may still be written.
void rest(FailoverState& f) {
  if (f.phase != Phase::proposing) f.phase = Phase::idle;
}

void note_barred(Machine& m, const std::string& reason) {
  if (m.failover.barred_note == reason) return;
  m.failover.barred_note = reason;
  m.note(NoteLevel::warning, "failover: this replica does not stand: " + reason);
}

void begin(Machine& m, const NodeId& lost) {
  if (m.failover.deposed != lost) {
    m.failover.turns = 0;
    m.failover.deposed = lost;
    const bool restarted = m.restart.announced_by == lost;
    m.note(NoteLevel::notice, "failover: primary " + m.name_of(lost) +
                                  (restarted         ? " restarted"
                                   : m.is_peer(lost) ? " detected as failed"
                                                     : " was removed"));
  }
  exchange(m);
}

}  // namespace

void bootstrap(Machine& m) {
  if (m.log.primaryship() || !m.leased() || m.end.phase != EndState::Phase::idle || !m.only_member()) return;
  if (m.due(m.bootstrap_at)) propose_itself(m, inherited_registers(m));
}

bool propose_itself(Machine& m, contract::Batch more) {
  more.insert(more.begin(),
              {"primaryship", primaryship_text(m.view.self(), false), m.log.revision("primaryship")});
  return m.propose(std::move(more), [](Machine& machine, const contract::Completed& done) {
    if (done.outcome == contract::Outcome::ok) return named_in_this_life(machine);
    delay_bootstrap(machine, retry_after);
  });
}

void delay_bootstrap(Machine& m, Duration pause) { m.bootstrap_at = m.now + pause; }

void check_failover(Machine& m) {
  auto& f = m.failover;
  weigh_old_news(m);
  take_in_last_writes(m);
  const auto lost = lost_primary(m);
  if (!lost) f.lost_since = Instant::never();
  if (lost && f.lost_since == Instant::never()) f.lost_since = m.now;
  const bool ends = m.end.phase != EndState::Phase::idle;
  if (!lost || !m.engine.known || ends) {
    if (!lost) f.deposed.reset();
    return rest(f);
  }
  if (const auto reason = why_not_succeed(m); !reason.empty()) {
    note_barred(m, reason);
    return rest(f);
  }
  f.barred_note.clear();
  if (last_writes_arrive(m)) return rest(f);
  if (f.phase == Phase::idle) {
    begin(m, *lost);
  } else if ((f.phase == Phase::waiting_turn || f.phase == Phase::backoff) && m.due(f.deadline)) {
    exchange(m);
  }
  if (f.phase != Phase::exchanging) return;
  if (m.copy.is_as_loaded() && peer_is_loading_files(m)) enter(m, Phase::exchanging, loaded_exchange_limit);
  if (everybody_answered(m) || m.due(f.deadline)) return decide_standing(m);
  ask_offsets(m, f.asked);
}

void on_new_primary(Machine& m) { m.failover.barred_note.clear(); }

void advise_rank(Machine& m) {
  if (!m.engine.known || m.view.member(m.view.self()) == nullptr) return;
  std::uint32_t rank = rank_never;
  // A server that has started as a primary is likely to resume, so it should not be the last to lead the log.
  const bool is_ready = m.copy.grade() == CopyGrade::replicated || !m.engine.report.is_replica;
  if (m.primary_here) {
    rank = holds_writes_to_end(m) ? 1 : 0;  // One that is about to end must not become the only voter.
  } else if (why_not_stand(m.engine.report, is_ready, m.settings).empty()) {
    std::vector<Candidate> others;
    for (const auto& peer : m.view.members_of(m.view.own_shard())) {
      const auto known = m.view.offset(peer);
      const bool primary = m.log.primaryship() && m.log.primaryship()->node == peer;
      if (peer != m.view.self() && known && known->may_stand && !primary)
        others.push_back(in_sync_candidate(m, peer, known->offset));
    }
    // As published, like the others': all compute one order, and a single one is the first.
    const auto own = m.view.offset(m.view.self());
    rank =
        1 + rank_of(in_sync_candidate(m, m.view.self(), own ? own->offset : m.engine.report.offset), others);
  }
  if (m.failover.advised_rank == rank) return;
  m.failover.advised_rank = rank;
  m.operate(contract::StandFirst{rank});
}

void on_offset_question(Machine& m, const NodeId& from, const OffsetQuestion& question) {
  const auto* sender = m.view.member(from);
  if (question.shard != m.view.own_shard() || sender == nullptr || sender->shard != question.shard) return;
  // A server that still loads its files, or has not seen the log since, must not be taken for one without data.
  const bool awaits_log = !m.log.primaryship() && m.copy.grade() != CopyGrade::none;
  if (!m.engine.known || is_loading_files(m) || awaits_log) return;
  if (last_writes_arrive(m)) return answer_after_last_writes(m, from);
  const bool stays = m.end.phase == EndState::Phase::idle;
  if (stays) on_courted(m, from);
  // What was loaded counts among replicas, even if only the asker knows yet that the primary is lost. A primary compares the
  // answer with its own stream. Only a replica without any data tells another one the offset 0.
  const bool rival = m.is_replica_role() && m.log.primaryship()->node != from;
  if (rival) m.failover.rival_asked_at = m.now;
  const std::uint64_t least = m.copy.grade() == CopyGrade::none ? 0 : 1;
  const auto offset = rival ? std::max(standing_offset(m), least) : m.engine.report.offset;
  DataVersion version;
  if (m.is_replica_role() && accepts_versions(m, from))
    version = rival ? standing_version(m) : m.copy.version();
  m.send(from, OffsetAnswer{question.shard, std::max(offset, m.in_sync.offset),
                            stays && (rival ? has_copy_soon(m) : has_copy(m)),
                            m.copy.is_current() || keeps_confirmed(m), version});
}

}  // namespace vswim::core
