#include "core/migration/imports.hpp"

#include "core/data/destruction.hpp"
#include "core/failover/kinship.hpp"
#include "core/node/slot_batch.hpp"

namespace vswim::core {

namespace {

constexpr const char* failed_over = "A failover occurred during slot import";

SlotSet being_taken(const LocalNode& local, const ImportRegister& reg) {
  return slots_where(local, reg.slots, [&](const SlotEntry& one) {
    return one.state == SlotState::taking_over && one.peer == reg.source;
  });
}

SlotSet with_stray_keys(const LocalNode& local, const SlotSet& slots) {
  return slots_where(local, with_keys(local, slots),
                     [](const SlotEntry& one) { return one.state == SlotState::none; });
}

// Returns the slots that still have keys of an abandoned copy. Without a session there was no copy.
SlotSet left_of_copy(const LocalNode& local, const ImportRegister& reg) {
  return reg.stage == ImportStage::abandoned && reg.session != 0 ? with_stray_keys(local, reg.slots)
                                                                 : SlotSet{};
}

// A cutover deletes the slots of each source shard. It would miss any slot that moved to such a shard afterwards.
bool has_deleted_its_slots(const LocalNode& local) {
  if (local.log.slots().owns_any()) return false;
  return slots_where(local, unserved_slots(local), [](const SlotEntry& one) { return one.claim != 0; }).any();
}

}  // namespace

const ImportRegister* Imports::logged(const JobId& id) const {
  return log_.imports().contains(id) ? &log_.imports().at(id).value : nullptr;
}

void Imports::write(const JobId& id, Job& job, const std::optional<ImportRegister>& reg,
                    contract::Batch batch) {
  batch.push_back(local_.log_write(import_key(id), reg ? std::optional(import_text(*reg)) : std::nullopt));
  job.write = operations_.write_log(std::move(batch));
}

bool Imports::has_fence() const {
  return std::ranges::any_of(jobs_, [](const auto& one) {
    return one.second.attempt.total && !holds<Idle>(one.second.attempt.phase);
  });
}

// The entries of the slots say for good that the source has them, because a file may still contain the copy.
void Imports::give_up(const JobId& id, ImportRegister reg, Job& job) {
  job.end_reason =
      job.attempt.error.empty() ? "Connection lost to source: it has ended the migration" : job.attempt.error;
  reg.stage = ImportStage::abandoned;
  write(id, job, reg, slot_batch(local_, being_taken(local_, reg), [&](Slot, const SlotEntry& one) {
          return lost(one, reg.source);
        }));
}

void Imports::step_taking(const JobId& id, const ImportRegister& reg, Job& job) {
  if (!operations_.may_follow(job.write)) return;
  auto& error = job.attempt.error;
  if (being_taken(local_, reg) != reg.slots) error = "some of its slots have moved to another shard";
  if (job.contact_at == Instant{}) job.contact_at = now_;
  if (now_ >= job.contact_at + settings_.migration_silence && error.empty())
    error = "Timed out after too long with no interaction";
  if (error.empty() && successor_of(local_, reg.source) && VSWIM_RULE(import_from_replaced_shard))
    error = "a takeover has replaced the source";
  if (error.empty() && has_deleted_its_slots(local_) && VSWIM_RULE(import_after_deletion))
    error =
        "it has deleted all of its slots, and some are still unassigned; another cluster may have taken over";
  if (!error.empty() && !holds<Activating>(job.attempt.phase)) return give_up(id, reg, job);
  step_attempt(id, reg, job);
}

void Imports::step_ended(const JobId& id, const ImportRegister& reg, Job& job) {
  constexpr Duration result_interval = milliseconds(300), drop_interval = seconds(1);
  auto& attempt = job.attempt;
  const bool is_done = reg.stage == ImportStage::done;
  if (!holds<Idle>(std::exchange(attempt.phase, Idle{}))) {
    is_done ? out_.act(AdoptSlots{slot_list(reg.slots), reg.source}) : drop_slots(local_, out_, reg.slots);
    attempt.next_result = now_;
  }
  const auto left = left_of_copy(local_, reg);
  if (!is_done && reg.session != 0 && clock_.every(drop_interval, attempt.next_drop)) {
    drop_slots(local_, out_, left);
    if (left.none() && operations_.may_follow(job.write))
      write(id, job, ImportRegister{reg.stage, 0, reg.source, reg.slots});
  }
  if (left.none()) records_.update(id, true, is_done ? "success" : "failed", is_done ? "" : job.end_reason);
  const auto primary = view_.primary_of(reg.source);
  if (!clock_.every(result_interval, attempt.next_result) || !primary) return;
  if (is_done) return out_.send(*primary, MigrationDone{local_.shard(), id});
  out_.send(*primary, MigrationRefusal{local_.shard(), id,
                                       job.end_reason.empty() ? "it has given up" : job.end_reason});
}

// A replica only keeps the records, from what the log says.
void Imports::step_as_replica() {
  jobs_.clear();
  const auto primary = view_.primary_of(local_.shard());
  for (const auto& record : records_.all()) {
    if (!record.import || record.over || logged(record.job) != nullptr ||
        with_stray_keys(local_, record.slots).any())
      continue;
    records_.update(record.job, true, "failed",
                    record.failed_over || (primary && record.target != *primary) ? failed_over : "");
  }
  for (const auto& [id, entry] : log_.imports()) {
    const auto& reg = entry.value;
    const bool is_open = reg.stage == ImportStage::taking, is_done = reg.stage == ImportStage::done;
    auto& record = records_.of(id, true);
    record.over &= !is_open;
    record.failed_over |= !record.over && !record.target.is_nil() && record.target != primary;
    record.slots = reg.slots;
    record.target = primary.value_or(NodeId{});
    record.source = view_.primary_of(reg.source).value_or(NodeId{});
    if (left_of_copy(local_, reg).none())
      records_.update(id, true,
                      is_open   ? "occurring-on-primary"
                      : is_done ? "success"
                                : "failed",
                      record.failed_over && !is_done ? failed_over : "");
  }
}

void Imports::step(bool ends_inherited) {
  if (!local_.primary_here) return step_as_replica();
  for (auto& [id, job] : jobs_) {
    if (logged(id) != nullptr || holds<Idle>(std::exchange(job.attempt.phase, Idle{}))) continue;
    drop_slots(local_, out_, records_.of(id, true).slots);
    records_.update(id, true, "failed", job.attempt.error.empty() ? "given up" : job.attempt.error);
  }
  std::erase_if(jobs_, [&](const auto& one) {
    return logged(one.first) == nullptr && !operations_.in_flight(one.second.write);
  });
  for (const auto& [id, entry] : log_.imports()) {
    if (!is_settled(id)) continue;
    const auto& reg = entry.value;
    if (ends_inherited && !jobs_.contains(id)) jobs_[id].attempt.error = failed_over;
    auto& record = records_.of(id, true);
    record.slots = reg.slots;
    record.target = local_.self();
    record.source = view_.primary_of(reg.source).value_or(NodeId{});
    reg.stage == ImportStage::taking ? step_taking(id, reg, jobs_[id]) : step_ended(id, reg, jobs_[id]);
    clock_.in(milliseconds(200));
  }
}

// Returns nothing if the offer can be accepted, and an empty text if it can be when it is repeated.
std::optional<std::string> Imports::why_refused(const MigrationOffer& offer) const {
  if (local_.is_stopping()) return "that server is shutting down";
  if (settings_.confirming_replicas > 0 && local_.only_member() && !log_.slots().owns_any())
    return "that server has no replica, so swim.min-sync-replicas would make it refuse all writes";
  if (std::ranges::find(table_.mode, SlotMode::importing) != table_.mode.end())
    return "Slots are being manually imported";
  const auto used =
      slots_where(local_, offer.slots, [](const SlotEntry& one) { return one.state != SlotState::none; });
  // An earlier migration between the two shards may be over at the source, and about to end here.
  const auto ending = slot_jobs_.being_given_up() | slots_where(local_, used, [&](const SlotEntry& one) {
                        return (one.state == SlotState::taking_over || one.state == SlotState::fenced) &&
                               one.peer == offer.shard;
                      });
  if (used.any()) return (used & ~ending).none() ? "" : "slots " + slots_text(used) + " are not free there";
  const auto occupied = with_keys(local_, offer.slots);
  auto being_dropped = slots_where(local_, occupied, is_lost);
  for (const auto& [id, entry] : log_.imports()) being_dropped |= left_of_copy(local_, entry.value);
  if (const auto left = occupied & ~being_dropped; left.any())
    return "slots " + slots_text(left) +
           " have leftover keys there: move those first, or delete them with CLUSTER FLUSHSLOT";
  return occupied.any() ? std::optional<std::string>("") : std::nullopt;
}

void Imports::on_message(const NodeId& from, const MigrationOffer& offer) {
  if (!local_.primary_here || !local_.speaks_for_another(from, offer.shard)) return;
  auto& job = jobs_[offer.job];
  auto& attempt = job.attempt;
  job.contact_at = now_;
  if (const auto* reg = logged(offer.job)) {
    // A source that offers has no attempt, so what has arrived so far is from one that has ended.
    const bool has_begun = holds<Copying>(attempt.phase) && (attempt.stream.received() > 0 || attempt.total);
    if (has_begun && reg->source == offer.shard) attempt.discard();
    return;
  }
  if (!operations_.may_follow(job.write)) return;
  if (const auto reason = why_refused(offer))
    return reason->empty() ? void() : out_.send(from, MigrationRefusal{local_.shard(), offer.job, *reason});
  attempt.session = draw_session(rng_);
  attempt.heard_at = now_;
  auto& record = records_.of(offer.job, true);
  std::tie(record.slots, record.source, record.target) = std::tuple(offer.slots, from, local_.self());
  if (record.state.empty()) record.state = "connecting";
  const auto reserve = [&](Slot slot, const SlotEntry&) {
    return SlotEntry{SlotState::taking_over, local_.claim_seen(slot), offer.shard};
  };
  write(offer.job, job, ImportRegister{ImportStage::taking, attempt.session, offer.shard, offer.slots},
        slot_batch(local_, offer.slots, reserve));
}

void Imports::on_message(const NodeId& from, const MigrationGone& gone) {
  const auto* reg = logged(gone.job);
  if (!local_.primary_here || !local_.speaks_for_another(from, gone.shard) || reg == nullptr) return;
  if (!is_settled(gone.job) || reg->source != gone.shard || !jobs_.contains(gone.job)) return;
  auto& job = jobs_.at(gone.job);
  if (!operations_.may_follow(job.write)) return;
  if (reg->stage == ImportStage::taking) return give_up(gone.job, *reg, job);
  // While keys are left, the next primary has to know what to drop.
  if (left_of_copy(local_, *reg).none()) write(gone.job, job, std::nullopt);
}

void Imports::on_message(const NodeId& from, const MigrationAbandon& request) {
  const auto* reg = logged(request.job);
  if (!local_.primary_here || !local_.speaks_for_another(from, request.shard)) return;
  if (reg != nullptr && (!is_settled(request.job) || reg->stage == ImportStage::done))
    return;  // step() responds.
  if (reg != nullptr && reg->stage == ImportStage::abandoned)
    return out_.send(from, MigrationAbandoned{local_.shard(), request.job, request.nonce});
  auto& job = jobs_[request.job];
  if (!operations_.may_follow(job.write)) return;
  if (reg != nullptr) return give_up(request.job, *reg, job);
  // The offer may still be on its way, and has to find that it comes too late.
  write(request.job, job, ImportRegister{ImportStage::abandoned, 0, request.shard, request.slots});
}

}  // namespace vswim::core
