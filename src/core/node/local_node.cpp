#include "core/node/local_node.hpp"

#include "base/overloaded.hpp"
#include "core/routing/endpoints.hpp"

namespace vswim::core {

LocalNode::LocalNode(Settings initial, const SlotKeyCounts& key_counts, Instant start)
    : started(start), clock(start), settings(std::move(initial)), counts(key_counts) {}
LocalNode::~LocalNode() = default;
bool LocalNode::set_membership(const contract::MembershipChanged& membership) {
  for (const auto& member : membership.members) {
    const auto* known = view.member(member.id);
    // A server that listens on several addresses has no IP address until it has learned its own from a peer.
    if (known == nullptr || !known->address.has_ip() || known->address == member.address) continue;
    // The other member may return to that address too, and is no newer for it.
    for (const auto& other : membership.members) {
      if (other.id != member.id && other.address == member.address) moved.insert({member.id, other.id});
    }
  }
  const bool has_changed = view.set_membership(membership);
  std::erase_if(moved, [&](const NodeId& id) { return view.member(id) == nullptr; });
  const auto is_linked = [&](const NodeId& id) { return id != self() && view.is_alive(id); };
  std::erase_if(linked_since, [&](const auto& entry) { return !is_linked(entry.first); });
  for (const auto& [id, member] : view.members()) {
    if (is_linked(id)) linked_since.emplace(id, clock.now);
  }
  return has_changed;
}

bool LocalNode::lacks_data() const {
  const auto& has = engine.report;
  if (has.loading || !is_replica_role()) return has.loading;
  const bool synced = has.is_replica && copy.grade() == CopyGrade::replicated;
  return !(synced || (has.keys > 0 && copy.belongs_to_shard()));
}

bool LocalNode::lacks_room() const {
  const auto& refusal = engine.report.refusal;
  return refusal == "MISCONF" || refusal == "NOSPACE" || (engine.report.is_replica && refusal == "OOM");
}

bool LocalNode::lacks_link() const {
  return engine.link_lost_at && engine.reported_at > *engine.link_lost_at + settings.lease_ttl * 2;
}

bool LocalNode::has_history(const std::string& history) const {
  return history == engine.report.history || std::ranges::count(engine.report.former_names, history) > 0;
}

std::string LocalNode::provider_field(const std::string& name) const {
  const auto found = provider_status.find(name);
  return found == provider_status.end() ? "" : found->second;
}

bool LocalNode::only_member() const { return shard_members().size() == 1 && shard_members()[0] == self(); }

std::vector<NodeId> LocalNode::reachable_peers() const {
  auto peers = shard_members();
  std::erase_if(peers, [&](const NodeId& id) { return id == self() || !view.is_alive(id); });
  return peers;
}

bool LocalNode::has_live_member(const ShardId& of) const {
  return std::ranges::any_of(view.members_of(of), [&](const NodeId& id) { return view.is_alive(id); });
}

bool LocalNode::speaks_for(const NodeId& from, const ShardId& of) const {
  const auto* member = view.member(from);
  return member != nullptr && member->shard == of;
}

std::string LocalNode::name_of(const NodeId& id) const {
  const auto endpoint = endpoint_of(view, settings, id);
  const auto* info = id == self() ? nullptr : view.info(id);
  std::string text = info != nullptr && !info->human_name.empty() ? info->human_name + " " : "";
  const auto port = endpoint.client_port(false);
  if (!endpoint.ip.empty() || port != 0) text += endpoint.ip + ":" + std::to_string(port) + " ";
  return text + "(" + id.hex().substr(0, 8) + ")";
}

std::string LocalNode::name_of(const ShardId& of) const {
  const auto primary = view.primary_of(of);
  return primary ? "the shard of " + name_of(*primary)
                 : "shard " + of.hex().substr(0, 8) + ", whose primary is not known";
}

std::string_view LocalNode::region_of(const NodeId& node) const {
  if (node == self()) return settings.region;
  const auto* info = view.info(node);
  return info == nullptr ? std::string_view() : info->region;
}

// The members go by the log, so that a primary that is forgotten or restarts with another region does not change their home.
std::string_view LocalNode::home_of(const ShardId& of) const {
  if (of == shard() && !primary_here && !log.home().empty() && log.slots().owns_any()) return log.home();
  const auto* meta = view.shard(of);
  auto primary = meta != nullptr ? meta->primary : std::nullopt;
  if (of == shard() && log.primaryship()) primary = log.primaryship()->node;
  return primary ? region_of(*primary) : std::string_view();
}

bool LocalNode::is_remote(const NodeId& node) const {
  const auto region = region_of(node);
  const auto* member = region.empty() ? nullptr : view.member(node);
  return member != nullptr && regions_differ(region, home_of(member->shard));
}

std::optional<ShardId> LocalNode::owner_of(Slot slot) const {
  const auto owner = table.owner[slot];
  return owner < table.routes.size() ? std::optional(table.routes[owner].shard) : std::nullopt;
}

SlotSet LocalNode::slots_of(const ShardId& of) const {
  SlotSet slots;
  for (const auto& range : table.stretches) {
    if (owner_of(range.first) == of) add_range(slots, range);
  }
  return slots;
}

SlotsByShard LocalNode::slots_by_shard() const {
  SlotsByShard slots;
  for (const auto& range : table.stretches) {
    if (const auto owner = owner_of(range.first)) add_range(slots[*owner], range);
  }
  return slots;
}

std::set<ShardId> LocalNode::shards_with_slots() const {
  std::set<ShardId> shards;
  for (const auto& range : table.stretches) {
    if (const auto owner = owner_of(range.first)) shards.insert(*owner);
  }
  return shards;
}

bool LocalNode::every_slot_has_owner() const {
  return std::ranges::find(table.owner, RoutingTable::unowned) == table.owner.end();
}

bool LocalNode::cluster_has_slots() const {
  return (log.formation() && holds<Dealt>(log.formation()->value)) ||
         std::ranges::any_of(view.global().live(), [](const auto& one) { return tells_of_slots(one.first); });
}

bool LocalNode::has_open_import() const {
  const auto is_open = [](const auto& entry) { return entry.second.value.stage == ImportStage::taking; };
  return std::ranges::any_of(log.imports(), is_open);
}

contract::Write LocalNode::log_write(std::string_view key, std::optional<std::string> value) const {
  return {std::string(key), std::move(value), log.revision(std::string(key))};
}

contract::Write LocalNode::gossip_write(const std::string& key, std::optional<std::string> value) const {
  return {key, std::move(value), view.global().revision(key)};
}

void LocalNode::add_if_changed(contract::Batch& gossip, const std::string& key,
                               std::optional<std::string> value) const {
  const auto* present = view.global().value(key);
  if (present == nullptr ? value.has_value() : *present != value)
    gossip.push_back(gossip_write(key, std::move(value)));
}

}  // namespace vswim::core
