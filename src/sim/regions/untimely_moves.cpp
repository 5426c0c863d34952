// Events in which an operator moves a home at a bad moment, or to servers that are unfit for it.
#include "sim/regions/run_state.hpp"

namespace vswim::sim {

void RegionsRun::switch_over_before_formation() {
  const auto reply = cluster_.call(any_of(sides_[0]), {"REGION", "SWITCHOVER"}).value_or("no reply");
  if (!reply.starts_with("-") && served_slots(sides_[0]) != core::slot_count)
    violate("I36", "a switchover has reported success before the cluster had formed");
}

// The operator asks for the old home again while a planned failover is taking one shard away from it.
void RegionsRun::undo_switchover(NodeIndex primary) {
  const Region home = region_of(primary);
  const ShardId shard = cluster_.shard_of(primary);
  cluster_.call(any_of(members(shard, 1 - home)), {"FAILOVER"});
  cluster_.run_for(up_to(milliseconds(400)));
  const auto reply = cluster_.call(any_of(sides_[home]), {"REGION", "SWITCHOVER"}).value_or("no reply");
  if (!settle("an undone switchover")) return;
  if (!reply.starts_with("-") && served_slots(sides_[home]) != core::slot_count)
    violate("I36", "a switchover has reported success, but a home is elsewhere");
  ledger_.expect_writes(began_, cluster_.now(), "an undone switchover");
}

// Some or all of a shard's remote replicas would evict their keys as a primary.
void RegionsRun::move_home_to_small_servers(NodeIndex primary) {
  const Region home = region_of(primary);
  auto small = members(cluster_.shard_of(primary), 1 - home);
  small.resize(1 + rng_.below(small.size()));
  for (const auto node : small) cluster_.node(node).set_over_maxmemory(true);
  cluster_.run_for(seconds(1));
  const std::vector<std::vector<std::string>> commands{
      {"REGION", "SWITCHOVER"}, {"REGION", "PROMOTE", "FROM", region_names[home]}, {"FAILOVER"}};
  cluster_.call(any_of(small), commands[rng_.below(commands.size())]);
  cluster_.run_for(seconds(3));
  for (const auto node : small) cluster_.node(node).set_over_maxmemory(false);
  if (settle("a move to small servers"))
    ledger_.expect_writes(began_, cluster_.now(), "a move to small servers");
}

void RegionsRun::block_bus(const std::vector<NodeIndex>& senders, const std::vector<NodeIndex>& receivers) {
  for (const auto from : senders) {
    for (const auto to : receivers) cluster_.network().set_extra_loss(from, to, 1'000'000);
  }
}

// The home looks lost, because only replication still crosses the link.
void RegionsRun::promote_while_bus_is_blocked(NodeIndex primary) {
  const Region home = region_of(primary);
  block_bus(sides_[home], sides_[1 - home]);
  block_bus(sides_[1 - home], sides_[home]);
  cluster_.run_for(up_to(seconds(15)));
  cluster_.node(any_of(sides_[1 - home])).command({"REGION", "PROMOTE", "FROM", region_names[home]}, {});
  cluster_.run_for(seconds(15));
  if (settle("a blocked bus")) ledger_.expect_writes(began_, cluster_.now(), "a blocked bus");
}

// The primary cannot hand over, so the promotion has to take over although that primary has a lease.
void RegionsRun::promote_past_stuck_script(NodeIndex primary) {
  const Region home = region_of(primary), to = 1 - home;
  const WorldTime began_script = cluster_.now();
  const Duration lasts = seconds(25);
  cluster_.node(primary).run_script(lasts);
  cluster_.run_for(milliseconds(500) + up_to(seconds(3)));
  promote_with_force_if_needed(any_of(sides_[to]), home);
  if (!cluster_.wait_until([&] { return served_slots(sides_[to]) == core::slot_count; }, seconds(15)))
    return violate("liveness", "a promotion has not got past a stuck script");
  cluster_.run_for(began_script + lasts - cluster_.now());
  if (settle("a stuck script")) ledger_.expect_writes(began_, cluster_.now(), "a stuck script");
}

}  // namespace vswim::sim
