// CLUSTER SHARDS: per shard its slot ranges and its nodes.
#include "core/commands/views.hpp"
#include "core/routing/endpoints.hpp"

namespace vswim::core {

namespace {

const char* health_of(const LocalNode& local, const NodeId& id, bool primary) {
  if (!local.view.is_alive(id)) return "fail";
  const auto* info = local.view.info(id);
  const bool loading = id == local.self() ? local.lacks_data() : info != nullptr && info->health == "loading";
  const bool own_shard = local.view.member(id)->shard == local.shard();
  return loading || (!primary && own_shard && offset_of(local, id) == 0) ? "loading" : "online";
}

Reply node_details(const LocalNode& local, const NodeId& id, const Caller& caller) {
  const auto endpoint = client_endpoint_of(local.view, local.settings, id, caller.ipv6);
  const bool primary = local.view.is_primary(id);
  Reply::Map details;
  add(details, "id", id.hex());
  if (endpoint.port != 0) add(details, "port", endpoint.port);
  if (endpoint.tls_port != 0) add(details, "tls-port", endpoint.tls_port);
  add(details, "ip", endpoint.ip);
  add(details, "endpoint", preferred_host(endpoint, local.settings));
  if (!endpoint.hostname.empty()) add(details, "hostname", endpoint.hostname);
  add(details, "role", primary ? "master" : "replica");
  add(details, "replication-offset", static_cast<std::int64_t>(offset_of(local, id)));
  add(details, "health", health_of(local, id, primary));
  if (server_at_least(local, 9, 1) && !endpoint.zone.empty())
    add(details, "availability-zone", endpoint.zone);
  return {std::move(details)};
}

}  // namespace

Reply cluster_shards(const LocalNode& local, const Caller& caller) {
  Reply::Array all;
  for (const auto& [shard, members] : local.view.shards()) {
    Reply::Array slots, nodes;
    for (const auto& range : runs(local.slots_of(shard))) {
      slots.push_back(Reply::integer(range.first));
      slots.push_back(Reply::integer(range.last));
    }
    for (const bool primary : {true, false}) {  // the primary first
      for (const auto& id : members) {
        if (local.view.is_primary(id) == primary) nodes.push_back(node_details(local, id, caller));
      }
    }
    Reply::Map entry;
    add(entry, "slots", Reply{std::move(slots)});
    add(entry, "nodes", Reply{std::move(nodes)});
    if (server_at_least(local, 9, 1)) add(entry, "id", shard.hex());
    all.push_back({std::move(entry)});
  }
  return {std::move(all)};
}

}  // namespace vswim::core
