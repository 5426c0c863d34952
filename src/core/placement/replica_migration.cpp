#include "core/placement/replica_migration.hpp"

#include "base/assert.hpp"
#include "core/failover/kinship.hpp"
#include "core/node/peers.hpp"
#include "core/placement/picture.hpp"
#include "core/placement/shard_count.hpp"

namespace vswim::core {

namespace {

// A cluster that does not form itself only wants one replica, for a shard that has had one.
std::size_t wanted_replicas(const Settings& settings) {
  return settings.shards == 0 ? 1 : static_cast<std::size_t>(std::max<std::int64_t>(settings.replicas, 1));
}

std::size_t barrier(const Settings& settings) {
  return static_cast<std::size_t>(std::max<std::int64_t>(settings.migration_barrier, 1));
}

bool any_shard(const Picture& picture, const std::function<bool(const PlacedShard&)>& is) {
  return std::ranges::any_of(picture.shards, is) || std::ranges::any_of(picture.without, is);
}

// Returns the shard that needs `node` as its copy in another region. A cluster that forms itself evens out its shards anyway. And
// the servers of a replaced shard may yet return and join its successor.
std::optional<ShardId> remote_place_of(const LocalNode& local, const Picture& picture, const NodeId& node) {
  if (local.settings.shards != 0 || !local.is_remote(node) || !VSWIM_RULE(remote_replica_migration))
    return std::nullopt;
  const auto plan = share_remote_replicas(picture);
  const auto is_replaced = [&](const auto& shard) { return successor_of(local, shard.first).has_value(); };
  if (!plan.contains(node) || std::ranges::any_of(local.view.shards(), is_replaced)) return std::nullopt;
  return plan.at(node);
}

// Returns the shards to which other remote replicas of this shard are about to move. The primary lets only those replicas go, and
// another one that kept asking would hold the consent that they need.
std::set<ShardId> remote_places_of_peers(const LocalNode& local, const Picture& picture) {
  std::set<ShardId> places;
  if (!local.is_remote(local.self()) || !VSWIM_RULE(remote_replica_yields)) return places;
  for (const auto& peer : local.reachable_peers()) {
    if (const auto place = remote_place_of(local, picture, peer)) places.insert(*place);
  }
  return places;
}

}  // namespace

// As in a native cluster, a primary that gets its first slots while others have replicas is owed one.
void ReplicaMigration::note_gains(const Picture& picture) {
  constexpr Duration time_without_slots = seconds(3);
  const bool replicas_exist =
      any_shard(picture, [](const auto& shard) { return shard.primary && shard.members.size() > 1; });
  const auto owners = local_.shards_with_slots();
  auto before = std::exchange(without_slots_, {});
  for (const auto& [shard, members] : view_.shards()) {
    const Instant since = before.try_emplace(shard, now_).first->second;
    if (!owners.contains(shard)) without_slots_[shard] = since;
    if (owners.contains(shard) && replicas_exist && now_ >= since + time_without_slots)
      gained_slots_.insert(shard);
  }
  std::erase_if(gained_slots_, [&](const ShardId& shard) {
    return !view_.shards().contains(shard) || !owners.contains(shard);
  });
}

void ReplicaMigration::find_orphans(Picture& picture) {
  const auto wanted = wanted_replicas(settings_);
  const bool has_surplus = settings_.shards != 0 && any_shard(picture, [&](const auto& one) {
                             return one.good_replicas().size() > wanted;
                           });
  auto before = std::exchange(orphaned_, {});
  for (auto& shard : picture.shards) {
    const bool is_owed_one =
        shard.members.size() == 1 && (shard.bereaved || gained_slots_.contains(shard.shard));
    shard.orphaned = shard.primary && (is_owed_one || (has_surplus && shard.members.size() <= wanted));
    if (shard.orphaned) orphaned_[shard.shard] = before.try_emplace(shard.shard, now_).first->second;
  }
}

bool ReplicaMigration::may_migrate() const {
  return settings_.allow_replica_migration && local_.is_replica_role() && table_.cluster_ok &&
         changes_.may_move() && engine_.is_replica && !local_.is_gone(log_.primaryship()->node);
}

void ReplicaMigration::request_move(const ShardId& to) {
  s_.request = {rng_.next() >> 2, to, now_};
  out_.send(*view_.primary_of(to), MoveQuestion{to, s_.request->number});
}

// A replica that restarts is back within the first delay, which a native cluster has too. Free servers get the second one as their
// turn. The orphan is asked first, because a consent to leave keeps the other replicas of this shard from leaving for a while.
void ReplicaMigration::tick() {
  if (local_.alone()) return;
  auto picture = picture_of(local_);
  note_gains(picture);
  find_orphans(picture);
  s_.request.reset();
  const auto remote_place = remote_place_of(local_, picture, local_.self());
  s_.spare_since = remote_place ? std::min(s_.spare_since, now_) : Instant::never();
  if (!may_migrate()) return;
  // The delay leaves time to a user who is adding replicas one by one.
  if (remote_place && now_ >= s_.spare_since + seconds(15)) return request_move(*remote_place);
  if (orphaned_.empty()) return;
  const auto taken = remote_places_of_peers(local_, picture);
  for (const Duration delay : {seconds(5), seconds(15)}) {
    const auto plan =
        plan_replicas(picture, settings_.shards == 0 ? 0 : wanted_replicas(settings_), barrier(settings_));
    const auto own = plan.find(local_.self());
    VSWIM_ASSERT(own == plan.end() || orphaned_.contains(own->second), "a replica is sent only to an orphan");
    if (own != plan.end() && !taken.contains(own->second) && now_ >= orphaned_.at(own->second) + delay)
      return request_move(own->second);
    picture.free.clear();
  }
}

void ReplicaMigration::on_message(const NodeId& from, const MoveConsent& consent) {
  constexpr Duration timeout = seconds(1);
  if (!s_.request || consent.number != s_.request->number || now_ >= s_.request->sent_at + timeout ||
      !may_migrate())
    return;
  const auto [number, to, sent_at, is_wanted] = *s_.request;
  const auto& own_primary = log_.primaryship()->node;
  if (!is_wanted && consent.shard == to && local_.speaks_for_another(from, to)) {
    s_.request->is_wanted = true;
    return out_.send(own_primary, MoveQuestion{local_.shard(), number});
  }
  if (!is_wanted || consent.shard != local_.shard() || from != own_primary) return;
  s_.request.reset();
  const auto orphan = view_.primary_of(to);
  out_.notice("Migrating to orphaned primary " + (orphan ? local_.name_of(*orphan) : "") + " of shard " +
              to.hex().substr(0, 8));
  changes_.relocation.join(to);
}

// A consent binds until the server that got it has moved, to whichever shard.
bool ReplicaMigration::binds(const Consent& consent, const NodeId& requester) const {
  return consent.node != requester && now_ < consent.until && local_.speaks_for(consent.node, consent.origin);
}

bool ReplicaMigration::may_leave(const NodeId& node) const {
  // A replica that never takes over is a copy, but it confirms no writes.
  const bool any_copy_counts = settings_.shards != 0 && settings_.confirming_replicas == 0;
  const bool is_needed_elsewhere =
      local_.is_remote(node) && remote_place_of(local_, picture_of(local_), node);
  const auto peers = steady_peers(local_);
  const auto is_current_neighbor = [&](const NodeId& peer) {
    return peer != node && local_.region_of(peer) == local_.region_of(node) &&
           !local_.says(peer, &NodeInfo::lacks_link);
  };
  if (is_needed_elsewhere && std::ranges::none_of(peers, is_current_neighbor) &&
      VSWIM_RULE(remote_replica_stays))
    return false;
  const auto remaining = std::ranges::count_if(peers, [&](const NodeId& peer) {
    const auto* info = view_.info(peer);
    return peer != node && info != nullptr && !info->draining && info->health == "online" &&
           (view_.offset(peer).value_or(OffsetRegister{}).may_stand ||
            (any_copy_counts && info->no_failover) || (is_needed_elsewhere && local_.is_remote(peer)));
  });
  return !binds(s_.leaving, node) && static_cast<std::size_t>(remaining) >= barrier(settings_);
}

bool ReplicaMigration::is_wanted(const NodeId& node) const {
  const bool another_comes = binds(s_.coming, node) && view_.is_alive(s_.coming.node);
  const auto staying = std::ranges::count_if(local_.shard_members(), [&](const NodeId& member) {
    return view_.is_alive(member) && !local_.is_draining(member);
  });
  const bool has_slots = log_.slots().owns_any();
  const bool has_room = has_slots && static_cast<std::size_t>(staying) <= wanted_replicas(settings_);
  const auto is_planned = [&] {
    if (settings_.shards == 0) return remote_place_of(local_, picture_of(local_), node) == local_.shard();
    return std::ranges::any_of(places_of_free_servers(local_),
                               [&](const auto& place) { return place.second == local_.shard(); });
  };
  return (has_slots || policy_.rebalances()) &&
         policy_.accepts_replica(node, !another_comes && (has_room || is_planned()));
}

void ReplicaMigration::on_message(const NodeId& from, const MoveQuestion& request) {
  constexpr Duration longest_move = seconds(60);
  if (!local_.primary_here || !local_.leased() || !changes_.hand_over.is_idle() || local_.is_stopping())
    return;
  const bool leaves = view_.is_peer(from);
  if (request.shard != local_.shard() || !view_.is_alive(from) ||
      !(leaves ? may_leave(from) : is_wanted(from)))
    return;
  auto& given = leaves ? s_.leaving : s_.coming;
  given = {from, view_.member(from)->shard, now_ + longest_move};
  out_.send(from, MoveConsent{request.shard, request.number});
}

}  // namespace vswim::core
