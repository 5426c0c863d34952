#include "core/services/event_log.hpp"

#include "base/text.hpp"
#include "core/node/local_node.hpp"
#include "core/routing/endpoints.hpp"

namespace vswim::core {

using status::EventKind;

namespace {

constexpr std::uint16_t nobody = 0xffff;

// A process that dies closes its link, while one that is frozen just falls silent. If a node is FAIL sooner than the shortest lease
// allows, its keeper has just reported its death.
Instant last_sign_of_life(const LocalNode& local, const contract::Member& member) {
  if (const auto lost = local.engine.link_lost_at) return std::max(*lost, member.heard_at);
  const bool is_reported =
      member.heard_at == Instant{} || local.clock.now - member.heard_at < local.settings.lease_ttl / 4;
  return is_reported ? local.clock.now : member.heard_at;
}

}  // namespace

status::Event EventLog::make(EventKind kind, std::vector<std::string> nodes, std::string from,
                             std::string cause) const {
  const auto count = nodes.size();
  return {local_.unix_ms(now_), kind, std::move(nodes), count, std::move(from), std::move(cause), ""};
}

std::string EventLog::address_of(const NodeId& node) const {
  const auto former = former_addresses_.find(node);
  const bool is_known = view_.info(node) != nullptr && view_.member(node) != nullptr;
  if (former != former_addresses_.end() && !is_known && node != local_.self()) return former->second;
  const auto endpoint = client_endpoint_of(view_, settings_, node, false);
  if (endpoint.ip.empty() && view_.member(node) == nullptr && node != local_.self())
    return "(" + node.hex().substr(0, 8) + ")";
  return endpoint.ip + ":" + std::to_string(endpoint.client_port(false));
}

std::string EventLog::primary_address(const ShardId& shard) const {
  const auto primary = view_.primary_of(shard);
  return primary ? address_of(*primary) : "shard " + shard.hex().substr(0, 8);
}

void EventLog::remember_address(const NodeId& node) {
  constexpr std::size_t most_addresses = 100;
  auto address = address_of(node);
  if (former_addresses_.size() >= most_addresses) former_addresses_.erase(former_addresses_.begin());
  former_addresses_[node] = std::move(address);
}

std::optional<Instant> EventLog::failed_since(const NodeId& node) const {
  return failed_since_.contains(node) ? std::optional(failed_since_.at(node)) : std::nullopt;
}

void EventLog::on_membership(const contract::MembershipChanged& next) {
  constexpr Duration learning_time = seconds(10);
  const auto& before = view_.members();
  if (before.size() <= 1 && next.members.size() != before.size()) settled_at_ = now_ + learning_time;
  if (before.empty()) return arrived_.push_back(next.self);
  std::size_t known = 0;
  for (const auto& member : next.members) {
    const auto* was = view_.member(member.id);
    if (was == nullptr) {
      arrived_.push_back(member.id);  // Its address is known only after this change.
      continue;
    }
    ++known;
    const bool has_failed = member.health == contract::Health::fail;
    if (has_failed == (was->health == contract::Health::fail)) continue;
    add(make(has_failed ? EventKind::failed : EventKind::back, {address_of(member.id)}));
    failed_since_.erase(member.id);
    if (has_failed) failed_since_[member.id] = last_sign_of_life(local_, member);
  }
  if (known == before.size()) return;
  std::set<NodeId> remaining;
  for (const auto& member : next.members) remaining.insert(member.id);
  for (const auto& [id, member] : before) {
    if (remaining.contains(id) || id == local_.self()) continue;
    remember_address(id);
    add(make(EventKind::forgotten, {address_of(id)}));
    failed_since_.erase(id);
  }
}

void EventLog::on_provider_status(const contract::ProviderStatus& next) {
  for (const auto& [name, value] : next.fields) {
    const auto before = local_.provider_field(name);
    if (value == before) continue;
    const auto shard = primary_address(local_.shard());
    gossip_.invalidate(name == "swim_not_reached_by_udp");  // It may name this node.
    if (name == "swim_shard_majority") {
      majority_lost_at_ = value == "no" && before == "yes" ? now_ : Instant::never();
      if (std::exchange(has_reported_majority_loss_, false)) add(make(EventKind::majority, {}, shard));
    }
    if (name == "swim_shard_witnesses" && local_.provider_status.contains(name)) {
      std::vector<std::string> witnesses;
      for (const auto id : split(value, ',')) {
        if (const auto node = NodeId::parse(id)) witnesses.push_back(address_of(*node));
      }
      add(make(EventKind::witness, std::move(witnesses), shard));
    }
  }
}

void EventLog::on_register(const contract::Register& reg) {
  const auto key = reg.value ? std::nullopt : parse_key(reg.key);
  const auto* of = key ? std::get_if<NodeInfoKey>(&*key) : nullptr;
  if (of != nullptr && view_.info(of->node) != nullptr) remember_address(of->node);
  const bool is_drop = reg.key.starts_with("dropped:");
  if (!reg.value || !(is_drop || reg.key.ends_with(":failover"))) return;
  auto event = status::decode_event(*reg.value);
  if (event && event->kind == (is_drop ? EventKind::dropped : EventKind::failover)) add(std::move(*event));
}

std::uint16_t EventLog::number_of(const ShardId& shard) {
  const auto index = std::ranges::find(shards_, shard) - shards_.begin();
  if (index == std::ssize(shards_) && index < nobody) shards_.push_back(shard);
  return static_cast<std::uint16_t>(index);
}

void EventLog::on_new_routing() {
  slot_owners_.resize(slot_count, nobody);
  std::vector<std::uint16_t> numbers(table_.routes.size());
  std::ranges::transform(table_.routes, numbers.begin(),
                         [&](const Route& one) { return number_of(one.shard); });
  std::map<std::pair<std::uint16_t, std::uint16_t>, SlotSet> moved;
  const bool has_lagged = std::exchange(slot_owners_lag_, false);
  for (const auto& range : table_.stretches) {
    const auto route = table_.owner[range.first];
    const auto owner = route == RoutingTable::unowned ? nobody : numbers[route];
    const bool is_pending = owner == nobody && is_learning();
    slot_owners_lag_ |= is_pending;
    if (is_pending || (owner == slot_owners_[range.first] && !has_lagged)) continue;
    for (Slot slot = range.first; slot <= range.last; ++slot) {
      const auto before = std::exchange(slot_owners_[slot], owner);
      if (before != owner && (before != nobody || !is_learning())) moved[{before, owner}].set(slot);
    }
  }
  for (const auto& [way, slots] : moved) {
    const auto [from, to] = way;
    auto event = make(EventKind::slots,
                      to == nobody ? std::vector<std::string>{} : std::vector{primary_address(shards_[to])},
                      from == nobody ? "" : primary_address(shards_[from]));
    event.slots = slots_text(slots, status::slot_ranges_max);
    add(std::move(event));
  }
}

void EventLog::step() {
  constexpr Duration longest_failover = seconds(3);  // Each failover takes a moment without a leader.
  if (majority_lost_at_ != Instant::never() && now_ >= majority_lost_at_ + longest_failover) {
    auto event = make(EventKind::no_majority, {}, primary_address(local_.shard()));
    event.at_ms = local_.unix_ms(std::exchange(majority_lost_at_, Instant::never()));
    add(std::move(event));
    has_reported_majority_loss_ = true;
  }
  if (arrived_.empty()) return;
  const auto kind = arrived_.front() == local_.self() ? EventKind::started : EventKind::joined;
  std::vector<std::string> nodes;
  for (const auto& node : std::exchange(arrived_, {})) nodes.push_back(address_of(node));
  add(make(kind, std::move(nodes)));
}

}  // namespace vswim::core
