// CLUSTER NODES: <id> <ip:port@cport[,hostname]> <flags> <primary> <ping-sent> <pong-recv> <epoch> <link>
// <slot>...
#include "core/commands/views.hpp"
#include "core/routing/endpoints.hpp"

namespace vswim::core {

namespace {

bool has_no_failover(const LocalNode& local, const NodeId& id) {
  const auto* info = local.view.info(id);
  return (id == local.self() && local.settings.replica_no_failover) || (info != nullptr && info->no_failover);
}

std::string flags_of(const LocalNode& local, const NodeId& id, contract::Health health) {
  std::string flags = id == local.self() ? "myself," : "";
  flags += local.view.is_primary(id) ? "master" : "slave";
  if (health == contract::Health::pfail) flags += ",fail?";
  if (health == contract::Health::fail) flags += ",fail";
  if (has_no_failover(local, id)) flags += ",nofailover";
  return flags;
}

std::string milliseconds_text(const LocalNode& local, Instant at) {
  return at == Instant{} ? "0" : std::to_string((at + local.settings.wall_offset).ns / 1'000'000);
}

std::string open_slots(const LocalNode& local) {
  std::string text;
  for (std::size_t slot = 0; slot < slot_count; ++slot) {
    const auto way = open_way(local, static_cast<Slot>(slot));
    if (way == OpenWay::none) continue;
    const auto peer = local.view.primary_of(local.log.slots().at(static_cast<Slot>(slot)).peer);
    const char* arrow = way == OpenWay::out ? "->-" : "-<-";
    text += " [" + std::to_string(slot) + arrow + (peer ? peer->hex() : "") + "]";
  }
  return text;
}

std::string line_of(const Components& c, const NodeId& id, const Caller& caller, const SlotSet& slots,
                    const ToldHealth& health) {
  const auto& member = *c.local.view.member(id);
  const auto endpoint = client_endpoint_of(c.local.view, c.local.settings, id, caller.ipv6);
  const auto primary = c.local.view.primary_of(member.shard);
  const bool self = id == c.local.self();
  std::string line = id.hex() + " " + endpoint.ip + ":" + std::to_string(endpoint.client_port(caller.tls)) +
                     "@" + std::to_string(endpoint.bus_port);
  if (!endpoint.hostname.empty()) line += "," + endpoint.hostname;
  line += " " + flags_of(c.local, id, health.of(member)) + " " +
          (primary && *primary != id ? primary->hex() : "-");
  line +=
      " " + (member.health == contract::Health::ok ? "0" : milliseconds_text(c.local, member.suspected_at));
  line += " " + (self ? "0" : milliseconds_text(c.local, member.heard_at));
  const auto epoch = member.shard == c.local.shard() && c.local.primary_here
                         ? c.epoch.own()
                         : c.local.view.epoch_of(member.shard);
  line += " " + std::to_string(self && primary == id ? std::max(epoch, c.epoch.own()) : epoch);
  line += self || member.health == contract::Health::ok ? " connected" : " disconnected";
  if (primary == id) {
    for (const auto& range : runs(slots)) line += " " + range_text(range);
  }
  return self ? line + open_slots(c.local) : line;
}

}  // namespace

OpenWay open_way(const LocalNode& local, Slot slot) {
  const auto owner = local.table.owner[slot];
  switch (local.table.mode[slot]) {
    case SlotMode::migrating:
    case SlotMode::handed_over:
      return owner != RoutingTable::unowned && owner == local.table.peer[slot] ? OpenWay::none : OpenWay::out;
    case SlotMode::importing:
      return !local.primary_here && owner == local.table.own_route ? OpenWay::none : OpenWay::in;
    default: return OpenWay::none;
  }
}

std::vector<NodeId> replicas_of(const LocalNode& local, const NodeId& primary) {
  std::vector<NodeId> replicas;
  const auto* member = local.view.member(primary);
  if (member == nullptr) return replicas;
  for (const auto& id : local.view.members_of(member->shard)) {
    if (id != primary) replicas.push_back(id);
  }
  return replicas;
}

NodeId own_id(const LocalNode& local) { return local.self().is_nil() ? local.introduced_node : local.self(); }

std::optional<NodeSummary> summary_of(const LocalNode& local, const NodeId& id, bool tls,
                                      std::optional<bool> client_uses_ipv6) {
  const bool is_self = id == own_id(local);
  const auto* member = local.view.member(id);
  if (member == nullptr && !is_self) return std::nullopt;
  const NodeId& in_view = is_self ? local.self() : id;
  const auto endpoint = client_uses_ipv6
                            ? client_endpoint_of(local.view, local.settings, in_view, *client_uses_ipv6)
                            : endpoint_of(local.view, local.settings, in_view);
  NodeSummary summary;
  summary.ip = endpoint.ip;
  summary.port = endpoint.client_port(tls);
  summary.no_failover = has_no_failover(local, in_view);
  if (member == nullptr) return summary;
  summary.is_primary = local.view.is_primary(id);
  if (!summary.is_primary) summary.primary = local.view.primary_of(member->shard);
  if (member->health != contract::Health::ok) summary.health = ToldHealth(local.view).of(*member);
  return summary;
}

std::string node_line(const Components& c, const NodeId& id, const Caller& caller) {
  const auto* member = c.local.view.member(id);
  if (member == nullptr) return "";
  return line_of(c, id, caller, c.local.slots_of(member->shard), ToldHealth(c.local.view));
}

std::string cluster_nodes(const Components& c, const Caller& caller) {
  auto slots = c.local.slots_by_shard();
  const ToldHealth health(c.local.view);
  std::string text;
  for (const auto& [id, member] : c.local.view.members())
    text += line_of(c, id, caller, slots[member.shard], health) + "\n";
  return text;
}

}  // namespace vswim::core
