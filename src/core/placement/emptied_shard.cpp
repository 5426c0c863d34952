#include "core/placement/emptied_shard.hpp"

#include "core/placement/shard_count.hpp"

namespace vswim::core {

namespace {

constexpr Duration turn_of_replicas = seconds(5);

bool has_its_primary(const LocalNode& local) {
  return local.is_replica_role() && local.view.is_peer(local.log.primaryship()->node);
}

}  // namespace

// The primary is free once it is alone in its shard.
void EmptiedShard::become_free() {
  if (!has_its_primary(local_) || !shard_is_empty(local_) || is_in_new_shard(local_)) since_ = now_;
  if (now_ < since_ + turn_of_replicas) return;
  out_.notice("this shard has no slots: leaving it, to be of use elsewhere");
  changes_.relocation.leave();
}

void EmptiedShard::tick() {
  if (!changes_.may_move() || table_.awaits_cutover) return;  // No shard of a standby has slots.
  if (changes_.relocation.follows_primary()) {
    out_.notice("I'm a sub-replica! Reconfiguring myself to follow my primary to its shard");
    return changes_.relocation.join(view_.member(log_.primaryship()->node)->shard);
  }
  if (settings_.shards != 0 && settings_.rebalance) return become_free();
  const auto& taker = log_.last_taker();
  const bool is_at_rest =
      engine_.keys == 0 && jobs_.is_idle() && taker_.is_idle() && !lingering_.claims().owns_any();
  if (!taker || !(local_.primary_here || has_its_primary(local_)) || !is_at_rest) return reset();
  if (!shard_is_empty(local_) || !is_serving_shard(local_, *taker)) return reset();
  if (since_ == Instant::long_ago()) {
    since_ = now_;
    if (local_.primary_here)
      out_.notice(
          "My last slot was migrated to node " + local_.name_of(*view_.primary_of(*taker)) +
          (settings_.allow_replica_migration ? ". I become its replica" : ". I am now an empty primary"));
  }
  const bool awaits_replicas =
      local_.primary_here && !local_.reachable_peers().empty() && now_ < since_ + turn_of_replicas;
  if (!settings_.allow_replica_migration || awaits_replicas) return;
  out_.notice("this shard has no slots any more: moving to " + local_.name_of(*taker) +
              ", which has taken the last of them");
  changes_.relocation.join(*taker);
}

}  // namespace vswim::core
