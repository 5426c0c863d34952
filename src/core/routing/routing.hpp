// Builds the table that the hot path reads from membership, metadata and the own shard's log.
#pragma once

#include <map>
#include <memory>
#include <set>

#include "core/core.hpp"
#include "core/routing/routing_table.hpp"
#include "core/views/cluster_view.hpp"
#include "core/views/log_view.hpp"

namespace vswim::core {

struct RoutingFacts {
  bool primary_here = false;
  bool replica_here = false;
  bool named_elsewhere = false;
  SlotSet withheld;  // own slots that are about to be given up (claims that yield after a join): not served
  std::map<ShardId, SlotSet> handed;  // own slots given to another shard a moment ago
  SlotSet deleted;                    // own slots given up by DELSLOTS, still published
  // Of a primary that was lost since then the successor is a moment away: nobody is refused for that.
  Instant lost_before = Instant::never();
  std::shared_ptr<const OutsideRoutes> outside{};  // of slots that nobody has here
  std::set<ShardId> unheard{};  // These count as down, whatever the health of their members.
};

// Leaves lease_until and lapses alone. Among publishers with members the highest (claim, shard id) owns a
// slot; a slot that this node serves by its own settled log stays its own until that log says otherwise.
void build_routing(RoutingTable& table, const ClusterView& view, const LogView& log, const Settings& settings,
                   const RoutingFacts& facts);

}  // namespace vswim::core
