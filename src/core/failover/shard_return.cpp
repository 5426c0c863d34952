#include "core/failover/shard_return.hpp"

#include "base/mutation.hpp"
#include "core/node/peers.hpp"

namespace vswim::core {

std::optional<ShardId> ShardReturn::waiting_shard() const {
  for (const auto& node : live_members(local_)) {
    const auto* info = view_.info(node);
    if (info != nullptr && std::ranges::count(info->awaits, local_.self()) > 0 &&
        VSWIM_RULE(in_sync_holder_returns))
      return view_.member(node)->shard;
  }
  return std::nullopt;
}

// Outside that shard, the copy would grow stale, and `valkey-cli --cluster fix` could bring its deleted keys back.
std::optional<ShardId> ShardReturn::serving_shard_of_copy() const {
  if (engine_.keys == 0 || !VSWIM_RULE(forgotten_replica_returns)) return std::nullopt;
  for (const auto& [shard, slots] : local_.slots_by_shard()) {
    if (copy_.is_unchanged_copy_of(shard) && is_serving_shard(local_, shard)) return shard;
  }
  return std::nullopt;
}

bool ShardReturn::may_move_to(const ShardId& shard) const {
  const bool has_left_by_takeover = local_.lineage.founding(local_.shard()) != nullptr;
  return !has_left_by_takeover && shard != local_.shard() && shard_is_empty(local_) &&
         relocation_.is_ready() && (engine_.keys == 0 || copy_.is_unchanged_copy_of(shard));
}

void ShardReturn::step() {
  constexpr Duration check_interval = milliseconds(200), request_interval = seconds(2);
  if (!local_.primary_here || !local_.only_member() || log_.slots().owns_any() || now_ < next_check_) return;
  next_check_ = now_ + check_interval;
  const auto waiting = waiting_shard();
  const auto former = waiting ? waiting : serving_shard_of_copy();
  if (!former || !may_move_to(*former)) return;
  // A shard that does not wait for this node compares no copies, so its primary has to show first that it has all of this one.
  if (!waiting && now_ >= contained_at_ + check_interval && VSWIM_RULE(forgotten_copy_is_kept)) {
    next_check_ = now_ + request_interval;
    return out_.ask_for_facts(*view_.primary_of(*former));
  }
  out_.notice("this node returns to " + local_.name_of(*former) +
              (waiting ? ", which waits for it" : ", whose data it has"));
  relocation_.join(*former);
}

void ShardReturn::on_facts(const NodeId& from, const status::Facts& facts) {
  if (facts.serves && copy_.is_contained_in(view_.member(from)->shard, facts.version))
    contained_at_ = next_check_ = now_;
}

}  // namespace vswim::core
