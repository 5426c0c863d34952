#include "core/status/gather.hpp"

#include "base/mutation.hpp"
#include "base/text.hpp"
#include "core/failover/missed_writes.hpp"
#include "core/failover/remote_copies.hpp"
#include "core/failover/rival_takeovers.hpp"
#include "core/formation/places.hpp"
#include "core/node/peers.hpp"
#include "core/node/slot_batch.hpp"
#include "core/node/source_records.hpp"
#include "core/routing/endpoints.hpp"
#include "core/status/advice.hpp"
#include "core/status/lost_successor.hpp"
#include "core/status/module_warnings.hpp"
#include "core/status/region_advice.hpp"
#include "core/status/shared_warnings.hpp"
#include "core/status/verdict.hpp"

namespace vswim::core::status {

namespace {

constexpr std::string_view no_majority = "no: the shard has no majority";
constexpr std::string_view only_remote_replicas = "no: no replica in the home region may take over";

// What swim_automatic_failover says; the provider's words among them.
using Outage = std::pair<std::string_view, Cause>;
constexpr Outage outages[] = {
    {no_majority, Cause::no_majority},
    {"no: the shard has no replica", Cause::no_replica},
    {"no: no replica is alive", Cause::replicas_failed},
    {"no: cluster-replica-no-failover is set", Cause::no_failover},
    {only_remote_replicas, Cause::no_failover},
    {"no: no replica has a recent copy", Cause::no_recent_copy},
    {"no: no node of another shard can be a witness", Cause::no_witness},
    {"no: too few voters would be left", Cause::too_few_voters},
};

Cause outage_after_own_loss(const LocalNode& local) {
  const auto told = local.provider_field("swim_automatic_failover");
  const auto found = std::ranges::find(outages, automatic_failover(local, told), &Outage::first);
  return found == std::end(outages) || told.empty() ? Cause::none : found->second;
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

std::vector<Move> own_moves(const Components& c) {
  std::vector<Move> moves;
  for (const auto& record : c.migrations.all()) {
    const auto* target = c.local.view.member(record.target);
    if (record.import || record.over || target == nullptr) continue;
    moves.push_back(
        {target->shard, slots_text(record.slots, slot_ranges_max), record.state, record.remaining_bytes});
  }
  std::map<std::pair<ShardId, std::string>, SlotSet> open;  // by target and state
  for (Slot slot = 0; slot < slot_count; ++slot) {
    const auto mode = c.local.table.mode[slot];
    if (mode != SlotMode::migrating && mode != SlotMode::handed_over) continue;
    open[{c.local.log.slots().at(slot).peer, c.giver.is_stranded(slot) ? Move::stranded : "key-by-key"}].set(
        slot);
  }
  for (const auto& [kind, slots] : open)
    moves.push_back({kind.first, slots_text(slots, slot_ranges_max), kind.second, 0});
  return moves;
}

Node node_of(const Components& c, const contract::Member& member, const ToldHealth& health,
             const std::map<NodeId, Facts>& facts) {
  const auto endpoint = endpoint_of(c.local.view, c.local.settings, member.id);
  const bool self = member.id == c.local.self();
  const auto own = own_info(c.local.settings, false);
  const auto* info = self ? &own : c.local.view.info(member.id);
  Node node;
  node.id = member.id;
  node.address = c.events.address_of(member.id);
  node.machine = endpoint.ip;
  node.zone = endpoint.zone;
  node.region = c.local.region_of(member.id);
  node.health = health.of(member);
  if (member.health != contract::Health::ok) node.replacement = replacement_of(c.local, member);
  node.name = info == nullptr ? "" : info->human_name;
  node.no_failover = info != nullptr && info->no_failover;
  if (info != nullptr) {
    node.hostname = info->hostname;
    node.draining = info->draining;
    node.modules = info->modules;
    node.modules_in_cluster = info->modules_in_cluster;
  }
  node.deaf = self ? c.local.is_deaf() : info != nullptr && info->deaf;
  node.bus_port = endpoint.bus_port;
  if (self) {
    node.facts = own_facts(c);
  } else if (const auto said = facts.find(member.id); said != facts.end()) {
    node.facts = said->second;
  }
  return node;
}

// They need not belong to one shard.
bool has_lost_servers_of_a_shard(const Cluster& cluster, std::int64_t replicas) {
  std::int64_t failed = 0;
  for (const auto& shard : cluster.shards) {
    if (shard.slots.any()) failed += std::ranges::count_if(shard.nodes, &Node::failed);
  }
  return failed > replicas;
}

void add_shared_facts(const Components& c, Facts& facts) {
  const auto& store = c.shared.store;
  if (!store.is_open()) return;
  const auto fingerprints = store.server().fingerprints();
  facts.user_fingerprint = fingerprints.users;
  facts.library_fingerprint = fingerprints.libraries;
  facts.setting_fingerprint = fingerprints.settings;
  facts.shared_is_unconfirmed = c.shared.reconciler.is_unconfirmed();
  facts.shared_has_failed = !store.progress().failures.empty() || !store.progress().save_error.empty();
  facts.ignores_managed_users = c.local.settings.ignores_managed_users;
}

// Without regions, only a server that was forgotten has any, and its log lists their slots.
SlotSet slots_with_leftover_keys(const LocalNode& local) {
  if (!local.table.policy.counts_keys_by_slot || !VSWIM_RULE(region_hidden_keys)) return {};
  SlotSet of_others;
  for (const auto& [shard, slots] : local.slots_by_shard()) {
    if (shard != local.shard()) of_others |= slots;
  }
  const bool has_region = !local.settings.region.empty();
  return with_keys(local,
                   of_others & (has_region ? local.log.slots().where(is_unused) : local.table.leftover));
}

SlotsByShard slots_taken_over(const LocalNode& local) {
  SlotsByShard taken;
  for (const auto& [successor, founding] : local.lineage.foundings()) {
    taken[successor] |= founding.slots;
    for (const auto& [survivor, slots] : founding.ceded) taken[survivor] |= slots;
  }
  return taken;
}

// A successor announces its slots only once it serves. If it has to wait after a restart, the shard that it has replaced may
// dissolve before then. Those slots must not be reported as unassigned, because the successor has their keys.
void add_unannounced_slots(const LocalNode& local, Cluster& cluster) {
  for (auto& shard : cluster.shards) {
    const auto* founding = local.lineage.founding(shard.id);
    if (founding == nullptr || shard.successor || !VSWIM_RULE(region_unannounced_slots)) continue;
    const bool has_served = local.view.global().value(key_text(ShardEpochKey{shard.id})) != nullptr;
    if (!has_served) shard.slots |= founding->slots & cluster.unowned();
  }
}

void add_region_facts(const Components& c, Facts& facts) {
  const auto age = c.copy_age.age();
  if (age) facts.age_ms = static_cast<std::uint64_t>(age->ms()) + 1;
  if (c.local.settings.region.empty()) return;
  const auto is_down = [&](const NodeId& node) { return !c.local.view.is_alive(node); };
  facts.awaits_remote_copy = !awaited_remote_copies(c.local, is_down).empty();
  const auto& slots = c.local.log.slots();
  const auto active = slots.where([](const SlotEntry& one) { return one.state == SlotState::active; });
  facts.complete_slots = age ? c.copy_age.complete_slots() : active;
  // A remote replica that is cut off may have seen a slot arrive without receiving its keys, or missed that an empty slot has left.
  if (c.local.is_remote(c.local.self()) && (!age || c.copy_age.may_have_missed_entries()) &&
      VSWIM_RULE(region_unreceived_slots))
    facts.doubtful_slots = facts.complete_slots & ~with_keys(c.local, facts.complete_slots);
  facts.leaving_slots = slots.where([](const SlotEntry& one) {
    return one.state == SlotState::fenced || one.state == SlotState::migrating;
  });
  facts.arriving_slots = slots.where([](const SlotEntry& one) {
    return one.state == SlotState::taking_over || one.state == SlotState::importing;
  });
  facts.copied_slots = slots.where([](const SlotEntry& one) { return one.state == SlotState::taking_over; });
  facts.arriving_slots |= active & ~facts.complete_slots;
  if (const auto* yielded = yielded_founding(c.local)) facts.complete_slots = yielded->slots;
  if (c.local.primary_here) {
    const auto migrating =
        slots.where([](const SlotEntry& one) { return one.state == SlotState::migrating; });
    facts.emptied_slots = migrating & ~with_keys(c.local, migrating);
    facts.occupied_slots = with_keys(c.local, slots.where(moves_key_by_key) & ~migrating);
  } else {
    facts.occupied_slots = with_keys(c.local, ~facts.complete_slots & ~c.local.table.leftover);
  }
  facts.unchanged_ms =
      static_cast<std::uint64_t>((c.local.clock.now - c.local.engine.offset_changed_at).ms());
  facts.outlasted_bus = c.local.engine.offset_changed_at - seconds(1) > c.changes.kinship.leaseless_since();
  facts.would_evict = c.local.engine.report.would_evict && VSWIM_RULE(region_memory_of_plan);
  facts.may_be_primary = c.local.is_named() || c.changes.manual.mode();
  facts.home = c.local.home_of(c.local.shard());
  facts.has_copy = c.local.primary_here || c.changes.eligibility.why_not_force().empty();
}

// This is more reliable than gossip. News of a switchover takes a while to reach another region, and after a power loss the saved
// gossip may name an earlier primary until the current one serves again.
bool reports_being_primary(const Node& node) {
  return node.facts && (node.facts->waits_to_resume || (node.facts->serves && !node.region.empty()));
}

// A set, or a cluster that forms itself, uses a server only if that has no keys of its own.
bool is_left_out(const Components& c, const Cluster& cluster, const Shard& shard, const Node& node) {
  if (shard.slots.any() || shard.successor || !node.facts || node.facts->keys == 0 ||
      !c.local.settings.follow.empty() || cutover::keeps_copy_of_source(c.local, node.id))
    return false;
  // A server that is taking over has its keys before it has its slots.
  if (c.local.lineage.founding(shard.id) != nullptr || intent_of(c.local, node.id)) return false;
  return cluster.policy.has_one_shard || (c.local.settings.shards != 0 && shard.nodes.size() == 1 &&
                                          node.facts->moves.empty() && node.facts->arriving_slots.none());
}

std::string left_out_warning(const Cluster& cluster, const Shard& shard, const Node& node) {
  const bool accepts_flush = node.facts->lease_ms > 0 && shard.nodes.size() == 1 &&
                             node.facts->replicas_needed == 0 && node.facts->refusal.empty();
  return node.address + " serves nothing, because it has keys that are not the " +
         (cluster.policy.has_one_shard ? "set" : "cluster") + "'s; it becomes a replica if you " +
         (accepts_flush ? "delete them with FLUSHALL, or if you " : "") + "start it with an empty folder";
}

std::string leftover_warning(const Node& primary, bool is_owner_down) {
  const auto problem = primary.address + " has keys in slots " + slots_shown(primary.facts->leftover_slots) +
                       ", which belong to another shard. ";
  if (is_owner_down)
    return problem +
           "That shard is not serving, and these keys may be its last copy. Keep them until it is back";
  return problem +
         "Clients cannot read them, and no reshard or rebalancing can move these slots to this server. "
         "SWIM.STATUS JSON lists all of the slots. To delete the keys, run " +
         at(primary, "CLUSTER FLUSHSLOT <slot>") +
         ". To restore keys that the owner lacks, list them with CLUSTER GETKEYSINSLOT, and send them to the "
         "owner with MIGRATE";
}

// No warning advises deleting keys that may be the last copy of a shard.
void warn_of_unserved_keys(const Components& c, Cluster& cluster) {
  if (!c.local.cluster_has_slots()) return;
  SlotSet down;
  for (const auto& shard : cluster.shards) {
    if (!is_serving(shard)) down |= shard.slots;
  }
  for (const auto& shard : cluster.shards) {
    const SlotSet leftover = is_serving(shard) ? shard.primary()->facts->leftover_slots : SlotSet{};
    const bool is_owner_down = (leftover & down).any();
    for (const auto& node : shard.nodes) {
      if (!is_owner_down && is_left_out(c, cluster, shard, node))
        cluster.warnings.push_back(left_out_warning(cluster, shard, node));
    }
    if (leftover.any()) cluster.warnings.push_back(leftover_warning(*shard.primary(), is_owner_down));
  }
}

// A server does not join a shard if that would discard keys that the shard lacks.
std::optional<std::string> unjoined_data_warning(const Cluster& cluster) {
  if (cluster.unowned().any()) return std::nullopt;
  std::vector<std::string> servers;
  for (const auto& shard : cluster.shards) {
    const Node* node = shard.slots.none() && !shard.successor ? shard.primary() : nullptr;
    if (node != nullptr && node->facts && node->facts->keys > 0 && !node->facts->serves &&
        !node->facts->loading)
      servers.push_back(node->address);
  }
  if (servers.empty()) return std::nullopt;
  return "the keys on " + some_of(servers) +
         " are not served, and may include writes that no other server has; the log of such a server says "
         "how to keep or "
         "discard its keys";
}

// Servers that have lost their disks form a cluster of their own if they are a majority and cannot reach the others.
std::optional<std::string> foreign_seed_warning(const Cluster& cluster) {
  std::set<std::string> seeds;
  for (const auto& shard : cluster.shards) {
    for (const auto& node : shard.nodes) {
      if (node.facts && !node.facts->foreign_seed.empty()) seeds.insert(node.facts->foreign_seed);
    }
  }
  if (seeds.empty()) return std::nullopt;
  const std::string kind = cluster.policy.has_one_shard ? "set" : "cluster";
  return "the seed with the cluster bus address " + *seeds.begin() + " belongs to a second " + kind +
         ", which has its own data and may accept writes too. The two are never merged. Decide which " +
         kind + " to keep, stop all servers of the other one, and then start them with empty folders";
}

void put_reported_primary_first(Shard& shard) {
  const auto primary = std::ranges::find_if(shard.nodes, reports_being_primary);
  if (primary == shard.nodes.end()) return;
  std::rotate(shard.nodes.begin(), primary, primary + 1);
  shard.has_primary = true;
}

// Only the members of a shard still know its home after its primary has been forgotten.
void add_home(const LocalNode& local, Shard& shard) {
  const bool is_reported = is_serving(shard) || reports_being_primary(shard.nodes.front());
  shard.home = is_reported ? shard.primary()->facts->home : local.home_of(shard.id);
  if (shard.home.empty() && shard.word() != nullptr) shard.home = shard.word()->home;
  for (auto& node : shard.nodes) node.is_remote = regions_differ(node.region, shard.home);
}

std::vector<NodeId> ids_of(std::string_view text) {
  std::vector<NodeId> ids;
  for (const auto word : split(text, ',')) {
    if (const auto id = NodeId::parse(word)) ids.push_back(*id);
  }
  return ids;
}

// A process that resumes reads packets that have been waiting for it. Their sender may have gone on for long after it sent them.
bool was_last_heard_on_resuming(const LocalNode& local, const contract::Member& member) {
  constexpr Duration gossip_time = seconds(2);
  return member.heard_at + gossip_time > local.clock.resumed_at &&
         member.heard_at < local.clock.resumed_at + gossip_time;
}

std::vector<Seen> last_seen(const LocalNode& local, const std::vector<Voter>& voters) {
  const auto& members = local.view.members_of(local.shard());
  std::set<NodeId> nodes(members.begin(), members.end());
  for (const auto& voter : voters) nodes.insert(voter.node);
  std::vector<Seen> all;
  for (const auto& node : nodes) {
    const auto* member = local.view.member(node);
    if (member == nullptr || node == local.self()) continue;
    auto& seen = all.emplace_back(Seen{node, {}, {}});
    if (member->heard_at != Instant{})
      seen.silent_ms =
          static_cast<std::uint64_t>((local.clock.now - std::min(local.clock.now, member->heard_at)).ms());
    const auto told = local.view.offset(node);
    const bool is_refuted = told && told->offset <= candidate_offset(local) && is_known_outdated(local);
    if (told && !is_refuted && !was_last_heard_on_resuming(local, *member) &&
        (local.copy.grade() == CopyGrade::none || local.has_history(told->history)))
      seen.offset = told->offset;
  }
  return all;
}

}  // namespace

// The provider knows whether the shard's log would find another leader; who would be primary then is known
// here.
std::string automatic_failover(const LocalNode& local, const std::string& log) {
  const auto& shard = local.shard();
  if (log == no_majority) return log;
  if (local.slots_of(shard).none()) return "no: the shard has no slots";
  const bool feeds_nobody = local.primary_here && local.engine.report.replicas == 0;
  std::vector<Heir> replicas;
  for (const auto& id : local.view.members_of(shard)) {
    if (id == local.view.primary_of(shard)) continue;
    const auto offset = local.view.offset(id);
    const bool recent = offset && offset->may_stand && !feeds_nobody;
    replicas.push_back({!local.view.is_alive(id), false, local.never_takes_over(id), recent});
  }
  const auto cause = why_no_heir(std::move(replicas));
  if (cause == Cause::none) return log;
  const auto is_remote = [&](const NodeId& node) { return local.is_remote(node); };
  if (cause == Cause::no_failover && std::ranges::any_of(local.shard_members(), is_remote))
    return std::string(only_remote_replicas);
  return std::string(std::ranges::find(outages, cause, &Outage::second)->first);
}

Facts own_facts(const Components& c) {
  constexpr Duration stuck_limit =
      seconds(2);  // The server gives up on a silent link only after repl-timeout.
  const auto& report = c.local.engine.report;
  const Instant lease_until = c.local.lease.current();
  const bool leased = c.local.clock.now < lease_until;
  Facts facts;
  facts.offset = candidate_offset(c.local);
  facts.version = version_for_takeover(c.local);
  facts.lease_ms = leased ? static_cast<std::uint64_t>((lease_until - c.local.clock.now).ms()) : 0;
  facts.serves = c.local.primary_here && leased;
  facts.refuses_writes =
      c.local.primary_here && c.local.confirmations != nullptr && c.local.confirmations->refuses;
  const Instant leaseless = c.changes.kinship.leaseless_since();
  facts.stalled = leaseless != Instant::never() &&
                  c.local.clock.now > leaseless + time_for_a_majority(c.local.settings) * 3;
  facts.replicas_needed = c.local.settings.replicas_needed;
  facts.confirming_replicas = c.local.settings.confirming_replicas;
  if (c.local.primary_here || report.is_replica) facts.refusal = report.refusal;
  if (c.local.primary_here) facts.outage = name_of(outage_after_own_loss(c.local));
  facts.in_sync =
      report.is_replica && report.link_up && c.local.clock.now - stuck_limit < c.local.engine.stuck_since;
  facts.loading = report.loading;
  facts.syncing = report.sync_in_progress;
  facts.leads = c.local.provider_field("swim_shard_leader") == c.local.self().hex();
  facts.majority = c.local.provider_field("swim_shard_majority") != "no";
  facts.voters = parse_voters(c.local.provider_field("swim_shard_voters")).value_or(std::vector<Voter>{});
  const auto primary = c.local.view.primary_of(c.local.shard());
  std::ranges::stable_sort(facts.voters, {}, [&](const Voter& voter) {  // as people look for them
    return std::pair(voter.node != primary, voter.role);
  });
  for (const auto& id : c.local.view.members_of(c.local.shard())) {
    if (const auto offset = c.local.view.offset(id); offset && offset->may_stand) facts.heirs.push_back(id);
  }
  facts.is_orphan = c.local.is_replica_role() && !c.local.view.is_peer(c.local.log.primaryship()->node);
  facts.keys = report.keys;
  facts.follows = c.cutover.following.is_follower();
  if (const auto lag = c.cutover.following.lag(c.local.clock.now))
    facts.follow_lag_ms = static_cast<std::uint64_t>(lag->ms()) + 1;
  if (!facts.serves) facts.seen = last_seen(c.local, facts.voters);
  facts.waits_to_resume = leased && c.changes.restart.is_asking();
  facts.awaits = c.changes.restart.awaited_holders();
  facts.fitness = c.changes.substitution.fitness();
  facts.gives_way = !c.changes.kinship.went_on();
  facts.moves = own_moves(c);
  add_shared_facts(c, facts);
  add_region_facts(c, facts);
  if (c.local.primary_here) facts.leftover_slots = slots_with_leftover_keys(c.local);
  facts.lacks_tcp = ids_of(c.local.provider_field("swim_not_reached_by_tcp"));
  facts.lacks_udp = ids_of(c.local.provider_field("swim_not_reached_by_udp"));
  facts.foreign_seed = c.local.provider_field("swim_seed_in_other_cluster");
  for (std::size_t slot = 0; c.local.primary_here && slot < slot_count; ++slot) {
    if (c.local.table.owner[slot] == RoutingTable::unowned && c.local.counts.keys[slot] > 0)
      facts.keeps.set(slot);
  }
  return facts;
}

Cluster gather(const Components& c, const std::map<NodeId, Facts>& facts, bool asked) {
  const ToldHealth health(c.local.view);
  Cluster cluster;
  cluster.at_ms = c.local.unix_ms(c.local.clock.now);
  cluster.full_coverage = c.local.settings.require_full_coverage;
  cluster.clear_bus = c.local.settings.clear_bus;
  cluster.asked = asked;
  cluster.is_forgotten = c.changes.forgotten.is_barred();
  cluster.policy = c.local.table.policy;
  cluster.replicas = c.local.settings.replicas;
  const bool has_slots = c.local.cluster_has_slots();
  if (!has_slots) cluster.set_waits = c.policy.formation_obstacle();
  if (const auto standby = c.cutover.assessor.standby()) {
    cluster.source = standby->source_answers ? Cluster::Source::answers : Cluster::Source::silent;
    cluster.unfollowed = standby->unfollowed;
  }
  cluster.warnings = c.local.settings.warnings;
  for (auto& warning : c.cutover.fencing.warnings()) cluster.warnings.push_back(std::move(warning));
  const auto known = c.local.view.members().size();
  cluster.learning = known > 1 && c.events.is_learning();
  if (c.local.settings.shards > 0) {
    cluster.forms_with = grants_needed(static_cast<std::size_t>(c.local.settings.shards),
                                       static_cast<std::size_t>(c.local.settings.replicas), known);
  }
  auto slots = c.local.slots_by_shard(), taken_over = slots_taken_over(c.local);
  const auto replaced = replaced_shards(c.local);
  for (const auto& [id, members] : c.local.view.shards()) {
    Shard shard;
    shard.id = id;
    shard.slots = slots[id];
    shard.successor = successor_of(c.local, id);
    shard.is_replaced = replaced.contains(id);
    shard.taken_over = taken_over[id];
    const auto primary = c.local.view.primary_of(id);
    shard.has_primary = primary.has_value();
    for (const auto& member : members)
      shard.nodes.push_back(node_of(c, *c.local.view.member(member), health, facts));
    for (auto& node : shard.nodes) {
      node.arbiter = c.local.says(node.id, &NodeInfo::arbiter);
      if (node.arbiter && shard.slots.any())
        cluster.warnings.push_back(node.address + " " + std::string(arbiter_with_data));
    }
    std::stable_partition(shard.nodes.begin(), shard.nodes.end(),
                          [&](const Node& node) { return node.id == primary; });
    // Gossip takes the only member of a shard for its primary.
    if (const auto& first = shard.nodes.front().facts; first && first->is_orphan) shard.has_primary = false;
    if (const auto* last = c.local.view.global().value(failover_key(id)))
      shard.failover = decode_event(*last);
    if (const auto* last = c.local.view.global().value(dropped_key(id))) shard.dropped = decode_event(*last);
    put_reported_primary_first(shard);
    add_home(c.local, shard);
    cluster.shards.push_back(std::move(shard));
  }
  add_unannounced_slots(c.local, cluster);
  move_slots_to_waiting_successors(cluster);
  cluster.sort_shards();
  add_replaced_servers(cluster);
  warn_of_unserved_keys(c, cluster);
  if (auto warning = foreign_seed_warning(cluster)) cluster.warnings.push_back(std::move(*warning));
  if (auto warning = unjoined_data_warning(cluster)) cluster.warnings.push_back(std::move(*warning));
  for (auto& warning : module_warnings(cluster)) cluster.warnings.push_back(std::move(warning));
  for (auto& warning : shared_warnings(cluster)) cluster.warnings.push_back(std::move(warning));
  for (auto& warning : replaced_data_warnings(cluster)) cluster.warnings.push_back(std::move(warning));
  for (auto& warning : lost_successor_warnings(cluster)) cluster.warnings.push_back(std::move(warning));
  for (auto& warning : region_warnings(cluster)) cluster.warnings.push_back(std::move(warning));
  if (c.policy.rebalances() && has_lost_servers_of_a_shard(cluster, c.local.settings.replicas))
    cluster.warnings.emplace_back(
        "if the servers that are down were removed to scale the cluster down, start them again, and run "
        "valkey-swim scale before you remove them");
  if (asked) discount_dead_voters(cluster);
  return cluster;
}

}  // namespace vswim::core::status
