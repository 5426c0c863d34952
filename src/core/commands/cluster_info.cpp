// CLUSTER INFO: every native field (exporters read them by name), then swim_* fields of this implementation.
#include <algorithm>
#include <cstdio>

#include "core/commands/views.hpp"

namespace vswim::core {

namespace {

constexpr std::string_view no_majority = "no: the shard has no majority";

// What swim_automatic_failover says; the provider's words among them.
using Outage = std::pair<std::string_view, status::Cause>;
constexpr Outage outages[] = {
    {no_majority, status::Cause::no_majority},
    {"no: the shard has no replica", status::Cause::no_replica},
    {"no: no replica is alive", status::Cause::replicas_failed},
    {"no: cluster-replica-no-failover is set", status::Cause::no_failover},
    {"no: no replica has a recent copy", status::Cause::no_recent_copy},
    {"no: no node of another shard can be a witness", status::Cause::no_witness},
    {"no: too few voters would be left", status::Cause::too_few_voters},
};

struct SlotCounts {
  int assigned = 0, ok = 0, pfail = 0, fail = 0;
};

SlotCounts count_slots(const Machine& m, const ToldHealth& told) {
  SlotCounts counts;
  for (std::size_t slot = 0; slot < slot_count; ++slot) {
    const auto owner = m.table.owner[slot];
    if (owner == RoutingTable::unowned) {
      const int outside = m.table.outside_of(static_cast<Slot>(slot)) != nullptr ? 1 : 0;
      counts.assigned += outside;
      counts.ok += outside;
      continue;
    }
    ++counts.assigned;
    const auto& route = m.table.routes[owner];
    const auto* primary = route.known ? m.view.member(route.primary) : nullptr;
    const auto health = primary == nullptr ? contract::Health::fail : told.of(*primary);
    if (health == contract::Health::fail) {
      ++counts.fail;
    } else if (health == contract::Health::pfail) {
      ++counts.pfail;
    } else {
      ++counts.ok;
    }
  }
  return counts;
}

// Members by health, and those of them that are primaries with slots.
template <class Number>
void add_unwell(const Machine& m, const ToldHealth& told, const Number& number) {
  std::uint64_t pfail = 0, fail = 0, voting_pfail = 0, voting_fail = 0;
  for (const auto& [id, member] : m.view.members()) {
    const bool voting = m.view.is_primary(id) && slots_of(m, member.shard).any();
    const auto health = told.of(member);
    pfail += health == contract::Health::pfail ? 1 : 0;
    fail += health == contract::Health::fail ? 1 : 0;
    voting_pfail += voting && health == contract::Health::pfail ? 1 : 0;
    voting_fail += voting && health == contract::Health::fail ? 1 : 0;
  }
  number("cluster_nodes_pfail", pfail);
  number("cluster_nodes_fail", fail);
  number("cluster_voting_nodes_pfail", voting_pfail);
  number("cluster_voting_nodes_fail", voting_fail);
}

// The provider knows whether the shard's log would find another leader; who would be primary then is known
// here.
std::string automatic_failover(const Machine& m, const std::string& log) {
  const auto& shard = m.view.own_shard();
  if (slots_of(m, shard).none()) return "no: the shard has no slots";
  const bool feeds_nobody = m.primary_here && m.engine.report.replicas == 0;
  std::vector<status::Heir> replicas;
  for (const auto& id : m.view.members_of(shard)) {
    if (id == m.view.primary_of(shard)) continue;
    const auto* info = m.view.info(id);
    const auto offset = m.view.offset(id);
    const bool recent = offset && offset->may_stand && !feeds_nobody;
    replicas.push_back({!m.view.is_alive(id), false, info != nullptr && info->no_failover, recent});
  }
  const auto cause = status::why_no_heir(std::move(replicas));
  if (cause == status::Cause::none) return log;
  return std::string(std::ranges::find(outages, cause, &Outage::second)->first);
}

const char* restart_text(const Machine& m) {
  if (m.restart.asking) return "asking-replicas";
  return m.restart.down_noted ? "stays-down" : "done";
}

}  // namespace

bool server_at_least(const Machine& m, int major, int minor) {
  int has_major = 0, has_minor = 0;
  return std::sscanf(m.settings.server_version.c_str(), "%d.%d", &has_major, &has_minor) == 2 &&
         std::pair(has_major, has_minor) >= std::pair(major, minor);
}

status::Cause outage_after_own_loss(const Machine& m) {
  const auto told = m.provider_status.find("swim_automatic_failover");
  const auto text = told == m.provider_status.end() || told->second == no_majority
                        ? std::string(no_majority)
                        : automatic_failover(m, told->second);
  const auto found = std::ranges::find(outages, text, &Outage::first);
  return found == std::end(outages) || told == m.provider_status.end() ? status::Cause::none : found->second;
}

std::string cluster_info(const Machine& m, Instant now) {
  std::string text;
  const auto add = [&](const std::string& name, const std::string& value) {
    text += name + ":" + value + "\r\n";
  };
  const auto number = [&](const char* name, std::uint64_t value) { add(name, std::to_string(value)); };
  const ToldHealth health(m);
  const auto slots = count_slots(m, health);
  const Instant lease_until = m.lease_now();
  const bool leased = now < lease_until;
  std::set<std::uint16_t> serving(m.table.owner.begin(), m.table.owner.end());
  serving.erase(RoutingTable::unowned);
  const auto epoch =
      m.primary_here ? m.epochs.own
                     : std::max(m.view.epoch_of(m.view.own_shard()), m.is_replica_role() ? 0 : m.epochs.own);
  add("cluster_state", m.table.cluster_ok && leased ? "ok" : "fail");
  number("cluster_slots_assigned", static_cast<std::uint64_t>(slots.assigned));
  number("cluster_slots_ok", static_cast<std::uint64_t>(slots.ok));
  number("cluster_slots_pfail", static_cast<std::uint64_t>(slots.pfail));
  number("cluster_slots_fail", static_cast<std::uint64_t>(slots.fail));
  if (server_at_least(m, 9, 0)) add_unwell(m, health, number);
  number("cluster_known_nodes", m.view.members().size());
  number("cluster_size", serving.size());
  number("cluster_current_epoch", std::max(current_epoch(m), epoch));
  number("cluster_my_epoch", epoch);
  number("cluster_stats_messages_sent", m.traffic.packets_out);
  number("cluster_stats_messages_received", m.traffic.packets_in);
  if (server_at_least(m, 9, 1)) {
    number("cluster_stats_bytes_sent", m.traffic.bytes_out);
    number("cluster_stats_bytes_received", m.traffic.bytes_in);
    for (const auto* never_on_the_bus : {"pubsub", "module"}) {
      const auto name = "cluster_stats_" + std::string(never_on_the_bus);
      number((name + "_bytes_sent").c_str(), 0);
      number((name + "_bytes_received").c_str(), 0);
    }
  }
  number("total_cluster_links_buffer_limit_exceeded", 0);
  number("swim_lease_ms", leased ? static_cast<std::uint64_t>((lease_until - now).ms()) : 0);
  number("swim_lease_lapses", m.lease.lapses);
  number("swim_primary_here", m.primary_here ? 1 : 0);
  add("swim_restart", restart_text(m));
  if (const auto followed = cutover::followed_text(m); !followed.empty()) add("swim_follows", followed);
  if (const auto generation = cutover::generation(m); generation != 0)
    number("swim_takeover_generation", generation);
  if (cutover::is_follower(m))
    add("swim_follow_lag_ms", std::to_string(cutover::lag(m, now).value_or(milliseconds(-1)).ms()));
  number("swim_log_revision", m.log.shown().minor);
  number("swim_log_settled", m.log.settled());
  const bool lacks_replicas = m.confirmations != nullptr && m.confirmations->refuses;
  const std::string refusal = lacks_replicas ? "NOREPLICAS" : m.engine.report.refusal;
  add("swim_writes_refused", !m.primary_here || refusal.empty() ? "no" : refusal);
  if (m.confirmations != nullptr) {
    number("swim_in_sync_replicas", in_sync_replicas(m).value_or(0));
    number("swim_confirmations_waiting", m.confirmations->waiting);
    add("swim_confirmations_awaited", awaited_replicas(m));
    number("swim_confirmation_us", m.confirmations->usual_us);
  }
  number("swim_dropped_bytes", m.dropped_bytes);
  number("swim_refused_values", m.refused_values);
  number("swim_refused_core_messages", m.refused_messages);
  for (const auto& [name, value] : m.provider_status) {
    const bool judged = name == "swim_automatic_failover" && value != no_majority;
    add(name.rfind("swim_", 0) == 0 ? name : "swim_" + name, judged ? automatic_failover(m, value) : value);
  }
  return text;
}

}  // namespace vswim::core
