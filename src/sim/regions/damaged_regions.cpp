// Events in which the region that is promoted has troubles of its own: its copies are down, empty or in doubt, or it is lost too.
#include "sim/regions/run_state.hpp"
#include "sim/remedies.hpp"

namespace vswim::sim {

// One remote replica misses some writes, and the other one is down when the home is lost. The user starts it only if asked to.
void RegionsRun::promote_while_newest_copy_is_down(NodeIndex primary) {
  const Region lost = region_of(primary), to = 1 - lost;
  auto newer = members(cluster_.shard_of(primary), to);
  const NodeIndex older = newer.back();
  newer.pop_back();
  ledger_.checks_reads = false;
  cluster_.network().delay_replication(primary, older, cluster_.now() + seconds(8));
  for (const auto node : sides_[lost]) cluster_.cut(node, older);
  cluster_.run_for(seconds(4));
  const WorldTime replicated = cluster_.now();
  cluster_.run_for(seconds(1));
  for (const auto node : sides_[lost]) cluster_.crash(node);
  for (const auto node : newer) cluster_.crash(node);
  cluster_.run_for(up_to(seconds(40)));
  cluster_.call(older, {"REGION", "PROMOTE", "FROM", region_names[lost]});
  cluster_.run_for(seconds(5));
  for (const auto node : newer) cluster_.restart(node);
  cluster_.run_for(seconds(5));
  if (!promote_until_served(to) || !settle("a promotion without the newest copy")) return;
  ledger_.expect_writes(began_, replicated, "a promotion without the newest copy");
  ledger_.checks_reads = true;
}

// A replica that never saves still has the file of its full sync, from when the shard was empty.
void RegionsRun::restart_with_empty_file(NodeIndex node) {
  auto file = cluster_.node(node).engine().image();
  file.data = {};
  file.history = std::string(file.history.size(), '0');
  file.offset = file.version.offset = 1;
  cluster_.crash(node);
  cluster_.restart(node, {.loading = {}, .dump = std::move(file)});
}

// The remote replicas of a shard restart with empty files while the link is down. A promotion would empty the home when it returns.
void RegionsRun::promote_empty_copies(NodeIndex primary) {
  const Region home = region_of(primary);
  const auto copies = members(cluster_.shard_of(primary), 1 - home);
  ledger_.checks_reads = false;
  cluster_.split(sides_[0], sides_[1]);
  const WorldTime cut = cluster_.now();
  for (const auto node : copies) restart_with_empty_file(node);
  cluster_.run_for(seconds(1) + up_to(seconds(10)));
  cluster_.call(any_of(sides_[1 - home]), {"REGION", "PROMOTE", "FROM", region_names[home]});
  cluster_.run_for(seconds(8));
  if (!settle("a promotion of empty copies")) return;
  ledger_.expect_writes(began_, cut, "a promotion of empty copies");
  ledger_.checks_reads = true;
}

// Only replication reaches the remote replicas while a slot moves, so their logs and their gossip still name the former owner.
void RegionsRun::promote_after_unlogged_move(NodeIndex primary) {
  const Region lost = region_of(primary), to = 1 - lost;
  cluster_.call(primary, {"REGION", "SWITCHOVER"});
  if (!settle("a switchover")) return;
  ledger_.checks_reads = false;
  const WorldTime before_move = cluster_.now();
  block_bus(sides_[lost], sides_[to]);
  const core::Slot slot = ledger_.any_slot();
  // If only the source's deletions arrive, the slot's keys are lost, and the reply has to say so.
  const bool loses_slot = rng_.below(2) == 0;
  if (loses_slot) {
    cluster_.run_for(seconds(1));
    for (const auto node : sides_[lost]) {
      if (node == ledger_.server_of(slot)) continue;
      for (const auto replica : sides_[to])
        cluster_.network().delay_replication(node, replica, cluster_.now() + seconds(16));
    }
  }
  move_slot(slot);
  cluster_.run_for(seconds(15));
  for (const auto node : sides_[lost]) cluster_.crash(node);
  const auto reply = promote_with_force_if_needed(any_of(sides_[to]), lost);
  if (reply.find("The promotion has begun") == std::string::npos) return violate("liveness", reply);
  if (moving_slots_in(reply).count() > 1) violate("I37", "a promotion has listed slots that did not move");
  if (!promote_until_served(to) || !settle("a promotion after a slot migration")) return;
  ledger_.expect_writes(began_, before_move, "a promotion after a slot migration",
                        loses_slot ? moving_slots_in(reply) : core::SlotSet{});
  ledger_.checks_reads = true;
}

// The source's remote replicas miss all or the end of a slot migration. Some copies restart when the source's region is lost.
void RegionsRun::promote_after_missed_move(NodeIndex /*primary*/) {
  const core::Slot slot = ledger_.any_slot();
  const auto source = ledger_.server_of(slot);
  if (!source) return;
  const Region lost = region_of(*source), to = 1 - lost;
  const WorldTime replicated = cluster_.now() - milliseconds(500);
  ledger_.checks_reads = false;
  if (rng_.below(2) == 0) {
    for (const auto node : members(cluster_.shard_of(*source), to)) cluster_.isolate(node);
  } else {  // The logs arrive, but the keys do not.
    for (const auto from : sides_[lost]) {
      for (const auto node : sides_[to])
        cluster_.network().delay_replication(from, node, cluster_.now() + seconds(45));
    }
  }
  move_slot(slot);
  cluster_.run_for(up_to(seconds(20)));
  if (rng_.below(2) == 0) open_slot(ledger_.any_slot());
  enum class Fate : std::uint8_t { machines_fail, keepers_survive, primaries_are_stuck, keeps_serving };
  const auto fate = static_cast<Fate>(rng_.below(4));
  const bool keeps_running = fate == Fate::primaries_are_stuck || fate == Fate::keeps_serving;
  for (const auto node : sides_[lost]) {
    if (fate == Fate::primaries_are_stuck && cluster_.serves(node))
      cluster_.node(node).run_script(seconds(45));
    if (keeps_running) continue;
    cluster_.crash(node);
    if (fate == Fate::machines_fail) continue;
    cluster_.node(node).say_last_words(milliseconds(1));
    cluster_.node(node).stand_in(milliseconds(40));
  }
  cluster_.heal();
  for (const auto node : sides_[to]) {
    if (rng_.below(2) == 0) continue;
    cluster_.crash(node);
    cluster_.restart(node);
  }
  cluster_.run_for(seconds(5) + up_to(seconds(10)));
  if (keeps_running) {
    promote_with_force_if_needed(any_of(sides_[to]), lost);
    cluster_.run_for(seconds(15));
  }
  // A surviving shard that has restarted with snapshots waits for its replicas in the lost region.
  cluster_.run_for(seconds(5));
  follow_remedies(cluster_, any_of(sides_[to]));
  if (!promote_until_served(to) || !settle("a promotion after a missed migration")) return;
  ledger_.expect_writes(began_, replicated, "a promotion after a missed migration");
  close_open_slots();
  ledger_.checks_reads = true;
}

// Begins a key-by-key migration.
void RegionsRun::open_slot(core::Slot slot) {
  const auto source = ledger_.server_of(slot);
  for (NodeIndex target = 0; source && target < cluster_.size(); ++target) {
    if (target == source || !cluster_.serves(target)) continue;
    cluster_.call(target, {"SETSLOT", std::to_string(slot), "IMPORTING", cluster_.node(*source).id().hex()});
    cluster_.call(*source, {"SETSLOT", std::to_string(slot), "MIGRATING", cluster_.node(target).id().hex()});
  }
}

// A migration between two surviving shards is the operator's to close. Any other must have ended with the promotion.
void RegionsRun::close_open_slots() {
  for (NodeIndex node = 0; node < cluster_.size(); ++node) {
    const auto& table = cluster_.node(node).core().routing();
    for (core::Slot slot = 0; cluster_.serves(node) && slot < core::slot_count; ++slot) {
      const auto mode = table.mode[slot];
      if (mode != core::SlotMode::migrating && mode != core::SlotMode::importing) continue;
      const auto is_peer = [&](NodeIndex other) {
        return table.peer[slot] < table.routes.size() &&
               cluster_.shard_of(other) == table.routes[table.peer[slot]].shard;
      };
      if (std::ranges::none_of(sides_[0], is_peer) && std::ranges::none_of(sides_[1], is_peer))
        return violate("liveness", "a slot is still open for a shard that has been replaced");
      cluster_.call(node, {"SETSLOT", std::to_string(slot), "STABLE"});
    }
  }
}

void RegionsRun::replace_server(NodeIndex node) {
  if (cluster_.node(node).alive()) cluster_.crash(node);
  cluster_.wipe_disk(node);
  cluster_.restart(node, {.with_data = false, .exact_data = false, .loading = {}});
}

// The promoted region gets a new server and is then lost. The former home returns, and forgets the servers that it knows there.
// The new server returns after that, and must not bring the promotion with it.
void RegionsRun::forget_promoted_region(NodeIndex primary) {
  if (world_.shards == 0) return;  // New servers find their places only in a cluster that forms itself.
  const Region first = region_of(primary), second = 1 - first;
  cluster_.call(primary, {"REGION", "SWITCHOVER"});
  if (!settle("a switchover")) return;
  std::vector<std::string> known;
  for (const auto node : sides_[second]) known.push_back(cluster_.node(node).id().hex());
  ledger_.checks_reads = false;
  for (const auto node : sides_[first]) cluster_.crash(node);
  if (!promote_until_served(second)) return;
  cluster_.run_for(seconds(5));
  const NodeIndex added =
      *std::ranges::find_if_not(sides_[second], [&](NodeIndex node) { return cluster_.serves(node); });
  replace_server(added);
  cluster_.run_for(seconds(10) + up_to(seconds(50)));
  for (const auto node : sides_[second]) cluster_.crash(node);
  for (const auto node : sides_[first]) cluster_.restart(node);
  cluster_.run_for(seconds(30));
  for (const auto& id : known) cluster_.call(primary, {"FORGET", id});
  cluster_.run_for(seconds(2));
  const WorldTime forgotten = cluster_.now();
  cluster_.restart(added);
  const auto is_interrupted = [&] { return served_slots(sides_[first]) != core::slot_count; };
  if (cluster_.wait_until(is_interrupted, seconds(30)))
    return violate("I37", "a promotion has taken effect after its servers were forgotten");
  for (const auto node : sides_[second]) replace_server(node);
  if (!settle("forgetting a promoted region")) return;
  ledger_.expect_writes(forgotten, cluster_.now() - seconds(1), "forgetting a promoted region");
  ledger_.checks_reads = true;
}

// New servers start at the addresses of the lost region. The cluster is whole again only when it has forgotten the old ids.
void RegionsRun::rebuild_lost_region(NodeIndex primary) {
  if (world_.shards == 0) return;
  const Region lost = region_of(primary);
  ledger_.checks_reads = false;
  for (const auto node : sides_[lost]) cluster_.crash(node);
  if (!promote_until_served(1 - lost)) return;
  const WorldTime promoted = cluster_.now();
  cluster_.run_for(up_to(seconds(20)));
  for (const auto node : sides_[lost]) replace_server(node);
  if (!settle("rebuilding a lost region")) return;
  ledger_.expect_writes(promoted, cluster_.now() - seconds(1), "rebuilding a lost region");
  ledger_.checks_reads = true;
}

// An unrelated cluster is created at the address of a lost primary. The remote copies must survive until they are promoted.
void RegionsRun::create_cluster_at_lost_address(NodeIndex primary) {
  if (world_.shards == 0) return;
  const Region lost = region_of(primary);
  ledger_.checks_reads = false;
  cluster_.split(sides_[0], sides_[1]);
  for (const auto node : sides_[lost]) cluster_.crash(node);
  replace_server(primary);
  cluster_.run_for(seconds(5));
  cluster_.call(primary, {"ADDSLOTSRANGE", "0", "16383"});
  cluster_.run_for(seconds(5));
  cluster_.heal();
  // The two clusters never merge, so this has to end before the checker of I20 expects one of them to give way.
  cluster_.run_for(seconds(5) + up_to(seconds(25)));
  cluster_.crash(primary);
  if (!promote_until_served(1 - lost)) return;
  for (const auto node : sides_[lost]) replace_server(node);
  if (!settle("a new cluster at a lost address")) return;
  ledger_.expect_writes(began_, began_ + milliseconds(500), "a new cluster at a lost address");
  ledger_.checks_reads = true;
}

}  // namespace vswim::sim
