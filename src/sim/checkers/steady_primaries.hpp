// I26: a primary whose lease has run without a gap since it began to serve is not replaced as one that has
// left (rule L13). Judged when a node that misses it among the shard's members proposes itself, and no user forced that.
#pragma once

#include <map>
#include <set>

#include "sim/checkers/observations.hpp"
#include "sim/checkers/violations.hpp"

namespace vswim::sim {

class SteadyPrimaries {
 public:
  explicit SteadyPrimaries(Violations& violations) : violations_(&violations) {}

  void on_serving(WorldTime now, const CoreSeen& core) { began_[core.node] = now; }
  void on_failover_asked(NodeIndex node, bool forced) {
    forced ? void(forced_.insert(node)) : void(forced_.erase(node));
  }
  void on_held_for_gone(WorldTime now, const CoreSeen& by, const NodeId& primary, const CoresSeen& all) {
    if (forced_.contains(by.node)) return;
    for (const auto& [node, began] : began_) {
      const auto& core = all[node];
      if (core.id != primary || core.shard != by.shard || !core.serves(now) || core.leased_since > began)
        continue;
      violations_->add("I26", node_name(by.node), now,
                       "stands against " + node_name(node) + ", which has served without a gap for " +
                           std::to_string((now - began).ms()) + " ms");
    }
  }

 private:
  Violations* violations_;
  std::map<NodeIndex, WorldTime> began_;
  std::set<NodeIndex> forced_;
};

}  // namespace vswim::sim
