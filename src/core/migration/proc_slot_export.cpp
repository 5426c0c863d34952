// Slots that leave this shard (docs/architecture.md, "Moving slots"): the source's half. The log's
// register export:<job> is the whole truth of a migration here; it exists from CLUSTER MIGRATESLOTS until it
// is over. While it says nothing of a fence the source may end it at any time by deleting it: that is the
// committed refusal. Once it is fenced only the target's committed word ends it: done (the slots leave this
// log, then their keys go) or abandoned (they are ACTIVE again). Nothing is acted upon before it is settled.
#include <algorithm>
#include <utility>

#include "core/migration/migration_steps.hpp"
#include "core/slots/slot_batch.hpp"

namespace vswim::core {

namespace {

constexpr Duration offer_interval = milliseconds(500);
constexpr Duration alive_interval = milliseconds(500);
constexpr Duration progress_limit = seconds(60);  // of an attempt that goes nowhere, before the fence
// Then the target is asked to abandon: so long without progress, and in all.
constexpr Duration fence_least = seconds(3), fence_most = seconds(10);
constexpr int passes_most = 5;  // that may take longer than clients are to wait
constexpr Duration abandon_interval = milliseconds(300);
constexpr std::uint64_t close_bytes = 256 * 1024;  // a pass so short that none after it is worth the while
constexpr std::size_t pull_bytes = 256 * 1024;
constexpr Duration pull_interval = milliseconds(10);  // once the engine had no more

bool is_fenced_for(const SlotEntry& entry, const ShardId& target) {
  return entry.state == SlotState::fenced && entry.peer == target;
}

SlotSet fenced_slots(const Machine& m, const ExportRegister& reg) {
  return slots_where(m, reg.slots, [&](const SlotEntry& entry) { return is_fenced_for(entry, reg.target); });
}

void end_attempt(Machine& m, ExportJob& job) {
  if (job.transfer != 0) m.act(EndExport{job.transfer});
  job.session = 0;
  job.transfer = 0;
  job.stream = StreamSender();
  job.pulling = job.over = job.ready = job.end_told = job.pause_asked = job.at_pause = false;
  job.behind_fence = job.pulls_from_before = false;
  job.passes = 0;
  job.pass_from = job.pass_bytes = job.keys = 0;
}

void write(Machine& m, ExportJob& job, contract::Batch batch) { job.write = write_log(m, std::move(batch)); }

contract::Write close_register(const Machine& m, const JobId& id) {
  const auto key = export_key(id);
  return {key, std::nullopt, m.log.revision(key)};
}

// Also behind the fence: to a target whose attempt is not this primary's.
void offer(Machine& m, const JobId& id, const ExportRegister& reg, ExportJob& job) {
  if (job.session != 0 || !m.every(offer_interval, job.next_offer)) return;
  if (const auto primary = m.view.primary_of(reg.target))
    m.send(*primary, MigrationOffer{m.view.own_shard(), id, reg.slots});
}

// ---- before the fence ----

void raise_fence(Machine& m, const JobId& id, const ExportRegister& reg, ExportJob& job) {
  auto batch = slot_batch(m, reg.slots, [&](Slot, const SlotEntry& entry) {
    return SlotEntry{SlotState::fenced, entry.claim, reg.target};
  });
  auto fenced = reg;
  fenced.fenced = true;
  const auto key = export_key(id);
  batch.push_back({key, export_text(fenced), m.log.revision(key)});
  tell_migration(m, id, false, "waiting-to-pause", "");
  write(m, job, std::move(batch));
}

// All of it is FAIL: a target that was never heard of need not be waited for.
bool nobody_there(const Machine& m, const ShardId& shard) {
  return std::ranges::none_of(m.view.members_of(shard),
                              [&](const NodeId& id) { return m.view.is_alive(id); });
}

void step_open(Machine& m, const JobId& id, const ExportRegister& reg, ExportJob& job) {
  const auto mine =
      slots_where(m, reg.slots, [](const SlotEntry& e) { return e.state == SlotState::active; });
  if (mine != reg.slots && job.reason.empty()) job.reason = "slots of it are not this shard's any more";
  if (m.view.members_of(reg.target).empty() && job.reason.empty()) job.reason = "the target shard is gone";
  if (job.puller == NodeId{} && nobody_there(m, reg.target) && job.reason.empty())
    job.reason = "Unable to connect to target node: Connection refused, nobody of its shard is alive";
  if (m.now >= job.heard_at + m.settings.migration_silence && job.reason.empty())
    job.reason = "Timed out after too long with no interaction";
  if (job.at_pause) job.progress_at = m.now;
  if (m.now >= job.progress_at + progress_limit && job.reason.empty())
    job.reason = "the target made no progress for " + std::to_string(progress_limit.ms() / 1'000) + " s";
  if (!job.reason.empty()) {
    if (job.session != 0) end_attempt(m, job);
    if (next_may_go(m, job.write)) write(m, job, {close_register(m, id)});
    return;
  }
  offer(m, id, reg, job);
  if (job.ready && next_may_go(m, job.write)) raise_fence(m, id, reg, job);
}

// ---- behind the fence ----

void ask_to_abandon(Machine& m, const JobId& id, const ExportRegister& reg, ExportJob& job) {
  if (!job.fenced_at || m.now < job.next_abandon) return;
  const auto moved_at = std::max(*job.fenced_at, job.progress_at);
  const bool stuck = m.now >= moved_at + std::max(job.fence_limit, fence_least);
  if (!stuck && m.now < *job.fenced_at + fence_most) return;
  job.next_abandon = m.now + abandon_interval;
  if (job.abandon_nonce == 0) {
    job.abandon_nonce = m.rng.below(1'000'000'000'000) + 1;
    tell_migration(m, id, false, "failover-paused", "the target takes long: it is asked to give up");
  }
  end_attempt(m, job);
  if (const auto primary = m.view.primary_of(reg.target)) {
    m.send(*primary, MigrationAbandon{m.view.own_shard(), id, job.abandon_nonce, reg.slots});
  }
}

void step_fenced(Machine& m, const JobId& id, const ExportRegister& reg, ExportJob& job) {
  if (!job.fenced_at) job.fenced_at = m.now;
  if (job.cancelled || !job.reason.empty()) *job.fenced_at = std::min(*job.fenced_at, m.now - fence_most);
  if (fenced_slots(m, reg).none()) {  // taken: the log is clear of them
    end_attempt(m, job);
    job.reason = "";
    if (next_may_go(m, job.write)) write(m, job, {close_register(m, id)});
    return;
  }
  if (job.abandon_nonce == 0)
    tell_migration(m, id, false, job.end_told ? "failover-granted" : "failover-paused", "");
  ask_to_abandon(m, id, reg, job);
}

// ---- the copy ----

void pay(Machine& m) {
  const auto rate = m.settings.migration_bytes_per_second;
  const auto elapsed = std::min(m.now - m.migrations.paid_at, milliseconds(100));
  m.migrations.paid_at = m.now;
  m.migrations.budget = std::min(m.migrations.budget + rate * (elapsed.ns / 1'000) / 1'000'000, rate / 10);
}

void send(Machine& m, const JobId& id, const ExportRegister& reg, ExportJob& job, bool settled) {
  const bool final = reg.fenced && settled && job.over && job.abandon_nonce == 0;
  const auto total = final ? std::optional(job.stream.end()) : std::nullopt;
  const auto message = [&](std::uint64_t offset, std::string bytes) {
    m.send(job.puller, MigrationData{m.view.own_shard(), id, job.session, offset, total, std::move(bytes)});
    job.next_alive = m.now + (final ? alive_interval / 5 : alive_interval);
  };
  // Behind the fence clients wait: nothing is throttled.
  while (reg.fenced || m.settings.migration_bytes_per_second == 0 || m.migrations.budget > 0) {
    auto chunk = job.stream.next(m.now);
    if (!chunk) break;
    m.migrations.budget -= static_cast<std::int64_t>(chunk->bytes.size());
    message(chunk->offset, std::move(chunk->bytes));
  }
  const bool news = total && !std::exchange(job.end_told, true);
  if (news || m.now >= job.next_alive) message(job.stream.end() - job.stream.unsent(), "");
}

// Each pass sends what changed during the one before. Another one follows while they get much shorter, which
// the first one can only so often; then the fence goes up. What is left for it is what changed during the
// last pass: clients wait for about as long as that took. Where they would wait for too long, a few more
// passes may find the machine less busy, and then the migration ends.
void end_pass(Machine& m, ExportJob& job) {
  const auto bytes = job.stream.end() - job.pass_from;
  const bool shorter = job.passes == 0 || bytes <= job.pass_bytes / 2;
  const bool last = job.passes > 0 && (bytes <= close_bytes || !shorter);
  const auto rate = static_cast<std::uint64_t>(m.settings.migration_bytes_per_second);
  const auto throttled = milliseconds(rate == 0 ? 0 : static_cast<std::int64_t>(bytes * 1'000 / rate));
  const auto rest = m.now - job.pass_at - throttled;
  ++job.passes;
  job.pass_at = m.now;
  job.pass_from = job.stream.end();
  job.pass_bytes = bytes;
  job.over = false;
  const bool too_long = rest > fence_most && bytes > close_bytes;
  if (!last || (too_long && job.passes < passes_most)) return;
  job.fence_limit = std::min(rest * 2, fence_most);
  if (m.holds.pause) {
    if (!std::exchange(job.pause_asked, true)) job.next_alive = m.now;
  } else if (too_long) {
    job.reason = "Its data changes faster than it can be copied: move fewer slots at once";
  } else {
    job.ready = true;
  }
}

void pull(Machine& m, const ExportRegister& reg, ExportJob& job, bool settled) {
  if (job.pulling || !job.stream.wants_more()) return;
  if (reg.fenced ? !settled || job.over : job.ready) return;  // nothing more comes, or not yet
  if (!reg.fenced && !m.due(job.next_pull)) return;
  if (!reg.fenced && job.over) {
    if (job.stream.unapplied() > 0) return;  // its replicas are to keep up, too
    end_pass(m, job);
    if (job.ready || !job.reason.empty()) return;
  }
  job.pulling = true;
  m.act(PullExport{job.transfer, pull_bytes, reg.fenced});
}

void copy(Machine& m, const JobId& id, const ExportRegister& reg, ExportJob& job, bool settled) {
  if (job.session == 0) {
    if (reg.fenced && settled && job.abandon_nonce == 0) offer(m, id, reg, job);
    return;
  }
  // One more pass, also behind a fence that comes late: of an attempt before a lapse of the lease.
  if (reg.fenced && !std::exchange(job.behind_fence, true)) {
    job.ready = job.over = false;
    job.pulls_from_before = job.pulling;
  }
  pull(m, reg, job, settled);
  send(m, id, reg, job, settled);
  auto& record = migration_record(m, id, false);
  record.remaining_bytes = job.stream.unapplied();
  if (!reg.fenced) {
    tell_migration(m, id, false,
                   job.at_pause     ? "waiting-to-pause"
                   : job.passes > 0 ? "streaming"
                                    : "snapshotting",
                   std::to_string(job.keys) + " keys sent");
  }
  m.wake_at(std::min(job.next_alive, job.stream.resend_at()));
  if (job.stream.unsent() > 0 && m.settings.migration_bytes_per_second != 0)
    m.wake_at(m.now + milliseconds(5));
}

void tell_gone(Machine& m, const NodeId& to, const JobId& id) {
  m.send(to, MigrationGone{m.view.own_shard(), id});
}

void finish(Machine& m, const JobId& id, ExportJob& job) {
  end_attempt(m, job);
  auto& record = migration_record(m, id, false);
  if (record.over) return;
  record.remaining_bytes = 0;
  if (job.reason.empty() && job.fenced_at) return tell_migration(m, id, false, "success", "");
  tell_migration(m, id, false, job.cancelled ? "cancelled" : "failed", job.reason);
  if (record.target != NodeId{}) tell_gone(m, record.target, id);  // it would ask, but only after a while
}

// The log's word about a job, and whether it may be acted upon.
struct Known {
  const ExportRegister& reg;
  bool settled = false;
};

std::optional<Known> known_export(const Machine& m, const JobId& id) {
  const auto found = m.log.exports().find(id);
  if (found == m.log.exports().end()) return std::nullopt;
  return Known{found->second.value, m.log.is_settled(found->second.revision)};
}

}  // namespace

void tell_ended_meanwhile(Machine& m) {
  for (const auto& record : m.migrations.records) {
    if (record.import || record.over || m.log.exports().contains(record.job)) continue;
    const auto here = slots_where(m, record.slots, [](const SlotEntry& e) { return state_owns(e.state); });
    const bool back = std::ranges::any_of(m.migrations.records, [&](const MigrationRecord& other) {
      return other.import && other.created_s >= record.created_s && (other.slots & record.slots).any();
    });
    const bool stayed = here.any() && !back;
    tell_migration(m, record.job, false, stayed ? "failed" : "success", stayed ? "the target gave up" : "");
  }
}

void tell_that_another_has_them(Machine& m) {
  for (const auto& record : m.migrations.records) {
    if (record.import || record.over) continue;
    tell_migration(m, record.job, false, "failed",
                   "Slots are no longer owned by myself: the shard's primary is another");
  }
}

void step_exports(Machine& m) {
  auto& jobs = m.migrations.exports;
  if (!m.primary_here) {
    for (auto& [id, job] : jobs) end_attempt(m, job);
    jobs.clear();
    return;
  }
  pay(m);
  for (auto it = jobs.begin(); it != jobs.end();) {
    if (known_export(m, it->first)) {
      ++it;
      continue;
    }
    finish(m, it->first, it->second);
    it = jobs.erase(it);
  }
  for (const auto& [id, logged] : m.log.exports()) {
    const auto& reg = logged.value;
    const bool settled = m.log.is_settled(logged.revision);
    auto [found, fresh] = jobs.try_emplace(id);
    auto& job = found->second;
    if (fresh) {
      job.progress_at = job.heard_at = m.now;
      if (m.migrations.ends_inherited && !reg.fenced) job.reason = "the shard was failed over by hand";
      auto& record = migration_record(m, id, false);
      record.slots = reg.slots;
      record.source = m.view.self();
      record.target = m.view.primary_of(reg.target).value_or(NodeId{});
      if (record.state.empty()) tell_migration(m, id, false, "connecting", "");
    }
    if (settled) reg.fenced ? step_fenced(m, id, reg, job) : step_open(m, id, reg, job);
    copy(m, id, reg, job, settled);
    m.wake_at(m.now + milliseconds(200));
  }
}

void on_exported(Machine& m, TransferId transfer, const std::vector<MovedKey>& keys, bool over,
                 const std::string& error) {
  for (auto& [id, job] : m.migrations.exports) {
    if (job.transfer != transfer || transfer == 0) continue;
    job.pulling = false;
    const bool from_before = std::exchange(job.pulls_from_before, false);
    job.over = over && !from_before;
    if (!error.empty()) {
      end_attempt(m, job);
      if (job.reason.empty()) job.reason = error;
      continue;
    }
    for (const auto& key : keys) job.stream.append(key);
    job.keys += keys.size();
    if (job.passes == 0) {
      job.next_pull = m.now + m.settings.migration_key_delay * static_cast<std::int64_t>(keys.size());
    } else if (keys.empty()) {
      job.next_pull = m.now + pull_interval;
    }
    if (!keys.empty()) job.progress_at = m.now;
  }
}

// Before the fence that ends it, as natively; behind it the copy is made anew.
void on_export_flushed(Machine& m) {
  for (auto& [id, job] : m.migrations.exports) {
    const auto known = known_export(m, id);
    if (known && !known->reg.fenced && job.reason.empty()) job.reason = "Data was flushed";
    if (job.session == 0) continue;
    end_attempt(m, job);
    job.next_offer = m.now;  // which tells the target
  }
}

void on_pull(Machine& m, const NodeId& from, const MigrationPull& pull) {
  if (!m.primary_here || !m.speaks_for_another(from, pull.shard)) return;
  const auto known = known_export(m, pull.job);
  if (!known) return tell_gone(m, from, pull.job);
  const auto found = m.migrations.exports.find(pull.job);
  if (!known->settled || known->reg.target != pull.shard || found == m.migrations.exports.end()) return;
  auto& job = found->second;
  // Who has been asked to abandon gets nothing more to complete with.
  if (job.session == pull.session || job.abandon_nonce != 0 || !job.reason.empty()) return;
  end_attempt(m, job);
  job.session = pull.session;
  job.puller = from;
  job.heard_at = m.now;
  job.transfer = next_transfer(m);
  job.next_alive = m.now;
  const auto* target = m.view.info(from);
  m.act(BeginExport{job.transfer, slot_list(known->reg.slots), target != nullptr && target->takes_strings});
}

void on_ack(Machine& m, const NodeId& from, const MigrationAck& ack) {
  const auto found = m.migrations.exports.find(ack.job);
  if (found == m.migrations.exports.end() || found->second.session != ack.session ||
      from != found->second.puller)
    return;
  auto& job = found->second;
  const auto before = job.stream.unapplied();
  job.stream.acknowledged(m.now, ack.received, ack.applied);
  if (job.stream.unapplied() < before) job.progress_at = m.now;
  job.heard_at = m.now;
  if (job.pause_asked && ack.applied == job.stream.end()) job.at_pause = true;
  acknowledge_migration(m, ack.job, false);
}

void on_target_refusal(Machine& m, const NodeId& from, const MigrationRefusal& refusal) {
  if (!m.primary_here || !m.speaks_for_another(from, refusal.shard)) return;
  const auto known = known_export(m, refusal.job);
  if (!known) return tell_gone(m, from, refusal.job);
  const auto found = m.migrations.exports.find(refusal.job);
  if (!known->settled || known->reg.target != refusal.shard || found == m.migrations.exports.end()) return;
  auto& job = found->second;
  if (job.reason.empty() && job.abandon_nonce == 0)
    job.reason = "Connection lost to target: " + refusal.reason;
}

void on_abandoned(Machine& m, const NodeId& from, const MigrationAbandoned& answer) {
  if (!m.primary_here || !m.speaks_for_another(from, answer.shard)) return;
  const auto known = known_export(m, answer.job);
  const auto found = m.migrations.exports.find(answer.job);
  if (!known || !known->settled || !known->reg.fenced || known->reg.target != answer.shard) return;
  if (found == m.migrations.exports.end()) return;
  auto& job = found->second;
  if (job.abandon_nonce == 0 || job.abandon_nonce != answer.nonce || !next_may_go(m, job.write)) return;
  if (job.reason.empty()) job.reason = "Unpaused before migration completed: the target gave up";
  auto batch = slot_batch(m, known->reg.slots, [&](Slot, const SlotEntry& entry) {
    return is_fenced_for(entry, known->reg.target) ? SlotEntry{SlotState::active, entry.claim, {}} : entry;
  });
  batch.push_back(close_register(m, answer.job));
  write(m, job, std::move(batch));
}

void on_done(Machine& m, const NodeId& from, const MigrationDone& done) {
  if (!m.primary_here || !m.speaks_for_another(from, done.shard)) return;
  const auto known = known_export(m, done.job);
  if (!known) return tell_gone(m, from, done.job);
  if (!known->settled || !known->reg.fenced || known->reg.target != done.shard) return;
  SlotJob job;
  job.remove = fenced_slots(m, known->reg);
  linger_handed(m, job.remove, done.shard);
  job.remove &= ~being_given_up(m);
  if (job.remove.none()) return;
  job.lost_to = done.shard;
  change_slots(m, std::move(job), seconds(10));
}

bool end_open_export(Machine& m, Slot slot) {
  for (auto& [id, job] : m.migrations.exports) {
    const auto known = known_export(m, id);
    if (!known || known->reg.fenced || !known->reg.slots[slot]) continue;
    if (job.reason.empty()) job.reason = "Slots are no longer owned by myself";
    return true;
  }
  return false;
}

}  // namespace vswim::core
