#include "core/formation/rebalance.hpp"

#include "base/mutation.hpp"
#include "core/data/destruction.hpp"
#include "core/placement/picture.hpp"
#include "core/placement/shard_count.hpp"

namespace vswim::core {

namespace {

constexpr Duration taker_timeout = seconds(10), retry_delay = seconds(30);
constexpr Duration quiet_time = seconds(5);  // More servers may be on their way, or restarting.

std::size_t replicas_per_shard(const LocalNode& local) {
  return static_cast<std::size_t>(local.settings.replicas);
}

std::vector<ShardSlots> slots_of_shards(const LocalNode& local, const Picture& picture) {
  auto slots = local.slots_by_shard();
  std::vector<ShardSlots> shards(picture.shards.size());
  std::ranges::transform(picture.shards, shards.begin(), [&](const auto& one) {
    return ShardSlots{one.shard, slots[one.shard]};
  });
  return shards;
}

// Removes and returns the shards that are too many.
std::vector<ShardSlots> take_surplus(const LocalNode& local, const Picture& picture,
                                     std::vector<ShardSlots>& shards) {
  const auto ids = surplus_shards(local, picture);
  const auto is_surplus = [&](const ShardSlots& one) { return ids.contains(one.shard); };
  std::vector<ShardSlots> surplus;
  std::ranges::copy_if(shards, std::back_inserter(surplus), is_surplus);
  std::erase_if(shards, is_surplus);
  return surplus;
}

// Slots leave their home region only if no shard is left there.
std::vector<SlotMove> plan_moves_at_home(const LocalNode& local, std::vector<ShardSlots> sharers,
                                         std::vector<ShardSlots> leavers) {
  const auto is_elsewhere = [&](const ShardSlots& one) {
    return regions_differ(local.settings.region, local.home_of(one.shard));
  };
  SlotSet elsewhere;
  const auto leave_out = [&](const ShardSlots& one) {
    if (is_elsewhere(one)) elsewhere |= one.slots;
    return is_elsewhere(one);
  };
  if (!std::ranges::all_of(sharers, is_elsewhere)) std::erase_if(sharers, leave_out);
  std::erase_if(leavers, leave_out);
  return plan_slot_moves(sharers, leavers, slot_count - elsewhere.count());
}

std::size_t regions_with_copies(const LocalNode& local, const ShardId& shard) {
  std::set<std::string_view> regions;
  for (const auto& node : local.view.members_of(shard)) {
    if (!local.is_draining(node) && !local.region_of(node).empty()) regions.insert(local.region_of(node));
  }
  return regions.size();
}

bool has_all_copies(const LocalNode& local, const PlacedShard& shard) {
  const auto confirms = [&](const PlacedServer& one) {
    return one.id != shard.primary && !local.never_takes_over(one.id);
  };
  return shard.members.size() > replicas_per_shard(local) &&
         std::cmp_greater_equal(std::ranges::count_if(shard.members, confirms),
                                local.settings.confirming_replicas) &&
         regions_with_copies(local, shard.shard) >= regions_with_copies(local, local.shard()) &&
         std::ranges::all_of(shard.members, &PlacedServer::has_data);
}

bool all_serve(const LocalNode& local, const Picture& picture) {
  return local.table.cluster_ok && std::ranges::all_of(picture.shards, [&](const PlacedShard& shard) {
           const auto primary = local.view.primary_of(shard.shard);
           return primary && local.view.member(*primary)->health == contract::Health::ok;
         });
}

}  // namespace

bool Rebalance::give(const std::vector<SlotMove>& moves, const std::string& reason) {
  if (!settings_.migration_obstacle.empty()) return false;
  std::vector<SlotGift> gifts;
  for (const auto& move : moves) {
    if (move.from != local_.shard()) continue;
    out_.notice(reason + slots_text(move.slots) + " go to " + local_.name_of(move.to));
    gifts.push_back({move.slots, move.to, true});
  }
  if (gifts.empty()) return false;
  s_.write = exports_.begin(gifts, std::nullopt);
  s_.gave_at = now_;
  s_.retry_at = now_ + retry_delay;
  return true;
}

void Rebalance::tick() {
  if (!local_.is_stopping()) s_.emptying.reset();
  if (!changes_.policy.rebalances() || !local_.primary_here || !log_.slots().owns_any()) return;
  const auto picture = picture_of(local_);
  auto sharers = slots_of_shards(local_, picture);
  const auto surplus = take_surplus(local_, picture, sharers);
  std::map<ShardId, bool> may_receive;
  for (const auto& one : sharers) may_receive[one.shard] = true;
  for (const auto& shard : new_shards(local_, picture)) {
    sharers.push_back({shard.shard, {}});
    may_receive[shard.shard] = has_all_copies(local_, shard) || !VSWIM_RULE(replicas_before_slots);
  }
  if (std::exchange(s_.may_receive, may_receive) != may_receive || !all_serve(local_, picture))
    s_.sharers_since = now_;
  const bool are_slots_moving =
      !log_.exports().empty() || local_.has_open_import() ||
      std::ranges::any_of(table_.mode, [](SlotMode mode) { return mode != SlotMode::stable; });
  if (!changes_.may_move() || are_slots_moving || now_ < std::max(s_.retry_at, s_.sharers_since + quiet_time))
    return;
  auto moves = plan_moves_at_home(local_, sharers, surplus);
  std::erase_if(moves, [&](const SlotMove& move) { return !may_receive.at(move.to); });
  give(moves, "rebalancing: slots ");
}

bool Rebalance::is_giving() const {
  const auto is_alive = [&](const auto& one) {
    return now_ < std::max(exports_.heard_at(one.first), s_.gave_at) + taker_timeout;
  };
  return operations_.in_flight(s_.write) || local_.has_open_import() ||
         std::ranges::any_of(log_.exports(), is_alive);
}

bool Rebalance::give_all_away() {
  if (!settings_.rebalance || settings_.shards == 0 || !local_.primary_here ||
      (s_.emptying && s_.emptying->has_given_up))
    return false;
  if (is_giving()) return true;
  const auto own = log_.slots().owned();
  const auto is_remote = [&](const NodeId& node) { return local_.is_remote(node); };
  if (own.none() || !may_dissolve_shard(local_) || std::ranges::any_of(local_.reachable_peers(), is_remote))
    return false;
  if (s_.emptying && s_.emptying->slots_before == own.count()) {
    s_.emptying->has_given_up = true;
    out_.warn("shutdown: no other shard has taken slots " + slots_text(own) +
              ": they are not served until this server is back");
    return false;
  }
  const auto picture = picture_of(local_);
  auto others = slots_of_shards(local_, picture);
  std::erase_if(others, [&](const ShardSlots& one) { return one.shard == local_.shard(); });
  // Other shards without their replicas suggest that the whole cluster is being shut down.
  const auto is_complete = [&](const auto& one) {
    return one.shard == local_.shard() || one.members.size() > replicas_per_shard(local_);
  };
  if (all_serve(local_, picture) && std::ranges::all_of(picture.shards, is_complete) &&
      give(plan_moves_at_home(local_, others, {{local_.shard(), own}}),
           "shutdown: no other server has this shard's data. Before this server exits, slots "))
    s_.emptying = {own.count()};
  return s_.emptying && now_ < s_.gave_at + taker_timeout;
}

}  // namespace vswim::core
