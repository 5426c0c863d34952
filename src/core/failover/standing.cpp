#include "core/failover/standing.hpp"

#include <algorithm>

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

// The primary is gone, and nobody of the shard has a copy that counts.
bool nothing_is_left(const Machine& m) {
  const auto& named = m.log.primaryship();
  return named && m.is_gone(named->node) &&
         std::ranges::none_of(m.view.members_of(m.view.own_shard()), [&](const NodeId& node) {
           const auto offset = m.view.offset(node);
           return node != named->node && offset && offset->may_stand;
         });
}

// What the engine reports, as far as it counts now.
EngineReport standing_report(const Machine& m) {
  const auto& f = m.failover;
  const bool alone = left_alone(m);
  const bool restarted = m.restart.announced_by && m.now < m.restart.announced_until;
  const bool waited = f.lost_since != Instant::never() && m.now >= f.lost_since + return_time;
  auto report = m.loaded_report(restarted && m.restart.announced_empty);
  if (restarted) report.down_since_ms = 0;
  if (!restarted && !alone && !waited)
    report.completed_sync = m.engine.report.completed_sync && m.engine.of_shard;
  if (alone && (m.engine.of_shard || m.engine.report.completed_sync || !m.log.slots().owns_any()))
    report.completed_sync = true;
  if (m.engine.missed && !restarted && !alone && !keeps_confirmed(m)) report.completed_sync = false;
  return report;
}

}  // namespace

bool has_copy(const Machine& m) { return why_not_stand(standing_report(m), m.settings).empty(); }

bool has_copy_soon(const Machine& m) {
  return has_copy(m) || (!m.engine.data_of && why_not_stand(m.loaded_report(), m.settings).empty());
}

std::uint64_t standing_reign(const Machine& m) {
  const auto& report = m.engine.report;
  return !m.engine.data_of && report.loaded.known() && m.has_own_data() ? report.loaded.append_only_term()
                                                                        : 0;
}

std::uint64_t standing_offset(const Machine& m) {
  return standing_reign(m) != 0 ? m.engine.report.loaded.offset : m.engine.report.offset;
}

DataVersion standing_version(const Machine& m) {
  const auto& e = m.engine;
  if (!m.has_own_data() || keeps_confirmed(m)) return {};
  if (!e.data_of) return e.report.loaded;
  if (!e.of_shard || !e.told || e.told->history != e.report.history) return {};
  return {e.told->history, e.told->reign, e.report.offset};
}

bool accepts_versions(const Machine& m, const NodeId& peer) {
  const auto* info = m.view.info(peer);
  return info == nullptr || info->compares_versions;
}

std::string why_not_succeed(const Machine& m) {
  const auto reason = why_not_stand(standing_report(m), m.settings);
  if (reason.empty())
    return lacks_confirmed(m)
               ? "it may lack writes that were confirmed to clients, and a node that has them may "
                 "come back; CLUSTER FAILOVER FORCE at this node goes on without them"
               : "";
  if (m.engine.missed) return "it was away while the lost primary served, and lacks what was written there";
  const bool loaded = why_not_stand(m.loaded_report(), m.settings).empty();
  if (loaded && m.now < m.failover.lost_since + return_time)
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
  const auto engine = standing_report(m);
  const bool loaded = (engine.keys > 0 || engine.loaded.known()) && m.has_own_data();
  if (engine.loading) return "the data set is still being loaded";
  if (engine.sync_in_progress) return "a full sync is in progress";
  if (!engine.completed_sync && !loaded) return "no sync of this shard's history was ever completed";
  return "";
}

// TAKEOVER is a user's last word: where nothing is left, the shard begins anew with what this node has.
std::string why_not_take_over(const Machine& m) {
  const auto& engine = m.engine.report;
  if (engine.loading || engine.sync_in_progress || !nothing_is_left(m)) return why_not_force(m);
  return "";
}

}  // namespace vswim::core
