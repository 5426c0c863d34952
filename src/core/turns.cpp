#include "core/turns.hpp"

#include "core/node/peers.hpp"
#include "core/services/deliver.hpp"

namespace vswim::core {

Turns::Turns(const Settings& settings, const SlotKeyCounts& counts, Instant now, Rng rng)
    : node(settings, counts, now), parts(node, rng), next_tick(now) {
  parts.out.invalidate_routing();
  router.update();
}

// Rights come first, so that nothing that is lost is used once more.
void Turns::step(bool is_in_transaction) {
  auto& changes = parts.changes;
  node.view.set_own_primary(node.log.primaryship() ? std::optional(node.log.primaryship()->node)
                                                   : std::nullopt);
  changes.founder.join_winner();
  changes.shard_return.step();
  changes.forgotten.step();
  changes.restart.step();
  parts.role.update_rights();
  parts.shared.step();
  step_all(changes.record, parts.events, changes.kinship, changes.substitution);
  router.watch_failed_primaries();
  const bool has_routing_changed = router.update();
  changes.founder.name_first_primary();
  changes.election.watch_primary();
  step_all(changes.last_writes, changes.responder, changes.election, parts.role);

  parts.disputes.step(has_routing_changed);
  parts.lingering.step();
  parts.exports.step(changes.manual.was_chosen_by_user());
  parts.imports.step(changes.manual.was_chosen_by_user());
  step_all(status, parts.leaving_keys, parts.arriving_keys, parts.taker, parts.giver);
  if (!is_in_transaction) parts.slot_jobs.step();

  step_all(changes.initiator, changes.hand_over, parts.rights, changes.manual, parts.shutdown);
  step_all(changes.confirmer, changes.confirmed, changes.missed_writes, parts.cutover);
  step_all(parts.copy_age, parts.positions, parts.home);
  router.update();
  publisher.step();
}

void Turns::advance(bool is_in_transaction) {
  do {
    node.clock.begin_turn();
    step(is_in_transaction);
  } while (parts.waits.poll());
}

void Turns::tick() {
  next_tick = node.clock.now + seconds(1) / (parts.policy.is_finding_place() ? 3 : 1);
  parts.out.operate(contract::Pulse{});
  publisher.publish_offset();
  parts.epoch.resolve_ties();
  parts.changes.election.advise_rank();
  parts.slot_jobs.drop_lost_keys();
  tick_all(parts.leftovers, parts.role, parts.replica_migration, parts.draining, parts.emptied_shard);
  if (parts.changes.may_move()) parts.relocation.return_home();
  tick_all(parts.changes.forgotten, parts.witness_advice, parts.policy, parts.formation, parts.shared);
}

void Turns::on(const contract::Completed& done) {
  const auto log_namespace = parts.operations.log_namespace_of(done.ticket);
  if (!log_namespace) return;
  // A committed write of the shard log is settled too (rule L4b).
  if (succeeded(done) && done.revision && log_namespace == node.log.namespace_number())
    node.log.settle({*log_namespace, *done.revision});
  advance();  // The rights that the write gives are taken up before its callback runs.
  parts.operations.complete(done);
}

void Turns::on(const contract::MembershipChanged& membership) {
  parts.events.on_membership(membership);
  parts.out.invalidate_routing(node.set_membership(membership));
  if (auto moves = unrecorded_moves(node); !moves.empty()) parts.operations.save_gossip(std::move(moves));
}

void Turns::on(const contract::GossipUpdated& update) {
  const bool is_global = update.scope == contract::Scope::global;
  for (const auto& reg : update.registers) {
    parts.events.on_register(reg);
    if (is_global) node.lineage.apply(reg.key, reg.value);
    if (!node.view.apply(update.scope, reg)) ++node.refused_values;
    parts.out.invalidate_routing(is_global && is_core_key(reg.key));
  }
}

void Turns::on(const contract::ShardLogUpdated& update) {
  const auto before = node.log.primaryship();
  parts.out.invalidate_routing(node.log.concerns_rights(update));
  if (!node.log.apply(update)) ++node.refused_values;
  if (const auto& after = node.log.primaryship(); after && (!before || before->node != after->node)) {
    parts.out.notice("the shard's log names " + (node.is_named() ? "this node" : node.name_of(after->node)) +
                     " primary (revision " + after->revision.text() + ")");
    if (node.is_named()) parts.rights.expect_promotion();
  }
  advance();  // The update counts as shown only when it has been acted on (rule L5).
  parts.out.operate(contract::Shown{update.namespace_number, update.revision});
}

void Turns::on(const contract::Settled& settled) {
  parts.out.invalidate_routing(settled.namespace_number != node.log.namespace_number());
  node.log.settle(settled);
}

void Turns::on(const contract::ProviderStatus& provider) {
  parts.events.on_provider_status(provider);
  for (const auto& [name, value] : provider.fields) node.provider_status[name] = value;
}

void Turns::reset_shard(const contract::Reset& reset) {
  const bool stays_primary = reset.own_shard == node.shard() && node.primary_here;
  const bool is_first =
      node.shard().is_nil();  // What clients have asked for so far was waiting for this log.
  parts.role.on_new_log(reset.own_shard);
  reset_all(parts.rights, parts.relocation, parts.policy, parts.changes, parts.replica_migration,
            parts.draining, parts.emptied_shard, parts.formation, parts.copy_age, publisher);
  if (stays_primary) parts.changes.restart.on_elected();
  node.log.reset(reset.namespace_number);
  if (is_first) return;
  parts.slot_jobs.cancel("this node left its shard meanwhile");
  reset_all(parts.taker, parts.giver, parts.leaving_keys, parts.arriving_keys);
}

void Turns::on(const contract::Reset& reset) {
  const bool is_shard = reset.which == contract::Namespace::shard;
  const SlotSet barred = reset.is_forgotten ? parts.changes.forgotten.slots_of_shard() : SlotSet{};
  if (is_shard) reset_shard(reset);
  node.view.reset(reset.which);
  node.view.set_identity(reset.self, reset.own_shard);
  parts.out.invalidate_routing();
  if (is_shard) return;
  node.lineage = {};
  parts.gossip.reset();
  parts.policy.keep_enabled(false);
  if (reset.is_forgotten) parts.changes.forgotten.on_forgotten(barred);
  parts.changes.substitution.on_new_cluster();
  parts.disputes.on_joined();
  parts.shared.reconciler.catch_up();
}

void Turns::on(const contract::ReceivedFromCore& received) {
  const auto& [from, bytes] = received;
  auto& changes = parts.changes;
  if (const auto message = decode_migration(bytes))
    return deliver(from, *message, parts.exports, parts.imports);
  if (const auto message = status::decode_status(bytes)) return deliver(from, *message, status);
  if (const auto message = cutover::decode_message(bytes))
    return parts.cutover.commands.on_message(from, *message);
  if (const auto message = shared::decode_message(bytes)) return parts.shared.on_message(from, *message);
  const auto message = decode(bytes);
  if (!message) return void(++node.refused_messages);
  deliver(from, *message, changes.offsets, changes.links, changes.restart, changes.responder,
          changes.hand_over, changes.switchover_list, changes.manual, parts.taker, parts.giver,
          parts.disputes, parts.leaving_keys, parts.arriving_keys, parts.replica_migration,
          parts.formation.dealing, parts.formation.vacancies, parts.copy_age, parts.positions);
}

void Turns::on_event(const contract::Event& event) {
  const auto on_heartbeat = [&](const contract::Heartbeat& heartbeat) {
    if (!parts.changes.kinship.winner()) parts.rights.on_heartbeat(heartbeat);
  };
  std::visit(
      Overloaded{on_heartbeat,
                 [&](const contract::ClusterDown& down) { parts.rights.lose_lease(down.reason); },
                 [&](const contract::JoinReview& review) {
                   if (!parts.changes.forgotten.refuses_join(review) && !parts.shared.refuses_join(review))
                     parts.formation.newcomer.review_join(review);
                 },
                 [&](const auto& other) { on(other); }},
      event);
}

}  // namespace vswim::core
