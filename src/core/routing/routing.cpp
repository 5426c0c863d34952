// Every step decides about the first slot of each stretch only; at the end the others get the same.
#include "core/routing/routing.hpp"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "core/routing/endpoints.hpp"

namespace vswim::core {

namespace {

void add_routes(RoutingTable& table, const ClusterView& view, const Settings& settings) {
  table.routes.clear();
  table.own_route = RoutingTable::unowned;
  for (const auto& [shard, members] : view.shards()) {
    if (table.routes.size() >= RoutingTable::unowned) break;
    Route route;
    route.shard = shard;
    if (const auto primary = view.primary_of(shard)) {
      route.primary = *primary;
      const auto text = [&](bool tls, bool ipv6) {
        const auto endpoint = client_endpoint_of(view, settings, *primary, ipv6);
        return preferred_host(endpoint, settings) + ":" + std::to_string(endpoint.client_port(tls));
      };
      route.endpoint = text(false, false);
      route.tls_endpoint = text(true, false);
      route.endpoint_ipv6 = text(false, true);
      route.tls_endpoint_ipv6 = text(true, true);
      const auto endpoint = endpoint_of(view, settings, *primary);
      route.host = endpoint.ip;
      route.port = settings.tls_replication ? endpoint.tls_port : endpoint.port;
      route.announced = sentinel_address_of(view, settings, *primary, false);
      route.known = true;
    }
    if (shard == view.own_shard()) table.own_route = static_cast<std::uint16_t>(table.routes.size());
    table.routes.push_back(std::move(route));
  }
}

SlotSet all_cuts(const ClusterView& view, const LogView& log, const RoutingFacts& facts) {
  auto cuts = log.cuts() | cuts_of(facts.withheld) | cuts_of(facts.deleted);
  for (const auto& [shard, slots] : facts.handed) cuts |= cuts_of(slots);
  for (const auto& [id, logged] : log.imports()) cuts |= cuts_of(logged.value.slots);
  for (const auto& [shard, meta] : view.shard_metas()) {
    for (const auto& claimed : meta.claims) {
      cuts.set(claimed.range.first);
      cuts.set((claimed.range.last + 1U) % slot_count);
    }
  }
  return cuts;
}

void add_published_owners(RoutingTable& table, const ClusterView& view, const SlotSet& cuts) {
  for (const auto& range : table.stretches) table.owner[range.first] = RoutingTable::unowned;
  std::array<ClaimNumber, slot_count> best;  // of `owner`; unset where nobody owns
  const auto routes =
      static_cast<std::uint16_t>(std::min<std::size_t>(table.routes.size(), RoutingTable::unowned));
  for (std::uint16_t i = 0; i < routes; ++i) {
    const auto* meta = view.shard(table.routes[i].shard);
    if (meta == nullptr) continue;
    for (const auto& claimed : meta->claims) {
      const Claim claim{claimed.claim, table.routes[i].shard};
      for (std::size_t slot = claimed.range.first; slot <= claimed.range.last; slot = cuts._Find_next(slot)) {
        const auto owner = table.owner[slot];
        if (owner != RoutingTable::unowned && !outranks(claim, {best[slot], table.routes[owner].shard}))
          continue;
        table.owner[slot] = i;
        best[slot] = claim.number;
      }
    }
  }
}

SlotMode mode_of(SlotState state) {
  switch (state) {
    case SlotState::migrating: return SlotMode::migrating;
    case SlotState::importing: return SlotMode::importing;
    case SlotState::fenced: return SlotMode::fenced;
    case SlotState::handed_over: return SlotMode::handed_over;
    default: return SlotMode::stable;
  }
}

void add_own_slots(RoutingTable& table, const LogView& log, const RoutingFacts& facts) {
  const auto route_of = [&](const ShardId& shard) {
    const auto found = std::find_if(table.routes.begin(), table.routes.end(),
                                    [&](const Route& route) { return route.shard == shard; });
    return found == table.routes.end() ? RoutingTable::unowned
                                       : static_cast<std::uint16_t>(found - table.routes.begin());
  };
  table.settling.reset();
  for (const auto& range : table.stretches) {
    const Slot slot = range.first;
    const auto& entry = log.slots().at(slot);
    // Nothing is open about a slot that has arrived, also before the log is clear of it.
    const bool elsewhere = table.owner[slot] != table.own_route && table.owner[slot] != RoutingTable::unowned;
    const bool arrived = elsewhere && entry.state == SlotState::handed_over;
    table.mode[slot] = arrived ? SlotMode::stable : mode_of(entry.state);
    table.peer[slot] = table.mode[slot] == SlotMode::stable ? RoutingTable::unowned : route_of(entry.peer);
    const bool here = table.primary_here && !facts.withheld[slot];
    table.served[slot] = here && log.slot_right(slot);
    if (table.served[slot]) {
      table.owner[slot] = table.own_route;
    } else if (here && state_serves(entry.state)) {
      add_range(table.settling, range);
      if (table.owner[slot] == RoutingTable::unowned) table.owner[slot] = table.own_route;
    }
  }
}

void drop_deleted(RoutingTable& table, const RoutingFacts& facts) {
  for (const auto& [slot, last] : table.stretches) {
    if (facts.deleted[slot] && !table.served[slot] && table.owner[slot] == table.own_route)
      table.owner[slot] = RoutingTable::unowned;
  }
}

// Clients of a slot that has just left find its new shard here before gossip has told.
void add_handed(RoutingTable& table, const RoutingFacts& facts) {
  for (std::size_t i = 0; i < table.routes.size(); ++i) {
    const auto found = facts.handed.find(table.routes[i].shard);
    if (found == facts.handed.end()) continue;
    for (const auto& [slot, last] : table.stretches) {
      const bool gone = !table.served[slot] && table.mode[slot] != SlotMode::fenced;
      const auto owner = table.owner[slot];
      if (found->second[slot] && gone && (owner == RoutingTable::unowned || owner == table.own_route))
        table.owner[slot] = static_cast<std::uint16_t>(i);
    }
  }
}

bool counts_as_lost(const contract::Member& primary, Instant lost_before) {
  return primary.health == contract::Health::fail && primary.suspected_at <= lost_before;
}

// cluster_state without its lease part. A lost primary counts after T: a successor is usually there before.
void add_state(RoutingTable& table, const ClusterView& view, const Settings& settings,
               const RoutingFacts& facts) {
  table.cluster_ok = true;
  table.down_reason.clear();
  if (!settings.require_full_coverage) return;
  std::vector<bool> live(table.routes.size());
  for (std::size_t i = 0; i < table.routes.size(); ++i) {
    const auto* primary = view.member(table.routes[i].primary);
    live[i] = table.routes[i].known && primary != nullptr && !counts_as_lost(*primary, facts.lost_before) &&
              !facts.unheard.contains(table.routes[i].shard);
  }
  const auto covered = [&](const SlotRange& range) {
    if (table.owner[range.first] != RoutingTable::unowned) return bool{live[table.owner[range.first]]};
    for (Slot slot = range.first; slot <= range.last; ++slot) {
      if (table.outside_of(slot) == nullptr) return false;
    }
    return true;
  };
  if (std::ranges::all_of(table.stretches, covered)) return;
  table.cluster_ok = false;
  table.down_reason = "CLUSTERDOWN The cluster is down";
}

void add_copies(RoutingTable& table, const LogView& log) {
  table.copies.reset();
  for (const auto& [id, logged] : log.imports()) {
    const auto& reg = logged.value;
    const bool left = reg.stage == ImportStage::abandoned && reg.session != 0;
    for (const auto& range : table.stretches) {
      if (!reg.slots[range.first]) continue;
      const auto state = log.slots().at(range.first).state;
      if (state == SlotState::taking_over || (left && state == SlotState::none))
        add_range(table.copies, range);
    }
  }
}

// The source names them where either side confirms writes. The target insists on it only where the source does, who knows
// that before.
void add_named_keys(RoutingTable& table, const ClusterView& view, const LogView& log) {
  table.named_keys.reset();
  if (!table.primary_here) return;
  for (const auto& range : table.stretches) {
    const Slot slot = range.first;
    const bool goes = table.mode[slot] == SlotMode::migrating,
               comes = table.mode[slot] == SlotMode::importing;
    if ((!goes && !comes) || table.peer[slot] == RoutingTable::unowned) continue;
    const auto* other = view.info(table.routes[table.peer[slot]].primary);
    if (other == nullptr || !other->names_keys) continue;
    if (other->confirms || (goes && log.in_sync())) add_range(table.named_keys, range);
  }
}

// Slots that have just come here from outside: their commands wait for this node to be primary, which it is in a moment.
void add_arrived(RoutingTable& table, const LogView& log, const RoutingFacts& facts) {
  if (facts.primary_here || facts.named_elsewhere || !facts.outside) return;
  for (const auto& [slot, last] : table.stretches) {
    const auto state = log.slots().at(slot).state;
    if (table.owner[slot] == RoutingTable::unowned && state_serves(state))
      table.owner[slot] = table.own_route;
  }
}

// Slots that come here from shards with confirmed writes.
bool brings_confirmed(const ClusterView& view, const LogView& log) {
  const auto confirms = [&](const ShardId& source) {
    const auto primary = view.primary_of(source);
    const auto* info = primary ? view.info(*primary) : nullptr;
    return info != nullptr && info->confirms;
  };
  for (const auto& [id, logged] : log.imports()) {
    if (logged.value.stage == ImportStage::taking && confirms(logged.value.source)) return true;
  }
  return std::ranges::any_of(stretches(log.slots().cuts()), [&](const SlotRange& range) {
    const auto& entry = log.slots().at(range.first);
    return entry.state == SlotState::importing && confirms(entry.peer);
  });
}

// A stretch was alike before, too: its last slot says what all but the first have.
template <class Value>
void spread(std::array<Value, slot_count>& values, const std::vector<SlotRange>& stretches) {
  for (const auto& range : stretches) {
    if (values[range.first] != values[range.last])
      std::fill_n(&values[range.first], range.last - range.first + 1, Value{values[range.first]});
  }
}

}  // namespace

void build_routing(RoutingTable& table, const ClusterView& view, const LogView& log, const Settings& settings,
                   const RoutingFacts& facts) {
  add_routes(table, view, settings);
  const auto needed = all_cuts(view, log, facts);
  const auto cuts = needed | std::exchange(table.cuts, needed);
  table.stretches = stretches(cuts);
  add_published_owners(table, view, cuts);
  add_copies(table, log);
  table.primary_here = facts.primary_here && table.own_route != RoutingTable::unowned;
  table.replica_here = facts.replica_here;
  table.named_elsewhere = facts.named_elsewhere;
  add_own_slots(table, log, facts);
  drop_deleted(table, facts);
  add_handed(table, facts);
  add_arrived(table, log, facts);
  spread(table.owner, table.stretches);
  spread(table.mode, table.stretches);
  spread(table.peer, table.stretches);
  spread(table.served, table.stretches);
  const bool whole = std::ranges::none_of(table.stretches, [&](const SlotRange& range) {
    return table.owner[range.first] == RoutingTable::unowned;
  });
  table.outside = whole ? nullptr : facts.outside;
  add_state(table, view, settings, facts);
  table.keeps_arrivals = table.primary_here && brings_confirmed(view, log);
  add_named_keys(table, view, log);
  table.leftover = log.leftover();
  if (table.leftover.any()) table.leftover &= log.slots().where(is_unused);
}

}  // namespace vswim::core
