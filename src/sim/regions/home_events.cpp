// Events after which no region has to be promoted by force: failovers, partitions, slot moves, switchovers and restarts.
#include "sim/regions/run_state.hpp"

namespace vswim::sim {

// One replica lags, so the successor may not be the server that leads the log. The successor must not wait for the remote leases to expire.
void RegionsRun::kill_primary_during_partition(NodeIndex primary) {
  const ShardId shard = cluster_.shard_of(primary);
  const NodeIndex lagging = any_of(members(shard, region_of(primary)));
  cluster_.network().delay_replication(primary, lagging, cluster_.now() + milliseconds(100));
  cluster_.run_for(milliseconds(50));
  cluster_.split(sides_[0], sides_[1]);
  cluster_.crash(primary);
  cluster_.node(primary).say_last_words({});
  cluster_.run_for(world_.lease_ttl / 2);
  if (!cluster_.primary_of(shard)) violate("I36", "a failover at home has waited for the other region");
}

void RegionsRun::lose_primary(NodeIndex primary) {
  const ShardId shard = cluster_.shard_of(primary);
  const auto kind = rng_.below(4);
  if (kind == 0) {
    cluster_.crash(primary);
    cluster_.node(primary).say_last_words({});
  } else if (kind == 1) {
    cluster_.stop(primary, seconds(3));
  } else if (kind == 2) {
    kill_primary_during_partition(primary);
  } else {  // It stays in touch with a replica, for whose copy it must not vouch.
    const NodeIndex companion = any_of(members(shard, 1 - region_of(primary)));
    ledger_.checks_reads = !world_.serve_without_majority;  // That setting allows split brain here.
    cluster_.isolate(primary);
    cluster_.isolate(companion);
    cluster_.mend(primary, companion);
  }
  cluster_.run_for(seconds(4));
  const auto successor = cluster_.primary_of(shard);
  if (!successor || region_of(*successor) != region_of(primary))
    violate("I36", "no replica at home has taken over");
  settle("the loss of a primary");
  ledger_.checks_reads = true;
}

void RegionsRun::cut_link(NodeIndex /*primary*/) {
  const auto failed = ledger_.failed_writes;
  cluster_.split(sides_[0], sides_[1]);
  cluster_.run_for(up_to(seconds(15)));
  if (settle("a partition") && ledger_.failed_writes != failed)
    violate("I36", "a partition has failed writes at home");
}

void RegionsRun::move_slot(core::Slot slot) {
  const auto source = ledger_.server_of(slot);
  for (NodeIndex target = 0; source && target < cluster_.size(); ++target) {
    if (target == source || !cluster_.serves(target)) continue;
    const auto number = std::to_string(slot);
    cluster_.node(*source).command(
        {"MIGRATESLOTS", "SLOTSRANGE", number, number, "NODE", cluster_.node(target).id().hex()}, {});
  }
}

// The log and the data reach a replica at different times.
void RegionsRun::disturb_replica(NodeIndex primary, NodeIndex replica) {
  const auto kind = rng_.below(3);
  if (kind == 0)
    return cluster_.network().delay_replication(primary, replica, cluster_.now() + replication_delay());
  if (kind == 1) return cluster_.network().set_extra_loss(primary, replica, 1'000'000);
  // Only the responses to its requests for the primary's position arrive.
  cluster_.network().set_tap([address = cluster_.node(replica).config().bus](const Parcel& parcel) {
    return parcel.to != address || parcel.bytes.find("vc1 position") != std::string::npos;
  });
}

void RegionsRun::move_slot_unseen(NodeIndex /*primary*/) {
  for (NodeIndex primary = 0; primary < cluster_.size(); ++primary) {
    if (!cluster_.serves(primary)) continue;
    for (const auto replica : members(cluster_.shard_of(primary), 1 - region_of(primary)))
      disturb_replica(primary, replica);
  }
  move_slot(ledger_.any_slot());
  cluster_.run_for(replication_delay() + seconds(1));
  if (settle("a slot migration")) ledger_.expect_writes(began_, cluster_.now(), "a slot migration");
}

std::uint64_t RegionsRun::lease_lapses() {
  std::uint64_t lapses = 0;
  for (NodeIndex node = 0; node < cluster_.size(); ++node)
    lapses += cluster_.node(node).core().routing().lapses;
  return lapses;
}

// A slow disk delays an election or a change of voters, which must not cost any server its lease.
void RegionsRun::stall_disks_soon(Region region) {
  cluster_.scheduler().after(up_to(milliseconds(1'500)), [this, region, stall = up_to(milliseconds(200))] {
    for (const auto node : sides_[region]) cluster_.node(node).disk().stall_until(cluster_.now() + stall);
  });
}

void RegionsRun::switch_over(NodeIndex primary) {
  const Region to = 1 - region_of(primary);
  const ShardId shard = cluster_.shard_of(primary);
  const auto full_syncs = cluster_.oracle().coverage.full_syncs;
  const auto lapses = lease_lapses();
  if (rng_.below(3) == 0) move_slot(ledger_.any_slot());
  stall_disks_soon(to);
  const auto reply = cluster_.call(any_of(sides_[to]), {"REGION", "SWITCHOVER"}).value_or("no reply");
  if (reply.find("The switchover is complete") == std::string::npos) return violate("liveness", reply);
  if (rng_.below(2) == 0) {  // One shard goes back, so that both regions are homes.
    cluster_.run_for(seconds(1));
    cluster_.call(any_of(members(shard, 1 - to)), {"FAILOVER"});
    cluster_.run_for(seconds(1));
  }
  if (!settle("a switchover")) return;
  ledger_.expect_writes(began_, cluster_.now(), "a switchover");
  if (cluster_.oracle().coverage.full_syncs != full_syncs)
    violate("I37", "a switchover has needed a full sync");
  if (lease_lapses() != lapses) violate("I37", "a server has lost its lease during a switchover");
}

// Every disk takes almost as long for a sync as the manual allows. A failover at home must not interrupt the service.
void RegionsRun::fail_over_on_tolerable_disks(NodeIndex primary) {
  const Duration latency = world_.lease_ttl / 8 - up_to(milliseconds(10));
  for (NodeIndex node = 0; node < cluster_.size(); ++node)
    cluster_.node(node).disk().set_pace({latency, latency});
  cluster_.run_for(seconds(3));
  const NodeIndex successor = any_of(members(cluster_.shard_of(primary), region_of(primary)));
  cluster_.call(successor, {"FAILOVER"});
  if (!cluster_.wait_until([&] { return cluster_.serves(successor); }, seconds(5)) ||
      cluster_.wait_until([&] { return !cluster_.serves(successor); }, seconds(10)))
    violate("liveness", "disks within the stated limit interrupt a planned failover");
  restore_disks();
}

// Most disks are slower than that, or only the disk of the new primary is. The failover may interrupt the service several times,
// but the interruptions must come to an end.
void RegionsRun::fail_over_on_slow_disks(NodeIndex primary) {
  const ShardId shard = cluster_.shard_of(primary);
  const NodeIndex successor = any_of(members(shard, rng_.below(2)));
  const bool are_most_slow = rng_.below(2) == 0;
  const Duration latency = milliseconds(are_most_slow ? 125 : 400) + up_to(milliseconds(350));
  for (NodeIndex node = 0; node < cluster_.size(); ++node) {
    if (are_most_slow ? rng_.below(4) != 0 : node == successor)
      cluster_.node(node).disk().set_pace({latency, latency});
  }
  cluster_.call(successor, {"FAILOVER"});
  cluster_.run_for(seconds(40));
  // With swim.serve-without-majority, a substitute may have replaced the shard.
  if (cluster_.wait_until([&] { return !cluster_.primary_of(cluster_.shard_of(successor)); }, seconds(10)))
    violate("liveness", "a shard with slow disks does not recover from a planned failover");
  restore_disks();
}

void RegionsRun::restore_disks() {
  for (NodeIndex node = 0; node < cluster_.size(); ++node) cluster_.node(node).disk().set_pace({});
  if (settle("a failover on slow disks"))
    ledger_.expect_writes(began_, cluster_.now(), "a failover on slow disks");
}

void RegionsRun::interrupt_switchover(NodeIndex primary) {
  const ShardId shard = cluster_.shard_of(primary);
  const NodeIndex successor = any_of(members(shard, 1 - region_of(primary)));
  if (rng_.below(2) == 0) {  // The other replicas in the new home fall behind.
    for (const auto replica : members(shard, region_of(successor))) {
      if (replica == successor) continue;
      for (const auto source : {primary, successor})
        cluster_.network().delay_replication(source, replica, cluster_.now() + seconds(4));
    }
  }
  cluster_.run_for(milliseconds(500));
  const WorldTime confirmed = cluster_.now();
  cluster_.run_for(milliseconds(100));
  cluster_.call(successor, {"FAILOVER"});
  cluster_.run_for(up_to(seconds(1)));
  cluster_.crash(successor);
  cluster_.run_for(seconds(8));
  if (!cluster_.primary_of(shard))
    violate("liveness", "the loss of the successor in a switchover stops its shard");
  if (settle("an interrupted switchover") && world_.confirms)
    ledger_.expect_writes(began_, confirmed, "an interrupted switchover");
}

// The new home crashes during a switchover. It either restarts with older files, or stays down.
void RegionsRun::lose_new_home(NodeIndex primary) {
  const ShardId shard = cluster_.shard_of(primary);
  const Region to = 1 - region_of(primary);
  const auto new_home = members(shard, to);
  const WorldTime asked = cluster_.now();
  const bool restarts = rng_.below(2) == 0;
  const auto is_served = [&] {
    return served_slots(sides_[0]) + served_slots(sides_[1]) == core::slot_count;
  };
  ledger_.checks_reads = restarts;
  cluster_.call(any_of(new_home), {"FAILOVER"});
  cluster_.run_for(up_to(milliseconds(1'500)));
  for (const auto node : restarts ? new_home : sides_[to]) cluster_.crash(node);
  if (restarts) {
    for (const auto node : new_home) cluster_.restart(node, {.exact_data = false, .loading = {}});
  }
  cluster_.run_for(seconds(15));
  if (!is_served() && restarts) cluster_.call(primary, {"FAILOVER", "FORCE"});
  if (!is_served() && !restarts) cluster_.call(primary, {"REGION", "PROMOTE", "FROM", region_names[to]});
  if (!cluster_.wait_until(is_served, seconds(8)))
    violate("liveness", "the former home cannot take over again");
  if (settle("the loss of a new home")) ledger_.expect_writes(began_, asked, "the loss of a new home");
  ledger_.checks_reads = true;
}

// If the shard waits, its operator chooses the remote copy.
void RegionsRun::recover_home(const ShardId& shard, Region home) {
  if (cluster_.wait_until([&] { return cluster_.primary_of(shard).has_value(); }, seconds(8))) {
    if (region_of(*cluster_.primary_of(shard)) != home) violate("I36", "a failover has left the home region");
    return;
  }
  if (has_double_faults()) {
    cluster_.split(sides_[0], sides_[1]);
    cluster_.run_for(up_to(seconds(15)));
    cluster_.heal();
    cluster_.run_for(seconds(5));
  }
  cluster_.call(any_of(members(shard, 1 - home)), {"FAILOVER", "FORCE"});
}

// The primary fails after only its remote replicas have received its writes for a while.
void RegionsRun::outdate_home(NodeIndex primary) {
  const ShardId shard = cluster_.shard_of(primary);
  for (const auto replica : members(shard, region_of(primary)))
    cluster_.network().delay_replication(primary, replica, cluster_.now() + seconds(12));
  cluster_.run_for(seconds(7));
  const WorldTime replicated = cluster_.now();
  cluster_.run_for(seconds(1));
  cluster_.crash(primary);
  if (rng_.below(2) == 0) cluster_.restart(primary, {.with_data = false, .exact_data = false, .loading = {}});
  recover_home(shard, region_of(primary));
  cluster_.run_for(seconds(2));
  if (settle("an outdated home")) ledger_.expect_writes(began_, replicated, "an outdated home");
}

// The replicas at home receive the writes at half their rate, until the primary fails.
void RegionsRun::slow_down_home(NodeIndex primary) {
  const ShardId shard = cluster_.shard_of(primary);
  const auto home = members(shard, region_of(primary));
  const WorldTime start = cluster_.now();
  for (; cluster_.now() < start + seconds(16); cluster_.run_for(milliseconds(100))) {
    for (const auto replica : home)
      cluster_.network().delay_replication(primary, replica, cluster_.now() + (cluster_.now() - start));
  }
  const WorldTime replicated = cluster_.now() - seconds(1);
  cluster_.crash(primary);
  cluster_.isolate(primary);  // The writes that are still on their way are lost.
  recover_home(shard, region_of(primary));
  cluster_.run_for(seconds(2));
  if (settle("a slow home")) ledger_.expect_writes(began_, replicated, "a slow home");
}

// The servers of a shard's home come back with older files. With slow links, its remote replicas are frozen or cut off
// meanwhile, and some servers may come back without any data.
void RegionsRun::restart_home(NodeIndex primary) {
  const ShardId shard = cluster_.shard_of(primary);
  const auto home = members(shard, region_of(primary));
  const WorldTime crashed = cluster_.now();
  for (const auto node : home) cluster_.crash(node);
  cluster_.run_for(milliseconds(100) + up_to(seconds(2)));
  const bool is_cut_off = has_slow_links() && rng_.below(2) == 0;
  if (is_cut_off) {
    cluster_.split(sides_[0], sides_[1]);
  } else if (has_slow_links()) {
    const Duration frozen = up_to(seconds(4));
    for (const auto node : members(shard, 1 - region_of(primary))) cluster_.stop(node, frozen);
  }
  for (const auto node : home)
    cluster_.restart(node,
                     {.with_data = !is_cut_off || rng_.below(2) == 0, .exact_data = false, .loading = {}});
  if (is_cut_off) {
    cluster_.run_for(up_to(seconds(40)));
    cluster_.heal();
  }
  recover_home(shard, region_of(primary));
  if (settle("a restart of the home")) ledger_.expect_writes(began_, crashed, "a restart of the home");
}

}  // namespace vswim::sim
