#include "core/views/cluster_view.hpp"

#include <algorithm>

#include "base/mutation.hpp"
#include "base/overloaded.hpp"
#include "base/text.hpp"

namespace vswim::core {

namespace {
constexpr std::size_t forgotten_max =
    1'024;  // repeated FORGETs of the same ids; older ones read "Unknown node"

bool same_but_for_times(const contract::Member& a, const contract::Member& b) {
  return a.id == b.id && a.shard == b.shard && a.address == b.address && a.health == b.health;
}
// Returns false if the text cannot be parsed. It counts as absent then.
template <class Value>
bool store(std::map<NodeId, Value>& values, const NodeId& node, const std::optional<std::string>& text,
           std::optional<Value> (*parse)(std::string_view)) {
  auto value = text ? parse(*text) : std::nullopt;
  value ? void(values[node] = std::move(*value)) : void(values.erase(node));
  return value || !text;
}

}  // namespace

void Registers::apply(const contract::Register& reg) {
  if (reg.value) {
    live_[reg.key] = reg;
  } else {
    live_.erase(reg.key);
  }
}

std::optional<contract::Revision> Registers::revision(const std::string& key) const {
  const auto found = live_.find(key);
  return found == live_.end() ? std::nullopt : std::optional(found->second.revision);
}

const std::string* Registers::value(const std::string& key) const {
  const auto found = live_.find(key);
  return found == live_.end() ? nullptr : &*found->second.value;
}

bool ClusterView::set_membership(const contract::MembershipChanged& membership) {
  const bool same_self = membership.self == self_ && membership.own_shard == own_shard_;
  set_identity(membership.self, membership.own_shard);
  std::map<NodeId, contract::Member> next;
  for (const auto& member : membership.members) next.emplace(member.id, member);
  for (const auto& [id, member] : members_) {
    if (next.count(id) == 0 && id != self_ && forgotten_.size() < forgotten_max) forgotten_.insert(id);
  }
  for (const auto& [id, member] : next) forgotten_.erase(id);
  const bool same = same_self && std::equal(members_.begin(), members_.end(), next.begin(), next.end(),
                                            [](const auto& a, const auto& b) {
                                              return same_but_for_times(a.second, b.second);
                                            });
  members_ = std::move(next);
  if (VSWIM_RULE(l13)) may_be_leased_ = membership.may_be_leased;
  by_shard_.clear();
  for (const auto& [id, member] : members_) by_shard_[member.shard].push_back(id);
  return !same;
}

void ClusterView::set_identity(const NodeId& self, const ShardId& own_shard) {
  self_ = self;
  own_shard_ = own_shard;
}

void ClusterView::reset(contract::Namespace which) {
  if (which == contract::Namespace::global) {
    global_.clear();
    infos_.clear();
    metas_.clear();
    forgotten_.clear();
    epoch_seen_ = 0;
  } else {
    shard_.clear();
    offsets_.clear();
    own_primary_.reset();
  }
}

bool ClusterView::apply(contract::Scope scope, const contract::Register& reg) {
  (scope == contract::Scope::global ? global_ : shard_).apply(reg);
  const auto key = parse_key(reg.key);
  if (!key) return true;  // some other use of the namespace
  if (std::holds_alternative<NodeOffsetKey>(*key) != (scope == contract::Scope::shard)) return false;
  return apply_value(*key, reg.value);
}

bool ClusterView::apply_value(const Key& key, const std::optional<std::string>& value) {
  return std::visit(
      Overloaded{[&](const NodeInfoKey& k) { return store(infos_, k.node, value, parse_node_info); },
                 [&](const ShardPrimaryKey& k) {
                   metas_[k.shard].primary = value ? NodeId::parse(*value) : std::nullopt;
                   return metas_[k.shard].primary.has_value() || !value;
                 },
                 [&](const ShardEpochKey& k) {
                   const auto epoch = value ? parse_number(*value, claim_max) : std::nullopt;
                   metas_[k.shard].epoch = epoch.value_or(0);
                   epoch_seen_ = std::max(epoch_seen_, epoch.value_or(0));
                   return epoch.has_value() || !value;
                 },
                 [&](const ShardSlotsKey& k) { return apply_shard_value(k, value); },
                 [&](const NodeOffsetKey& k) { return store(offsets_, k.node, value, parse_offset); }},
      key);
}

bool ClusterView::apply_shard_value(const ShardSlotsKey& key, const std::optional<std::string>& value) {
  auto& claims = metas_[key.shard].claims;
  auto ranges = value ? parse_claimed(bucket_range(key.bucket), *value) : std::nullopt;
  const bool readable = ranges.has_value() || !value;
  const auto [first, last] = bucket_range(key.bucket);
  auto joined =
      first == 0 ? std::vector<ClaimedRange>{} : claimed_in(claims, {0, static_cast<Slot>(first - 1)});
  for (const auto& claimed : std::move(ranges).value_or(std::vector<ClaimedRange>{})) {
    for (std::uint32_t slot = claimed.range.first; slot <= claimed.range.last; ++slot)
      claims_seen_[slot] = std::max(claims_seen_[slot], claimed.claim);
    add_claimed(joined, claimed);
  }
  for (const auto& claimed : claimed_in(claims, {static_cast<Slot>(last + 1), slot_count}))
    add_claimed(joined, claimed);
  claims = std::move(joined);
  return readable;
}

const contract::Member* ClusterView::member(const NodeId& id) const {
  const auto found = members_.find(id);
  return found == members_.end() ? nullptr : &found->second;
}

bool ClusterView::is_alive(const NodeId& id) const {
  const auto* found = member(id);
  return found != nullptr && found->health != contract::Health::fail;
}

bool ClusterView::is_peer(const NodeId& id) const {
  const auto* found = member(id);
  return found != nullptr && found->shard == own_shard_;
}

bool ClusterView::has_left(const NodeId& id) const {
  return !is_peer(id) && std::ranges::find(may_be_leased_, id) == may_be_leased_.end();
}

const std::vector<NodeId>& ClusterView::members_of(const ShardId& shard) const {
  static const std::vector<NodeId> nobody;
  const auto found = by_shard_.find(shard);
  return found == by_shard_.end() ? nobody : found->second;
}

const NodeInfo* ClusterView::info(const NodeId& id) const {
  const auto found = infos_.find(id);
  return found == infos_.end() ? nullptr : &found->second;
}

const ShardMeta* ClusterView::shard(const ShardId& id) const {
  const auto found = metas_.find(id);
  return found == metas_.end() ? nullptr : &found->second;
}

std::optional<OffsetRegister> ClusterView::offset(const NodeId& id) const {
  const auto found = offsets_.find(id);
  return found == offsets_.end() ? std::nullopt : std::optional(found->second);
}

std::optional<NodeId> ClusterView::primary_of(const ShardId& id) const {
  const auto in_shard = [&](const NodeId& node) {
    const auto* found = member(node);
    return found != nullptr && found->shard == id;
  };
  if (id == own_shard_ && own_primary_) {
    return in_shard(*own_primary_) ? own_primary_ : std::nullopt;
  }
  const auto* meta = shard(id);
  if (meta != nullptr && meta->primary && in_shard(*meta->primary)) return meta->primary;
  const auto& ids = members_of(id);
  return ids.size() == 1 ? std::optional(ids.front()) : std::nullopt;
}

bool ClusterView::is_primary(const NodeId& id) const {
  const auto* found = member(id);
  return found != nullptr && primary_of(found->shard) == id;
}

std::uint64_t ClusterView::epoch_of(const ShardId& id) const {
  const auto* meta = shard(id);
  return meta == nullptr ? 0 : meta->epoch;
}

ClaimNumber ClusterView::claim_seen(Slot slot) const { return claims_seen_[slot]; }

ToldHealth::ToldHealth(const ClusterView& view) {
  const auto& members = view.members();
  const auto heard = std::ranges::count_if(
      members, [](const auto& entry) { return entry.second.health != contract::Health::fail; });
  sure_ = 2 * static_cast<std::size_t>(heard) >= members.size();
}

}  // namespace vswim::core
