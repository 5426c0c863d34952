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
  if (!version.known() || (engine_.has_uncounted_writes && version.term == 0)) return;
  const auto since = std::exchange(s_.since, std::nullopt);
  operations_.write_log({local_.log_write(served_key, version_text(version))}, [=, this](const auto& done) {
    if (!succeeded(done)) std::tie(s_.since, s_.next_try) = std::pair(since, now_ + retry_delay);
  });
}

bool has_missed_writes(const LocalNode& local) {
  const auto& named = local.log.primaryship();
  if (!VSWIM_RULE(missed_writes) || !local.copy.is_as_loaded() || !named || !local.view.is_peer(named->node))
    return false;
  return supersedes(local.log.served(), local.copy.version()) &&
         !replacement_of(local, *local.view.member(named->node));
}

}  // namespace vswim::core
