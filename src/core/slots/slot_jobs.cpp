#include "core/slots/slot_jobs.hpp"

#include "base/assert.hpp"
#include "core/data/destruction.hpp"
#include "core/node/slot_batch.hpp"

namespace vswim::core {

namespace {

bool may_change(const SlotChange& change, const SlotEntry& entry) {
  return std::ranges::count(change.from, entry.state) > 0;
}

SlotEntry after(const LocalNode& local, const SlotJob& job, Slot slot, SlotEntry entry) {
  const auto claim = [&](ClaimNumber floor) {
    return next_claim(std::max({local.claim_seen(slot), entry.claim, floor}));
  };
  if (job.remove[slot] && entry.state != SlotState::none) {
    const auto taker = job.lost_to || local.counts.keys[slot] > 0 ? job.lost_to : job.moved_to;
    entry = taker ? lost(entry, *taker) : given_up(entry);
  }
  if (job.add[slot] && !state_owns(entry.state)) entry = {SlotState::active, claim(0), {}};
  if (!job.change || job.change->slot != slot || !may_change(*job.change, entry)) return entry;
  const auto& to = job.change->to;
  if (to.state == SlotState::none) return given_up(entry);
  return {to.state, state_owns(to.state) && !state_owns(entry.state) ? claim(to.claim) : entry.claim,
          to.peer};
}

// A slot that comes back must not find keys of its former stay, because some of them may have been deleted elsewhere since.
std::optional<Slot> unfinished_drop(const LocalNode& local, const SlotJob& job) {
  for (const Slot slot : job.change ? std::vector{job.change->slot} : slot_list(job.add)) {
    if (local.counts.keys[slot] != 0 && is_lost(local.log.slots().at(slot))) return slot;
  }
  return std::nullopt;
}

// A standby that deletes the slots of its source concludes from the reply that no other server has written to them. The entry
// therefore also renews the primaryship, so that the log rejects it if a successor was named first.
bool renews_primaryship(const SlotJob& job) {
  return job.client && job.remove.any() && VSWIM_RULE(deletion_renews);
}

// A renewal must neither replace a successor nor interrupt a planned failover.
bool may_commit(const LocalNode& local, const SlotJob& job) {
  return local.primary_here &&
         (!renews_primaryship(job) || (local.is_named() && !local.log.primaryship()->fenced));
}

std::string error_of(const contract::Completed& done) {
  if (done.outcome == contract::Outcome::stale) return "the shard's log changed meanwhile, try again";
  if (done.outcome == contract::Outcome::failed) return "the shard's log refused the change: " + done.text;
  return "the change may or may not have been committed (" + done.text + "), look at CLUSTER NODES";
}

}  // namespace

SlotPlace SlotJobs::place_of(Slot slot) const {
  const auto& logged = log_.slots().at(slot);
  SlotPlace place{logged, local_.owner_of(slot)};
  place.elsewhere = place.owner && *place.owner != local_.shard();
  for (const auto& job : queue_) {
    place.planned = after(local_, job, slot, place.planned);
    place.changes |= job.add[slot] || job.remove[slot] || (job.change && job.change->slot == slot);
  }
  place.ends = logged.state == SlotState::fenced || logged.state == SlotState::taking_over;
  place.migrates = place.ends || std::ranges::any_of(log_.exports(), [&](const auto& one) {
                     return one.second.value.slots[slot];
                   });
  return place;
}

SlotSet SlotJobs::being_given_up() const {
  SlotSet slots;
  for (const auto& job : queue_) slots |= job.remove;
  return slots;
}

void SlotJobs::add(SlotJob job, Duration timeout) {
  job.deadline = now_ + timeout;
  queue_.push_back(std::move(job));
}

void SlotJobs::keep(const SlotSet& slots) {
  for (std::size_t i = operations_.in_flight(write_) ? written_ : 0; i < queue_.size(); ++i) {
    if (!queue_[i].is_disputed) queue_[i].remove &= ~slots;
  }
}

SlotJob SlotJobs::take_first() {
  auto job = std::move(queue_.front());
  queue_.pop_front();
  return job;
}

void SlotJobs::finish(const SlotJob& job) {
  if (on_commit_) on_commit_(job);
  if (job.lost_to) {
    discarded_.report_keys(job.remove, job.keys_only_here, *job.lost_to,
                           "the other shard has the higher claim");
    drop_slots(local_, out_, job.remove);
  }
  if (job.then) return job.then();
  if (job.client) gossip_.reply_when_published(*job.client);
}

std::string SlotJobs::why_refused(const SlotJob& job) const {
  const auto name = [](Slot slot) { return "slot " + std::to_string(slot); };
  if (!may_commit(local_, job))
    return "this node is not the primary of its shard or has no lease, try again later";
  if (job.change && !may_change(*job.change, log_.slots().at(job.change->slot)))
    return name(job.change->slot) + " changed meanwhile, try again";
  if (const auto slot = unfinished_drop(local_, job))
    return "keys of " + name(*slot) + ", which another shard took, are still being removed, try again";
  if (job.change)
    return place_of(job.change->slot).migrates ? name(job.change->slot).append(being_migrated) : "";
  if (job.is_disputed || job.lost_to) return "";  // Another shard has these slots already.
  for (const Slot slot : slot_list(job.add | job.remove)) {
    if (place_of(slot).ends) return name(slot).append(being_migrated);
  }
  return "";
}

contract::Batch SlotJobs::batch_of(std::size_t count) const {
  SlotSet touched;
  for (std::size_t i = 0; i < count; ++i) {
    touched |= queue_[i].add | queue_[i].remove;
    if (queue_[i].change) touched.set(queue_[i].change->slot);
  }
  return slot_batch(local_, touched, [&](Slot slot, SlotEntry entry) {
    for (std::size_t i = 0; i < count; ++i) entry = after(local_, queue_[i], slot, entry);
    return entry;
  });
}

void SlotJobs::on_written(const contract::Completed& done) {
  if (write_ != done.ticket) return;  // The jobs have been cancelled since.
  VSWIM_ASSERT(written_ <= queue_.size(), "jobs stay queued while they are written");
  for (std::size_t i = 0; i < written_; ++i) {
    // The next step computes the batch again from the newer revision.
    if (done.outcome == contract::Outcome::stale && now_ < queue_.front().deadline &&
        !queue_.front().is_disputed)
      return;
    const auto job = take_first();
    succeeded(done) ? finish(job) : out_.refuse(job.client, "ERR " + error_of(done));
  }
}

void SlotJobs::step() {
  constexpr Duration drop_poll_interval = milliseconds(5);
  while (!queue_.empty() && !operations_.in_flight(write_)) {
    const auto& job = queue_.front();
    if (!may_commit(local_, job) && !job.is_disputed && !clock_.due(job.deadline)) return;
    if (local_.primary_here && unfinished_drop(local_, job) && !clock_.due(job.deadline))
      return void(clock_.in(drop_poll_interval));
    if (const auto reason = why_refused(job); !reason.empty()) {
      out_.refuse(take_first().client, "ERR " + reason);
      continue;
    }
    if (job.alone_from && queue_.size() == 1 && !clock_.due(*job.alone_from)) return;
    // The end of one slot's move and the beginning of the next take only one sync of the disks.
    const auto* next = job.alone_from && queue_.size() > 1 ? &queue_[1] : nullptr;
    written_ =
        next != nullptr && next->change && !job.remove[next->change->slot] && why_refused(*next).empty() ? 2
                                                                                                         : 1;
    if (auto batch = batch_of(written_); !batch.empty()) {
      if (renews_primaryship(job))
        batch.push_back(local_.log_write(primaryship_key, primaryship_text(local_.self(), false)));
      write_ = operations_.write_log(std::move(batch), [this](const auto& done) { on_written(done); });
      return;
    }
    out_.invalidate_routing();  // as a log entry would
    finish(take_first());
  }
}

// A primary may load keys of slots that moved away after its file was written, or be promoted with a copy that is older than a move.
// The other shard's data may be as old, so this is reported once for each shard that the server belongs to.
void SlotJobs::drop_lost_keys() {
  if (engine_.link_up) checked_in_ = local_.shard();  // Its primary has seen to that.
  if (!local_.primary_here || !VSWIM_RULE(lost_keys)) return;
  const auto lost = with_keys(local_, log_.slots().where(is_lost));
  if (std::exchange(checked_in_, local_.shard()) != local_.shard() && lost.any()) {
    discarded_.report_keys(lost, count_keys(local_, lost),
                           local_.owner_of(slot_list(lost).front()).value_or(local_.shard()),
                           "its data was older than the move of these slots, or the move did not complete");
  }
  drop_slots(local_, out_, lost);
}

void SlotJobs::cancel(const std::string& reason) {
  for (const auto& job : std::exchange(queue_, {})) out_.refuse(job.client, "ERR " + reason);
  write_ = {};
}

}  // namespace vswim::core
