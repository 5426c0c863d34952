#include "core/migration/exports.hpp"

#include "base/assert.hpp"
#include "core/failover/kinship.hpp"
#include "core/node/slot_batch.hpp"

namespace vswim::core {

namespace {

constexpr const char* replaced_target = "the target shard was replaced by a takeover";

bool is_fenced_for(const SlotEntry& entry, const ShardId& target) {
  return entry.state == SlotState::fenced && entry.peer == target;
}

SlotSet fenced_slots(const LocalNode& local, const ExportRegister& reg) {
  return slots_where(local, reg.slots,
                     [&](const SlotEntry& entry) { return is_fenced_for(entry, reg.target); });
}

}  // namespace

Ticket Exports::begin(const std::vector<SlotGift>& gifts, std::optional<CommandTicket> client) {
  contract::Batch batch;
  for (const auto& gift : gifts) {
    const auto id = rng_.id<JobId>();
    batch.push_back({export_key(gift.automatic ? as_automatic(id) : id),
                     export_text({gift.to, gift.slots, false}), std::nullopt});
  }
  waits_.limit(client, seconds(5));
  return operations_.write_log(std::move(batch), [this, client](const contract::Completed& done) {
    if (succeeded(done)) return out_.reply(client, Reply::ok());
    out_.refuse(client, done.outcome == contract::Outcome::unknown
                            ? "ERR the migration may or may not have begun (" + done.text +
                                  "), look at CLUSTER GETSLOTMIGRATIONS"
                            : "ERR the shard's log refused the migration: " + done.text);
  });
}

void Exports::cancel_all(const Invocation& call) {
  if (jobs_.empty()) return out_.refuse(call.ticket, "ERR No migrations ongoing");
  for (auto& [id, job] : jobs_) {
    job.is_cancelled = true;
    job.fail("cancelled by CLUSTER CANCELSLOTMIGRATIONS");
  }
  if (!waits_.waiting_client(call)) return;
  waits_.add(call.ticket, Instant::never(), [this, client = call.ticket](bool) {
    // Behind the fence, the target may have completed a migration already.
    if (std::ranges::any_of(jobs_,
                            [](const auto& one) { return one.second.is_cancelled && !one.second.fence; }))
      return false;
    out_.reply(
        client,
        local_.primary_here
            ? Reply::ok()
            : Reply::error(
                  "ERR this node is no longer the primary, so the migrations may not have been cancelled"));
    return true;
  });
}

bool Exports::cancel(Slot slot) {
  for (const auto& [id, logged] : log_.exports()) {
    if (logged.value.fenced || !logged.value.slots[slot] || !jobs_.contains(id)) continue;
    jobs_.at(id).fail("Slots are no longer owned by myself");
    return true;
  }
  return false;
}

bool Exports::has_fence() const {
  return std::ranges::any_of(log_.exports(), [](const auto& one) { return one.second.value.fenced; });
}

void Exports::close(const JobId& id, Job& job, contract::Batch batch) {
  VSWIM_ASSERT(local_.primary_here, "only the primary ends an export");
  if (!operations_.may_follow(job.write)) return;
  batch.push_back(local_.log_write(export_key(id), std::nullopt));
  job.write = operations_.write_log(std::move(batch));
}

void Exports::step_open(const JobId& id, const ExportRegister& reg, Job& job) {
  constexpr Duration progress_timeout = seconds(60);
  if (slots_where(local_, reg.slots, [](const SlotEntry& one) {
        return one.state != SlotState::active;
      }).any())
    job.fail("some of its slots no longer belong to this shard");
  if (view_.members_of(reg.target).empty()) job.fail("the target shard is gone");
  if (successor_of(local_, reg.target) && VSWIM_RULE(export_to_replaced_shard)) job.fail(replaced_target);
  if (!settings_.migration_obstacle.empty()) job.fail(settings_.migration_obstacle);
  if (job.puller.is_nil() && !local_.has_live_member(reg.target))
    job.fail("Unable to connect to target node: Connection refused, no server of the target shard responds");
  if (now_ >= job.heard_at + settings_.migration_silence)
    job.fail("Timed out after too long with no interaction");
  if (job.copy && job.copy->stage == ExportCopy::Stage::paused) job.progress_at = now_;
  if (now_ >= job.progress_at + progress_timeout)
    job.fail("the target made no progress for " + std::to_string(progress_timeout.ms() / 1'000) + " s");
  if (!job.end_reason.empty()) {
    end_attempt(job);
    return close(id, job);
  }
  offer(id, reg, job);
  if (!job.copy || job.copy->stage != ExportCopy::Stage::ready || !operations_.may_follow(job.write)) return;
  auto batch = slot_batch(local_, reg.slots, [&](Slot, const SlotEntry& one) {
    return SlotEntry{SlotState::fenced, one.claim, reg.target};
  });
  batch.push_back(local_.log_write(export_key(id), export_text({reg.target, reg.slots, true})));
  records_.update(id, false, "waiting-to-pause");
  job.write = operations_.write_log(std::move(batch));
}

// The target is asked to give up when it makes no progress, and after the longest fence in any case.
void Exports::step_fenced(const JobId& id, const ExportRegister& reg, Job& job) {
  constexpr Duration shortest_timeout = seconds(3), abandon_interval = milliseconds(300);
  auto& fence = job.fence ? *job.fence : job.fence.emplace(Fence{now_});
  if (job.is_cancelled || !job.end_reason.empty()) fence.since = std::min(fence.since, now_ - longest_fence);
  if (fenced_slots(local_, reg).none()) {  // The target has them.
    end_attempt(job);
    job.end_reason.clear();
    return close(id, job);
  }
  // A target that a takeover has replaced never responds. Its successor has either claimed the slots, or has left them here.
  const auto successor = successor_of(local_, reg.target);
  const auto* founding = successor ? local_.lineage.founding(*successor) : nullptr;
  if (founding != nullptr && (founding->slots & reg.slots).none() && operations_.may_follow(job.write)) {
    job.fail(replaced_target);
    const auto reclaim = [&](Slot slot, const SlotEntry&) {
      return SlotEntry{SlotState::active, next_claim(local_.claim_seen(slot)), {}};
    };
    return close(id, job, slot_batch(local_, fenced_slots(local_, reg), reclaim));
  }
  const bool has_sent_all = job.copy && job.copy->stage == ExportCopy::Stage::end_told;
  if (!job.is_abandoning()) records_.update(id, false, has_sent_all ? "failover-granted" : "failover-paused");
  const bool is_stuck =
      now_ >= std::max(fence.since, job.progress_at) + std::max(job.fence_timeout, shortest_timeout);
  if (now_ < fence.next_abandon || (!is_stuck && now_ < fence.since + longest_fence)) return;
  fence.next_abandon = now_ + abandon_interval;
  if (!job.is_abandoning()) {
    fence.abandon_nonce = draw_session(rng_);
    records_.update(id, false, "failover-paused", "the target is taking too long, so it is asked to abort");
  }
  end_attempt(job);
  if (const auto primary = view_.primary_of(reg.target))
    out_.send(*primary, MigrationAbandon{local_.shard(), id, fence.abandon_nonce, reg.slots});
}

void Exports::finish(const JobId& id, Job& job) {
  end_attempt(job);
  auto& record = records_.of(id, false);
  if (record.over) return;
  record.remaining_bytes = 0;
  if (job.end_reason.empty() && job.fence) return records_.update(id, false, "success");
  records_.update(id, false, job.is_cancelled ? "cancelled" : "failed", job.end_reason);
  if (!record.target.is_nil())
    out_.send(record.target, MigrationGone{local_.shard(), id});  // It would ask only later.
}

void Exports::step(bool ends_inherited) {
  if (!local_.primary_here) {
    for (auto& [id, job] : std::exchange(jobs_, {})) end_attempt(job);
    return;
  }
  const auto rate = settings_.migration_bytes_per_second;
  const auto elapsed = std::min(now_ - std::exchange(budget_at_, now_), milliseconds(100));
  budget_ = std::min(budget_ + rate * (elapsed.ns / 1'000) / 1'000'000, rate / 10);
  for (auto& [id, job] : jobs_) {
    if (!log_.exports().contains(id)) finish(id, job);
  }
  std::erase_if(jobs_, [&](const auto& one) { return !log_.exports().contains(one.first); });
  for (const auto& [id, logged] : log_.exports()) {
    const auto& reg = logged.value;
    const bool is_new = !jobs_.contains(id), is_settled = log_.is_settled(logged.revision);
    auto& job = is_new ? jobs_.emplace(id, Job{now_, now_}).first->second : jobs_.at(id);
    if (is_new) {
      if (ends_inherited && !reg.fenced) job.fail("the shard was failed over by hand");
      auto& record = records_.of(id, false);
      record.slots = reg.slots;
      record.source = local_.self();
      record.target = view_.primary_of(reg.target).value_or(NodeId{});
      if (record.state.empty()) records_.update(id, false, "connecting");
    }
    if (is_settled) reg.fenced ? step_fenced(id, reg, job) : step_open(id, reg, job);
    copy(id, reg, job, is_settled);
    clock_.in(milliseconds(200));
  }
}

// As in a native cluster, that ends a migration. Behind the fence, the copy is made again instead.
void Exports::on_flushed() {
  for (auto& [id, job] : jobs_) {
    if (log_.exports().contains(id) && !log_.exports().at(id).value.fenced) job.fail("Data was flushed");
    if (job.copy) job.next_offer = now_;  // The offer tells the target.
    end_attempt(job);
  }
}

// Returns the migration that a message of its target concerns, or nulls if the message has to be ignored.
std::pair<const ExportRegister*, Exports::Job*> Exports::addressed(const NodeId& from, const ShardId& shard,
                                                                   const JobId& id, bool tells_gone) {
  if (!local_.primary_here || !local_.speaks_for_another(from, shard)) return {};
  const auto logged = log_.exports().find(id);
  if (logged == log_.exports().end() && tells_gone) out_.send(from, MigrationGone{local_.shard(), id});
  if (logged == log_.exports().end() || !jobs_.contains(id)) return {};
  const auto& [reg, revision] = logged->second;
  if (!log_.is_settled(revision) || reg.target != shard) return {};
  return {&reg, &jobs_.at(id)};
}

void Exports::on_message(const NodeId& from, const MigrationPull& pull) {
  const auto [reg, job] = addressed(from, pull.shard, pull.job, true);
  // A target that has been asked to give up gets nothing more to complete the migration with.
  if (job == nullptr || (job->copy && job->copy->session == pull.session) || job->is_abandoning() ||
      !job->end_reason.empty())
    return;
  end_attempt(*job);
  job->copy = {pull.session, out_.next_transfer(), now_};
  job->puller = from;
  job->heard_at = now_;
  out_.act(
      BeginExport{job->copy->transfer, slot_list(reg->slots), local_.says(from, &NodeInfo::takes_strings)});
}

void Exports::on_message(const NodeId& from, const MigrationRefusal& refusal) {
  const auto [reg, job] = addressed(from, refusal.shard, refusal.job, true);
  if (job != nullptr && !job->is_abandoning()) job->fail("Connection lost to target: " + refusal.reason);
}

void Exports::on_message(const NodeId& from, const MigrationAbandoned& response) {
  const auto [reg, job] = addressed(from, response.shard, response.job, false);
  if (job == nullptr || !reg->fenced || !job->is_abandoning() || job->fence->abandon_nonce != response.nonce)
    return;
  if (!operations_.may_follow(job->write)) return;
  job->fail("Unpaused before migration completed: the target gave up");
  const auto reopen = [](Slot, const SlotEntry& entry) {
    return SlotEntry{SlotState::active, entry.claim, {}};
  };
  close(response.job, *job, slot_batch(local_, fenced_slots(local_, *reg), reopen));
}

void Exports::on_message(const NodeId& from, const MigrationDone& done) {
  const auto [reg, job] = addressed(from, done.shard, done.job, true);
  if (job == nullptr || !reg->fenced) return;
  const auto slots = fenced_slots(local_, *reg);
  lingering_.add_handed(slots, done.shard);
  if (const auto left = slots & ~slot_jobs_.being_given_up(); left.any())
    slot_jobs_.add({.remove = left, .lost_to = done.shard});
}

}  // namespace vswim::core
