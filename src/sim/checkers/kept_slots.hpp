// I27: a primary never withdraws from gossip a slot that it serves, or will serve once the entry is settled. Every other
// node would say CLUSTERDOWN until the slot is back. Fed with what Core writes to global gossip.
#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "core/registers/metadata.hpp"
#include "core/registers/slot_table.hpp"
#include "core/routing/routing_table.hpp"
#include "sim/checkers/observations.hpp"
#include "sim/checkers/violations.hpp"

namespace vswim::sim {

class KeptSlots {
 public:
  explicit KeptSlots(Violations& violations) : violations_(&violations) {}

  void on_published(WorldTime now, NodeIndex node, const contract::Write& write,
                    const std::optional<std::string>& before, const core::RoutingTable& routing) {
    const auto key = core::parse_key(write.key);
    const auto* of_slots = key ? std::get_if<core::ShardSlotsKey>(&*key) : nullptr;
    if (of_slots == nullptr || !routing.primary_here) return;
    if (of_slots->shard != routing.routes[routing.own_route].shard) return;
    const auto withdrawn = slots_in(of_slots->bucket, before) & ~slots_in(of_slots->bucket, write.value);
    const auto [first, last] = core::bucket_range(of_slots->bucket);
    for (core::Slot slot = first; slot <= last; ++slot) {
      if (!withdrawn[slot] || (!routing.served[slot] && !routing.settling[slot])) continue;
      return violations_->add("I27", node_name(node), now,
                              "withdraws slot " + std::to_string(slot) + ", which its shard keeps");
    }
  }

 private:
  static core::SlotSet slots_in(std::uint16_t bucket, const std::optional<std::string>& text) {
    core::SlotSet slots;
    const auto claims = text ? core::parse_claimed(core::bucket_range(bucket), *text) : std::nullopt;
    for (const auto& claimed : claims.value_or(std::vector<core::ClaimedRange>{}))
      core::add_range(slots, claimed.range);
    return slots;
  }

  Violations* violations_;
};

}  // namespace vswim::sim
