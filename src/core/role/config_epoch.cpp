#include "core/role/config_epoch.hpp"

#include "base/text.hpp"

namespace vswim::core {

// Gossip may lag behind the log at a node that has just returned, so what the log has said counts too.
void ConfigEpoch::on_promotion(bool had_other_primary) {
  const auto* meta = view_.shard(local_.shard());
  const bool replaces_another =
      had_other_primary || (meta != nullptr && meta->primary && meta->primary != local_.self());
  own_ = replaces_another ? current() + 1 : std::max(own_, view_.epoch_of(local_.shard()));
}

void ConfigEpoch::on_cluster_reset(std::uint64_t kept, bool is_hard) {
  before_reset_ = kept;
  if (is_hard) own_ = 0;
}

// Of the primaries with the same epoch, the one with the highest id keeps it.
void ConfigEpoch::resolve_ties() {
  if (!local_.primary_here || local_.alone()) return;
  own_ = std::max(own_, view_.epoch_of(local_.shard()));
  const auto ahead = std::ranges::count_if(view_.shards(), [&](const auto& one) {
    const auto* meta = view_.shard(one.first);
    return one.first != local_.shard() && meta != nullptr && meta->epoch == own_ &&
           meta->primary > local_.self();
  });
  if (ahead > 0) own_ = current() + static_cast<std::uint64_t>(ahead);
  gossip_.invalidate();
}

Reply ConfigEpoch::set(const std::string& argument) {
  const auto epoch = parse_integer(argument);
  if (!epoch) return Reply::error(not_an_integer);
  if (*epoch < 0) return Reply::error("ERR Invalid config epoch specified: " + std::to_string(*epoch));
  if (!local_.alone())
    return Reply::error(
        "ERR The user can assign a config epoch only when the node does not know any other node.");
  if (own_ != 0) return Reply::error("ERR Node config epoch is already non-zero");
  own_ = static_cast<std::uint64_t>(*epoch);
  gossip_.invalidate();
  return Reply::ok();
}

Reply ConfigEpoch::bump() {
  const bool is_highest = own_ != 0 && own_ == current();
  bumped_ = own_ = is_highest ? own_ : current() + 1;
  gossip_.invalidate();
  return {Reply::Simple{(is_highest ? "STILL " : "BUMPED ") + std::to_string(own_)}};
}

}  // namespace vswim::core
