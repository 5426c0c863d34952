#include <algorithm>
#include <iterator>
#include <utility>

#include "base/mutation.hpp"
#include "core/failover/in_sync.hpp"
#include "core/failover/standing.hpp"
#include "core/machine.hpp"

namespace vswim::core {

namespace {

constexpr Duration retry_after = milliseconds(100), look_interval = milliseconds(20);
constexpr int pause_between_joins = 10;          // of those that did not catch up, in leases
constexpr Duration begins_within = seconds(60);  // the first list, after somebody has asked for it

// A replica that may never be primary keeps nothing for anybody.
bool can_keep(const Machine& m, const NodeId& node) {
  const auto* info = m.view.info(node);
  return m.is_peer(node) && (info == nullptr || !info->no_failover);
}

// What is known of a replica outlives it for a moment.
bool may_be_listed(const Machine& m, const NodeId& node) { return can_keep(m, node) && !m.is_gone(node); }

bool is_named(const Machine& m, const NodeId& node) {
  return m.log.in_sync() && m.log.in_sync()->value.nodes.contains(node);
}

std::set<NodeId> others_named(const Machine& m) {
  auto named = m.log.in_sync() ? m.log.in_sync()->value.nodes : std::set<NodeId>{};
  named.erase(m.view.self());
  return named;
}

bool is_paused(const Machine& m) { return m.log.in_sync() && m.log.in_sync()->value.paused; }

// Replicas without which nothing is confirmed.
std::set<NodeId> counted(const Machine& m) { return is_paused(m) ? std::set<NodeId>{} : others_named(m); }

// This shard's. Whoever was forgotten may, and a user who knows better says FORCE; not who lives in another shard by now, or
// a server whose place another one has taken: its disk is lost.
bool may_have_data(const Machine& m, const NodeId& node) {
  return (m.view.member(node) == nullptr || !m.view.has_left(node)) && !m.kept.replaced.contains(node);
}

std::uint64_t has(const InSyncState& s, const NodeId& node) {
  const auto found = s.have.find(node);
  return found == s.have.end() ? 0 : found->second;
}

// Those that clients need not wait for any longer, and those that have everything again.
std::set<NodeId> wanted_list(Machine& m) {
  auto& s = m.in_sync;
  std::set<NodeId> wanted;
  const auto named = counted(m);
  std::erase_if(s.behind_since, [&](const auto& entry) { return !named.contains(entry.first); });
  for (const auto& node : named) {
    if (!m.is_peer(node)) continue;
    const bool behind = has(s, node) < s.awaited;
    const auto since = behind ? s.behind_since.try_emplace(node, m.now).first->second : m.now;
    if (!behind) s.behind_since.erase(node);
    if (behind && (m.is_gone(node) || !can_keep(m, node) || m.due(since + m.settings.lease_ttl))) continue;
    wanted.insert(node);
  }
  // What is confirmed stands still while the list is paused: who comes back has more than that.
  const auto all = std::max({*s.began_at, s.confirmed, is_paused(m) ? s.lately : 0});
  for (const auto& [node, offset] : s.have) {
    if (!named.contains(node) && may_be_listed(m, node) && offset >= all) wanted.insert(node);
  }
  return wanted;
}

// Under load a replica is always a little behind what is confirmed without it: for a moment clients wait for it, too, so
// that it can be named.
void let_join(Machine& m, const std::set<NodeId>& wanted) {
  auto& s = m.in_sync;
  if (m.now >= s.sampled_at + m.settings.lease_ttl / 2) {
    s.lately = std::exchange(s.sampled, s.offset);
    s.sampled_at = m.now;
  }
  if (m.proposes() || s.in_doubt) return;
  if (m.now >= s.joining_until) s.joining.clear();
  if (m.now < s.joining_until + m.settings.lease_ttl * pause_between_joins) return;
  for (const auto& [node, offset] : s.have) {
    const bool follows = s.lately > 0 && offset >= s.lately;
    if (follows && may_be_listed(m, node) && !wanted.contains(node)) s.joining.insert(node);
  }
  if (!s.joining.empty()) s.joining_until = m.now + m.settings.lease_ttl;
}

void note_replaced(Machine& m) {
  for (const auto& node : others_named(m)) {
    const auto* member = m.view.member(node);
    if (member == nullptr || member->health != contract::Health::fail) continue;
    const auto successor = successor_of(m, *member);  // this node cannot tell whether it was there before
    if (successor && successor != m.view.self()) m.kept.replaced.insert(node);
  }
}

// A replica in sync, where nothing was confirmed yet, has all of it.
void step_kept(Machine& m) {
  const auto& report = m.engine.report;
  auto& kept = m.kept;
  const bool follows = report.is_replica && report.link_up && m.copy.is_current();
  if (!follows || report.sync_in_progress) {
    kept.all &= !report.sync_in_progress;
    kept.linked.reset();
    kept.wanted.reset();
    return;
  }
  if (!kept.all) kept.all = !m.log.in_sync() || (kept.wanted && report.offset >= *kept.wanted);
  if (kept.all) return;
  if (!kept.linked) kept.linked = m.now;
  const auto* said = offset_since(m, m.log.primaryship()->node, *kept.linked);
  if (said != nullptr && !kept.wanted) kept.wanted = said->offset;
  if (!kept.wanted) {
    ask_offsets(m, *kept.linked);
  } else if (m.every(look_interval, kept.next_look)) {
    m.out.report_wanted = true;
  }
}

// Before there is a list: a replica that lives says in a moment that it has everything, and is named in the first.
bool awaits_first(const Machine& m, const std::set<NodeId>& wanted) {
  const auto peers = m.reachable_peers();
  return !m.due(m.in_sync.began + m.settings.lease_ttl) &&
         std::ranges::any_of(peers,
                             [&](const NodeId& node) { return can_keep(m, node) && !wanted.contains(node); });
}

bool begins_list(Machine& m, const std::set<NodeId>& wanted, bool paused) {
  auto& s = m.in_sync;
  if (m.now >= s.wanted_at + begins_within) return false;
  if (awaits_first(m, wanted)) return false;
  s.none = paused && !s.in_doubt;  // nor is anything confirmed that somebody could lose
  return !s.none;
}

// Everybody who counts, and everybody who may count by now. Where that is in doubt, the list is written anew first.
void confirm(Machine& m) {
  auto& s = m.in_sync;
  if (!m.log.in_sync() || !m.log.is_settled(m.log.in_sync()->revision) || s.in_doubt) return;
  if (is_paused(m) && VSWIM_RULE(in_sync_paused)) return;
  auto upto = s.offset;
  for (const auto& node : counted(m)) upto = std::min(upto, has(s, node));
  if (VSWIM_UNIT_RULE(in_sync_joining)) {
    for (const auto& node : s.joining) upto = std::min(upto, has(s, node));
  }
  s.confirmed = std::max(s.confirmed, upto);
}

// Where a primary alone confirms nothing, it says so while no replica lives, also when nobody asks: what was confirmed
// stands still then, and all who are named have it.
InSyncList next_list(const Machine& m, const std::set<NodeId>& wanted) {
  const auto lost = [&](const NodeId& node) { return m.is_gone(node); };
  const bool paused = !m.in_sync.alone_counts && std::ranges::all_of(wanted, lost);
  InSyncList list{paused && is_named(m, m.view.self()) ? m.log.in_sync()->value.nodes : wanted, paused};
  std::erase_if(list.nodes, [&](const NodeId& node) { return !m.is_peer(node); });
  list.nodes.insert(m.view.self());
  return list;
}

// What was asked of the log may still come true.
void rest(InSyncState& s) {
  InSyncState left;
  left.known = s.known;
  left.in_doubt = s.in_doubt || !s.joining.empty();
  s = std::move(left);
}

// The node has restarted with an older file than this node's copy, or with none. Older releases do not tell.
bool has_less(const Machine& m, const NodeId& node, const OffsetAnswer& answer) {
  if (answer.version.known()) return supersedes(standing_version(m), answer.version);
  const auto* info = m.view.info(node);
  return info != nullptr && info->compares_versions && !answer.may_stand && answer.offset == 0;
}

void on_written(Machine& m, const contract::Completed& done) {
  auto& s = m.in_sync;
  s.in_doubt |= done.outcome == contract::Outcome::unknown;
  if (done.outcome != contract::Outcome::ok && !s.in_doubt) s.joining.clear();
}

}  // namespace

void on_feed(Machine& m, const FeedReport& feed) {
  auto& s = m.in_sync;
  if (feed.wanted) s.wanted_at = m.now;
  s.offset = feed.offset;
  s.awaited = std::max(feed.awaited, s.moved);
  s.alone_counts = feed.alone_counts || m.table.keeps_arrivals;  // slots may come to a shard without replicas
  note_followers(m, feed.replicas);
}

void step_in_sync(Machine& m) {
  auto& s = m.in_sync;
  note_replaced(m);
  if (!m.primary_here) {
    rest(s);
    return step_kept(m);
  }
  m.kept.all = true;
  s.none = false;
  if (s.offset == 0) return;  // nobody has asked
  // While the stream is empty, no replica can show that it follows.
  const auto& report = m.engine.report;
  if (report.offset == 0 && report.replicas > 0 && m.every(retry_after, s.next_feed)) m.act(FeedReplicas{});
  if (!s.began_at) {
    s.began_at = s.offset;
    s.began = m.now;
  }
  if (m.table.keeps_arrivals) s.wanted_at = m.now;
  const auto revision = m.log.in_sync() ? m.log.in_sync()->revision : contract::Revision{};
  if (revision != s.known) {
    s.known = revision;
    s.joining.clear();
    s.joining_until = Instant::long_ago();
    s.in_doubt = false;
  }
  confirm(m);
  const auto wanted = wanted_list(m);
  let_join(m, wanted);
  const InSyncList list = next_list(m, wanted);
  if (m.log.in_sync() && m.log.in_sync()->value == list && !s.in_doubt) return;
  if (!m.log.in_sync() && !begins_list(m, wanted, list.paused)) return;
  if (!m.propose_in_sync(in_sync_text(list), on_written)) {
    m.in(retry_after);
    return;
  }
  std::ranges::set_difference(wanted, counted(m), std::inserter(s.joining, s.joining.end()));
}

// Whoever has nothing but what was on its disk may lack the last writes. It waits for those who may come back with them.
bool waits_for_confirmed(const Machine& m) {
  if (!VSWIM_RULE(in_sync) || !m.log.in_sync() || has_confirmed(m)) return false;
  const auto may_return = [&](const NodeId& node) { return m.is_gone(node) && may_have_data(m, node); };
  return std::ranges::any_of(have_confirmed(m), may_return) ||
         (m.log.primaryship() && may_return(m.log.primaryship()->node));
}

bool is_left_out(const Machine& m) {
  return VSWIM_RULE(in_sync) && !is_named(m, m.view.self()) && !have_confirmed(m).empty();
}

// After a restart of the primary, confirmed_lives_on() decides whether a node that is left out may go ahead.
bool lacks_confirmed(const Machine& m) {
  return waits_for_confirmed(m) || (is_left_out(m) && !m.restart.is_announced(m.now));
}

bool keeps_confirmed(const Machine& m) { return is_named(m, m.view.self()) && m.kept.all; }

bool has_confirmed(const Machine& m) {
  const bool saved = m.saved && !m.saved->own && m.saved->shard == m.view.own_shard();
  const bool loaded = m.engine.report.loaded.known() && m.copy.belongs_to_shard();
  return keeps_confirmed(m) || (saved && loaded && is_named(m, m.view.self()));
}

bool confirmed_lives_on(const Machine& m) {
  if (!VSWIM_RULE(in_sync) || !m.log.in_sync() || keeps_confirmed(m)) return false;
  const auto keepers = have_confirmed(m);
  return std::ranges::any_of(keepers, [&](const NodeId& node) {
    if (node == m.failover.deposed)
      return false;  // it has told that it has lost its memory, and is not asked
    const auto* answer = offset_since(m, node, m.failover.asked);
    if (answer == nullptr) return true;
    // Listed replicas that have all just got in sync must not wait for each other.
    const bool has_as_much = m.copy.is_current() && m.engine.report.offset >= answer->offset;
    if (answer->synced) return !(has_as_much && is_named(m, m.view.self()));
    return !is_named(m, m.view.self()) && !has_less(m, node, *answer);
  });
}

bool in_sync_have(Machine& m, std::uint64_t offset) {
  if (!VSWIM_RULE(in_sync_arrivals)) return true;
  if (!m.log.in_sync()) return !m.table.keeps_arrivals;
  if (m.in_sync.confirmed >= offset) return true;
  m.in_sync.moved = offset;
  return false;
}

bool others_have_confirmed(const Machine& m, const NodeId& primary) {
  const auto named = have_confirmed(m);
  return std::ranges::any_of(named, [&](const NodeId& node) { return node != primary; });
}

std::set<NodeId> have_confirmed(const Machine& m) {
  auto named = others_named(m);
  std::erase_if(named, [&](const NodeId& node) { return !may_have_data(m, node); });
  return named;
}

// This is the size of counted(), without the copy: it is asked for with every confirmed write.
std::optional<std::size_t> in_sync_replicas(const Machine& m) {
  if (!m.log.in_sync()) return m.in_sync.none ? std::optional<std::size_t>(0) : std::nullopt;
  const auto& nodes = m.log.in_sync()->value.nodes;
  return is_paused(m) ? 0 : nodes.size() - nodes.count(m.view.self());
}

std::string awaited_replicas(const Machine& m) {
  std::string text;
  for (const auto& [node, since] : m.in_sync.behind_since)
    text += (text.empty() ? "" : " ") + status::address_of(m, node);
  return text;
}

std::optional<std::uint64_t> confirmed(const Machine& m) {
  return m.primary_here ? std::optional(m.in_sync.confirmed) : std::nullopt;
}

}  // namespace vswim::core
