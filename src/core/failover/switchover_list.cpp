#include "core/failover/switchover_list.hpp"

#include "core/failover/confirmed_copy.hpp"

namespace vswim::core {

std::optional<contract::Batch> SwitchoverList::prepare(const HandOverOffer& offer) {
  constexpr Duration timeout = milliseconds(50), request_interval = milliseconds(2);
  auto replicas = local_.reachable_peers();
  std::erase_if(replicas, [&](const NodeId& node) {
    return local_.region_of(node) != settings_.region || !may_be_listed(local_, node);
  });
  const bool moves_home = regions_differ(settings_.region, local_.region_of(log_.primaryship()->node));
  if (!moves_home || !log_.in_sync() || replicas.empty()) return contract::Batch{};
  if (!poll_ || poll_->offer.fence != offer.fence) poll_ = Poll{offer, now_ + timeout};
  InSyncList list{{replicas.begin(), replicas.end()}};
  list.nodes.insert(local_.self());
  std::erase_if(replicas, [&](const NodeId& node) { return poll_->caught_up.contains(node); });
  if (replicas.empty() || !VSWIM_RULE(region_switchover_list)) return list_batch(local_, list);
  if (clock_.due(poll_->deadline)) return contract::Batch{};
  if (clock_.every(request_interval, poll_->next_request)) {
    for (const auto& node : replicas) out_.send(node, LinkQuestion{local_.shard()});
  }
  return std::nullopt;
}

void SwitchoverList::on_message(const NodeId& from, const LinkAnswer& response) {
  if (poll_ && local_.speaks_for_own(from, response.shard) && response.history == poll_->offer.history &&
      response.offset >= poll_->offer.offset)
    poll_->caught_up.insert(from);
}

}  // namespace vswim::core
