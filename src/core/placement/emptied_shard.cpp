#include "core/placement/emptied_shard.hpp"

#include "core/data/destruction.hpp"
#include "core/placement/shard_count.hpp"

namespace vswim::core {

namespace {

constexpr Duration turn_of_replicas = seconds(5);

bool has_its_primary(const LocalNode& local) {
  return local.is_replica_role() && local.view.is_peer(local.log.primaryship()->node);
}

}  // namespace

void EmptiedShard::become_free(bool is_unneeded) {
  if (!is_unneeded) since_ = now_;
  if (now_ < since_ + turn_of_replicas) return;
  out_.notice("this shard has no slots: leaving it, so that this server can join another one");
  changes_.relocation.leave();
}

void EmptiedShard::tick() {
  if (table_.awaits_cutover) return;  // No shard of a standby has slots.
  const bool rebalances = settings_.shards != 0 && settings_.rebalance;
  if (rebalances && local_.is_remote(local_.self()) && !local_.leased())
    return become_free(changes_.relocation.is_ready() && !changes_.manual.mode() &&
                       may_abandon_shard(local_));
  if (!changes_.may_move()) return;
  if (changes_.relocation.follows_primary()) {
    out_.notice("I'm a sub-replica! Reconfiguring myself to follow my primary to its shard");
    return changes_.relocation.join(view_.member(log_.primaryship()->node)->shard);
  }
  // The primary is free once it is alone in its shard.
  if (rebalances)
    return become_free(has_its_primary(local_) && shard_is_empty(local_) && !is_in_new_shard(local_));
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
