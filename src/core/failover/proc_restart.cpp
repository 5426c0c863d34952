// The restart rule in time: a logged primary that comes back asks its replicas before it takes up its right;
// a replica that may stand does so at once, by the ordinary compare-and-set. Decisions are in restart_rule.
#include <algorithm>
#include <tuple>
#include <utility>

#include "base/mutation.hpp"
#include "core/failover/failover.hpp"
#include "core/failover/restart_rule.hpp"
#include "core/failover/standing.hpp"
#include "core/machine.hpp"

namespace vswim::core {

namespace {

constexpr Duration ask_interval = milliseconds(200);
constexpr Duration patience = seconds(5);              // silent replicas count as unreachable after this
constexpr Duration stands_patience = seconds(20);      // and those that promised to stand, after this
constexpr Duration lone_patience = milliseconds(500);  // before believing that there is nobody to ask
constexpr Duration standing_limit = seconds(3);  // how long a replica pursues what a restart notice started

// However often its primary has changed or restarted since, such a shard has nothing to lose to a replica that returns with data.
bool is_still_empty(const Machine& m) { return m.log.went_on_empty() && m.engine.report.keys == 0; }

// Another shard's data is nothing here. Offsets may have started again since an append-only file of an earlier term was
// written, so such a file outranks no replica that ran on.
EngineReport came_back_with(const Machine& m) {
  auto has = m.copy.belongs_to_shard() && !is_still_empty(m) ? m.engine.report : EngineReport{};
  const auto& named = m.log.primaryship();
  if (has.loaded_append_only && !(named && has.loaded.term == named->revision.minor)) has.loaded = {};
  return has;
}

bool lost_all(const Machine& m) {
  const auto has = came_back_with(m);
  return came_back_empty(has.keys, has.loaded.offset);
}

// The copy of an ancestor can be compared only with another copy of the same shard.
std::pair<DataVersion, DataVersion> own_and_primary_version(const Machine& m, const RestartNotice& notice) {
  if (notice.ancestor.is_nil()) return {m.copy.version(), notice.version};
  if (m.copy.owner() == notice.ancestor) return {m.copy.version_in_ancestor(), notice.version};
  return {m.copy.version(), {}};
}

// A file without keys may be older than the data of a replica that has not answered.
bool goes_on_empty(const Machine& m) {
  const auto is_silent = [&](const NodeId& node) {
    return node != m.view.self() && !m.restart.answers.contains(node);
  };
  return lost_all(m) ||
         (m.engine.report.keys == 0 && std::ranges::any_of(m.view.members_of(m.view.own_shard()), is_silent));
}

void open_gate(Machine& m) {
  const char* why = std::exchange(m.restart.resumes, nullptr);
  m.restart.open = true;
  m.restart.asking = false;
  if (why != nullptr) m.note(NoteLevel::notice, std::string("restart: resuming as primary: ") + why);
}

// It ended as the primary that the log still names, with all it had on its disk. Each restart renews that word, so that
// what an earlier end left behind counts for nothing.
bool has_everything(const Machine& m) {
  if (!m.saved || lost_all(m)) return false;
  return !VSWIM_RULE(in_sync_saved) ||
         *m.saved == SavedPrimaryship{m.view.own_shard(), m.log.primaryship()->revision};
}

std::set<NodeId> awaited(const Machine& m) {
  return has_everything(m) ? std::set<NodeId>{} : have_confirmed(m);
}

// Names this node again, and records in the same entry whether the shard goes on without data.
bool renew(Machine& m, bool empty) {
  if (!m.due(m.bootstrap_at)) return false;
  if (empty == m.log.went_on_empty().has_value()) return propose_itself(m);
  const std::string key(empty_key);
  const DataVersion version = m.copy.version();
  const auto text = version.known() ? version_text(version) : "unknown";
  return propose_itself(m, {{key, empty ? std::optional(text) : std::nullopt, m.log.revision(key)}});
}

// The log says so anew: a replica that was asked long ago, and stood still since, cannot take over any more.
void resume(Machine& m, const char* why) {
  if (VSWIM_RULE(restart_renews)) {
    m.restart.resumes = renew(m, goes_on_empty(m)) ? why : nullptr;
    return;
  }
  m.restart.resumes = why;
  open_gate(m);
}

void ask(Machine& m, const std::vector<NodeId>& peers) {
  if (!m.every(ask_interval, m.restart.next_ask)) return;
  const auto has = came_back_with(m);
  // Serving without data makes nothing newer.
  const DataVersion version = is_still_empty(m) ? *m.log.went_on_empty() : m.copy.version();
  for (const auto& peer : peers) {
    RestartNotice notice{m.view.own_shard(), has.loaded.offset, has.keys};
    if (accepts_versions(m, peer)) notice.version = version;
    if (accepts_versions(m, peer) && m.copy.version_in_ancestor().known()) {
      notice.version = m.copy.version_in_ancestor();
      notice.ancestor = m.copy.owner().value_or(ShardId{});
    }
    m.send(peer, notice);
  }
}

// With nothing to serve there is no hurry: whoever is held for dead now may have what this node lost.
std::vector<NodeId> whom_to_ask(const Machine& m) {
  const auto peers = lost_all(m) ? m.view.members_of(m.view.own_shard()) : m.reachable_peers();
  auto nodes = awaited(m);
  nodes.insert(peers.begin(), peers.end());
  nodes.insert(m.view.may_be_leased().begin(), m.view.may_be_leased().end());
  // Servers of a shard that this one has replaced are about to join it, and may have more than this server has loaded.
  const auto& lineage = m.takeovers.lineage;
  for (const auto& [id, member] : m.view.members()) {
    if (m.view.is_alive(id) && lineage.descends_from(m.view.own_shard(), member.shard)) nodes.insert(id);
  }
  nodes.erase(m.view.self());
  return {nodes.begin(), nodes.end()};
}

RestartView view_of(const Machine& m, const std::vector<NodeId>& peers) {
  const auto has = came_back_with(m);
  RestartView view{has.keys, has.loaded.offset, {}, 0, false};
  const auto keepers = awaited(m);
  view.keeper_silent = VSWIM_RULE(in_sync_restart) && std::ranges::any_of(keepers, [&](const NodeId& node) {
                         return !m.restart.answers.contains(node);
                       });
  for (const auto& peer : peers) {
    const auto answer = m.restart.answers.find(peer);
    if (answer == m.restart.answers.end()) {
      ++view.unanswered;
      continue;
    }
    view.answers.push_back(answer->second);
    // Who said that it stands and has not by now is prevented. An empty primary waits for it all the same, and every
    // one for who has what was confirmed.
    const auto promised = m.restart.promised.find(peer);
    const bool never_stood = promised != m.restart.promised.end() &&
                             m.now >= promised->second + stands_patience + m.settings.lease_ttl * 4;
    if (never_stood && view.keys > 0 && !keepers.contains(peer)) view.answers.back().stands = false;
  }
  const auto waited = m.now - m.restart.started;
  view.patience_over = waited >= patience;
  if (peers.empty() && waited < lone_patience) view.unanswered = 1;
  return view;
}

bool has_data(const RestartAnswer& answer) { return answer.stands || (answer.has_copy && answer.keys > 0); }

// It has said that it has no data.
bool is_known_empty(const Machine& m, const NodeId& peer) {
  const auto answer = m.restart.answers.find(peer);
  return answer != m.restart.answers.end() && !has_data(answer->second);
}

void note_wait(Machine& m) {
  std::string silent;
  for (const auto& node : awaited(m)) {
    if (!m.restart.answers.contains(node)) silent += (silent.empty() ? "" : ", ") + m.name_of(node);
  }
  m.note(NoteLevel::warning, "restart: waiting for " + silent +
                                 ", which may have writes that were confirmed to clients and are not here. "
                                 "CLUSTER FAILOVER FORCE at this node serves without them");
}

// The time limits count from the moment at which every replica is able to answer.
void wait_for_loading(Machine& m) {
  auto& r = m.restart;
  r.started = m.now;
  r.promised.clear();
  if (std::exchange(r.loading_noted, true)) return;
  m.note(NoteLevel::notice,
         "restart: waiting for a replica that is loading its files, which may be newer. CLUSTER FAILOVER "
         "FORCE at this node serves at once");
}

// Nobody has written yet: a replica that returns with data takes over instead of being wiped by a sync.
void ask_who_returns(Machine& m) {
  auto& r = m.restart;
  // Somebody has written: who was asked before that, and stood still since, does not take over any more either.
  if (m.engine.report.keys > 0) {
    if (!m.log.primaryship()->fenced) renew(m, false);
    return;
  }
  std::erase_if(r.answers, [&](const auto& answer) {  // its next life may bring more
    return !m.view.is_alive(answer.first);
  });
  auto peers = m.reachable_peers();
  std::erase_if(peers, [&](const NodeId& peer) { return is_known_empty(m, peer); });
  if (!peers.empty()) ask(m, peers);
}

}  // namespace

// Its server may be back before the cluster knows that it lives, so that FAIL says nothing here.
bool would_wipe(const Machine& m, const ServerAddress& asker) {
  if (!is_still_empty(m) || !VSWIM_RULE(wipe)) return false;
  auto suspects = members_at(m, asker, false);
  if (suspects.empty())
    suspects = m.view.members_of(m.view.own_shard());  // It may have announced any address.
  return std::ranges::any_of(
      suspects, [&](const NodeId& node) { return node != m.view.self() && !is_known_empty(m, node); });
}

void check_restart(Machine& m) {
  auto& r = m.restart;
  const auto& named = m.log.primaryship();
  if (!named || named->node != m.view.self()) {
    if (named) r.saw_other_primary = true;
    r.open = r.asking = false;
    r.answers.clear();
    return;
  }
  if (r.open) return m.log.went_on_empty() ? ask_who_returns(m) : void();
  // Named in this life: no restart. A log that is replayed names others on the way; only who was in sync with
  // one of them has its data.
  if (r.proposed || (r.saw_other_primary && m.copy.is_current())) return open_gate(m);
  if (m.proposes()) {  // its completion tells whether this life wrote the register
    r.asking = r.asking && r.resumes != nullptr;
    return;
  }
  if (std::exchange(r.resumes, nullptr) != nullptr) r.next_ask = m.now;  // the log did not take that
  // Without a lease there is nothing to take up: the next one asks anew.
  if (!m.leased() || !m.engine.known || m.engine.report.loading) {
    r.asking = false;
    return;
  }
  if (!r.asking) {
    r.asking = true;
    r.started = r.next_ask = m.now;
    r.answers.clear();
    r.promised.clear();
    m.note(NoteLevel::notice, "restart: this node was primary, asking its replicas before it serves again");
  }
  if (peer_is_loading_files(m) && !has_everything(m)) wait_for_loading(m);
  const auto peers = whom_to_ask(m);
  ask(m, peers);
  const auto view = view_of(m, peers);
  switch (judge_restart(view)) {
    case RestartVerdict::wait:
      if (view.keeper_silent && view.patience_over && !std::exchange(r.wait_noted, true)) note_wait(m);
      break;
    case RestartVerdict::resume:
      resume(m, r.answers.empty() ? "no replica answers" : "no replica stands");
      break;
    case RestartVerdict::stay_down:
      if (!r.down_noted) {
        m.note(NoteLevel::warning,
               "restart: this node came back empty while a replica holds data but may not stand: the shard "
               "stays "
               "down; fail over to that replica by hand");
      }
      r.down_noted = true;
      break;
  }
}

bool resume_by_force(Machine& m) {
  if (!m.restart.asking || m.is_replica_role() || !m.leased()) return false;
  resume(m, "a user says so");
  return true;
}

void named_in_this_life(Machine& m) {
  m.restart.proposed = true;
  m.restart.announced_by.reset();
}

void on_named_anew(Machine& m) { m.restart.announced_by.reset(); }

void on_restart_notice(Machine& m, const NodeId& from, const RestartNotice& received) {
  RestartNotice notice = received;
  DataVersion version;
  std::tie(version, notice.version) = own_and_primary_version(m, received);
  const auto& named = m.log.primaryship();
  const auto* sender = m.view.member(from);
  if (notice.shard != m.view.own_shard() || sender == nullptr || sender->shard != notice.shard) return;
  if (!named || named->node != from || !m.engine.known || m.engine.report.loading) return;
  const bool empty = came_back_empty(notice.keys, notice.loaded_offset);
  const auto& report = m.engine.report;
  const RestartRival own{version, report.offset, report.keys, m.copy.is_current() || keeps_confirmed(m),
                         has_confirmed(m) && !supersedes(m.log.served(), version)};
  const bool counts = m.copy.grade() >= grade_against_restarted(empty);
  const Age age = age_beside_primary(own, notice.version);
  const bool has_more = age == Age::newer || (empty && own.version.known());
  const bool defers = waits_for_confirmed(m) || (is_left_out(m) && !has_more);
  const bool eligible = m.end.phase == EndState::Phase::idle && !is_still_empty(m) &&
                        why_not_replace_restarted(m, counts).empty() &&
                        !(defers && others_have_confirmed(m, from));
  // A copy without keys has no reason to replace an empty primary, unless an older copy with keys would do so otherwise.
  const bool competes = empty && own.version.known() && m.now < m.failover.rival_asked_at + standing_limit;
  const bool stands = eligible && (stands_after_restart(own, notice) || competes);
  const bool superseded = age == Age::older || age == Age::equal;  // The primary may replace such a copy.
  m.send(from, RestartAnswer{notice.shard, stands, own.offset, own.keys, counts && !superseded});
  if (!stands) return;
  m.restart.announced_by = from;
  m.restart.announced_empty = empty;
  m.restart.announced_until = m.now + standing_limit;
}

void on_restart_answer(Machine& m, const NodeId& from, const RestartAnswer& answer) {
  const auto* sender = m.view.member(from);
  if ((!m.restart.asking && !m.log.went_on_empty()) || answer.shard != m.view.own_shard()) return;
  if (sender == nullptr || sender->shard != answer.shard) return;
  m.restart.answers[from] = answer;
  if (answer.stands) m.restart.promised.try_emplace(from, m.now);
}

}  // namespace vswim::core
