#include "core/failover/founder.hpp"

#include <iterator>

#include "core/failover/rival_takeovers.hpp"
#include "core/node/peers.hpp"
#include "core/node/slot_batch.hpp"
#include "core/node/source_records.hpp"

namespace vswim::core {

namespace {

// The keys of superseded slots would reappear if such a slot ever moved back. Marked as lost, they are deleted by any primary.
contract::Batch first_slot_entries(const LocalNode& local, const Founding& founding) {
  const SlotSet superseded = VSWIM_RULE(region_leftover_keys) ? founding.superseded : SlotSet{};
  const auto lead = claim_lead(local, founding);
  auto batch = slot_batch(local, founding.slots | superseded, [&](Slot slot, const SlotEntry& entry) {
    return founding.slots[slot] ? claimed(local, slot, entry, lead, founding.lowest_claim)
                                : lost(entry, local.owner_of(slot).value_or(founding.of));
  });
  const auto leftover = with_keys(local, ~founding.slots & ~superseded);
  if (leftover.any() && !local.settings.region.empty()) batch.push_back(leftover_write(local, leftover));
  return batch;
}

}  // namespace

void Founder::found(bool by_user, const std::optional<PromotionRequest>& promotion) {
  // If the winner has died before this node could join it, the founding of this node's shard still knows the slots.
  const auto* yielded = by_user ? yielded_founding(local_) : nullptr;
  const ShardId old = yielded != nullptr ? yielded->of : local_.shard();
  const SlotSet known_slots =
      (yielded != nullptr ? yielded->slots : uses_.policy.slots_to_carry()) & ~slots_gone_elsewhere(local_);
  const bool is_enabled = yielded != nullptr ? yielded->is_enabled : uses_.policy.is_enabled_as_cluster();
  uses_.policy.keep_enabled(is_enabled);
  // The saved gossip of a demoted server may be older than its demotion.
  const SlotSet slots = cutover::was_demoted(local_) ? SlotSet{} : promotion ? promotion->slots : known_slots;
  const auto text =
      "this node creates a new shard with the " + std::to_string(slots.count()) + " slots of the old one. ";
  out_.warn(by_user ? (promotion ? "promotion: " : "failover: TAKEOVER without a majority: ") + text +
                          "Servers of the old shard that return become its replicas, and writes that only "
                          "they have are lost"
                    : "failover: no majority, and swim.serve-without-majority is set: " + text +
                          "If the old shard is still serving elsewhere (split brain), the writes accepted "
                          "here are dropped when the two sides reconnect");
  // Replication may have stopped long before the lease ended.
  const Instant last_received =
      local_.is_replica_role() ? std::max(local_.started, local_.engine.offset_changed_at) : now_;
  const auto since_ms = local_.unix_ms(
      std::min({last_received, uses_.kinship.leaseless_since(), local_.engine.lag.behind_since()}));
  const bool was_primary = view_.primary_of(old) == local_.self();
  const auto ordered_ms = promotion ? promotion->unix_ms : static_cast<std::uint64_t>(local_.unix_ms(now_));
  // The keys that have arrived in a migration key by key exist nowhere else.
  const SlotSet being_imported =
      log_.slots().where([](const SlotEntry& one) { return one.state == SlotState::importing; });
  const Founding founding{old,
                          engine_.offset,
                          since_ms,
                          was_primary,
                          by_user,
                          version_for_takeover(local_),
                          slots,
                          is_enabled,
                          next_attempt(local_, old),
                          by_user ? lowest_claim(local_, old, ordered_ms) : 0,
                          promotion ? promotion->superseded & ~being_imported & ~log_.leftover() : SlotSet{},
                          promotion ? promotion->ceded : SlotsByShard{},
                          yielded != nullptr ? yielded->confirms : log_.in_sync().has_value()};
  has_founded_ = has_resumed_ = true;
  if (by_user)
    operations_.save_gossip({local_.gossip_write(intent_key(local_.self()), founding_text(founding))});
  const auto then = [this, founding](const contract::Completed& done) {
    if (succeeded(done)) return record(founding);
    gossip_.delete_register(intent_key(local_.self()));
    out_.warn("failover: TAKEOVER failed: " + done.text);
  };
  // A primary that is stuck in a script does not notice the new shard, but it loses its lease if it leaves a log entry unapplied.
  if (promotion && local_.leased() && VSWIM_RULE(region_ends_old_lease))
    operations_.write_log({local_.log_write("promoted", local_.self().hex())});
  // Until the new shard is announced, a primary of the old one could restart and accept writes.
  const bool at_once = promotion && VSWIM_RULE(region_founds_at_once);
  uses_.rights.stand_aside(
      operations_.move_node(contract::RemoveFromShard{{}, local_.self(), at_once}, then));
}

void Founder::record(const Founding& founding) {
  contract::Batch batch;
  add_founding(batch, local_, local_.shard(), founding);
  local_.add_if_changed(batch, intent_key(local_.self()), std::nullopt);
  // After a crash, the server needs this to know that its files belong to an ancestor of its shard.
  operations_.save_gossip(std::move(batch));
  // Any server of the old shard that is still there gets a lease to hear of it and to stop serving.
  uses_.restart.delay_proposals(settings_.lease_ttl);
}

// The record is missing if the previous process ended before it, or if a concurrent takeover wrote the same register first.
void Founder::repeat_missing_record() {
  const auto intent = intent_of(local_, local_.self());
  const bool is_unrecorded = local_.only_member() && local_.lineage.founding(local_.shard()) == nullptr;
  if (intent && intent->of != local_.shard() && is_unrecorded && VSWIM_RULE(takeover_intent)) record(*intent);
}

// The previous process may have ended at any step of a takeover.
void Founder::resume_after_restart() {
  if (std::exchange(has_resumed_, true)) return;
  gossip_.delete_register(intent_key(local_.self()));
  // The servers of the old shard join when they know the primary, which has to compare its data with theirs before it serves.
  const auto key = key_text(ShardPrimaryKey{local_.shard()});
  if (local_.is_named() && local_.lineage.founding(local_.shard()) != nullptr &&
      view_.global().value(key) == nullptr)
    operations_.write_gossip({local_.gossip_write(key, local_.self().hex())});
}

// A node that has left a replaced shard ends up in a new one if the successor fails before it has admitted the node. The node's
// copy may be the last one. So the new shard waits for the successor as the old one did, and a user can repeat the takeover there.
bool Founder::await_lost_successor() {
  if (!copy_.owner() || engine_.keys == 0 || !VSWIM_RULE(takeover_stranded)) return false;
  const auto successor = successor_of(local_, *copy_.owner());
  const auto* takeover = successor ? local_.lineage.founding(*successor) : nullptr;
  if (takeover == nullptr) return false;
  Founding founding = *takeover;
  founding.of = *copy_.owner();
  founding.by_user = false;
  out_.warn("failover: this node could not join " + local_.name_of(*successor) +
            ", and waits for it. If its servers are lost for good, run CLUSTER FAILOVER TAKEOVER here");
  contract::Batch batch{local_.gossip_write(successor_key(local_.shard()), successor->hex())};
  add_founding(batch, local_, local_.shard(), founding);
  operations_.save_gossip(std::move(batch));
  uses_.restart.delay_proposals(settings_.lease_ttl);
  return true;
}

void Founder::name_first_primary() {
  if (local_.leased() && uses_.restart.may_propose())
    log_.primaryship() ? resume_after_restart() : repeat_missing_record();
  if (log_.primaryship() || !local_.leased() || local_.is_stopping() || !local_.only_member()) return;
  if (!uses_.restart.may_propose()) return;
  contract::Batch inherited;
  if (const auto* founding = local_.lineage.founding(local_.shard())) {
    if (const auto winner = repeated_takeover(local_, *founding);
        winner && founding->by_user && VSWIM_RULE(takeover_repeated)) {
      operations_.save_gossip({local_.gossip_write(successor_key(local_.shard()), winner->hex())});
      return uses_.restart.delay_proposals(settings_.lease_ttl);
    }
    if (founding->by_user && is_outranked(local_, *founding) && VSWIM_RULE(takeover_concurrent))
      return uses_.restart.delay_proposals(Restart::retry_delay);
    inherited = first_slot_entries(local_, *founding);
    if (founding->is_enabled) inherited.push_back({std::string(enabled_key), "yes", std::nullopt});
    // Otherwise nothing would protect the writes that WAIT has confirmed, until a client sends WAIT again.
    if (founding->confirms && VSWIM_RULE(takeover_inherits_list))
      inherited.push_back(local_.log_write(in_sync_key, in_sync_text({{local_.self()}, true})));
    std::ranges::move(cutover::inherited_records(local_, founding->slots), std::back_inserter(inherited));
    // After a restart this server may have less than when it was chosen, so it does not count as elected.
    if (!has_founded_ && VSWIM_RULE(takeover_restart)) {
      uses_.proposer.propose(
          local_.self(), [](const auto&) {}, std::move(inherited));
      return uses_.restart.delay_proposals(Restart::retry_delay);
    }
  } else if (await_lost_successor()) {
    return;
  } else if (copy_.owner() && *copy_.owner() != local_.shard()) {
    // A forgotten server keeps its copy of its former shard, where clients may delete these keys.
    if (const auto kept = with_keys(local_, SlotSet().set()); kept.any() && VSWIM_RULE(forgotten_leftovers))
      inherited.push_back(leftover_write(local_, kept));
  }
  uses_.restart.propose_self(std::move(inherited));
}

// Describes what this node has beyond the point at which the two shards parted. The server's own offset starts again when it loads
// an append-only file, so versions count where there are any.
std::optional<status::Event> Founder::loss_by_joining(const ShardId& winner) const {
  // If this node's own primary has created the winner, the writes since then have come from the winner.
  if (local_.is_replica_role() && engine_.link_up && view_.primary_of(winner) == log_.primaryship()->node)
    return std::nullopt;
  const auto* parting = local_.lineage.parting(local_.shard(), winner);
  if (parting == nullptr || copy_.has_same_writes(parting->version)) return std::nullopt;
  const DataVersion own = local_.shard() == parting->of ? copy_.version() : DataVersion{};
  const Age age = compare(own, parting->version);
  auto event = uses_.discarded.make_event(winner);
  event.since_ms = std::min(parting->since_ms, event.at_ms);
  event.bytes = engine_.offset - std::min(engine_.offset, parting->offset);
  if (age == Age::newer)
    event.bytes = own.offset - (own.offset > parting->version.offset ? parting->version.offset : 0);
  return age == Age::equal || event.bytes == 0 ? std::nullopt : std::optional(event);
}

void Founder::on_facts(const NodeId& from, const status::Facts& facts) {
  if (view_.member(from)->shard != uses_.kinship.winner()) return;
  // A shard without a quorum cannot admit this node.
  if (facts.lease_ms == 0 && VSWIM_RULE(takeover_winner_has_quorum)) return;
  heard_from_ = view_.member(from)->shard;
  heard_at_ = now_;
}

// Gossip may list the servers of a shard as alive after they have died. A node that leaves for such a shard ends up in none.
bool Founder::has_just_answered(const ShardId& shard) {
  constexpr Duration interval = milliseconds(200);
  if (heard_from_ == shard && now_ < heard_at_ + interval) return true;
  if (clock_.every(interval, next_request_)) {
    for (const auto& node : view_.members_of(shard)) {
      if (view_.is_alive(node)) out_.ask_for_facts(node);
    }
  }
  return false;
}

void Founder::join_winner() {
  if (log_.primaryship() && !operations_.is_moving_node()) uses_.policy.keep_enabled(false);
  const auto winner = uses_.kinship.winner();
  if (!winner) return;
  const bool by_user = uses_.kinship.winner_by_user().has_value();
  uses_.rights.lose_lease(by_user ? "a user has created another shard in place of this one"
                                  : "another shard serves in place of this one");
  // Its founder names itself only while it is the only member.
  if (!uses_.relocation.is_ready() || !has_published_primary(local_, *winner) || !view_.primary_of(*winner))
    return;
  if (VSWIM_RULE(takeover_winner_answers) && !has_just_answered(*winner)) return;
  out_.warn(local_.name_of(*winner) +
            (by_user ? " was created in place of this one by CLUSTER FAILOVER TAKEOVER"
                     : " serves in place of this one (swim.serve-without-majority)") +
            ": following it");
  // Only one server publishes the loss. It is the primary, if that is there.
  const auto* primary = local_.is_replica_role() ? view_.member(log_.primaryship()->node) : nullptr;
  const auto published_for =
      primary == nullptr || primary->health != contract::Health::ok ? winner : std::nullopt;
  uses_.relocation.join(*winner,
                        [=, this, loss = loss_by_joining(*winner), old = local_.shard()](bool is_gone) {
                          if (loss) uses_.discarded.report(*loss, published_for);
                          // The record of the old shard's founding stays if later shards are related through it, or a new member needs it.
                          if (is_gone && !local_.lineage.has_heirs(old))
                            gossip_.delete_register(founding_key(old));
                        });
}

}  // namespace vswim::core
