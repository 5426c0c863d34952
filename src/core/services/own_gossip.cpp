#include "core/services/own_gossip.hpp"

namespace vswim::core {

bool OwnGossip::take_due() {
  return local_.view.member(local_.self()) != nullptr && operations_.may_follow(write_) &&
         std::exchange(is_stale_, false);
}

void OwnGossip::publish(contract::Batch batch, bool saves_at_once) {
  contract::UpdateGossip update{{}, contract::Scope::global, std::move(batch), saves_at_once};
  write_ = operations_.submit(std::move(update), [this](const auto&) { invalidate(); });
}

void OwnGossip::reply_when_published(CommandTicket client) {
  constexpr Duration timeout = seconds(2);  // The log has the change by now, so the reply is OK in any case.
  waits_.add(client, local_.clock.now + timeout, [this, client](bool late) {
    if (!late && (is_stale_ || operations_.in_flight(write_))) return false;
    out_.reply(client, Reply::ok());
    return true;
  });
}

contract::Batch OwnGossip::deletions(const ShardId& shard,
                                     const std::function<bool(const std::string&)>& stays) const {
  contract::Batch batch;
  const auto prefix = shard_key(shard);
  const auto& live = local_.view.global().live();
  for (auto it = live.lower_bound(prefix); it != live.end() && it->first.starts_with(prefix); ++it) {
    if (!stays(it->first)) batch.push_back({it->first, std::nullopt, it->second.revision});
  }
  return batch;
}

void OwnGossip::delete_shard(const ShardId& shard) {
  // Servers of the shard that this one has replaced find the next successor through it.
  const auto* founding = local_.lineage.founding(shard);
  const bool is_needed = founding != nullptr && founding->by_user && VSWIM_RULE(takeover_chain);
  auto batch = deletions(shard, [&](const auto& key) { return is_needed && key == successor_key(shard); });
  if (auto write = local_.gossip_write(status::dropped_key(shard), {}); write.expected)
    batch.push_back(std::move(write));
  if (!batch.empty()) operations_.write_gossip(std::move(batch));
}

void OwnGossip::delete_register(const std::string& key) {
  if (auto write = local_.gossip_write(key, {}); write.expected) operations_.write_gossip({std::move(write)});
}

}  // namespace vswim::core
