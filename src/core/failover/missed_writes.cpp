#include "core/failover/missed_writes.hpp"

#include <tuple>

#include "core/node/peers.hpp"
#include "core/services/operations.hpp"

namespace vswim::core {

void MissedWrites::step() {
  constexpr Duration retry_delay = milliseconds(200);
  if (!local_.primary_here) return reset();
  std::set<NodeId> down;
  for (const auto& node : local_.shard_members()) {
    if (node != local_.self() && local_.is_gone(node)) down.insert(node);
  }
  if (!s_.since && !std::ranges::includes(s_.down, down)) s_.since = engine_.offset;
  if (down.empty()) s_.since.reset();
  s_.down = std::move(down);
  if (!s_.since || (engine_.offset <= *s_.since && !engine_.has_uncounted_writes) || !clock_.due(s_.next_try))
    return;
  const DataVersion version = copy_.version();
  // A new history gets its term a moment after it has begun. Without one, no replica could compare its copy with this version.
  if (!version.known() || version.term == 0) return;
  const auto since = std::exchange(s_.since, std::nullopt);
  operations_.write_log({local_.log_write(served_key, version_text(version))}, [=, this](const auto& done) {
    if (!succeeded(done)) std::tie(s_.since, s_.next_try) = std::pair(since, now_ + retry_delay);
  });
}

bool has_missed_writes(const LocalNode& local) {
  const auto& named = local.log.primaryship();
  if (!VSWIM_RULE(missed_writes) || !named || !local.view.is_peer(named->node)) return false;
  const DataVersion own = local.copy.version();
  const DataVersion& served = local.log.served();
  // A running replica that only lags behind its primary's stream may still take over. But it receives nothing from a primary
  // that has restarted until it has synced again.
  const bool has_missed_restart =
      local.copy.is_current() && !share_a_stream(served, own) && VSWIM_RULE(missed_restart);
  return (local.copy.is_as_loaded() || has_missed_restart) && supersedes(served, own) &&
         !replacement_of(local, *local.view.member(named->node));
}

}  // namespace vswim::core
