#include "core/services/operations.hpp"

#include "base/assert.hpp"

namespace vswim::core {

namespace {

// A failover does not wait for replicas in other regions, because it takes no right from them. An entry about slots does wait,
// because their bounded reads depend on it.
std::vector<NodeId> unaffected_by(const LocalNode& local, const contract::Batch& batch) {
  const auto is_about_failover = [](const contract::Write& write) {
    return write.key == primaryship_key || write.key == in_sync_key || write.key == former_holders_key ||
           write.key == served_key || write.key == home_key;
  };
  const auto& named = local.log.primaryship();
  if (local.settings.region.empty() || !named) return {};
  if (!std::ranges::all_of(batch, is_about_failover) && VSWIM_RULE(region_l14)) return {};
  auto members = local.shard_members();
  std::erase_if(members, [&](const NodeId& node) {
    return node == named->node || !regions_differ(local.settings.region, local.region_of(node));
  });
  return members;
}

}  // namespace

Ticket Operations::submit(contract::Operation operation, Then then) {
  last_ = last_.next();
  const auto set_ticket = [&](auto& one) {
    if constexpr (requires { one.ticket; }) one.ticket = last_;
  };
  std::visit(set_ticket, operation);
  pending_.emplace(last_, Pending{std::move(then), local_.log.namespace_number()});
  out_.operate(std::move(operation));
  return last_;
}

Ticket Operations::write_log(contract::Batch batch, Then then) {
  auto unaffected = unaffected_by(local_, batch);
  return submit(
      contract::UpdateShardLog{{}, std::move(batch), std::move(unaffected), local_.log.namespace_number()},
      std::move(then));
}

Ticket Operations::write_gossip(contract::Batch batch, contract::Scope scope) {
  return submit(contract::UpdateGossip{{}, scope, std::move(batch)});
}

Ticket Operations::save_gossip(contract::Batch batch) {
  return submit(contract::UpdateGossip{{}, contract::Scope::global, std::move(batch), true});
}

Ticket Operations::move_node(contract::Operation operation, Then then, std::optional<CommandTicket> client) {
  auto& pending = pending_.at(submit(std::move(operation), std::move(then)));
  pending.moves_node = true;
  pending.client = client;
  return last_;
}

bool Operations::may_follow(Ticket previous) const {
  const auto failed = retry_at_.find(previous);
  return !in_flight(previous) && (failed == retry_at_.end() || local_.clock.due(failed->second));
}

bool Operations::is_moving_node() const {
  return std::ranges::any_of(pending_, [](const auto& one) { return one.second.moves_node; });
}

bool Operations::client_waits_for_move() const {
  return std::ranges::any_of(pending_, [&](const auto& one) { return out_.has_client(one.second.client); });
}

std::optional<std::uint64_t> Operations::log_namespace_of(Ticket ticket) const {
  return in_flight(ticket) ? std::optional(pending_.at(ticket).log_namespace) : std::nullopt;
}

void Operations::complete(const contract::Completed& done) {
  constexpr Duration retry_delay =
      milliseconds(100);  // After a stale revision, the winner's register is on its way.
  const auto ended = pending_.extract(done.ticket);
  VSWIM_ASSERT(!ended.empty(), "Core passes on only completions of operations that are in flight");
  std::erase_if(retry_at_, [&](const auto& one) { return local_.clock.now >= one.second; });
  if (!succeeded(done)) retry_at_[done.ticket] = local_.clock.now + retry_delay;
  if (ended.mapped().then) ended.mapped().then(done);
}

}  // namespace vswim::core
