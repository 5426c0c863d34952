// Changes of this shard's slots: the shard log first; after the settled commit the gossip projection, then
// the client's OK; and keys of slots lost for good go only after the log is clear of them (rule I21).
#include <algorithm>
#include <utility>

#include "base/mutation.hpp"
#include "core/data/destruction.hpp"
#include "core/data/discarded_writes.hpp"
#include "core/machine.hpp"
#include "core/slots/slot_batch.hpp"

namespace vswim::core {

namespace {

constexpr Duration drop_look = milliseconds(5);  // at whether a slot's keys are gone

// Of the first `count` jobs.
contract::Batch batch_of(const Machine& m, std::size_t count) {
  const auto& queue = m.slot_jobs.queue;
  SlotSet touched;
  for (std::size_t i = 0; i < count; ++i) {
    const auto& job = queue[i];
    touched |= job.add | job.remove;
    if (job.change) touched.set(job.change->slot);
  }
  return slot_batch(m, touched, [&](Slot slot, SlotEntry entry) {
    for (std::size_t i = 0; i < count; ++i) entry = after(m, queue[i], slot, entry);
    return entry;
  });
}

SlotJob take_first(Machine& m) {
  auto job = std::move(m.slot_jobs.queue.front());
  m.slot_jobs.queue.pop_front();
  return job;
}

void finish(Machine& m, const SlotJob& job) {
  on_given_up(m, job);
  if (job.lost_to) {
    report_lost_keys(m, job.remove, job.keys_only_here, *job.lost_to);
    drop_slots(m, job.remove);
  }
  if (job.hand_over) return on_handed_over(m, job);
  if (job.client) reply_when_published(m, *job.client);
}

void give_up(Machine& m, const SlotJob& job, const std::string& reason) {
  m.reply(job.client, Reply::error("ERR " + reason));
}

// One that an atomic migration keeps from this job.
std::optional<Slot> migrating_slot(const Machine& m, const SlotJob& job) {
  if (job.change)
    return place_of(m, job.change->slot).migrates ? std::optional(job.change->slot) : std::nullopt;
  if (job.compared || job.lost_to) return std::nullopt;  // the slot is another shard's, by a higher claim
  for (const Slot slot : slot_list(job.add | job.remove)) {
    if (place_of(m, slot).ends) return slot;
  }
  return std::nullopt;
}

// A slot that comes back must not find keys of its former stay: some of them may be deleted elsewhere since.
std::optional<Slot> unfinished_drop(const Machine& m, const SlotJob& job) {
  const auto waits = [&](Slot slot) { return m.counts.keys[slot] != 0 && is_lost(m.log.slots().at(slot)); };
  if (job.change) return waits(job.change->slot) ? std::optional(job.change->slot) : std::nullopt;
  for (const Slot slot : slot_list(job.add)) {
    if (waits(slot)) return slot;
  }
  return std::nullopt;
}

// Why this job cannot be written now; empty: it can.
std::string refusal(const Machine& m, const SlotJob& job) {
  if (!m.primary_here) return "this node is not the primary of its shard with a live lease, try again later";
  if (job.change && !may_change(*job.change, m.log.slots().at(job.change->slot)))
    return "slot " + std::to_string(job.change->slot) + " changed meanwhile, try again";
  if (const auto slot = unfinished_drop(m, job)) {
    return "keys of slot " + std::to_string(*slot) +
           ", which another shard took, are still being removed, try again";
  }
  const auto slot = migrating_slot(m, job);
  return slot ? "slot " + std::to_string(*slot) + std::string(being_migrated) : "";
}

// The first job and the next one: the end of one slot's move and the beginning of another's take one sync of the disks.
bool share_an_entry(const Machine& m) {
  const auto& queue = m.slot_jobs.queue;
  if (queue.size() < 2 || !queue[0].alone_from || !queue[1].change) return false;
  return !queue[0].remove[queue[1].change->slot] && refusal(m, queue[1]).empty();
}

void end_first(Machine& m, const contract::Completed& done) {
  const auto job = take_first(m);
  switch (done.outcome) {
    case contract::Outcome::ok: finish(m, job); break;
    case contract::Outcome::stale: give_up(m, job, "the shard's log changed meanwhile, try again"); break;
    case contract::Outcome::failed:
      give_up(m, job, "the shard's log refused the change: " + done.text);
      break;
    case contract::Outcome::unknown:
      give_up(m, job,
              "the change may or may not have been committed (" + done.text + "), look at CLUSTER NODES");
      break;
  }
}

void on_written(Machine& m, const contract::Completed& done) {
  if (m.slot_jobs.write != done.ticket) return;  // given up since
  for (std::size_t i = 0; i < m.slot_jobs.written; ++i) {
    const auto& job = m.slot_jobs.queue.front();
    // Computed from an older revision: once more from what is shown now.
    if (done.outcome == contract::Outcome::stale && m.now < job.limit && !job.compared) return;
    end_first(m, done);
  }
}

}  // namespace

void change_slots(Machine& m, SlotJob job, Duration patience) {
  job.limit = m.now + patience;
  m.slot_jobs.queue.push_back(std::move(job));
}

SlotSet being_given_up(const Machine& m) {
  SlotSet slots;
  for (const auto& job : m.slot_jobs.queue) slots |= job.remove;
  return slots;
}

// The slot is this shard's before and after, so it stays its.
void keep_slots(Machine& m, const SlotSet& slots) {
  auto& queue = m.slot_jobs.queue;
  for (std::size_t i = in_flight(m, m.slot_jobs.write) ? m.slot_jobs.written : 0; i < queue.size(); ++i) {
    if (!queue[i].compared) queue[i].remove &= ~slots;
  }
}

void run_slot_jobs(Machine& m) {
  while (!m.slot_jobs.queue.empty() && !in_flight(m, m.slot_jobs.write) && !m.in_transaction) {
    const auto& job = m.slot_jobs.queue.front();
    // Claims are compared anew before keys go (rule I21).
    if (!m.primary_here && !job.compared && !m.due(job.limit)) return;
    if (m.primary_here && unfinished_drop(m, job) && !m.due(job.limit)) {
      m.in(drop_look);
      return;
    }
    if (const auto reason = refusal(m, job); !reason.empty()) {
      give_up(m, take_first(m), reason);
      continue;
    }
    if (job.alone_from && m.slot_jobs.queue.size() == 1 && !m.due(*job.alone_from)) return;
    m.slot_jobs.written = share_an_entry(m) ? 2 : 1;
    if (auto batch = batch_of(m, m.slot_jobs.written); !batch.empty()) {
      m.slot_jobs.write = write_log(m, std::move(batch), on_written);
      return;
    }
    m.dirty = true;  // as an entry would make it
    finish(m, take_first(m));
  }
}

void drop_lost_keys(Machine& m) {
  if (m.engine.report.link_up) m.has_checked_files = true;  // Its primary has seen to that.
  if (!m.primary_here || !VSWIM_RULE(lost_keys)) return;
  const auto lost = with_keys(m, m.log.slots().where(is_lost));
  if (!std::exchange(m.has_checked_files, true)) report_reloaded_keys(m, lost);
  drop_slots(m, lost);
}

void end_slot_jobs(Machine& m, const std::string& reason) {
  for (const auto& job : m.slot_jobs.queue) give_up(m, job, reason);
  m.slot_jobs = {};
}

}  // namespace vswim::core
