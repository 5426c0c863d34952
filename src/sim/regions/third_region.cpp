// Events with three regions. For the time of an event, one remote replica of each shard forms a region of its own.
#include "sim/regions/run_state.hpp"

namespace vswim::sim {

void RegionsRun::set_region(const std::vector<NodeIndex>& nodes, const char* name) {
  for (const auto node : nodes) {
    cluster_.node(node).config().region = name;
    cluster_.node(node).reconfigure();
  }
}

// Moves all homes to the region of `primary`. Returns the servers that stay in the other region, and those of the new one, whose
// name sorts first.
std::array<std::vector<NodeIndex>, 2> RegionsRun::split_off_third_region(NodeIndex primary) {
  cluster_.call(primary, {"REGION", "SWITCHOVER"});
  settle("a switchover");
  std::vector<NodeIndex> second, third;
  std::set<ShardId> shards;
  for (const auto node : sides_[1 - region_of(primary)])
    (shards.insert(cluster_.shard_of(node)).second ? third : second).push_back(node);
  set_region(third, "central");
  cluster_.run_for(seconds(3));
  ledger_.checks_reads = false;
  return {second, third};
}

// The two remaining regions cannot reach each other, and both are promoted. The same one must win in every shard.
void RegionsRun::promote_two_regions(NodeIndex primary) {
  const Region lost = region_of(primary);
  auto regions = split_off_third_region(primary);
  const auto winners = regions[1];
  for (const auto node : sides_[lost]) cluster_.crash(node);
  cluster_.split(regions[0], regions[1]);
  if (rng_.below(2) == 0) std::swap(regions[0], regions[1]);
  for (const auto& region : regions) {
    cluster_.run_for(up_to(seconds(15)));
    promote_with_force_if_needed(any_of(region), lost);
    if (!cluster_.wait_until([&] { return served_slots(region) == core::slot_count; }, seconds(10)))
      return violate("liveness", "slots stay down after a promotion in one of two regions");
  }
  cluster_.run_for(up_to(seconds(5)));
  cluster_.heal();
  cluster_.run_for(seconds(30));
  if (served_slots(winners) != core::slot_count)
    return violate("I37", "the wrong one of two promoted regions has won a shard");
  if (served_slots(sides_[1 - lost]) != core::slot_count)
    return violate("I20", "two promoted regions keep serving");
  set_region(winners, region_names[1 - lost]);
  ledger_.checks_reads = settle("the promotion of two regions");
}

// The promoted region is lost too. The former home returns and serves, because it cannot reach the third region, which knows of the
// promotion. After that, only FORCE may promote the third region, because that discards the writes of the former home.
void RegionsRun::return_to_unknown_promotion(NodeIndex primary) {
  const Region first = region_of(primary), other = 1 - first;
  const auto [second, third] = split_off_third_region(primary);
  for (const auto node : sides_[first]) cluster_.crash(node);
  promote_with_force_if_needed(any_of(second), first);
  cluster_.run_for(seconds(25));
  for (const auto node : second) cluster_.crash(node);
  cluster_.split(sides_[first], third);
  for (const auto node : sides_[first]) cluster_.restart(node);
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
