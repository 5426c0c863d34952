#include "core/failover/missed_writes.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "base/mutation.hpp"
#include "core/machine.hpp"

namespace vswim::core {

namespace {
constexpr Duration retry_after = milliseconds(200);
}  // namespace

void note_missed_writes(Machine& m) {
  auto& s = m.missed_writes;
  if (!m.primary_here) {
    s = {};
    return;
  }
  std::set<NodeId> down;
  for (const auto& node : m.view.members_of(m.view.own_shard())) {
    if (node != m.view.self() && m.is_gone(node)) down.insert(node);
  }
  if (!s.since && !std::ranges::includes(s.down, down)) s.since = m.engine.report.offset;
  if (down.empty()) s.since.reset();
  s.down = std::move(down);
  const auto& engine = m.engine.report;
  if (!s.since || (engine.offset <= *s.since && !engine.has_uncounted_writes) || !m.due(s.next_try)) return;
  const DataVersion version = m.copy.version();
  if (!version.known() || (engine.has_uncounted_writes && version.term == 0)) return;
  const std::string key(served_key);
  write_log(
      m, {{key, version_text(version), m.log.revision(key)}},
      [since = std::exchange(s.since, std::nullopt)](Machine& machine, const contract::Completed& done) {
        if (done.outcome == contract::Outcome::ok) return;
        machine.missed_writes.since = since;
        machine.missed_writes.next_try = machine.now + retry_after;
      });
}

bool has_missed_writes(const Machine& m) {
  const auto& named = m.log.primaryship();
  if (!VSWIM_RULE(missed_writes) || !m.copy.is_as_loaded() || !named || !m.is_peer(named->node)) return false;
  return supersedes(m.log.served(), m.copy.version()) && !successor_of(m, *m.view.member(named->node));
}

}  // namespace vswim::core
