// From what this node knows by gossip, and what the nodes said of themselves, to one Cluster.
#include <algorithm>
#include <set>

#include "base/text.hpp"
#include "core/commands/views.hpp"
#include "core/failover/standing.hpp"
#include "core/failover/takeover.hpp"
#include "core/formation/places.hpp"
#include "core/machine.hpp"
#include "core/routing/endpoints.hpp"
#include "core/set/set.hpp"
#include "core/status/verdict.hpp"

namespace vswim::core::status {

namespace {

std::string provider_field(const Machine& m, const std::string& name) {
  const auto found = m.provider_status.find(name);
  return found == m.provider_status.end() ? "" : found->second;
}

// For its first leases a new leader assumes that every voter answers, including a predecessor that has died.
void discount_dead_voters(Cluster& cluster) {
  std::set<NodeId> dead;
  for (const auto* node : cluster.silent()) {
    if (node->health != contract::Health::ok) dead.insert(node->id);
  }
  for (auto& shard : cluster.shards) {
    for (auto& node : shard.nodes) {
      if (!node.facts) continue;
      for (auto& voter : node.facts->voters) voter.answers &= !dead.contains(voter.node);
    }
  }
}

// A shard that imports a slot takes it within a second of its being handed over.
bool is_stranded(const Machine& m, Slot slot) {
  const auto handed = m.gives.handed_over.find(slot);
  return handed != m.gives.handed_over.end() && m.now > handed->second + seconds(3);
}

std::vector<Move> own_moves(const Machine& m) {
  std::vector<Move> moves;
  for (const auto& record : m.migrations.records) {
    const auto* target = m.view.member(record.target);
    if (record.import || record.over || target == nullptr) continue;
    moves.push_back(
        {target->shard, slots_text(record.slots, slot_ranges_max), record.state, record.remaining_bytes});
  }
  std::map<std::pair<ShardId, std::string>, SlotSet> open;  // by target and state
  for (Slot slot = 0; slot < slot_count; ++slot) {
    const auto mode = m.table.mode[slot];
    if (mode != SlotMode::migrating && mode != SlotMode::handed_over) continue;
    open[{m.log.slots().at(slot).peer, is_stranded(m, slot) ? Move::stranded : "key-by-key"}].set(slot);
  }
  for (const auto& [kind, slots] : open)
    moves.push_back({kind.first, slots_text(slots, slot_ranges_max), kind.second, 0});
  return moves;
}

Node node_of(const Machine& m, const contract::Member& member, const ToldHealth& health,
             const std::map<NodeId, Facts>& facts) {
  const auto endpoint = endpoint_of(m.view, m.settings, member.id);
  const bool self = member.id == m.view.self();
  const auto own = own_info(m.settings, false);
  const auto* info = self ? &own : m.view.info(member.id);
  Node node;
  node.id = member.id;
  node.address = address_of(m, member.id);
  node.machine = endpoint.ip;
  node.zone = endpoint.zone;
  node.health = health.of(member);
  node.name = info == nullptr ? "" : info->human_name;
  node.no_failover = info != nullptr && info->no_failover;
  node.deaf = self ? is_deaf(m) : info != nullptr && info->deaf;
  node.bus_port = endpoint.bus_port;
  if (self) {
    node.facts = own_facts(m);
  } else if (const auto said = facts.find(member.id); said != facts.end()) {
    node.facts = said->second;
  }
  return node;
}

std::vector<NodeId> ids_of(std::string_view text) {
  std::vector<NodeId> ids;
  for (const auto word : split(text, ',')) {
    if (const auto id = NodeId::parse(word)) ids.push_back(*id);
  }
  return ids;
}

std::vector<Seen> last_seen(const Machine& m, const std::vector<Voter>& voters) {
  const auto& members = m.view.members_of(m.view.own_shard());
  std::set<NodeId> nodes(members.begin(), members.end());
  for (const auto& voter : voters) nodes.insert(voter.node);
  std::vector<Seen> all;
  for (const auto& node : nodes) {
    const auto* member = m.view.member(node);
    if (member == nullptr || node == m.view.self()) continue;
    auto& seen = all.emplace_back(Seen{node, {}, {}});
    if (member->heard_at != Instant{})
      seen.silent_ms = static_cast<std::uint64_t>((m.now - std::min(m.now, member->heard_at)).ms());
    const auto told = m.view.offset(node);
    if (told && (m.copy.grade() == CopyGrade::none || has_history(m, told->history)))
      seen.offset = told->offset;
  }
  return all;
}

}  // namespace

bool is_deaf(const Machine& m) { return provider_field(m, "swim_not_reached_by_udp") == m.view.self().hex(); }

std::string address_of(const Machine& m, const NodeId& node) {
  const auto before = m.status.was_reached.find(node);
  const bool known = m.view.info(node) != nullptr && m.view.member(node) != nullptr;
  if (before != m.status.was_reached.end() && !known && node != m.view.self()) return before->second;
  const auto endpoint = client_endpoint_of(m.view, m.settings, node, false);
  if (endpoint.ip.empty() && m.view.member(node) == nullptr && node != m.view.self())
    return "(" + node.hex().substr(0, 8) + ")";  // was forgotten
  return endpoint.ip + ":" + std::to_string(endpoint.client_port(false));
}

Facts own_facts(const Machine& m) {
  constexpr Duration stuck_limit =
      seconds(2);  // The server gives up on a silent link only after repl-timeout.
  const auto& report = m.engine.report;
  const Instant lease_until = m.lease_now();
  const bool leased = m.now < lease_until;
  Facts facts;
  facts.offset = standing_offset(m);
  facts.version = m.copy.version();
  facts.lease_ms = leased ? static_cast<std::uint64_t>((lease_until - m.now).ms()) : 0;
  facts.serves = m.primary_here && leased;
  facts.refuses_writes = m.primary_here && m.confirmations != nullptr && m.confirmations->refuses;
  const Instant leaseless = m.substitute.leaseless_since;
  facts.stalled = leaseless != Instant::never() && m.now > leaseless + time_for_a_majority(m) * 3;
  facts.replicas_needed = m.settings.replicas_needed;
  facts.confirming_replicas = m.settings.confirming_replicas;
  if (m.primary_here || report.is_replica) facts.refusal = report.refusal;
  if (m.primary_here) {
    facts.outage = name_of(outage_after_own_loss(m));
  }
  facts.in_sync = report.is_replica && report.link_up && m.now - stuck_limit < m.engine.stuck_since;
  facts.loading = report.loading;
  facts.syncing = report.sync_in_progress;
  facts.leads = provider_field(m, "swim_shard_leader") == m.view.self().hex();
  facts.majority = provider_field(m, "swim_shard_majority") != "no";
  facts.voters = parse_voters(provider_field(m, "swim_shard_voters")).value_or(std::vector<Voter>{});
  const auto primary = m.view.primary_of(m.view.own_shard());
  std::ranges::stable_sort(facts.voters, {}, [&](const Voter& voter) {  // as people look for them
    return std::pair(voter.node != primary, voter.role);
  });
  for (const auto& id : m.view.members_of(m.view.own_shard())) {
    if (const auto offset = m.view.offset(id); offset && offset->may_stand) facts.heirs.push_back(id);
  }
  facts.keys = report.keys;
  facts.follows = cutover::is_follower(m);
  if (const auto lag = cutover::lag(m, m.now))
    facts.follow_lag_ms = static_cast<std::uint64_t>(lag->ms()) + 1;
  if (!facts.serves) facts.seen = last_seen(m, facts.voters);
  for (const auto& id : m.restart.asking ? have_confirmed(m) : std::set<NodeId>{}) {
    if (!m.restart.answers.contains(id)) facts.awaits.push_back(id);
  }
  facts.fitness = fitness_to_substitute(m);
  facts.gives_way = !went_on(m);
  facts.moves = own_moves(m);
  facts.lacks_tcp = ids_of(provider_field(m, "swim_not_reached_by_tcp"));
  facts.lacks_udp = ids_of(provider_field(m, "swim_not_reached_by_udp"));
  for (std::size_t slot = 0; m.primary_here && slot < slot_count; ++slot) {
    if (m.table.owner[slot] == RoutingTable::unowned && m.counts.keys[slot] > 0) facts.keeps.set(slot);
  }
  return facts;
}

Cluster gather(const Machine& m, const std::map<NodeId, Facts>& facts, bool asked) {
  const ToldHealth health(m);
  Cluster cluster;
  cluster.at_ms = (m.now + m.settings.wall_offset).ns / 1'000'000;
  cluster.full_coverage = m.settings.require_full_coverage;
  cluster.clear_bus = m.settings.clear_bus;
  cluster.asked = asked;
  cluster.slotless = m.table.slotless;
  const bool has_slots = cluster_has_slots(m);
  if (!has_slots) cluster.set_waits = m.set.told;
  if (const auto standby = cutover::standby(m)) {
    cluster.source = standby->source_answers ? Cluster::Source::answers : Cluster::Source::silent;
    cluster.unfollowed = standby->unfollowed;
  }
  cluster.warnings = m.settings.warnings;
  for (auto& warning : cutover::fence_warnings(m)) cluster.warnings.push_back(std::move(warning));
  const auto known = m.view.members().size();
  cluster.learning = known > 1 && m.now < m.status.settled_at;
  if (m.settings.shards > 0) {
    cluster.forms_with = grants_needed(static_cast<std::size_t>(m.settings.shards),
                                       static_cast<std::size_t>(m.settings.replicas), known);
  }
  std::map<ShardId, SlotSet> slots;
  std::map<ShardId, std::size_t> first_slot;
  for (std::size_t slot = 0; slot < slot_count; ++slot) {
    const auto owner = m.table.owner[slot];
    if (owner == RoutingTable::unowned) continue;
    slots[m.table.routes[owner].shard].set(slot);
    first_slot.emplace(m.table.routes[owner].shard, slot);
  }
  for (const auto& [id, members] : m.view.shards()) {
    Shard shard;
    shard.id = id;
    shard.slots = slots[id];
    const auto primary = m.view.primary_of(id);
    shard.has_primary = primary.has_value();
    for (const auto& member : members)
      shard.nodes.push_back(node_of(m, *m.view.member(member), health, facts));
    for (auto& node : shard.nodes) {
      node.arbiter = is_arbiter(m, node.id);
      if (node.arbiter && shard.slots.any())
        cluster.warnings.push_back(node.address + " " + std::string(arbiter_with_data));
      const bool is_left_out = cluster.slotless && has_slots && shard.slots.none();
      if (is_left_out && node.facts && node.facts->keys > 0 && m.settings.follow.empty())
        cluster.warnings.push_back(node.address +
                                   " has keys that are not the set's, and serves nothing: after FLUSHALL "
                                   "there it becomes a replica");
    }
    std::stable_partition(shard.nodes.begin(), shard.nodes.end(),
                          [&](const Node& node) { return node.id == primary; });
    if (const auto* last = m.view.global().value(failover_key(id))) shard.failover = decode_event(*last);
    if (const auto* last = m.view.global().value(dropped_key(id))) shard.dropped = decode_event(*last);
    cluster.shards.push_back(std::move(shard));
  }
  std::ranges::stable_sort(cluster.shards, {}, [&](const Shard& shard) {
    const auto found = first_slot.find(shard.id);
    return found == first_slot.end() ? std::size_t{slot_count} : found->second;
  });
  if (asked) discount_dead_voters(cluster);
  return cluster;
}

}  // namespace vswim::core::status
