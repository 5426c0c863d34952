#include "core/routing/routing_table.hpp"

#include "base/mutation.hpp"

namespace vswim::core {

namespace {

bool leased(const RoutingTable& table, Instant now) { return now < table.lease_until; }
bool healthy(const RoutingTable& table, Instant now) { return table.cluster_ok && leased(table, now); }

bool replica_reads(const RoutingTable& table, const RouteQuery& query) {
  return table.replica_here && query.readonly_client && !query.write &&
         (!table.lacks_data || query.of_channel);
}

// The slot belongs to this node's shard. A live lease is needed for whatever needs ownership, reads included;
// a replica's READONLY reads need none, they are stale by agreement.
Decision decide_own(const RoutingTable& table, const RouteQuery& query, Instant now) {
  const bool handed = table.mode[query.slot] == SlotMode::handed_over;
  if (handed && (table.primary_here || (table.replica_here && query.readonly_client)))
    return leased(table, now) || !table.primary_here ? Decision::ask : Decision::clusterdown;
  if (table.primary_here) {
    if (!leased(table, now)) return Decision::clusterdown;
    if (table.mode[query.slot] == SlotMode::fenced) return Decision::hold;
    if (!table.served[query.slot]) return table.settling[query.slot] ? Decision::hold : Decision::clusterdown;
    return table.writes_held && query.write ? Decision::hold : Decision::serve;
  }
  if (table.arriving) return Decision::hold;
  if (replica_reads(table, query)) return Decision::serve;
  const auto& route = table.routes[table.own_route];
  return (table.replica_here || table.named_elsewhere) && route.known ? Decision::moved
                                                                      : Decision::clusterdown;
}

// The age of the copy takes the place of the lease.
Decision decide_bounded(const RoutingTable& table, const RouteQuery& query, Instant now) {
  if (!table.cluster_ok && (!query.allow_reads_when_down || query.write)) return Decision::clusterdown;
  const auto owner = table.owner[query.slot];
  if (owner == table.own_route && replica_reads(table, query) && table.read_bound.allows(query.slot, now))
    return Decision::serve;
  return table.routes[owner].known ? Decision::moved : Decision::clusterdown;
}

// As a replica of the other cluster would.
Decision decide_outside(const RoutingTable& table, const RouteQuery& query, Instant now) {
  if (table.outside_of(query.slot) == nullptr) return Decision::clusterdown;
  const bool reads = query.readonly_client && !query.write && table.copied(query.slot) &&
                     (!table.read_bound.is_set || query.of_channel);
  return reads && leased(table, now) ? Decision::serve : Decision::moved;
}

}  // namespace

Decision decide(const RoutingTable& table, const RouteQuery& query, Instant now) {
  if (table.holds_all_commands(now)) return Decision::hold;
  const auto owner = table.owner[query.slot];
  if (owner == RoutingTable::unowned) return decide_outside(table, query, now);
  if (table.handed_over) return table.routes[owner].known ? Decision::moved : Decision::clusterdown;
  if (table.replica_here && table.read_bound.is_set && !query.of_channel)
    return decide_bounded(table, query, now);
  if (!healthy(table, now) && (!query.allow_reads_when_down || query.write)) return Decision::clusterdown;
  if (table.mode[query.slot] == SlotMode::importing && query.asking && table.primary_here) {
    if (!leased(table, now)) return Decision::clusterdown;
    return table.writes_held && query.write ? Decision::hold : Decision::serve;
  }
  if (table.mode[query.slot] == SlotMode::importing && query.asking && replica_reads(table, query))
    return Decision::serve;
  // At the end of an import, the source would answer a MOVED with another ASK.
  const bool follows_ask = query.asking && table.settling[query.slot];
  if (owner == table.own_route || follows_ask) return decide_own(table, query, now);
  return table.routes[owner].known ? Decision::moved : Decision::clusterdown;
}

bool serves_as_ever(const RoutingTable& table, Slot slot, Instant now) {
  return table.served[slot] && table.mode[slot] == SlotMode::stable && table.owner[slot] == table.own_route &&
         table.primary_here && table.cluster_ok && !table.handed_over && !table.writes_held &&
         !table.awaits_configuration && leased(table, now);
}

const char* set_replica_refusal(const RoutingTable& table) {
  if (table.is_forgotten && VSWIM_RULE(forgotten_replica_reads))
    return "MASTERDOWN The set has forgotten this replica";
  return table.lacks_data ? "MASTERDOWN This replica has not received the data yet" : nullptr;
}

Decision decide_keyless_write(const RoutingTable& table, Instant now, bool flushes) {
  if (table.arriving || table.holds_all_commands(now)) return Decision::hold;
  if (!table.primary_here || !leased(table, now)) return Decision::clusterdown;
  return table.writes_held || (flushes && table.flushes_wait) ? Decision::hold : Decision::serve;
}

std::string clusterdown_text(const RoutingTable& table, const RouteQuery& query, Instant now) {
  if (table.owner[query.slot] == RoutingTable::unowned) return "CLUSTERDOWN Hash slot not served";
  if (!healthy(table, now)) {
    if (query.allow_reads_when_down && query.write) {
      return "CLUSTERDOWN The cluster is down and only accepts read commands";
    }
    return "CLUSTERDOWN The cluster is down";
  }
  return "CLUSTERDOWN Hash slot not served";
}

const std::string& endpoint_for(const Route& route, bool tls, bool ipv6) {
  if (ipv6) return tls ? route.tls_endpoint_ipv6 : route.endpoint_ipv6;
  return tls ? route.tls_endpoint : route.endpoint;
}

std::string moved_text(const RoutingTable& table, Slot slot, bool tls, bool ipv6) {
  const auto* outside = table.outside_of(slot);
  const auto& route = outside != nullptr ? *outside : table.routes[table.owner[slot]];
  return "MOVED " + std::to_string(slot) + " " + endpoint_for(route, tls, ipv6);
}

}  // namespace vswim::core
