// The part of Imports that receives the keys, hands them to the engine and waits for the replicas.
#include "base/assert.hpp"
#include "core/data/destruction.hpp"
#include "core/migration/imports.hpp"
#include "core/node/slot_batch.hpp"

namespace vswim::core {

namespace {

constexpr Duration fenced_replica_timeout =
    seconds(1);  // A replica that takes longer has just lost its link.

}  // namespace

// The session is written first. From then on no ACTIVE that an earlier attempt has proposed can be committed, so the slots may be
// emptied. `end_reason` stays, because an earlier attempt to give up may be committed all the same.
void Imports::begin_attempt(const JobId& id, ImportRegister reg, Job& job) {
  reg.session = draw_session(rng_);
  job.attempt = {Claiming{}, reg.session, now_};
  records_.update(id, true, "connecting");
  write(id, job, reg);
}

void Imports::acknowledge(const JobId& id, const ImportRegister& reg, const Attempt& attempt) {
  // Without acknowledgements the source waits until the engine has caught up.
  if (const auto primary = view_.primary_of(reg.source); primary && !attempt.stream.crowded())
    out_.send(*primary, MigrationAck{local_.shard(), id, attempt.session, attempt.stream.received(),
                                     attempt.replicated});
}

std::vector<NodeId> Imports::replicas_with_mark(const Attempt& attempt) {
  auto replicas = local_.reachable_peers();
  const auto lacks_it = [&](const NodeId& peer) {
    return !offsets_.has_reached(peer, attempt.mark_offset, attempt.mark_at);
  };
  if (std::erase_if(replicas, lacks_it) > 0) offsets_.request(attempt.mark_at);
  return replicas;
}

// Replicas are awaited before the fence, so that no client has to wait for them. A server sends a replica nothing for up to a
// second after a full sync.
void Imports::follow_replicas(const JobId& id, const ImportRegister& reg, Attempt& attempt) {
  constexpr Duration timeout = seconds(10);
  if (attempt.replicated == attempt.applied) return;
  if (attempt.mark == attempt.replicated)
    std::tie(attempt.mark, attempt.mark_offset, attempt.mark_at) =
        std::tuple(attempt.applied, engine_.offset, now_);
  const auto copies = replicas_with_mark(attempt);
  // A move that nobody has asked for can wait.
  if (is_automatic(id) && !can_replace_source(local_, reg.source, copies)) return;
  const bool have_it = copies == local_.reachable_peers();
  if (!have_it && !attempt.replicas_lag && now_ < attempt.mark_at + timeout) return;
  attempt.replicas_lag = !have_it;
  attempt.replicated = attempt.mark = have_it ? attempt.mark : attempt.applied;
  acknowledge(id, reg, attempt);
}

void Imports::step_copying(const JobId& id, const ImportRegister& reg, Attempt& attempt) {
  constexpr Duration pull_interval = milliseconds(500);
  if (attempt.stream.received() == 0 && !attempt.total &&
      clock_.every(pull_interval, std::get<Copying>(attempt.phase).next_pull)) {
    if (const auto primary = view_.primary_of(reg.source))
      out_.send(*primary, MigrationPull{local_.shard(), id, attempt.session});
  }
  if (auto keys = attempt.is_engine_busy ? std::vector<MovedKey>{} : attempt.stream.take(); !keys.empty()) {
    attempt.is_engine_busy = true;
    out_.act(ImportKeys{attempt.transfer, std::move(keys), !is_automatic(id)});
  }
  follow_replicas(id, reg, attempt);
  if (!attempt.total || (attempt.applied != *attempt.total && VSWIM_RULE(whole_copy))) return;
  attempt.phase = Replicating{now_ + (attempt.replicas_lag ? Duration{} : fenced_replica_timeout)};
  attempt.mark_offset = engine_.offset;
  attempt.mark_at = now_;
}

void Imports::activate(const JobId& id, ImportRegister reg, Job& job) {
  VSWIM_ASSERT((holds<Replicating, Activating>(job.attempt.phase)),
               "slots become active only after the copy has ended");
  const auto claim = [&](Slot slot, const SlotEntry& entry) {
    return SlotEntry{SlotState::active, next_claim(std::max(local_.claim_seen(slot), entry.claim)), {}};
  };
  job.attempt.phase = Activating{};
  reg.stage = ImportStage::done;
  records_.update(id, true, "failover-requested");
  write(id, job, reg, slot_batch(local_, reg.slots, claim));
}

void Imports::step_attempt(const JobId& id, const ImportRegister& reg, Job& job) {
  // One huge value may keep the source busy for long. A source that has lost its attempt offers again at once.
  constexpr Duration silence_timeout = seconds(15);
  auto& attempt = job.attempt;
  const auto is_waiting_for_source = [&] { return holds<Copying>(attempt.phase) && !attempt.is_engine_busy; };
  if (reg.session != attempt.session ||
      (is_waiting_for_source() && now_ >= attempt.heard_at + silence_timeout))
    return begin_attempt(id, reg, job);
  if (holds<Activating>(attempt.phase))
    return activate(id, reg, job);  // The outcome of the last write was unknown.
  if (holds<Idle, Claiming>(attempt.phase)) {
    attempt.phase = Emptying{};
    attempt.transfer = out_.next_transfer();
    attempt.is_engine_busy = true;
    return out_.act(EmptySlots{attempt.transfer, slot_list(reg.slots)});
  }
  if (holds<Copying>(attempt.phase)) step_copying(id, reg, attempt);
  if (is_waiting_for_source()) clock_.wake_at(attempt.heard_at + silence_timeout);
  const auto* replicating = std::get_if<Replicating>(&attempt.phase);
  if (replicating == nullptr || holds_before_activation_) return;
  if ((replicas_with_mark(attempt) != local_.reachable_peers() && !clock_.due(replicating->deadline)) ||
      !confirmer_.demand(attempt.mark_offset))
    return;
  // The source deletes its keys once the slots are active here, even after a power loss.
  if (!engine_.has_unsynced_imports || clock_.due(attempt.mark_at + fenced_replica_timeout))
    activate(id, reg, job);
}

void Imports::on_imported(TransferId transfer, const std::string& error) {
  for (auto& [id, job] : jobs_) {
    auto& attempt = job.attempt;
    if (attempt.transfer != transfer || !std::exchange(attempt.is_engine_busy, false)) continue;
    if (!error.empty()) attempt.error = error;
    attempt.heard_at = now_;
    if (holds<Emptying>(attempt.phase)) return void(attempt.phase = Copying{now_});
    attempt.applied = attempt.stream.taken();
    if (const auto* reg = logged(id)) acknowledge(id, *reg, attempt);
  }
}

void Imports::on_message(const NodeId& from, const MigrationData& data) {
  const auto* reg = logged(data.job);
  if (reg == nullptr || reg->stage != ImportStage::taking || data.shard != reg->source) return;
  if (!jobs_.contains(data.job) || !local_.speaks_for_another(from, data.shard)) return;
  auto& job = jobs_.at(data.job);
  auto& attempt = job.attempt;
  if (attempt.session != data.session || !holds<Copying>(attempt.phase)) return;
  if (!attempt.stream.receive(data.offset, data.bytes)) return attempt.discard();
  attempt.heard_at = job.contact_at = now_;
  if (data.total) attempt.total = data.total;
  // Once nothing was missing at a message without bytes, only changes follow.
  const std::string waiting = "waiting-for-paused";
  const bool has_all =
      data.bytes.empty() && data.offset == attempt.stream.received() && attempt.replicated == data.offset;
  records_.update(data.job, true,
                  has_all || records_.of(data.job, true).state == waiting ? waiting : "receiving-snapshot");
  records_.acknowledge(data.job, true);
  acknowledge(data.job, *reg, attempt);
}

// As in a native cluster, that ends a migration. If the source's slots are fenced, the copy is made again instead.
void Imports::on_flushed() {
  for (auto& [id, job] : jobs_) {
    if (!holds<Copying, Replicating>(job.attempt.phase)) continue;
    if (!job.attempt.total && job.attempt.error.empty()) job.attempt.error = "Data was flushed";
    if (job.attempt.total) job.attempt.discard();
  }
}

}  // namespace vswim::core
