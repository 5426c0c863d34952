// Events in which a region is lost and the other one is promoted.
#include "base/text.hpp"
#include "sim/regions/run_state.hpp"
#include "sim/scenario/letters.hpp"

namespace vswim::sim {

namespace {

std::string_view word_after(std::string_view text, std::string_view start) {
  const auto at = text.find(start);
  text.remove_prefix(at == std::string_view::npos ? text.size() : at + start.size());
  return text.substr(0, text.find(' '));
}

}  // namespace

core::SlotSet RegionsRun::moving_slots_in(std::string_view reply) {
  return core::parse_slot_list(word_after(reply, "Slots ")).value_or(core::SlotSet{});
}

// Large gossip goes to only three servers, which may all be in the lost region.
void RegionsRun::repeat_while_news_is_late(const std::vector<std::string>& command, Region to) {
  cluster_.network().set_tap([](const Parcel& parcel) { return !parcel.stream; });
  for (int round = 0; round < 10; ++round) {
    cluster_.node(any_of(sides_[to])).command(command, {});
    cluster_.run_for(milliseconds(500));
    if (served_slots(sides_[to]) > core::slot_count)
      violate("I20", "a repeated promotion has made a second primary");
  }
  cluster_.network().set_tap({});
}

void RegionsRun::promote(NodeIndex primary) {
  const Region lost = region_of(primary), to = 1 - lost;
  if (rng_.below(2) == 0) {
    for (const auto replica : members(cluster_.shard_of(primary), to)) cluster_.cut(primary, replica);
  }
  if (rng_.below(4) != 0) move_slot(ledger_.any_slot());
  cluster_.run_for(up_to(rng_.below(2) == 0 ? milliseconds(600) : seconds(3)));
  ledger_.checks_reads = false;
  cluster_.split(sides_[0], sides_[1]);
  // The checker of confirmed writes does not allow for a region that keeps confirming them after it has been replaced.
  if (world_.confirms || rng_.below(2) == 0) {
    for (const auto node : sides_[lost]) cluster_.crash(node);
  }
  cluster_.run_for(up_to(seconds(3)));
  const std::vector<std::string> command{"REGION", "PROMOTE", "FROM", region_names[lost]};
  const NodeIndex coordinator = any_of(sides_[to]);
  const auto asked = cluster_.now();
  const auto reply = cluster_.call(coordinator, command).value_or("no reply");
  const auto since_ms = parse_integer(word_after(reply, "Unix time "));
  if (!since_ms) return violate("liveness", reply);
  const WorldTime since =
      asked + (Instant{} + milliseconds(*since_ms) - cluster_.node(coordinator).clock().read(asked));
  if (has_hurried_operator()) repeat_while_news_is_late(command, to);
  if (rng_.below(2) == 0) {
    cluster_.run_for(up_to(seconds(4)));
    cluster_.node(any_of(sides_[to])).command(command, {});
  }
  const auto serve_all = [&] { return served_slots(sides_[to]) >= core::slot_count; };
  if (!cluster_.wait_until(serve_all, seconds(8)))
    return violate("liveness", "slots stay down after: " + reply);
  if (served_slots(sides_[to]) > core::slot_count) violate("I20", "two promoted shards serve the same slot");
  cluster_.run_for(up_to(seconds(5)));
  if (!settle("a promotion")) return;
  ledger_.expect_writes(began_, since, "a promotion", moving_slots_in(reply));
  cluster_.run_for(seconds(1));
  ledger_.checks_reads = true;
}

// The first successor crashes before others join it, and returns after another one has been promoted.
void RegionsRun::repeat_promotion(NodeIndex primary) {
  const Region lost = region_of(primary);
  const ShardId shard = cluster_.shard_of(primary);
  const auto copies = members(shard, 1 - lost);
  const std::vector<std::string> command{"REGION", "PROMOTE", "FROM", region_names[lost]};
  const auto has_left = [&](NodeIndex node) { return cluster_.shard_of(node) != shard; };
  ledger_.checks_reads = false;
  for (const auto node : sides_[lost]) cluster_.crash(node);
  cluster_.call(any_of(copies), command);
  if (!cluster_.wait_until([&] { return std::ranges::any_of(copies, has_left); }, seconds(8)))
    return violate("liveness", "no replica is promoted");
  const NodeIndex first = *std::ranges::find_if(copies, has_left),
                  other = *std::ranges::find_if_not(copies, has_left);
  const bool has_served = rng_.below(3) == 0;
  if (has_served) {  // The others learn of its slots only after its death.
    for (const auto node : copies) {
      if (node != first) cluster_.stop(node, seconds(2));
    }
  }
  cluster_.run_for(has_served ? milliseconds(1'900) : up_to(milliseconds(600)));
  cluster_.crash(first);
  if (rng_.below(3) == 0) {  // It returns at once instead, without its data.
    cluster_.restart(first, {.with_data = false, .exact_data = false, .loading = {}});
    cluster_.run_for(seconds(15));
    if (settle("an interrupted promotion"))
      ledger_.expect_writes(began_, began_ + milliseconds(500), "an interrupted promotion");
    return void(ledger_.checks_reads = true);
  }
  cluster_.run_for(seconds(has_served ? 30 : 10));
  const WorldTime repeated = cluster_.now();
  promote_with_force_if_needed(other, lost);
  cluster_.run_for(seconds(8));
  if (served_slots(sides_[1 - lost]) != core::slot_count)
    violate("liveness", "slots stay down after a repeated promotion");
  cluster_.restart(first);
  cluster_.run_for(seconds(5));
  const WorldTime returned = cluster_.now();
  if (settle("a repeated promotion")) ledger_.expect_writes(repeated, returned, "a repeated promotion");
  ledger_.checks_reads = true;
}

// The home is not lost after all. Its primary is only in a slow command, and the remote replicas lag.
void RegionsRun::promote_beside_busy_primary(NodeIndex primary) {
  const Region home = region_of(primary);
  for (const auto replica : members(cluster_.shard_of(primary), 1 - home))
    cluster_.network().delay_replication(primary, replica, cluster_.now() + seconds(3));
  cluster_.run_for(milliseconds(300));
  for (const auto replica : members(cluster_.shard_of(primary), home)) {
    if (replica != primary && rng_.below(2) == 0) cluster_.pause_main(replica, seconds(2));
  }
  cluster_.pause_main(primary, milliseconds(1'500) + up_to(seconds(3)));
  const WorldTime paused = cluster_.now();
  cluster_.node(any_of(sides_[1 - home])).command({"REGION", "PROMOTE", "FROM", region_names[home]}, {});
  cluster_.run_for(seconds(20));
  if (settle("a promotion beside a busy primary"))
    ledger_.expect_writes(began_, paused, "a promotion beside a busy primary");
}

// A replica restarts without its data just after it has been chosen. The other replicas of its shard must keep theirs.
void RegionsRun::restart_chosen_replica(NodeIndex primary) {
  const Region lost = region_of(primary), to = 1 - lost;
  const auto copies = members(cluster_.shard_of(primary), to);
  const WorldTime replicated = cluster_.now() - milliseconds(500);
  ledger_.checks_reads = false;
  for (const auto node : sides_[lost]) cluster_.crash(node);
  const auto reply =
      cluster_.call(any_of(sides_[to]), {"REGION", "PROMOTE", "FROM", region_names[lost]}).value_or("");
  for (const auto node : copies) {
    if (reply.find("moves to " + cluster_.node(node).config().bus.ip_text() + ":") != std::string::npos)
      restart_with_empty_file(node);
  }
  cluster_.run_for(seconds(15));
  if (!promote_until_served(to) || !settle("the restart of a chosen replica")) return;
  ledger_.expect_writes(began_, replicated, "the restart of a chosen replica");
  ledger_.checks_reads = true;
}

std::string RegionsRun::promote_with_force_if_needed(NodeIndex coordinator, Region lost) {
  std::vector<std::string> command{"REGION", "PROMOTE", "FROM", region_names[lost]};
  auto reply = cluster_.call(coordinator, command).value_or("");
  if (reply.find("try again in 10 s") != std::string::npos) {
    cluster_.run_for(seconds(10));
    reply = cluster_.call(coordinator, command).value_or("");
  }
  if (reply.find("With FORCE") == std::string::npos) return reply;
  command.emplace_back("FORCE");
  return cluster_.call(coordinator, command).value_or("");
}

bool RegionsRun::promote_until_served(Region to) {
  for (int attempt = 0; attempt < 2; ++attempt) {
    cluster_.call(any_of(sides_[to]), {"REGION", "PROMOTE", "FROM", region_names[1 - to]});
    if (cluster_.wait_until([&] { return served_slots(sides_[to]) == core::slot_count; }, seconds(10)))
      return true;
  }
  violate("liveness", "slots stay down: " + cluster_.call(sides_[to].front(), {"STATUS"}).value_or(""));
  return false;
}

// The lost region returns, and the promoted one is lost while the returning servers are joining it.
void RegionsRun::lose_promoted_region(NodeIndex primary) {
  const Region first = region_of(primary), second = 1 - first;
  ledger_.checks_reads = false;
  for (const auto node : sides_[first]) cluster_.crash(node);
  if (!promote_until_served(second)) return;
  {
    scenario::Letters letters(cluster_, [](const auto&...) {});
    letters.add({scenario::Fate::drop, "ShardRequest", scenario::kind_of("ShardRequest"), {}, {}, {}, {}});
    for (const auto node : sides_[first]) cluster_.restart(node);
    cluster_.run_for(seconds(3) + up_to(seconds(10)));
    for (const auto node : sides_[second]) cluster_.crash(node);
  }
  cluster_.run_for(seconds(40));  // A server gives up joining a shard after 30 s.
  if (!promote_until_served(first)) return;
  const WorldTime promoted = cluster_.now();
  cluster_.run_for(seconds(15));
  const WorldTime returned = cluster_.now();
  if (!settle("the loss of a promoted region")) return;
  ledger_.expect_writes(began_, began_ + milliseconds(500), "the loss of a promoted region");
  ledger_.expect_writes(promoted, returned, "the loss of a promoted region");
  ledger_.checks_reads = true;
}

// The promoted region is lost while the former primary still waits for its sync. That one has the highest offset, but not the
// newest data.
void RegionsRun::lose_promoted_region_during_sync(NodeIndex primary) {
  const Region first = region_of(primary), second = 1 - first;
  ledger_.checks_reads = false;
  cluster_.split(sides_[0], sides_[1]);
  cluster_.run_for(seconds(30));
  for (const auto node : sides_[first]) cluster_.crash(node);
  if (!promote_until_served(second)) return;
  const WorldTime promoted = cluster_.now();
  cluster_.heal();
  for (const auto node : sides_[second])
    cluster_.network().delay_replication(node, primary, promoted + seconds(20));
  for (const auto node : sides_[first]) cluster_.restart(node);
  cluster_.run_for(seconds(12));
  const WorldTime lost = cluster_.now();
  for (const auto node : sides_[second]) cluster_.crash(node);
  if (!promote_until_served(first) || !settle("a promotion during a sync")) return;
  ledger_.expect_writes(promoted, lost - seconds(1), "a promotion during a sync");
  ledger_.checks_reads = true;
}

}  // namespace vswim::sim
