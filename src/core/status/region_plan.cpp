#include "core/status/region_plan.hpp"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "base/joined.hpp"
#include "base/mutation.hpp"
#include "core/status/advice.hpp"
#include "core/status/lost_successor.hpp"
#include "core/status/module_warnings.hpp"
#include "core/status/refusal_text.hpp"
#include "core/status/region_advice.hpp"
#include "core/status/slot_assignment.hpp"

namespace vswim::core::status {

namespace {

bool can_be_handed_to(const Node& node, const std::string& region) {
  return node.region == region && node.facts && node.facts->in_sync && node.facts->lease_ms > 0 &&
         node.facts->refusal.empty();
}

// A primary that is stuck in a script keeps its lease, but it cannot hand over.
bool is_stuck(const Shard& shard) {
  return is_serving(shard) && primary_runs_script(shard) && VSWIM_RULE(region_stuck_script);
}

bool can_hand_over(const Shard& shard) { return is_serving(shard) && !is_stuck(shard); }

// A switchover is preferred, because it loses nothing. It needs a primary that hands over, and a replica that can catch up.
bool needs_takeover(const Shard& shard, const RegionMove& move) {
  const auto can_catch_up = [&](const Node& node) {
    return node.region == move.to && node.facts && node.facts->in_sync;
  };
  return !can_hand_over(shard) ||
         (std::ranges::none_of(shard.nodes, can_catch_up) && VSWIM_RULE(region_broken_replication));
}

// Only replicas at home confirm writes, but all of them count for min-replicas-to-write.
bool would_refuse_writes(const Shard& shard, const Node& successor, bool takes_over) {
  // In a switchover, a replica that cannot follow the present primary is not expected to follow the next one.
  const auto follows = [&](const Node& node) {
    return &node != &successor && node.facts && (takes_over || node.facts->serves || node.facts->in_sync);
  };
  const auto confirms = [&](const Node& node) {
    return follows(node) && node.region == successor.region && !node.no_failover;
  };
  return std::cmp_less(std::ranges::count_if(shard.nodes, confirms), successor.facts->confirming_replicas) ||
         std::cmp_less(std::ranges::count_if(shard.nodes, follows), successor.facts->replicas_needed);
}

// The coordinator takes over its own shard, because a server that gets a new primary ends the waits of its clients.
const Node* planned_successor(const Shard& shard, const RegionMove& move) {
  const auto rank = [&](const Node& node) {
    return std::tuple(can_be_handed_to(node, move.to), node.facts && !node.facts->would_evict,
                      !node.no_failover, !node.draining, node.id == move.coordinator, node.id);
  };
  const Node& best = *std::ranges::max_element(shard.nodes, {}, rank);
  return can_be_handed_to(best, move.to) ? &best : nullptr;
}

// Gossip may not have brought the first slots of a new shard yet.
bool has_slots(const Shard& shard) {
  return shard.slots.any() || std::ranges::any_of(shard.nodes, [](const Node& node) {
           return node.facts && (node.facts->complete_slots | node.facts->leaving_slots).any();
         });
}

// A region that is lost during a switchover may still have had the votes. And after restarts, nobody may know the home any more.
bool is_to_move(const Cluster& cluster, const Shard& shard, const RegionMove& move) {
  if (shard.home != move.to && (move.from.empty() || shard.home == move.from)) return true;
  if (!move.may_take_over || is_serving(shard) || shard.word() == nullptr || shard.word()->lease_ms > 0)
    return false;
  return shard.home.empty() || (shard.home == move.to && std::ranges::count(missing_voters(cluster, shard),
                                                                            move.from, &Node::region) > 0);
}

// The copies in several regions are rarely equal, so a lead of less than a second does not count.
bool is_much_newer(const Facts& other, const Facts& chosen) {
  constexpr std::uint64_t tolerance_ms = 1'000;
  if (!other.has_copy) return false;
  // A copy from before a takeover has no version in this shard.
  if (!chosen.version.known()) return other.version.known() && other.keys > 0;
  // An age is only an upper bound. It grows while the cluster bus is cut, even if replication goes on.
  const auto age_ms =
      VSWIM_RULE(region_newer_without_bus) ? std::min(other.age_ms, other.unchanged_ms) : other.age_ms;
  return supersedes(other.version, chosen.version) &&
         (chosen.age_ms == 0 || age_ms + tolerance_ms < chosen.age_ms);
}

std::string newer_copy(const Shard& shard, const Node& successor, const RegionMove& move) {
  std::string doubt;
  for (const auto& node : shard.nodes) {
    // Any lead counts in the region that is said to be lost, because it may consist of confirmed writes.
    const bool is_ahead_at_home = node.facts && node.region == move.from && node.facts->has_copy &&
                                  supersedes(node.facts->version, successor.facts->version);
    if (is_ahead_at_home || (node.facts && is_much_newer(*node.facts, *successor.facts)))
      return "has a newer copy on " + node.address + " in " + node.region;
    if (!doubt.empty()) continue;
    if (node.facts && node.facts->loading)
      doubt = "may have a newer copy that " + node.address + " is still loading";
    if (!node.facts && node.region != move.from && !node.arbiter && VSWIM_RULE(region_silent_copy))
      doubt = "may have a newer copy on " + node.address + " (it does not answer; start it if you can)";
  }
  return doubt;
}

// Returns what a promotion of `successor` would lose beyond the last moments. FORCE accepts all of it, so the user must hear all of it.
std::vector<std::string> avoidable_losses(const Shard& shard, const Node& successor, const RegionMove& move) {
  std::vector<std::string> losses;
  if (is_stuck(shard))
    losses.push_back("loses the writes of a script, because " + why_refused(*shard.primary()));
  if (can_hand_over(shard))
    losses.push_back(
        "has a primary that still serves, but no replica in " + move.to +
        " is in sync with it, so a promotion discards its newer writes (check that replicas can reach " +
        shard.primary()->address + ")");
  if (const auto sign = sign_of_life(shard); !sign.empty())
    losses.push_back("has a primary that does not answer, but seems to be running (" + sign +
                     "), so a promotion may discard its writes");
  if (const auto newer = newer_copy(shard, successor, move); !newer.empty())
    losses.push_back(newer + ", which a promotion discards");
  // Those servers may have returned and served without knowing of the takeover that created this shard.
  if (!shard.replaced_servers.empty() && VSWIM_RULE(region_replaced_writes))
    losses.push_back("has replaced the shard of " + some_of(shard.replaced_servers) +
                     " in an earlier takeover, and a promotion discards any writes that only that older "
                     "shard has (SWIM.STATUS says how to keep them)");
  // A replica that restarts loads the file of its last full sync, even if it is set not to save.
  if (successor.facts->age_ms == 0 && successor.facts->keys == 0 && VSWIM_RULE(region_empty_copy))
    losses.push_back("has only an empty copy of unknown age in " + successor.region +
                     ", so a promotion loses its keys");
  return losses;
}

std::string describe_copy(const Facts& facts) {
  if (facts.age_ms != 0) return "with a copy that is at most " + std::to_string(facts.age_ms) + " ms old";
  return "with a copy of unknown age that has " + std::to_string(facts.keys) +
         (facts.keys == 1 ? " key" : " keys");
}

std::string describe_move(const Shard& shard, const Node& successor, bool takes_over) {
  const Facts& facts = *successor.facts;
  std::string text = "moves to " + successor.address + " " +
                     (takes_over          ? describe_copy(facts)
                      : facts.would_evict ? "with all its writes"
                                          : "without loss");
  if (would_refuse_writes(shard, successor, takes_over))
    text +=
        ", and refuses writes, and may not confirm reads, until you add a replica or lower "
        "swim.min-sync-replicas and min-replicas-to-write" +
        remark_on_barred_replicas(shard, successor.region);
  if (takes_over && !facts.would_evict && !facts.refusal.empty())
    text += ", but " + problem_as_primary(successor);
  return text;
}

// These problems prevent a switchover, whereas a promotion may go ahead in spite of them.
std::string why_unfit(const Shard& shard, const Node& successor) {
  if (would_refuse_writes(shard, successor, false))
    return "has too few replicas in " + successor.region +
           " for swim.min-sync-replicas or min-replicas-to-write, or they are not in sync" +
           remark_on_barred_replicas(shard, successor.region);
  return successor.facts->would_evict ? problem_as_primary(successor) : "";
}

// Its servers do not accept another promotion until the successor's have failed, or have been suspected for a while.
bool awaits_silent_successor(const Cluster& cluster, const Shard& shard) {
  const Shard* successor = shard.successor ? cluster.find(*shard.successor) : nullptr;
  return shard.is_replaced && shard.word() != nullptr && successor != nullptr && successor->word() == nullptr;
}

std::string why_no_move(const Shard& shard, const RegionMove& move) {
  if (is_stuck(shard) && !move.may_take_over)
    return "cannot be handed over, because " + why_refused(*shard.primary());
  for (const auto& node : shard.nodes) {
    if (can_hand_over(shard) && node.region == move.to && node.facts && node.facts->in_sync &&
        !node.facts->refusal.empty())
      return problem_as_primary(node);
  }
  if (can_hand_over(shard))
    return "has no replica in " + move.to + " that is in sync and could accept writes";
  if (!move.may_take_over) return "has no primary that answers and serves";
  const auto silent = std::ranges::find_if(
      shard.nodes, [&](const Node& node) { return node.region == move.to && !node.facts; });
  return "has no usable copy in " + move.to +
         (silent == shard.nodes.end() ? "" : " (start " + silent->address + " if you can)");
}

// If a promoted server has died before the others could join it, they may be in several shards by now. They are planned as one
// shard, which has the id of the one with the newest copy. It includes the lost server if that has served, and gets its slots.
void group_around_lost_successor(Cluster& cluster, const ShardId& successor, const RegionMove& move) {
  const auto waits = [&](const Shard& shard) { return shard.lost_successor() == successor; };
  const auto moves = [&](const Shard& shard) { return waits(shard) && is_to_move(cluster, shard, move); };
  const Shard* lost = cluster.find(successor);
  const bool is_in_lost_region =
      lost == nullptr || std::ranges::count(lost->nodes, move.from, &Node::region) > 0;
  if (!is_in_lost_region && std::ranges::none_of(cluster.shards, moves)) return;
  const Shard waiting = servers_awaiting(cluster, successor);
  const Node* best = best_copy(waiting, move.to);
  if (best == nullptr) return;
  Shard& group = *std::ranges::find_if(cluster.shards, [&](const Shard& shard) {
    return std::ranges::count(shard.nodes, best->id, &Node::id) > 0;
  });
  group.home = move.from;
  const auto is_absorbed = [&, id = group.id](const Shard& shard) {
    return shard.id != id && (waits(shard) || (shard.id == successor && shard.slots.any()));
  };
  for (const auto& shard : cluster.shards) {
    if (!is_absorbed(shard)) continue;
    group.slots |= shard.slots;
    group.nodes.insert(group.nodes.end(), shard.nodes.begin(), shard.nodes.end());
  }
  std::erase_if(cluster.shards, is_absorbed);
}

void group_around_lost_successors(Cluster& cluster, const RegionMove& move) {
  std::set<ShardId> successors;
  for (const auto& shard : cluster.shards) {
    if (const auto lost = shard.lost_successor()) successors.insert(*lost);
  }
  for (const auto& successor : successors) group_around_lost_successor(cluster, successor, move);
  cluster.sort_shards();
}

}  // namespace

RegionPlan plan_move(Cluster cluster, const RegionMove& move) {
  if (move.may_take_over) group_around_lost_successors(cluster, move);
  RegionPlan plan;
  Copies copies;
  // These shards stay as they are, but cannot say which slots they have.
  std::vector<std::string> unverified;
  for (const auto& shard : cluster.shards) {
    if (move.may_take_over && awaits_silent_successor(cluster, shard))
      plan.obstacles.push_back("the server that was promoted in place of " + shard.nodes.front().address +
                               " does not answer, so try again in 10 s");
    if (!has_slots(shard) || shard.is_replaced) continue;
    if (!is_to_move(cluster, shard, move)) {
      if (!is_serving(shard)) unverified.push_back(shard_name(cluster, shard));
      continue;
    }
    const bool takes_over = move.may_take_over && needs_takeover(shard, move);
    const Node* successor = takes_over             ? best_copy(shard, move.to)
                            : can_hand_over(shard) ? planned_successor(shard, move)
                                                   : nullptr;
    const auto name = shard_name(cluster, shard);
    const auto about_shard = [&](const std::string& text) { return joined(std::array{name, text}, " "); };
    const auto obstacle = successor == nullptr ? why_no_move(shard, move)
                          : move.may_take_over ? ""
                                               : why_unfit(shard, *successor);
    if (successor == nullptr || !obstacle.empty()) {
      plan.obstacles.push_back(about_shard(obstacle));
      continue;
    }
    const Facts& facts = *successor->facts;
    plan.changes.push_back(
        {shard.id, successor->id, about_shard(describe_move(shard, *successor, takes_over))});
    if (facts.would_evict) plan.losses.push_back(about_shard(problem_as_primary(*successor)));
    if (!takes_over) continue;
    for (const auto& loss : avoidable_losses(shard, *successor, move))
      plan.losses.push_back(about_shard(loss));
    copies.push_back({&shard, &facts});
    plan.age_ms =
        plan.age_ms && facts.age_ms != 0 ? std::optional(std::max(*plan.age_ms, facts.age_ms)) : std::nullopt;
  }
  plan.takes_over = !copies.empty();
  if (plan.takes_over && VSWIM_RULE(region_silent_owner)) {
    for (const auto& name : unverified)
      plan.losses.push_back(
          name +
          " has no primary that answers and serves (start it, or try again when it serves), so the promotion "
          "may take back slots that have recently moved there, and discard their newer keys");
  }
  auto slots = assign_slots(cluster, copies, move.from);
  for (const auto& [shard, facts] : copies) {
    std::ranges::find(plan.changes, shard->id, &HomeChange::shard)->takeover =
        PromotionRequest{shard->id,      slots.promoted.at(shard->id), 0,          facts->keys > 0,
                         facts->version, slots.superseded[shard->id],  slots.ceded};
  }
  if (!cluster.policy.has_one_shard) plan.moving_slots = slots.moving;
  return plan;
}

}  // namespace vswim::core::status
