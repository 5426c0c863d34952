// swim.serve-without-majority: the best of the servers that reach each other and have no lease founds a substitute for their
// shard, as TAKEOVER founds an heir (proc_takeover.cpp). Nobody has said that the others are gone, so when they meet
//   - a shard that went on serving wins over its substitutes,
//   - one that did not gives way to them, and takes no lease while one of their servers is alive,
//   - of two substitutes the one that began with more data wins (lineage.hpp).
// A substitute gives way only to a primary that has just said that it serves.
#include <algorithm>
#include <tuple>

#include "base/mutation.hpp"
#include "core/failover/standing.hpp"
#include "core/failover/takeover.hpp"

namespace vswim::core {

namespace {

constexpr Duration ask_interval = milliseconds(100);
constexpr int rounds = 5;  // of questions before it is decided; counted, since this process may stand still
constexpr Duration others_start_within = seconds(10);  // after a loss of power
constexpr Duration withdraw_interval = milliseconds(500);
constexpr int leases_to_meet = 5;  // until it is decided between kin that can talk again

enum Fitness : std::uint8_t { unfit, loaded, in_sync, primary };

// This is a total order, unlike the comparison of versions, so that servers never wait for each other in a circle. The offset of a
// primary may grow while the answers travel, so its role ranks above the offset.
auto rank_as_substitute(std::uint64_t fitness, const DataVersion& version, std::uint64_t offset) {
  return std::tuple(fitness != unfit, version.term, fitness == primary,
                    version.term == 0 ? 0 : version.offset, fitness, offset);
}

bool has_live_member(const Machine& m, const ShardId& shard) {
  return std::ranges::any_of(m.view.members_of(shard),
                             [&](const NodeId& node) { return m.view.is_alive(node); });
}

bool has_live_primary(const Machine& m, const ShardId& shard) {
  const auto node = m.view.primary_of(shard);
  return node && m.view.is_alive(*node);
}

// A founder that died before it had claimed the slots has left a shard that substitutes for nobody.
bool claims_slots(const Machine& m, const ShardId& shard) {
  const auto* meta = m.view.shard(shard);
  return meta != nullptr && !meta->claims.empty();
}

// The first of the kin of that kind of which `holds` is true: an ancestor before its substitutes, the better of rivals.
template <class Holds>
std::optional<ShardId> first_of(const Machine& m, Kin kind, const Holds& holds) {
  const auto& lineage = m.takeovers.lineage;
  std::optional<ShardId> first;
  for (const auto& [shard, kin] : lineage.kin_of(m.view.own_shard())) {
    if (kin != kind || !claims_slots(m, shard) || !holds(m, shard)) continue;
    const auto is = first ? lineage.kin(*first, shard) : Kin::ancestor;
    if (is == Kin::ancestor || is == Kin::better_rival) first = shard;
  }
  return first;
}

// A slow command may cost the lease, because the voters change when the partition heals. That does not undo the service before it.
Instant last_service(const Machine& m) {
  const auto& s = m.substitute;
  return s.served_while_split && m.now <= s.served_at + m.settings.core_stall_limit ? m.now : s.served_at;
}

bool may_be_split(const Machine& m) {
  const auto& own = m.view.own_shard();
  return m.takeovers.lineage.has_heirs(own) ||
         std::ranges::any_of(m.view.members_of(own),
                             [&](const NodeId& node) { return !m.view.is_alive(node); });
}

// A failover takes a moment without a lease, which is forgiven.
void note_service(Machine& m) {
  auto& s = m.substitute;
  s.served_at = last_service(m);
  s.served_while_split = false;
  if (!m.leased()) {
    s.leaseless_since = std::min(s.leaseless_since, m.now);
    return;
  }
  s.leaseless_since = Instant::never();
  const auto& named = m.log.primaryship();
  if (!named || !m.view.is_alive(named->node)) return;
  if (m.now > s.served_at + m.settings.lease_ttl * 2) s.served_since = m.now;
  s.served_at = m.now;
  s.served_while_split = may_be_split(m) && VSWIM_RULE(slow_command_serves);
}

// While an ancestor has a primary it either wins over all substitutes or comes to one: rivals wait for that.
void ask_stronger_kin(Machine& m) {
  auto& s = m.substitute;
  s.asked_kin = first_of(m, Kin::ancestor, has_live_primary);
  if (!s.asked_kin) s.asked_kin = first_of(m, Kin::better_rival, has_live_primary);
  if (s.asked_kin && m.every(ask_interval * 2, s.next_ask_of_kin))
    status::ask_for_facts(m, *m.view.primary_of(*s.asked_kin));
}

// Their claims may be the higher ones, and would lead clients astray for as long as one of their servers is known.
void withdraw_claims_of_losers(Machine& m) {
  if (!m.primary_here || !went_on(m)) return;
  contract::Batch batch;
  for (const auto& [shard, kin] : m.takeovers.lineage.kin_of(m.view.own_shard())) {
    const auto* meta = m.view.shard(shard);
    const bool stronger = kin == Kin::better_rival && has_live_member(m, shard);
    if (meta == nullptr || meta->claims.empty() || kin == Kin::ancestor || stronger) continue;
    for (std::uint16_t bucket = 0; bucket < bucket_count; ++bucket) {
      const auto key = key_text(ShardSlotsKey{shard, bucket});
      if (const auto revision = m.view.global().revision(key)) batch.push_back({key, std::nullopt, revision});
    }
  }
  if (!batch.empty() && m.every(withdraw_interval, m.substitute.next_withdrawal))
    write_gossip(m, contract::Scope::global, std::move(batch));
}

bool has_waited_enough(const Machine& m) {
  if (m.leased() || fitness_to_substitute(m) == unfit || a_node_moves(m) || heir_of_own_shard(m))
    return false;
  if (m.manual.takeover || m.alone()) return false;  // as one that was forgotten is
  if (m.copy.is_as_loaded() && !m.due(m.started + others_start_within + m.settings.lease_ttl)) return false;
  return m.due(m.substitute.leaseless_since + time_for_a_majority(m) - ask_interval * rounds);
}

// By gossip, which may be newer than what this node has of the log.
std::optional<NodeId> other_primary(const Machine& m) {
  const auto* meta = m.view.shard(m.view.own_shard());
  const bool other = meta != nullptr && meta->primary && meta->primary != m.view.self();
  return other && m.is_peer(*meta->primary) ? meta->primary : std::nullopt;
}

// Others reach it, and this node does not: it may serve, and clients would be led to both in turn. A node that hears nobody knows
// nothing of that.
bool only_link_is_broken(const Machine& m) {
  const auto node = other_primary(m);
  return node && m.substitute.is_heard && m.view.member(*node)->health == contract::Health::ok &&
         offset_since(m, *node, m.now - ask_interval * rounds) == nullptr;
}

void ask_a_few_strangers(Machine& m) {
  constexpr std::size_t asked_max = 3;
  std::vector<NodeId> strangers;
  for (const auto& [id, member] : m.view.members()) {
    if (member.shard != m.view.own_shard() && member.health == contract::Health::ok) strangers.push_back(id);
  }
  for (std::size_t i = 0; i < std::min(asked_max, strangers.size()); ++i) {
    std::swap(strangers[i], strangers[i + m.rng.below(strangers.size() - i)]);
    status::ask_for_facts(m, strangers[i]);
  }
}

void doubt_other_shards(Machine& m) {
  for (const auto& [shard, members] : m.view.shards()) {
    if (shard != m.view.own_shard()) m.takeovers.unheard.insert(shard);
  }
}

void call_the_roll(Machine& m) {
  auto& unheard = m.takeovers.unheard;
  std::erase_if(unheard, [&](const ShardId& shard) { return m.view.members_of(shard).empty(); });
  if (unheard.empty() || !m.every(withdraw_interval, m.takeovers.next_roll_call)) return;
  for (const auto& shard : unheard) {
    const auto primary = m.view.primary_of(shard);
    if (primary && m.view.is_alive(*primary)) status::ask_for_facts(m, *primary);
  }
}

void substitute(Machine& m) {
  auto& s = m.substitute;
  if (!has_waited_enough(m)) {
    s.round = 0;
    return;
  }
  if (!m.every(ask_interval, s.next_round)) return;
  if (s.round == rounds) {
    s.round = 0;
    if (!s.is_needless && !only_link_is_broken(m)) {
      doubt_other_shards(m);
      return leave_with_slots(m, false);
    }
  }
  if (s.round++ == 0) s.is_needless = s.is_heard = false;
  ask_a_few_strangers(m);
  for (const auto& node : m.view.members_of(m.view.own_shard())) {
    if (node != m.view.self()) status::ask_for_facts(m, node);
  }
  for (const auto& [shard, kin] : m.takeovers.lineage.kin_of(m.view.own_shard())) {
    const auto founder = kin == Kin::descendant ? m.view.primary_of(shard) : std::nullopt;
    if (founder) status::ask_for_facts(m, *founder);
  }
  if (const auto node = other_primary(m)) m.send(*node, OffsetQuestion{m.view.own_shard()});
}

}  // namespace

// Who has nothing never substitutes: it would empty those that come back.
std::uint64_t fitness_to_substitute(const Machine& m) {
  if (!m.settings.serve_without_majority || m.settings.arbiter || !m.engine.known) return unfit;
  if (m.end.phase != EndState::Phase::idle || !why_not_force(m).empty()) return unfit;
  const bool has_slots = m.table.slotless || m.log.slots().owns_any() ||
                         (m.table.own_route != RoutingTable::unowned &&
                          std::ranges::find(m.table.owner, m.table.own_route) != m.table.owner.end());
  const bool named = m.view.primary_of(m.view.own_shard()) == m.view.self();
  if (!has_slots || (!named && m.settings.replica_no_failover)) return unfit;
  return !m.copy.is_current() ? loaded : named ? primary : in_sync;
}

bool went_on(const Machine& m) {
  const auto& s = m.substitute;
  const auto ttl = m.settings.lease_ttl;
  const Instant served_at = last_service(m);
  return m.now <= served_at + ttl * 2 && served_at >= s.served_since + ttl;
}

std::optional<ShardId> stronger_kin(const Machine& m) {
  const auto& s = m.substitute;
  if (m.now < s.gives_way_until) return s.gives_way_to;
  return went_on(m) ? std::nullopt : first_of(m, Kin::descendant, has_live_member);
}

// Kin decide by the rules above. And while a substitute was cut off, its old shard may have given slots to another one, which
// must keep them until that is decided.
bool claims_count(const Machine& m, const NodeId& with) {
  const auto* member = m.view.member(with);
  const auto& lineage = m.takeovers.lineage;
  if (member != nullptr && lineage.kin(m.view.own_shard(), member->shard) != Kin::none) return false;
  const auto* founding = lineage.founding(m.view.own_shard());
  if (founding == nullptr || founding->by_user || m.view.members_of(founding->of).empty()) return true;
  const auto linked = m.linked_since.find(with);
  return linked != m.linked_since.end() &&
         m.now >= std::max(linked->second, m.substitute.served_since) + m.settings.lease_ttl * leases_to_meet;
}

void on_substitute_answer(Machine& m, const NodeId& from, const status::Facts& facts) {
  auto& s = m.substitute;
  const auto& shard = m.view.member(from)->shard;
  s.is_heard = true;
  if (m.takeovers.unheard.erase(shard) != 0) m.dirty = true;
  if (shard == s.asked_kin) {
    if (!facts.serves || facts.gives_way) return;
    s.gives_way_to = shard;
    s.gives_way_until = m.now + time_for_a_majority(m);
    return;
  }
  if (!m.is_peer(from) && m.takeovers.lineage.kin(m.view.own_shard(), shard) != Kin::descendant) return;
  // The terms of another shard's log, or those that only one side knows, say nothing.
  const bool by_version = m.is_peer(from) && accepts_versions(m, from);
  const auto other =
      rank_as_substitute(facts.fitness, by_version ? facts.version : DataVersion{}, facts.offset);
  const auto own = rank_as_substitute(fitness_to_substitute(m), by_version ? m.copy.version() : DataVersion{},
                                      standing_offset(m));
  const bool better = other > own || (other == own && from < m.view.self());
  // A founder has a lease for a while before it serves, and claims the slots.
  if (better || (facts.lease_ms > 0 && (m.is_peer(from) || !facts.serves))) s.is_needless = true;
}

void step_substitute(Machine& m) {
  note_service(m);
  ask_stronger_kin(m);
  withdraw_claims_of_losers(m);
  call_the_roll(m);
  substitute(m);
}

}  // namespace vswim::core
