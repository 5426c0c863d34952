#include "core/failover/missed_writes.hpp"

#include "core/node/peers.hpp"
#include "core/services/operations.hpp"

namespace vswim::core {

namespace {

// A running member counts too if it receives nothing, and has only its file. It would take over with that file after a while.
bool is_absent(const LocalNode& local, const NodeId& node) {
  const bool is_unfed = local.says(node, &NodeInfo::lacks_link) || local.says(node, &NodeInfo::loads_files);
  return local.is_gone(node) || (is_unfed && !local.view.offset(node).value_or(OffsetRegister{}).may_stand &&
                                 !local.is_remote(node) && VSWIM_RULE(missed_writes_unfed));
}

}  // namespace

void MissedWrites::watch_members() {
  std::set<NodeId> down;
  for (const auto& node : local_.shard_members()) {
    if (node != local_.self() && is_absent(local_, node)) down.insert(node);
  }
  if (!std::ranges::includes(s_.down, down)) {
    s_.absence = {engine_.offset, now_};
    s_.next_record = now_;
  }
  if (down.empty()) s_.absence.reset();
  s_.down = std::move(down);
}

// One record is not enough, because a suspended replica later finds the first writes in its socket. The intervals grow, so that a
// member that never returns costs little.
void MissedWrites::choose_record() {
  const bool is_uncounted = engine_.has_uncounted_writes;
  // The member may also lack writes from before its absence was noticed.
  constexpr Duration idle_delay = seconds(2);
  if (!s_.absence ||
      (engine_.offset <= s_.absence->offset && !is_uncounted && !clock_.due(s_.absence->since + idle_delay)))
    return;
  // A replica that has missed only pings may still take over.
  const DataVersion version = is_uncounted ? copy_.version() : copy_.last_write();
  // A new history gets its term a moment after it has begun. Without one, no replica could compare its copy with this version.
  if (!version.known() || version.term == 0 || version == log_.served()) return;
  if (!local_.is_stopping() && !clock_.due(s_.next_record)) return;
  s_.record = {version, now_};
  s_.next_record = VSWIM_RULE(missed_writes_repeated)
                       ? now_ + std::max(seconds(1), (now_ - s_.absence->since) / 10)
                       : Instant::never();
}

// The record would also keep the running replicas from taking over, so they get time to receive that version first.
bool MissedWrites::is_replicated(const Record& record) {
  const auto is_awaited = [&](const NodeId& peer) {
    const auto* said = offsets_.answer(peer, record.chosen_at);
    return !local_.is_remote(peer) && !s_.down.contains(peer) &&
           (said == nullptr || (said->may_stand && said->offset < record.version.offset));
  };
  if (local_.is_stopping() || std::ranges::none_of(local_.reachable_peers(), is_awaited) ||
      clock_.due(record.chosen_at + tolerated_lag) || !VSWIM_RULE(missed_writes_replicated))
    return true;
  offsets_.request(record.chosen_at);
  return false;
}

void MissedWrites::step() {
  constexpr Duration retry_delay = milliseconds(200);
  if (!local_.primary_here) return reset();
  watch_members();
  if (!s_.record) choose_record();
  if (!s_.record || operations_.in_flight(s_.write) || !clock_.due(s_.next_try) || !is_replicated(*s_.record))
    return;
  const auto value = version_text(s_.record->version);
  s_.write = operations_.write_log({local_.log_write(served_key, value)}, [=, this](const auto& done) {
    if (s_.write != done.ticket) return;  // It was made before this node last stopped serving.
    succeeded(done) ? s_.record.reset() : void(s_.next_try = now_ + retry_delay);
  });
}

// This does not depend on why the copy is old. Otherwise a replica that waits could be overwritten by one that has even less.
bool is_known_outdated(const LocalNode& local) {
  // A forced failover gives up the recorded writes. The new primary's copy keeps its old version until its first write.
  const auto& synced = local.engine.told;
  const DataVersion& served = local.log.served();
  if (local.copy.is_current() && synced && synced->reign > served.term && synced->history != served.history &&
      VSWIM_RULE(missed_writes_given_up))
    return false;
  return VSWIM_RULE(missed_writes) && (local.copy.is_as_loaded() || VSWIM_RULE(missed_writes_in_memory)) &&
         supersedes(served, local.copy.version());
}

bool has_missed_writes(const LocalNode& local) {
  const auto& named = local.log.primaryship();
  return named && local.view.is_peer(named->node) && is_known_outdated(local) &&
         !replacement_of(local, *local.view.member(named->node));
}

contract::Write unchanged_served_record(const LocalNode& local) {
  const DataVersion& served = local.log.served();
  return local.log_write(served_key, served.known() ? std::optional(version_text(served)) : std::nullopt);
}

}  // namespace vswim::core
