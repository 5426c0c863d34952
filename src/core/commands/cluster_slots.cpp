// CLUSTER SLOTS: [start, end, primary, replica...] per run of slots with the same primary.
#include "core/commands/views.hpp"
#include "core/routing/endpoints.hpp"

namespace vswim::core {

namespace {

Reply node_entry(const LocalNode& local, const NodeId& id, const Caller& caller) {
  const auto endpoint = client_endpoint_of(local.view, local.settings, id, caller.ipv6);
  const auto& type = local.settings.preferred_endpoint_type;
  Reply::Array entry;
  if (type == "unknown-endpoint") {
    entry.push_back({Reply::Null{}});
  } else {
    entry.push_back(Reply::bulk(preferred_host(endpoint, local.settings)));
  }
  entry.push_back(Reply::integer(endpoint.client_port(caller.tls)));
  entry.push_back(Reply::bulk(id.hex()));
  Reply::Map more;
  if (type != "ip") add(more, "ip", endpoint.ip);
  if (type != "hostname" && !endpoint.hostname.empty()) add(more, "hostname", endpoint.hostname);
  if (server_at_least(local, 9, 1) && !endpoint.zone.empty()) add(more, "availability-zone", endpoint.zone);
  entry.push_back({std::move(more)});
  return {std::move(entry)};
}

// A replica that failed or never synced is not offered to clients. Offsets of other shards are not known
// here: there the published health decides.
bool available(const LocalNode& local, const NodeId& id) {
  const auto& member = *local.view.member(id);
  if (member.health == contract::Health::fail) return false;
  const auto* info = local.view.info(id);
  if (info == nullptr || info->health != "online") return false;
  return member.shard != local.shard() || offset_of(local, id) > 0;
}

// Members that follow this primary of another cluster. Libraries only know whom the map names, and are to find them when the
// slots have come here.
std::vector<NodeId> followers_of(const Components& c, const Route& primary) {
  std::vector<NodeId> found;
  const auto* shard = c.cutover.following.topology()->with_primary({primary.host, primary.port});
  if (shard == nullptr) return found;
  for (const auto& [id, member] : c.local.view.members()) {
    const auto endpoint = endpoint_of(c.local.view, c.local.settings, id);
    if (std::ranges::any_of(shard->replicas, [&](const auto& one) { return endpoint.is_at(one.text()); }))
      found.push_back(id);
  }
  return found;
}

// Slots of another cluster, by whose primaries they are served.
void add_outside(const Components& c, const Caller& caller, Reply::Array& all) {
  const auto route = [&](Slot slot) { return c.local.table.outside_of(slot); };
  for (const auto& range : runs(
           0, slot_count - 1, [&](Slot slot) { return route(slot) != nullptr; },
           [&](Slot a, Slot b) { return route(a) == route(b); })) {
    const auto& primary = *route(range.first);
    const auto port =
        port_for(c.cutover.following.topology()->ports, primary.primary.hex(), caller.tls, primary.port);
    Reply::Array node = {
        Reply::bulk(primary.host), Reply::integer(port), Reply::bulk(primary.primary.hex()), {Reply::Map{}}};
    Reply::Array entry = {Reply::integer(range.first), Reply::integer(range.last), {std::move(node)}};
    for (const auto& follower : followers_of(c, primary))
      entry.push_back(node_entry(c.local, follower, caller));
    all.push_back({std::move(entry)});
  }
}

}  // namespace

std::uint64_t offset_of(const LocalNode& local, const NodeId& id) {
  if (id == local.self()) return local.engine.report.offset;
  const auto known = local.view.offset(id);
  return known ? known->offset : 0;
}

Reply cluster_slots(const Components& c, const Caller& caller) {
  Reply::Array all;
  const auto& owner = c.local.table.owner;
  const auto routed = [&](Slot slot) {
    return owner[slot] != RoutingTable::unowned && c.local.table.routes[owner[slot]].known;
  };
  for (const auto& range :
       runs(0, slot_count - 1, routed, [&](Slot a, Slot b) { return owner[a] == owner[b]; })) {
    const auto& primary = c.local.table.routes[owner[range.first]].primary;
    Reply::Array entry = {Reply::integer(range.first), Reply::integer(range.last),
                          node_entry(c.local, primary, caller)};
    for (const auto& replica : replicas_of(c.local, primary)) {
      if (available(c.local, replica)) entry.push_back(node_entry(c.local, replica, caller));
    }
    all.push_back({std::move(entry)});
  }
  if (c.local.table.outside && c.cutover.following.topology() != nullptr) add_outside(c, caller, all);
  return {std::move(all)};
}

}  // namespace vswim::core
