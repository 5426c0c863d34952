#include "core/services/relocation.hpp"

namespace vswim::core {

namespace {

constexpr Duration move_interval = seconds(5);

bool has_other_members(const LocalNode& local, const ShardId& shard) {
  return std::ranges::any_of(local.view.members_of(shard),
                             [&](const NodeId& node) { return node != local.self(); });
}

}  // namespace

bool shard_is_empty(const LocalNode& local) {
  const auto is_used = [](const SlotEntry& entry) { return entry.state != SlotState::none; };
  return local.log.slots().where(is_used).none() && local.log.exports().empty() && !local.has_open_import();
}

bool is_serving_shard(const LocalNode& local, const ShardId& shard) {
  const auto primary = local.view.primary_of(shard);
  return shard != local.shard() && primary && local.view.is_alive(*primary) && local.slots_of(shard).any();
}

void Relocation::join(const ShardId& shard, std::function<void(bool)> on_arrival) {
  next_try_ = now_ + move_interval;
  auto then = [this, shard, old = local_.shard(), was_last = local_.only_member(),
               on_arrival = std::move(on_arrival)](const contract::Completed& done) {
    next_try_ = now_ + move_interval;
    if (succeeded(done)) {
      // Another node may have joined the old shard while this one was leaving.
      const bool is_gone = was_last && !has_other_members(local_, old);
      if (is_gone) gossip_.delete_shard(old);
      home_.reset();
      return on_arrival ? on_arrival(is_gone) : void();
    }
    out_.warn("could not move to " + local_.name_of(shard) + ": " + done.text);
    is_left_behind_ |= local_.shard() == old;
    if (local_.shard() != old && !home_) home_ = old;
  };
  rights_.stand_aside(operations_.move_node(contract::JoinShard{{}, shard}, std::move(then)));
}

void Relocation::leave() {
  next_try_ = now_ + move_interval;
  rights_.stand_aside(
      operations_.move_node(contract::RemoveFromShard{{}, local_.self()}, [this](const auto& done) {
        if (succeeded(done)) out_.act(FlushAll{});
      }));
}

void Relocation::return_home() {
  // Somebody may have found another use for this node.
  if (!local_.only_member() || local_.is_replica_role() || log_.slots().owns_any()) home_.reset();
  if (home_ && view_.primary_of(*home_)) join(*home_);
}

bool Relocation::is_ready() const {
  return !rights_.stands_aside() && !operations_.is_moving_node() && local_.engine.is_known() &&
         !engine_.loading && !local_.is_stopping() && now_ >= next_try_;
}

bool Relocation::follows_primary() const {
  if (!local_.is_replica_role() || !view_.has_left(log_.primaryship()->node) || home_ || is_left_behind_)
    return false;
  const auto* primary = view_.member(log_.primaryship()->node);
  return primary != nullptr && engine_.keys == 0 && shard_is_empty(local_) &&
         is_serving_shard(local_, primary->shard);
}

}  // namespace vswim::core
