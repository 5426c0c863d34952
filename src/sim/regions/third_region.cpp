// Events with three regions. For the time of an event, one remote replica of each shard forms a region of its own.
#include "sim/regions/run_state.hpp"

namespace vswim::sim {

void RegionsRun::set_region(const std::vector<NodeIndex>& nodes, const char* name) {
  for (const auto node : nodes) {
    cluster_.node(node).config().region = name;
    cluster_.node(node).reconfigure();
  }
}

// Moves all homes to the region of `primary`. Returns the servers that stay in the other region, and those of the new one.
std::array<std::vector<NodeIndex>, 2> RegionsRun::split_off_third_region(NodeIndex primary) {
  cluster_.call(primary, {"REGION", "SWITCHOVER"});
  settle("a switchover");  // If it fails, it records a violation, which ends the run after this event.
  std::vector<NodeIndex> second, third;
  std::set<ShardId> shards;
  for (const auto node : sides_[1 - region_of(primary)])
    (shards.insert(cluster_.shard_of(node)).second ? third : second).push_back(node);
  set_region(third, "central");
  cluster_.run_for(seconds(3));
  ledger_.checks_reads = false;
  return {second, third};
}

// The home is lost, the two remaining regions cannot reach each other, and both are promoted. Afterwards, `regions` ends with the one
// that was promoted later. The servers that get the commands have correct wall clocks.
bool RegionsRun::promote_both(std::array<std::vector<NodeIndex>, 2>& regions, Region lost) {
  for (const auto node : sides_[lost]) cluster_.crash(node);
  cluster_.split(regions[0], regions[1]);
  if (rng_.below(2) == 0) std::swap(regions[0], regions[1]);
  for (const auto& region : regions) {
    cluster_.run_for(up_to(seconds(15)));
    const NodeIndex coordinator = any_of(region);
    auto& node = cluster_.node(coordinator);
    node.set_wall_offset(seconds(1'800'000'000) + (cluster_.now() - WorldTime{}) -
                         (node.clock_now() - Instant{}));
    promote_with_force_if_needed(coordinator, lost);
    if (!cluster_.wait_until([&] { return served_slots(region) == core::slot_count; }, seconds(10)))
      violate("liveness", "slots stay down after a promotion in one of two regions");
    node.set_wall_offset({});
  }
  return cluster_.oracle().violations.empty();
}

// Of two promoted regions, the later one must win in every shard.
void RegionsRun::promote_two_regions(NodeIndex primary) {
  const Region lost = region_of(primary), other = 1 - lost;
  auto regions = split_off_third_region(primary);
  if (!promote_both(regions, lost)) return;
  cluster_.run_for(up_to(seconds(5)));
  cluster_.heal();
  cluster_.run_for(seconds(30));
  if (served_slots(regions[1]) != core::slot_count)
    return violate("I37", "the earlier of two promotions has won a shard");
  if (served_slots(regions[0]) != 0) return violate("I20", "two promoted regions keep serving");
  set_region(sides_[other], region_names[other]);
  ledger_.checks_reads = settle("the promotion of two regions");
}

// The winner of two promotions is lost before the other region has synced with it. That region must still have its own data.
void RegionsRun::lose_winner_before_sync(NodeIndex primary) {
  const Region lost = region_of(primary), other = 1 - lost;
  auto regions = split_off_third_region(primary);
  const WorldTime replicated = cluster_.now() - seconds(1);
  if (!promote_both(regions, lost)) return;
  const auto& [losers, winners] = regions;
  cluster_.heal();
  for (const auto from : winners) {
    for (const auto to : losers) cluster_.network().delay_replication(from, to, cluster_.now() + seconds(40));
  }
  cluster_.run_for(seconds(15) + up_to(seconds(10)));
  for (const auto node : winners) cluster_.crash(node);
  cluster_.run_for(seconds(15));
  cluster_.call(losers.front(),
                {"REGION", "PROMOTE", "FROM", cluster_.node(winners.front()).config().region, "FORCE"});
  cluster_.run_for(seconds(10));
  ledger_.expect_writes(began_, replicated, "the loss of a winner before its first sync");
  set_region(sides_[other], region_names[other]);
  ledger_.checks_reads = settle("the loss of a winner before its first sync");
}

// The home is cut off from the second region, and only replication reaches the third. A promotion of the second region would
// overwrite the newer copies in the third.
void RegionsRun::promote_beside_newer_region(NodeIndex primary) {
  const Region lost = region_of(primary), other = 1 - lost;
  const auto [second, third] = split_off_third_region(primary);
  cluster_.split(sides_[lost], second);
  block_bus(sides_[lost], third);
  cluster_.run_for(seconds(3) + up_to(seconds(5)));
  const WorldTime replicated = cluster_.now() - milliseconds(500);
  for (const auto node : sides_[lost]) cluster_.crash(node);
  cluster_.run_for(seconds(2) + up_to(seconds(10)));
  cluster_.call(any_of(second), {"REGION", "PROMOTE", "FROM", region_names[lost]});
  cluster_.run_for(seconds(5));
  if (served_slots(second) == 0) promote_with_force_if_needed(any_of(third), lost);
  cluster_.run_for(seconds(10));
  set_region(third, region_names[other]);
  ledger_.checks_reads = settle("a promotion beside a newer region");
  ledger_.expect_writes(began_, replicated, "a promotion beside a newer region");
}

// The promoted region is lost too. The former home returns and serves, because it cannot reach the third region, which knows of the
// promotion. After that, only FORCE may promote the third region, because that discards the writes of the former home.
void RegionsRun::return_to_unknown_promotion(NodeIndex primary) {
  const Region first = region_of(primary), other = 1 - first;
  const auto [second, third] = split_off_third_region(primary);
  auto primaries = sides_[first];
  std::erase_if(primaries, [&](NodeIndex node) { return !cluster_.serves(node); });
  for (const auto node : sides_[first]) cluster_.crash(node);
  promote_with_force_if_needed(any_of(second), first);
  cluster_.run_for(seconds(25));
  for (const auto node : second) cluster_.crash(node);
  cluster_.split(sides_[first], third);
  for (const auto node : sides_[first]) cluster_.restart(node);
  // The primaries have loaded snapshots, so they wait for their remote replicas until the operator forces them.
  cluster_.run_for(seconds(8));
  for (const auto node : primaries) cluster_.call(node, {"FAILOVER", "FORCE"});
  // If the remote replicas had become voters, the former home cannot serve, and has nothing to lose.
  const bool has_served =
      cluster_.wait_until([&] { return served_slots(sides_[first]) == core::slot_count; }, seconds(30));
  cluster_.run_for(seconds(2));
  cluster_.heal();
  cluster_.run_for(seconds(15) + up_to(seconds(20)));
  cluster_.call(third.front(), {"REGION", "PROMOTE", "FROM", region_names[other]});
  cluster_.run_for(seconds(10));
  if (has_served && served_slots(third) > 0)
    return violate("I37", "a promotion without FORCE has discarded the writes of a region that had returned");
  promote_with_force_if_needed(third.front(), other);
  cluster_.run_for(seconds(10));
  if (served_slots(third) != core::slot_count)
    return violate("liveness", "slots stay down after the promotion of a third region");
  set_region(third, region_names[other]);
  ledger_.checks_reads = settle("the promotion of a third region");
}

}  // namespace vswim::sim
