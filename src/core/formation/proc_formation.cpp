// The order of things in a cluster that forms itself, and how fresh servers find each other: each asks its seeds
// to join them. Groups that met apart from each other become one, since a server without slots may leave its
// cluster for another one: for any that has slots, else for that with the lower id.
#include "core/formation/formation.hpp"

#include <algorithm>
#include <utility>

#include "core/machine.hpp"
#include "core/migration/migration_steps.hpp"
#include "core/registers/formation.hpp"
#include "core/set/set.hpp"

namespace vswim::core {

namespace {

constexpr std::uint32_t look_ppm = 700'000;  // of its turns; else all ask each other at the same moments

void look_for_others(Machine& m) {
  // Whoever is about to deal stays where it is, as long as enough of them do.
  const bool deals = m.formation.enough_since && has_enough_grants(m);
  if (!deals && m.rng.chance(look_ppm)) look_at(m, {});
}

// The arbiter of a set has a lease of its own, also when no server with data is left.
bool is_left_without_primary(const Machine& m) {
  const auto shard = m.owner_of(0);
  const auto primary = shard ? m.view.primary_of(*shard) : std::nullopt;
  return m.settings.arbiter && cluster_has_slots(m) && (!primary || !m.view.is_alive(*primary));
}

// A server that has lost its disk finds nobody if it is its own only seed, and would form another cluster with the next such one.
// If that loss has cost the majority, nobody acts for the cluster, and the remaining servers invite it.
void invite_seeds(Machine& m) {
  const bool invites = m.leased() ? acts_for_cluster(m) && !m.formation.gone_since.empty()
                                  : servers_here(m).size() < m.view.members().size();
  if ((invites || is_left_without_primary(m)) && !in_flight(m, m.formation.look))
    m.formation.look = order(m, contract::JoinCluster{{}, {}, false}, {});
}

}  // namespace

bool acts_for_cluster(const Machine& m) { return m.primary_here && m.owner_of(0) == m.view.own_shard(); }

void look_at(Machine& m, std::vector<Address> servers) {
  if (in_flight(m, m.formation.look)) return;
  m.formation.look = order(
      m, contract::JoinCluster{{}, std::move(servers), !m.alone()}, [](Machine& machine, const auto& done) {
        if (done.outcome != contract::Outcome::ok && machine.claims.yield_until != Instant::never())
          end_yielding(machine);
      });
}

bool cluster_has_slots(const Machine& m) {
  const auto& live = m.view.global().live();
  return dealt_text(m) ||
         std::ranges::any_of(live, [](const auto& entry) { return tells_of_slots(entry.first); });
}

bool every_slot_has_owner(const Machine& m) {
  return std::ranges::find(m.table.owner, RoutingTable::unowned) == m.table.owner.end();
}

bool forms_itself(const Machine& m) {
  return m.table.slotless ? set_forms_itself(m) : m.settings.shards != 0;
}

bool is_free(const Machine& m) {
  return m.primary_here && may_move(m) && m.only_member() && !m.log.slots().owns_any() &&
         m.slot_jobs.queue.empty() && !an_import_is_open(m) &&
         (m.engine.report.keys == 0 || m.table.slotless);
}

bool may_join(const Machine& m, const contract::JoinReview& review) {
  if (m.formation.look != review.ticket || m.alone()) return true;
  if (cluster_has_slots(m)) return false;
  const bool has_slots = std::ranges::any_of(
      review.registers, [](const contract::Register& reg) { return tells_of_slots(reg.key); });
  return has_slots || (review.lower && review.members.size() > 1);
}

void step_formation(Machine& m) {
  finish_dealing(m);
  if (!forms_itself(m)) return;
  forget_replaced(m);
  invite_seeds(m);
  if (!m.table.slotless) step_rebalance(m);
  if (!is_free(m)) return;
  m.unpublished |= m.table.slotless;  // whether it brings keys
  if (!cluster_has_slots(m)) {
    step_dealing(m);
    look_for_others(m);
  } else {
    take_dealt_slots(m);
    fill_vacancy(m);
    if (m.table.slotless) renew_lost_set(m);
  }
}

}  // namespace vswim::core
