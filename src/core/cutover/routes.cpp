// Where clients are sent for the slots that the source still serves.
#include "core/cutover/following.hpp"

namespace vswim::core::cutover {

namespace {

Route route_to(const source::Shard& shard, const OutsidePorts& ports) {
  const auto endpoint = [&](bool tls) {
    return ServerAddress{shard.primary.host, port_for(ports, shard.id, tls, shard.primary.port)}.text();
  };
  Route route;
  route.primary = NodeId::parse(shard.id).value_or(NodeId{});
  route.endpoint = route.endpoint_ipv6 = endpoint(false);
  route.tls_endpoint = route.tls_endpoint_ipv6 = endpoint(true);
  route.host = shard.primary.host;
  route.port = shard.primary.port;
  route.known = true;
  return route;
}

}  // namespace

std::shared_ptr<const OutsideRoutes> Following::routes() const {
  const auto* source = topology();
  if (source == nullptr || s_.was_ended || !awaits_slots() || source_is_this_cluster()) return nullptr;
  const auto& place = s_.place;
  const bool has_copy = engine_.is_replica && !engine_.loading && !engine_.sync_in_progress &&
                        !place.joins_group && !place.is_reassigned;
  auto result = std::make_shared<OutsideRoutes>();
  result->owner.fill(RoutingTable::unowned);
  for (const auto& shard : source->shards) {
    const auto index = static_cast<std::uint16_t>(result->routes.size());
    if (index == RoutingTable::unowned) break;
    if (has_copy && shard.id == place.source_id) result->copied = index;
    for (const auto& range : runs(shard.slots))
      std::fill(&result->owner[range.first], &result->owner[range.last] + 1, index);
    result->routes.push_back(route_to(shard, source->ports));
  }
  return result;
}

}  // namespace vswim::core::cutover
