#include "core/failover/standing.hpp"

#include <algorithm>
#include <tuple>

#include "base/mutation.hpp"
#include "core/failover/failover.hpp"
#include "core/machine.hpp"

namespace vswim::core {

namespace {

// A replica that has only what it loaded from disk gives a lost primary this long to come back with its own,
// which may be newer.
constexpr Duration return_time = seconds(3);

// Whom the log names has left the shard, and nobody else is in it: what this node has is all there is, and a
// sync that it waits for never comes.
bool left_alone(const Machine& m) {
  const auto& named = m.log.primaryship();
  return named && named->node != m.view.self() && !m.is_peer(named->node) && m.only_member();
}

// The primary is gone, and nobody of the shard has a copy that counts. A server that has restarted without a majority does not
// see its log, and may never learn more than that the others are suspected.
bool nothing_is_left(const Machine& m) {
  const auto& members = m.view.members_of(m.view.own_shard());
  const auto& named = m.log.primaryship();
  if (!named) {
    return std::ranges::none_of(members, [&](const NodeId& node) {
      return node != m.view.self() && m.view.member(node)->health == contract::Health::ok;
    });
  }
  return m.is_gone(named->node) && std::ranges::none_of(members, [&](const NodeId& node) {
           const auto offset = m.view.offset(node);
           return !m.is_gone(node) && offset && offset->may_stand;
         });
}

// The grade that a copy needs now. A restarted primary has compared versions with this node before it is replaced.
CopyGrade grade_needed(const Machine& m) {
  if (m.restart.is_announced(m.now)) return grade_against_restarted(m.restart.announced_empty);
  if (left_alone(m)) return CopyGrade::contested;
  const Instant lost = m.failover.lost_since;
  return lost != Instant::never() && m.now >= lost + return_time ? CopyGrade::file : CopyGrade::replicated;
}

bool was_away(const Machine& m) { return m.copy.was_away(m.settings.lease_ttl * 2) || has_missed_writes(m); }

// The primary went on for a while without this replica, so its files are probably newer. It gets time to come back with them.
bool awaits_newer_primary(const Machine& m) {
  const Instant lost = m.failover.lost_since;
  const auto& named = m.log.primaryship();
  if (!named || lost == Instant::never() || m.now >= lost + return_time) return false;
  if (m.restart.is_announced(m.now) || left_alone(m) || keeps_confirmed(m)) return false;
  const auto& unlinked = m.engine.link_lost_at;
  const auto primary = m.view.offset(named->node);
  return unlinked && lost > *unlinked + m.settings.lease_ttl * 2 && primary &&
         (primary->offset > m.engine.report.offset || primary->history != m.engine.report.history);
}

bool copy_counts(const Machine& m) {
  const bool alone = left_alone(m);
  if (alone && (!m.engine.report.is_replica || !m.log.slots().owns_any())) return true;
  if (was_away(m) && !m.restart.is_announced(m.now) && !alone && !keeps_confirmed(m)) return false;
  return m.copy.grade() >= grade_needed(m);
}

std::string why_copy_does_not_count(const Machine& m) {
  if (m.restart.is_announced(m.now)) return why_not_replace_restarted(m, copy_counts(m));
  return why_not_stand(m.engine.report, copy_counts(m), m.settings);
}

bool has_usable_file(const Machine& m) {
  return why_not_stand(m.engine.report, m.copy.grade() == CopyGrade::file && !was_away(m), m.settings)
      .empty();
}

}  // namespace

CopyGrade grade_against_restarted(bool primary_is_empty) {
  return primary_is_empty ? CopyGrade::unverified : CopyGrade::contested;
}

std::string why_not_replace_restarted(const Machine& m, bool has_copy) {
  auto report = m.engine.report;
  report.down_since_ms = 0;  // The two copies are compared, so it does not matter how long the link was down.
  report.sync_in_progress = false;  // That primary will not finish it.
  return why_not_stand(report, has_copy, m.settings);
}

bool has_copy(const Machine& m) { return why_copy_does_not_count(m).empty(); }

bool has_copy_soon(const Machine& m) { return has_copy(m) || has_usable_file(m); }

bool is_loading_files(const Machine& m) {
  return m.engine.report.loading && !m.engine.report.sync_in_progress && m.copy.is_as_loaded();
}

bool peer_is_loading_files(const Machine& m) {
  return VSWIM_RULE(loading_peers) && std::ranges::any_of(m.reachable_peers(), [&](const NodeId& peer) {
           const auto* info = m.view.info(peer);
           return info != nullptr && info->loads_files;
         });
}

std::uint64_t standing_reign(const Machine& m) {
  return m.copy.is_as_loaded() && m.engine.report.loaded_append_only ? m.copy.version().term : 0;
}

std::uint64_t standing_offset(const Machine& m) {
  return standing_reign(m) != 0 ? m.copy.version().offset : m.engine.report.offset;
}

DataVersion standing_version(const Machine& m) {
  return keeps_confirmed(m) ? DataVersion{} : m.copy.version();
}

std::uint32_t priority_of(const Machine& m, const NodeId& node) {
  if (node == m.view.self()) return lacks_room(m) ? UINT32_MAX : m.settings.priority;
  const auto* info = m.view.info(node);
  return info != nullptr && info->compares_versions ? info->rank() : 0;
}

std::pair<bool, std::uint32_t> preference_of(const Machine& m, const NodeId& node) {
  if (node == m.view.self()) return {m.settings.replica_no_failover, priority_of(m, node)};
  const auto* info = m.view.info(node);
  return info == nullptr ? std::pair(false, default_priority) : std::pair(info->no_failover, info->rank());
}

// The successor catches up before it takes over, so its link and its priority matter more than its offset.
std::optional<NodeId> best_successor(const Machine& m, std::vector<NodeId> replicas, bool named) {
  std::erase_if(replicas, [&](const NodeId& node) {
    const auto* info = m.view.info(node);
    return info == nullptr || !info->takes_wishes || (info->no_failover && !named) || !m.view.is_alive(node);
  });
  const auto best = std::ranges::max_element(replicas, {}, [&](const NodeId& node) {
    const auto told = m.view.offset(node).value_or(OffsetRegister{});
    const auto& info = *m.view.info(node);
    return std::tuple(told.may_stand, !info.lacks_link, -std::int64_t{info.rank()}, told.offset);
  });
  return best == replicas.end() ? std::nullopt : std::optional(*best);
}

bool accepts_versions(const Machine& m, const NodeId& peer) {
  const auto* info = m.view.info(peer);
  return info == nullptr || info->compares_versions;
}

std::string why_not_succeed(const Machine& m) {
  const auto reason = why_copy_does_not_count(m);
  if (reason.empty() && awaits_newer_primary(m))
    return "it had no link to the primary, and gives it 3 s to come back";
  if (reason.empty())
    return lacks_confirmed(m)
               ? "it may lack writes that were confirmed to clients, and a node that has them may "
                 "come back; CLUSTER FAILOVER FORCE at this node goes on without them"
               : "";
  if (was_away(m)) return "it was away while the lost primary served, and lacks what was written there";
  if (has_usable_file(m) && m.now < m.failover.lost_since + return_time)
    return "it has what it loaded from disk, and gives the primary 3 s to come back";
  return reason;
}

bool would_succeed(const Machine& m) {
  const bool lost = m.failover.lost_since != Instant::never();
  const bool lacks = lost ? lacks_confirmed(m) : m.log.in_sync() && !has_confirmed(m);
  return has_copy(m) && !lacks;
}

// A user may count on what was loaded from disk, of which this node itself does not know how old it is, as of an
// append-only file that was put there.
std::string why_not_force(const Machine& m) {
  return why_unusable(m.engine.report, m.copy.grade() != CopyGrade::none || copy_counts(m));
}

// TAKEOVER is a user's last word: where nothing is left, the shard begins anew with what this node has.
std::string why_not_take_over(const Machine& m) {
  const auto& engine = m.engine.report;
  if (engine.loading || engine.sync_in_progress || !nothing_is_left(m)) return why_not_force(m);
  return "";
}

}  // namespace vswim::core
