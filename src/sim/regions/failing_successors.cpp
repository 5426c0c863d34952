// Events in which a promoted replica fails, and the old home returns because it was only cut off. The operator does what the status
// says.
#include "sim/regions/run_state.hpp"
#include "sim/remedies.hpp"

namespace vswim::sim {

// Returns the replica that has created a successor of the primary's shard. It does not serve yet.
std::optional<NodeIndex> RegionsRun::promote_beside_cut_off_home(NodeIndex primary) {
  const ShardId shard = cluster_.shard_of(primary);
  const auto copies = members(shard, 1 - region_of(primary));
  const auto has_left = [&](NodeIndex node) { return cluster_.shard_of(node) != shard; };
  ledger_.checks_reads = false;
  cluster_.split(sides_[0], sides_[1]);
  cluster_.run_for(seconds(3));
  promote_with_force_if_needed(any_of(copies), region_of(primary));
  if (cluster_.wait_until([&] { return std::ranges::any_of(copies, has_left); }, seconds(8)))
    return *std::ranges::find_if(copies, has_left);
  violate("liveness", "no replica is promoted");
  return std::nullopt;
}

// The link returns, and one round of advice has to be enough. The writes from before the event had reached both regions.
void RegionsRun::recover_by_advice(NodeIndex asked, const std::string& event) {
  cluster_.heal();
  cluster_.run_for(seconds(20));
  follow_remedies(cluster_, asked);
  const auto serve_all = [&] {
    return served_slots(sides_[0]) + served_slots(sides_[1]) == core::slot_count;
  };
  if (!cluster_.wait_until(serve_all, seconds(20)))
    return violate("liveness", "the advice does not end the outage after " + event);
  if (!settle(event)) return;
  ledger_.expect_writes(began_, began_ + milliseconds(500), event);
  ledger_.checks_reads = true;
}

void RegionsRun::restart_successor(NodeIndex primary) {
  const auto successor = promote_beside_cut_off_home(primary);
  if (!successor) return;
  cluster_.run_for(up_to(milliseconds(900)));
  cluster_.crash(*successor);
  cluster_.run_for(up_to(seconds(3)));
  cluster_.heal();
  cluster_.restart(*successor);
  recover_by_advice(primary, "the restart of a successor");
}

void RegionsRun::lose_successor(NodeIndex primary) {
  const auto successor = promote_beside_cut_off_home(primary);
  if (!successor) return;
  cluster_.run_for(up_to(milliseconds(900)));
  cluster_.crash(*successor);
  cluster_.run_for(up_to(seconds(3)));
  const auto copies = members(cluster_.shard_of(primary), region_of(*successor));
  if (!copies.empty() && rng_.below(2) == 0) {  // The operator prefers a copy in the promoted region.
    cluster_.heal();
    cluster_.run_for(seconds(20));
    const NodeIndex survivor = any_of(copies);
    cluster_.call(survivor, {"FAILOVER", "TAKEOVER"});
    if (!cluster_.wait_until([&] { return cluster_.serves(survivor); }, seconds(10)))
      return violate("liveness", "a takeover does not replace a lost successor");
  }
  recover_by_advice(primary, "the loss of a successor");
}

// All servers of the promoted shard restart without data, so only the old home has the older writes.
void RegionsRun::empty_successor(NodeIndex primary) {
  const auto successor = promote_beside_cut_off_home(primary);
  if (!successor) return;
  cluster_.run_for(seconds(8));
  const auto servers = members(cluster_.shard_of(*successor), region_of(*successor));
  for (const auto node : servers) cluster_.crash(node);
  for (const auto node : servers)
    cluster_.restart(node, {.with_data = false, .exact_data = false, .loading = {}});
  cluster_.run_for(up_to(seconds(40)));
  recover_by_advice(primary, "the loss of a successor's data");
}

}  // namespace vswim::sim
