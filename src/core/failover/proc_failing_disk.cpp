// A primary that refuses writes because it cannot save asks a replica to begin a planned failover, which loses no write. A server
// that cannot save itself is never asked. So when all disks are full, each server is the primary once at most.
#include <algorithm>
#include <utility>

#include "core/failover/standing.hpp"
#include "core/machine.hpp"

namespace vswim::core {

namespace {

constexpr Duration patience = seconds(1);  // The server retries a failed append each second.
// A failed attempt holds writes for up to 5 s, but these are refused anyway.
constexpr Duration wish_interval = seconds(1);

}  // namespace

bool lacks_room(const Machine& m) {
  const auto& report = m.engine.report;
  return report.refusal == "MISCONF" || report.refusal == "NOSPACE" ||
         (report.is_replica && report.refusal == "OOM");
}

void step_failing_disk(Machine& m) {
  auto& s = m.failing_disk;
  const bool is_failing = m.primary_here && lacks_room(m) && m.end.phase == EndState::Phase::idle;
  const bool admits = is_failing && std::ranges::any_of(m.reachable_peers(), [&](const NodeId& node) {
                        const auto* info = m.view.info(node);
                        return info != nullptr && info->lacks_link;
                      });
  m.dirty |= std::exchange(s.admits_replicas, admits) != admits;
  if (!is_failing) {
    s = {};
    return;
  }
  if (s.next_wish == Instant::never()) s.next_wish = m.now + patience;
  if (!m.every(wish_interval, s.next_wish)) return;
  auto replicas = m.reachable_peers();
  std::erase_if(replicas, [&](const NodeId& node) {
    const auto* info = m.view.info(node);
    const auto told = m.view.offset(node);
    return info == nullptr || info->lacks_room || !told || !told->may_stand;
  });
  const auto successor = best_successor(m, std::move(replicas), false);
  if (!successor) return;
  if (!std::exchange(s.noted, true))
    m.note(NoteLevel::warning, "failover: this primary cannot save its data, so it asks " +
                                   m.name_of(*successor) + " to take over");
  m.send(*successor, FailoverWish{m.view.own_shard()});
}

}  // namespace vswim::core
