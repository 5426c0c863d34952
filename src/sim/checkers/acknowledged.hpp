// I9: when a revision is acknowledged or called settled, every member of the shard with a live lease shows
// it, and from then on none has a lease that shows less. Judged when something is settled, and when a Core
// has worked. An entry that writes no register counts as applied together with the one before it. With regions, so does an entry
// about a failover, except at the primary (rule L14).
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "sim/checkers/observations.hpp"
#include "sim/checkers/violations.hpp"

namespace vswim::sim {

class Acknowledged {
 public:
  explicit Acknowledged(Violations& violations) : violations_(&violations) {}

  void on_empty_entry(const ShardId& shard, std::uint64_t revision) { empty_.emplace(shard, revision); }
  void on_failover_entry(const ShardId& shard, std::uint64_t revision) {
    about_failover_.emplace(shard, revision);
  }
  void on_settled(WorldTime now, NodeIndex at, const ShardId& shard, std::uint64_t revision,
                  const CoresSeen& all) {
    auto& newest = settled_[shard];
    newest = std::max(newest, revision);
    for (const auto& core : all) {
      if (core.shard != shard || !core.leased(now) || applied(core) >= revision) continue;
      violations_->add("I9", node_name(at), now,
                       "shard " + short_id(shard) + " settled " + std::to_string(revision) + " while " +
                           node_name(core.node) + " is leased for " +
                           std::to_string((core.lease_until - now).ms()) + " ms and shows " +
                           std::to_string(core.shown));
    }
  }
  void on_core(WorldTime now, const CoreSeen& core) {
    if (!core.leased(now)) return;
    const auto newest = settled_.find(core.shard);
    if (newest == settled_.end() || applied(core) >= newest->second) return;
    violations_->add("I9", node_name(core.node), now,
                     "holds a lease and shows " + std::to_string(core.shown) + ", while " +
                         std::to_string(newest->second) + " is settled in shard " + short_id(core.shard));
  }

 private:
  std::uint64_t applied(const CoreSeen& core) const {
    auto revision = core.shown;
    const auto may_skip = [&](std::uint64_t next) {
      return empty_.contains({core.shard, next}) ||
             (core.has_region && !core.primary_here && about_failover_.contains({core.shard, next}));
    };
    while (revision != 0 && may_skip(revision + 1)) ++revision;
    return revision;
  }

  Violations* violations_;
  std::map<ShardId, std::uint64_t> settled_;
  std::set<std::pair<ShardId, std::uint64_t>> empty_, about_failover_;
};

}  // namespace vswim::sim
