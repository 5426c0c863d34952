#include "sim/regions/regions_run.hpp"

#include "sim/administrators.hpp"
#include "sim/regions/run_state.hpp"
#include "sim/workload.hpp"

namespace vswim::sim {

RunResult RegionsRun::go() {
  if (world_.shards == 0) formed_ = form(cluster_, {world_.slots ? std::vector{4U, 5U} : std::vector{6U}});
  while (cluster_.size() < world_.seeds) cluster_.add_node();
  const Duration max_age =
      has_long_delays() ? seconds(20) : std::array{milliseconds(300), seconds(1), seconds(8)}[rng_.below(3)];
  assign_regions(max_age);
  if (has_untimely_moves() && world_.shards != 0) switch_over_before_formation();
  if (settle("formation")) {
    ledger_.start();
    is_chaotic() ? run_general_faults() : run_single_events();
    if (ledger_.bounded_reads == 0) violate("liveness", "no replica has answered a read");
  }
  RunResult result;
  result.seed = settings_.seed;
  result.conditions = std::string("regions") + (world_.slots ? "" : " set") +
                      (world_.confirms ? " confirmed" : "") + (is_chaotic() ? " chaotic" : "") +
                      (world_.serve_without_majority ? " substitutes" : "") +
                      " age=" + std::to_string(max_age.ms()) + "ms";
  return with_outcome(std::move(result), cluster_);
}

ClusterSettings RegionsRun::draw_world() {
  ClusterSettings world;
  world.seed = rng_.next();
  world.clock_error_ppm = settings_.clock_error_ppm;
  world.advises_witnesses = true;
  world.tolerated_losses = has_three_voters() ? 1 : 2;
  world.confirms = world.needs_replica = rng_.below(2) == 0;
  world.shares_configuration = is_chaotic();
  world.serve_without_majority = !is_chaotic() && settings_.seed % 5 == 2;
  world.slots = rng_.below(4) != 0;
  if (!world.slots || is_chaotic()) return world;
  world.shards = 2;
  world.replicas = 3;
  world.seeds = 8;
  return world;
}

void RegionsRun::assign_regions(Duration max_age) {
  for (NodeIndex node = 0; node < cluster_.size(); ++node) {
    sides_[region_of(node)].push_back(node);
    auto& config = cluster_.node(node).config();
    config.region = region_names[region_of(node)];
    config.replica_max_age = max_age;
    cluster_.node(node).reconfigure();
    cluster_.node(node).report_replicas();
  }
  cluster_.set_latency_between_regions(milliseconds(40));
}

void RegionsRun::run_general_faults() {
  WorkloadRates rates;
  rates.cas = seconds(2);  // Such entries wait for the other region, and would hide rule L14.
  Workload workload(cluster_, formed_, rates, Rng(rng_.next()));
  Operator person(cluster_, formed_, Rng(rng_.next()));
  Nemesis nemesis(cluster_, formed_, person, draw_profile(rng_, world_.lease_ttl), Rng(rng_.next()));
  Administrators administrators(cluster_, Rng(rng_.next()));
  cluster_.run_for(seconds(1));
  workload.start();
  nemesis.start();
  administrators.start();
  person.start(seconds(2));
  for (const auto end = cluster_.now() + settings_.safety; cluster_.now() < end;
       cluster_.run_for(up_to(seconds(20))))
    cluster_.node(any_of(sides_[rng_.below(2)])).command({"REGION", "SWITCHOVER"}, {});
}

void RegionsRun::run_single_events() {
  std::vector events{&RegionsRun::lose_primary,     &RegionsRun::cut_link,
                     &RegionsRun::move_slot_unseen, &RegionsRun::move_slot_unseen,
                     &RegionsRun::switch_over,      &RegionsRun::restart_home,
                     &RegionsRun::promote,          &RegionsRun::interrupt_switchover};
  if (has_double_faults())
    events.insert(events.end(),
                  {&RegionsRun::outdate_home, &RegionsRun::repeat_promotion, &RegionsRun::outdate_home,
                   &RegionsRun::repeat_promotion, &RegionsRun::lose_new_home, &RegionsRun::lose_new_home});
  if (loses_both_regions()) {
    events.insert(events.end(), 4, &RegionsRun::lose_promoted_region);
    events.insert(events.end(), 4, &RegionsRun::lose_promoted_region_during_sync);
  }
  for (int weight = 0; has_damaged_regions() && weight < 3; ++weight)
    events.insert(events.end(),
                  {&RegionsRun::promote_while_newest_copy_is_down, &RegionsRun::promote_empty_copies,
                   &RegionsRun::promote_after_unlogged_move, &RegionsRun::forget_promoted_region,
                   &RegionsRun::rebuild_lost_region, &RegionsRun::create_cluster_at_lost_address});
  for (int weight = 0; has_slow_links() && weight < 4; ++weight)
    events.insert(events.end(),
                  {&RegionsRun::slow_down_home, &RegionsRun::fail_over_on_slow_disks,
                   &RegionsRun::restart_home, &RegionsRun::promote_beside_newer_region,
                   &RegionsRun::restart_chosen_replica, &RegionsRun::promote_beside_busy_primary});
  for (int weight = 0; has_three_voters() && weight < 8; ++weight)
    events.insert(events.end(),
                  {&RegionsRun::fail_over_on_tolerable_disks, &RegionsRun::fail_over_on_slow_disks});
  for (int weight = 0; has_untimely_moves() && weight < 4; ++weight)
    events.insert(events.end(),
                  {&RegionsRun::undo_switchover, &RegionsRun::move_home_to_small_servers,
                   &RegionsRun::promote_while_bus_is_blocked, &RegionsRun::promote_past_stuck_script});
  for (int weight = 0; has_failing_successors() && weight < 8; ++weight)
    events.insert(events.end(), {&RegionsRun::restart_successor, &RegionsRun::lose_successor,
                                 &RegionsRun::empty_successor});
  if (has_outdated_copies()) events.insert(events.end(), 16, &RegionsRun::promote_after_missed_move);
  if (has_third_region()) {
    events.insert(events.end(), 5, &RegionsRun::promote_two_regions);
    events.insert(events.end(), 5, &RegionsRun::return_to_unknown_promotion);
    events.insert(events.end(), 5, &RegionsRun::lose_winner_before_sync);
  }
  for (const auto end = cluster_.now() + settings_.safety;
       cluster_.now() < end && cluster_.oracle().violations.empty();) {
    began_ = cluster_.now();
    cluster_.run_for(seconds(1) + up_to(seconds(1)));
    const auto primary = ledger_.server_of(ledger_.any_slot());
    primary ? (this->*events[rng_.below(events.size())])(*primary)
            : violate("liveness", "a slot is not served");
  }
}

bool RegionsRun::settle(const std::string& event) {
  cluster_.heal();
  cluster_.network().set_tap({});
  for (NodeIndex node = 0; node < cluster_.size(); ++node) {
    if (!cluster_.node(node).alive()) cluster_.restart(node);
  }
  WorldTime whole_since = cluster_.now();
  const auto stays_whole = [&] {
    if (!is_whole() || !is_at_home()) whole_since = cluster_.now();
    return cluster_.now() >= whole_since + seconds(2);
  };
  if (cluster_.wait_until(stays_whole, seconds(90), milliseconds(250))) return true;
  const auto status = cluster_.call(0, {"STATUS"}).value_or("");
  is_whole() ? violate("I36", "votes or confirmations are not at home after " + event)
             : violate("liveness", "after " + event + ": " + status);
  return false;
}

bool RegionsRun::is_whole() {
  for (NodeIndex index = 0; index < cluster_.size(); ++index) {
    auto& node = cluster_.node(index);
    const auto is_healthy = [](const contract::Member& one) { return one.health == contract::Health::ok; };
    const auto& table = node.core().routing();
    if (!std::ranges::all_of(node.membership().members, is_healthy) || table.copies.any()) return false;
    if (members(cluster_.shard_of(index), 1 - region_of(index)).size() < 2) return false;
    if (!cluster_.serves(index) &&
        (node.clock_now() >= table.read_bound.until || node.clock_now() >= table.lease_until))
      return false;
  }
  return served_slots(sides_[0]) + served_slots(sides_[1]) == core::slot_count;
}

bool RegionsRun::is_at_home() {
  for (NodeIndex primary = 0; primary < cluster_.size(); ++primary) {
    if (!cluster_.serves(primary)) continue;
    std::set<NodeId> needed;
    for (const auto& voter : cluster_.node(primary).provider().own_seat()->configuration().voters) {
      if (voter.role != shard_log::Role::learner) needed.insert(voter.node);
    }
    if (needed.size() < 3) return false;
    needed.merge(cluster_.oracle().named_in_sync(cluster_.shard_of(primary)));
    for (const auto node : sides_[1 - region_of(primary)]) {
      if (needed.contains(cluster_.node(node).id())) return false;
    }
  }
  return true;
}

std::ptrdiff_t RegionsRun::served_slots(const std::vector<NodeIndex>& nodes) {
  std::ptrdiff_t count = 0;
  for (const auto node : nodes)
    count +=
        cluster_.serves(node) ? std::ranges::count(cluster_.node(node).core().routing().served, true) : 0;
  return count;
}

std::vector<NodeIndex> RegionsRun::members(const ShardId& shard, Region region) {
  auto nodes = sides_[region];
  std::erase_if(nodes, [&](NodeIndex node) { return cluster_.shard_of(node) != shard; });
  return nodes;
}

RunResult run_regions_seed(const RunSettings& settings, Cluster::Tracer tracer) {
  return RegionsRun(settings, std::move(tracer)).go();
}

}  // namespace vswim::sim
