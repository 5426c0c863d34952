// CLUSTER INFO: every native field (exporters read them by name), then swim_* fields of this implementation.
#include <cstdio>

#include "base/joined.hpp"
#include "core/commands/views.hpp"
#include "core/node/source_records.hpp"
#include "core/status/gather.hpp"

namespace vswim::core {

namespace {

using contract::Health;
using ByHealth = std::map<Health, std::uint64_t>;

// Slots that another cluster serves count as healthy.
ByHealth count_slots(const LocalNode& local, const ToldHealth& told) {
  std::vector<std::uint64_t> owned(local.table.routes.size());
  std::uint64_t outside = 0;
  for (Slot slot = 0; slot < slot_count; ++slot) {
    if (local.table.owner[slot] != RoutingTable::unowned) ++owned[local.table.owner[slot]];
    if (local.table.outside_of(slot) != nullptr) ++outside;
  }
  ByHealth counts{{Health::ok, outside}};
  for (std::size_t i = 0; i < owned.size(); ++i) {
    const auto* primary =
        local.table.routes[i].known ? local.view.member(local.table.routes[i].primary) : nullptr;
    counts[primary == nullptr ? Health::fail : told.of(*primary)] += owned[i];
  }
  return counts;
}

// Primaries with slots count as voting nodes.
void add_unwell(const LocalNode& local, const ToldHealth& told, const auto& number) {
  ByHealth nodes, voters;
  const auto owners = local.shards_with_slots();
  for (const auto& [id, member] : local.view.members()) {
    ++nodes[told.of(member)];
    if (local.view.is_primary(id) && owners.contains(member.shard)) ++voters[told.of(member)];
  }
  number("cluster_nodes_pfail", nodes[Health::pfail]);
  number("cluster_nodes_fail", nodes[Health::fail]);
  number("cluster_voting_nodes_pfail", voters[Health::pfail]);
  number("cluster_voting_nodes_fail", voters[Health::fail]);
}

}  // namespace

bool server_at_least(const LocalNode& local, int major, int minor) {
  int has_major = 0, has_minor = 0;
  return std::sscanf(local.settings.server_version.c_str(), "%d.%d", &has_major, &has_minor) == 2 &&
         std::pair(has_major, has_minor) >= std::pair(major, minor);
}

std::string awaited_replicas(const Components& c) {
  return joined(c.changes.confirmer.awaited_replicas(), " ",
                [&](const NodeId& node) { return c.events.address_of(node); });
}

std::string cluster_info(const Components& c, Instant now) {
  std::string text;
  const auto add = [&](const std::string& name, const std::string& value) {
    text += name + ":" + value + "\r\n";
  };
  const auto number = [&](const char* name, std::uint64_t value) { add(name, std::to_string(value)); };
  const ToldHealth health(c.local.view);
  auto slots = count_slots(c.local, health);
  const Instant lease_until = c.local.lease.current();
  const bool leased = now < lease_until;
  const auto epoch = c.local.primary_here ? c.epoch.own()
                                          : std::max(c.local.view.epoch_of(c.local.shard()),
                                                     c.local.is_replica_role() ? 0 : c.epoch.own());
  add("cluster_state", c.local.table.cluster_ok && leased ? "ok" : "fail");
  number("cluster_slots_assigned", slots[Health::ok] + slots[Health::pfail] + slots[Health::fail]);
  number("cluster_slots_ok", slots[Health::ok]);
  number("cluster_slots_pfail", slots[Health::pfail]);
  number("cluster_slots_fail", slots[Health::fail]);
  if (server_at_least(c.local, 9, 0)) add_unwell(c.local, health, number);
  number("cluster_known_nodes", c.local.view.members().size());
  number("cluster_size", c.local.shards_with_slots().size());
  number("cluster_current_epoch", std::max(c.epoch.current(), epoch));
  number("cluster_my_epoch", epoch);
  number("cluster_stats_messages_sent", c.local.traffic.packets_out);
  number("cluster_stats_messages_received", c.local.traffic.packets_in);
  if (server_at_least(c.local, 9, 1)) {
    number("cluster_stats_bytes_sent", c.local.traffic.bytes_out);
    number("cluster_stats_bytes_received", c.local.traffic.bytes_in);
    for (const auto* never_on_the_bus : {"pubsub", "module"}) {
      const auto name = "cluster_stats_" + std::string(never_on_the_bus);
      number((name + "_bytes_sent").c_str(), 0);
      number((name + "_bytes_received").c_str(), 0);
    }
  }
  number("total_cluster_links_buffer_limit_exceeded", 0);
  number("swim_lease_ms", leased ? static_cast<std::uint64_t>((lease_until - now).ms()) : 0);
  number("swim_lease_lapses", c.local.lease.lapses);
  number("swim_primary_here", c.local.primary_here ? 1 : 0);
  add("swim_restart", c.changes.restart.state_text());
  if (const auto followed = c.cutover.following.followed_text(); !followed.empty())
    add("swim_follows", followed);
  if (const auto generation = cutover::generation(c.local); generation != 0)
    number("swim_takeover_generation", generation);
  if (c.cutover.following.has_given_up_slots()) number("swim_gave_up_slots", 1);
  // Gossip still has this shard's claim to these, and lists them here again if their new owner deletes them.
  if (const SlotSet former =
          c.lingering.claims().owned() & ~c.lingering.deleted() & ~c.local.log.slots().owned();
      former.any())
    add("swim_former_slots", slots_text(former, slot_count));
  if (c.cutover.following.is_follower())
    add("swim_follow_lag_ms", std::to_string(c.cutover.following.lag(now).value_or(milliseconds(-1)).ms()));
  if (!c.local.settings.region.empty()) {
    add("swim_region", c.local.settings.region);
    add("swim_home_region", std::string(c.local.home_of(c.local.shard())));
  }
  if (const auto age = c.copy_age.age())
    add("swim_replica_age_ms", std::to_string((*age + (now - c.local.clock.now)).ms() + 1));
  number("swim_log_revision", c.local.log.shown().minor);
  number("swim_log_settled", c.local.log.settled());
  const bool lacks_replicas = c.local.confirmations != nullptr && c.local.confirmations->refuses;
  const std::string refusal = lacks_replicas ? "NOREPLICAS" : c.local.engine.report.refusal;
  add("swim_writes_refused", !c.local.primary_here || refusal.empty() ? "no" : refusal);
  if (c.local.confirmations != nullptr) {
    number("swim_in_sync_replicas", c.changes.confirmer.in_sync_replicas().value_or(0));
    number("swim_confirmations_waiting", c.local.confirmations->waiting);
    add("swim_confirmations_awaited", awaited_replicas(c));
    number("swim_confirmation_us", c.local.confirmations->usual_us);
  }
  number("swim_dropped_bytes", c.discarded.bytes());
  number("swim_refused_values", c.local.refused_values);
  number("swim_refused_core_messages", c.local.refused_messages);
  for (const auto& [name, value] : c.local.provider_status) {
    const bool judged = name == "swim_automatic_failover";
    add(name.rfind("swim_", 0) == 0 ? name : "swim_" + name,
        judged ? status::automatic_failover(c.local, value) : value);
  }
  return text;
}

}  // namespace vswim::core
