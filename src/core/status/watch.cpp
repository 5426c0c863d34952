// Events, told apart from what this node hears anyway: nothing is sent for them but one small register with each
// failover, by which everybody knows how long it took and why.
#include <algorithm>
#include <utility>

#include "base/text.hpp"
#include "core/machine.hpp"

namespace vswim::core::status {

namespace {

constexpr Duration learning_time = seconds(10);  // after a start or a MEET: the others' slots arrive
constexpr Duration a_failover = seconds(3);      // at most; who has no majority for longer has lost it
constexpr std::uint16_t nobody = 0xffff;
constexpr std::size_t addresses_max = 100;  // of forgotten servers

void add(Machine& m, EventKind kind, std::vector<std::string> nodes, std::string from = "",
         std::string cause = "") {
  Event event;
  event.at_ms = unix_ms(m, m.now);
  event.kind = kind;
  event.count = nodes.size();
  event.nodes = std::move(nodes);
  event.from = std::move(from);
  event.cause = std::move(cause);
  m.status.events.add(std::move(event));
}

// While membership and what it tells of itself are both known.
void remember_address(Machine& m, const NodeId& node) {
  auto& addresses = m.status.was_reached;
  auto address = address_of(m, node);
  if (addresses.size() >= addresses_max) addresses.erase(addresses.begin());
  addresses[node] = std::move(address);
}

std::string primary_address(const Machine& m, const ShardId& shard) {
  const auto primary = m.view.primary_of(shard);
  return primary ? address_of(m, *primary) : "shard " + shard.hex().substr(0, 8);
}

std::string field(const std::map<std::string, std::string>& fields, const std::string& name) {
  const auto found = fields.find(name);
  return found == fields.end() ? "" : found->second;
}

std::string why_deposed(const Machine& m, const NodeId& node) {
  using Manual = ManualState::Phase;
  const auto* member = m.view.member(node);
  if (m.manual.phase == Manual::forcing) return "CLUSTER FAILOVER FORCE";
  if (m.manual.phase != Manual::idle) return "CLUSTER FAILOVER";
  if (m.log.primaryship()->handed_over_by == node) return "it shut down";
  if (m.restart.announced_by == node) return "it had restarted";
  if (member == nullptr || !m.is_peer(node)) return "it had left the shard";
  return member->health == contract::Health::fail ? "it had failed" : "it shut down";
}

// Of a primary that has just become FAIL. A process that dies closes its link; one that stands still is only
// not heard any more. Sooner than the shortest lease only its keeper can say that it is dead.
Instant last_sign_of_life(const Machine& m, const contract::Member& member) {
  if (const auto lost = m.engine.link_lost_at) return std::max(*lost, member.heard_at);
  const bool told = member.heard_at == Instant{} || m.now - member.heard_at < m.settings.lease_ttl / 4;
  return told ? m.now : member.heard_at;
}

// Of the primary that this node takes over from. One that is forced out may serve to the last.
Instant served_until(const Machine& m, const NodeId& node) {
  const auto& s = m.status;
  if (m.log.primaryship()->handed_over_by == node && s.fenced_at != Instant{}) return s.fenced_at;
  if (const auto gone = s.gone_since.find(node); gone != s.gone_since.end()) return gone->second;
  return m.restart.announced_by == node ? m.engine.link_lost_at.value_or(m.now) : m.now;
}

std::uint16_t number_of(State& s, const ShardId& shard) {
  const auto found = std::ranges::find(s.shards, shard);
  if (found == s.shards.end()) {
    if (s.shards.size() >= nobody) return nobody;
    s.shards.push_back(shard);
    return static_cast<std::uint16_t>(s.shards.size() - 1);
  }
  return static_cast<std::uint16_t>(found - s.shards.begin());
}

void tell_lost_majority(Machine& m) {
  auto& s = m.status;
  if (s.majority_lost_at == Instant::never() || m.now < s.majority_lost_at + a_failover) return;
  Event event;
  event.at_ms = unix_ms(m, std::exchange(s.majority_lost_at, Instant::never()));
  event.kind = EventKind::no_majority;
  event.from = primary_address(m, m.view.own_shard());
  s.events.add(std::move(event));
  s.majority_loss_told = true;
}

}  // namespace

void note_members(Machine& m, const contract::MembershipChanged& next) {
  auto& s = m.status;
  const auto& before = m.view.members();
  if (before.size() <= 1 && next.members.size() != before.size()) s.settled_at = m.now + learning_time;
  if (before.empty()) return s.arrived.push_back(next.self);
  std::size_t known = 0;
  for (const auto& member : next.members) {
    const auto* was = m.view.member(member.id);
    if (was == nullptr) {
      s.arrived.push_back(member.id);  // its address is known when this was taken in
      continue;
    }
    ++known;
    const bool failed = member.health == contract::Health::fail;
    if (failed == (was->health == contract::Health::fail)) continue;
    add(m, failed ? EventKind::failed : EventKind::back, {address_of(m, member.id)});
    s.gone_since.erase(member.id);
    if (failed) s.gone_since[member.id] = last_sign_of_life(m, member);
  }
  if (known == before.size()) return;
  std::set<NodeId> left;
  for (const auto& member : next.members) left.insert(member.id);
  for (const auto& [id, member] : before) {
    if (left.count(id) != 0 || id == m.view.self()) continue;
    remember_address(m, id);
    add(m, EventKind::forgotten, {address_of(m, id)});
    s.gone_since.erase(id);
  }
}

void note_provider(Machine& m, const contract::ProviderStatus& next) {
  auto& s = m.status;
  for (const auto& [name, value] : next.fields) {
    const auto before = field(m.provider_status, name);
    if (value == before) continue;
    const auto shard = primary_address(m, m.view.own_shard());
    if (name == "swim_not_reached_by_udp") m.unpublished = true;  // may be about this node
    if (name == "swim_shard_majority") {
      s.majority_lost_at = value == "no" && before == "yes" ? m.now : Instant::never();
      if (std::exchange(s.majority_loss_told, false)) add(m, EventKind::majority, {}, shard);
    }
    if (name == "swim_shard_witnesses" && m.provider_status.count(name) != 0) {
      std::vector<std::string> witnesses;
      for (const auto id : split(value, ',')) {
        if (const auto node = NodeId::parse(id)) witnesses.push_back(address_of(m, *node));
      }
      add(m, EventKind::witness, std::move(witnesses), shard);
    }
  }
}

std::int64_t unix_ms(const Machine& m, Instant at) { return (at + m.settings.wall_offset).ns / 1'000'000; }

std::string failover_key(const ShardId& shard) { return "shard:" + shard.hex() + ":failover"; }

std::string dropped_key(const ShardId& shard) { return "dropped:" + shard.hex(); }

std::optional<std::string> failover_value(const Machine& m) {
  if (m.status.failover) return encode_event(*m.status.failover);
  const auto* present = m.view.global().value(failover_key(m.view.own_shard()));
  return present == nullptr ? std::nullopt : std::optional(*present);
}

void note_register(Machine& m, const contract::Register& reg) {
  const auto key = reg.value ? std::nullopt : parse_key(reg.key);
  if (const auto* of = key ? std::get_if<NodeInfoKey>(&*key) : nullptr;
      of && m.view.info(of->node) != nullptr) {
    remember_address(m, of->node);
  }
  const bool dropped = reg.key.starts_with("dropped:");
  if (!reg.value || !(dropped || reg.key.ends_with(":failover"))) return;
  if (auto event = decode_event(*reg.value);
      event && event->kind == (dropped ? EventKind::dropped : EventKind::failover))
    m.status.events.add(std::move(*event));
}

void note_slots(Machine& m) {
  auto& s = m.status;
  s.slot_owners.resize(slot_count, nobody);
  std::vector<std::uint16_t> numbers;  // by route
  for (const auto& route : m.table.routes) numbers.push_back(number_of(s, route.shard));
  std::map<std::pair<std::uint16_t, std::uint16_t>, SlotSet> moved;
  const bool settled = m.now >= s.settled_at, lagged = std::exchange(s.slot_owners_lag, false);
  for (const auto& range : m.table.stretches) {
    const auto route = m.table.owner[range.first];
    const auto owner = route == RoutingTable::unowned ? nobody : numbers[route];
    if (owner == nobody && !settled) {
      s.slot_owners_lag = true;
      continue;
    }
    if (owner == s.slot_owners[range.first] && !lagged) continue;
    for (Slot slot = range.first; slot <= range.last; ++slot) {
      const auto before = std::exchange(s.slot_owners[slot], owner);
      if (before != owner && (before != nobody || settled)) moved[{before, owner}].set(slot);
    }
  }
  for (const auto& [way, slots] : moved) {
    const auto address = [&](std::uint16_t shard) {
      return shard == nobody ? std::string() : primary_address(m, s.shards[shard]);
    };
    Event event;
    event.at_ms = unix_ms(m, m.now);
    event.kind = EventKind::slots;
    event.from = address(way.first);
    if (way.second != nobody) event.nodes = {address(way.second)};
    event.count = event.nodes.size();
    event.slots = slots_text(slots, slot_ranges_max);
    s.events.add(std::move(event));
  }
}

void note_event(Machine& m, Event event) { m.status.events.add(std::move(event)); }

void note_lapse(Machine& m, const std::string& reason) {
  add(m, EventKind::lease_lost, {address_of(m, m.view.self())}, "", reason);
}

void watch_primary(Machine& m) {
  auto& s = m.status;
  const auto& self = m.view.self();
  const auto& named = m.log.primaryship();
  if (!named) {  // of another shard's log, or of one that was founded
    s.named = {};
    s.failover.reset();
  }
  if (named && named->fenced) {
    if (s.fenced_at == Instant{}) s.fenced_at = m.now;
  } else if (!named || named->node == s.named) {
    s.fenced_at = Instant{};
  }
  if (named && named->node != s.named) {
    const auto before = std::exchange(s.named, named->node);
    s.deposed.reset();
    if (named->node == self && !before.is_nil())
      s.deposed = Deposed{before, address_of(m, before), why_deposed(m, before), served_until(m, before)};
  }
  if (m.primary_here && s.deposed) {
    Event event;
    event.at_ms = unix_ms(m, m.now);
    event.kind = EventKind::failover;
    event.nodes = {address_of(m, self)};
    event.count = 1;
    event.from = s.deposed->address;
    event.cause = s.deposed->cause;
    // A millisecond that has begun counts: with quick disks a failover takes less.
    event.took_ms = static_cast<std::uint64_t>(std::max(m.now - s.deposed->since, Duration{}).ms()) + 1;
    s.failover = std::move(event);
    s.deposed.reset();
    m.unpublished = true;
  }
  tell_lost_majority(m);
  if (s.arrived.empty()) return;
  const auto kind = s.arrived.front() == self ? EventKind::started : EventKind::joined;
  std::vector<std::string> nodes;
  for (const auto& node : std::exchange(s.arrived, {})) nodes.push_back(address_of(m, node));
  add(m, kind, std::move(nodes));
}

}  // namespace vswim::core::status
