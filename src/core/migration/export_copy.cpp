// The part of Exports that pulls keys from the engine and sends them to the target.
#include "core/migration/export_copy.hpp"

#include <tuple>

#include "core/migration/exports.hpp"

namespace vswim::core {

using CopyStage = ExportCopy::Stage;
using CopyEngine = ExportCopy::Engine;

void Exports::end_attempt(Job& job) {
  if (job.copy) out_.act(EndExport{job.copy->transfer});
  job.copy.reset();
}

void Exports::offer(const JobId& id, const ExportRegister& reg, Job& job) {
  constexpr Duration interval = milliseconds(500);
  if (job.copy || !clock_.every(interval, job.next_offer)) return;
  if (const auto primary = view_.primary_of(reg.target))
    out_.send(*primary, MigrationOffer{local_.shard(), id, reg.slots});
}

// Passes follow each other while they get much shorter, and then the fence goes up. Clients wait for about as long as the last pass
// took. If that is too long, a few more passes may find the machine less busy. Otherwise the migration fails.
void Exports::end_pass(Job& job) {
  constexpr std::uint64_t short_pass_bytes = 256 * 1024;
  constexpr int most_slow_passes = 5;
  auto& copy = *job.copy;
  const auto bytes = copy.stream.end() - std::exchange(copy.pass_offset, copy.stream.end());
  const bool is_last =
      copy.passes++ > 0 && (bytes <= short_pass_bytes || bytes > copy.previous_pass_bytes / 2);
  const auto rate = static_cast<std::uint64_t>(settings_.migration_bytes_per_second);
  const auto throttled = milliseconds(rate == 0 ? 0 : static_cast<std::int64_t>(bytes * 1'000 / rate));
  const auto duration = now_ - std::exchange(copy.pass_began, now_) - throttled;
  copy.previous_pass_bytes = bytes;
  copy.engine = CopyEngine::idle;
  const bool is_too_long = duration > longest_fence && bytes > short_pass_bytes;
  if (!is_last || (is_too_long && copy.passes < most_slow_passes)) return;
  job.fence_timeout = std::min(duration * 2, longest_fence);
  if (holds_before_fence_) {
    if (copy.stage == CopyStage::passes)
      std::tie(copy.stage, copy.next_keepalive) = std::pair(CopyStage::pause_requested, now_);
  } else if (is_too_long) {
    job.end_reason = "Its data changes faster than it can be copied: move fewer slots at once";
  } else {
    copy.stage = CopyStage::ready;
  }
}

// After each burst, the target and its replicas get time to catch up. On busy machines their clients would otherwise wait behind a
// whole window of keys. The wait is limited, so that a replica that always lags cannot stop the migration.
bool Exports::try_enter_burst(ExportCopy& copy) {
  constexpr Duration burst = milliseconds(10), longest_cycle = milliseconds(200);
  if (now_ < copy.burst_began + burst) return true;
  if (copy.stream.unapplied() > 0 && !clock_.due(copy.burst_began + longest_cycle)) return false;
  copy.burst_began = now_;
  return true;
}

void Exports::pull(const JobId& id, const ExportRegister& reg, Job& job, bool is_settled) {
  constexpr std::size_t bytes = 256 * 1024;
  auto& copy = *job.copy;
  const bool is_over = copy.engine == CopyEngine::pass_is_over;
  if ((copy.engine != CopyEngine::idle && !is_over) || !copy.stream.wants_more()) return;
  if (reg.fenced ? !is_settled || is_over : copy.stage == CopyStage::ready || !clock_.due(copy.next_pull))
    return;
  if (is_over) {
    if (copy.stream.unapplied() > 0) return;  // The target's replicas have to keep up too.
    end_pass(job);
    if (copy.stage == CopyStage::ready || !job.end_reason.empty()) return;
  }
  // Later passes have to outrun the writers, and a migration that a user has started runs at full speed.
  if (is_automatic(id) && copy.passes == 0 && !reg.fenced && !try_enter_burst(copy)) return;
  copy.engine = CopyEngine::pulling;
  out_.act(PullExport{copy.transfer, bytes, reg.fenced});
}

void Exports::send(const JobId& id, const ExportRegister& reg, Job& job, bool is_settled) {
  auto& copy = *job.copy;
  const bool is_complete =
      reg.fenced && is_settled && copy.engine == CopyEngine::pass_is_over && !job.is_abandoning();
  const auto total = is_complete ? std::optional(copy.stream.end()) : std::nullopt;
  const auto send_bytes = [&](std::uint64_t offset, std::string bytes) {
    out_.send(job.puller, MigrationData{local_.shard(), id, copy.session, offset, total, std::move(bytes)});
    copy.next_keepalive = now_ + milliseconds(is_complete ? 100 : 500);
  };
  // Behind the fence clients are waiting, so the bandwidth is not limited.
  while (reg.fenced || settings_.migration_bytes_per_second == 0 || budget_ > 0) {
    auto chunk = copy.stream.next(now_);
    if (!chunk) break;
    budget_ -= std::ssize(chunk->bytes);
    send_bytes(chunk->offset, std::move(chunk->bytes));
  }
  const bool has_news = is_complete && std::exchange(copy.stage, CopyStage::end_told) != CopyStage::end_told;
  if (has_news || now_ >= copy.next_keepalive) send_bytes(copy.stream.end() - copy.stream.unsent(), "");
}

void Exports::copy(const JobId& id, const ExportRegister& reg, Job& job, bool is_settled) {
  // Behind the fence, the target may be waiting for an attempt of an earlier primary.
  if (reg.fenced && is_settled && !job.is_abandoning()) offer(id, reg, job);
  if (!job.copy) return;
  auto& copy = *job.copy;
  // The fence may also be that of an attempt before a lapse of the lease, and come at any stage.
  if (reg.fenced && copy.stage < CopyStage::last_pass) {
    copy.stage = CopyStage::last_pass;
    copy.engine = copy.engine == CopyEngine::pulling ? CopyEngine::pulling_before_fence : CopyEngine::idle;
  }
  pull(id, reg, job, is_settled);
  send(id, reg, job, is_settled);
  records_.of(id, false).remaining_bytes = copy.stream.unapplied();
  const char* state = copy.stage == CopyStage::paused ? "waiting-to-pause"
                      : copy.passes > 0               ? "streaming"
                                                      : "snapshotting";
  if (!reg.fenced) records_.update(id, false, state, std::to_string(copy.keys) + " keys sent");
  clock_.wake_at(std::min(copy.next_keepalive, copy.stream.resend_at()));
  if (copy.stream.unsent() > 0 && settings_.migration_bytes_per_second != 0) clock_.in(milliseconds(5));
}

void Exports::on_exported(TransferId transfer, const std::vector<MovedKey>& keys, bool is_over,
                          const std::string& error) {
  constexpr Duration idle_interval = milliseconds(10);
  for (auto& [id, job] : jobs_) {
    if (!job.copy || job.copy->transfer != transfer) continue;
    if (!error.empty()) {
      job.fail(error);
      return end_attempt(job);
    }
    auto& copy = *job.copy;
    copy.engine = is_over && copy.engine != CopyEngine::pulling_before_fence ? CopyEngine::pass_is_over
                                                                             : CopyEngine::idle;
    for (const auto& key : keys) copy.stream.append(key);
    copy.keys += keys.size();
    if (copy.passes == 0) copy.next_pull = now_ + settings_.migration_key_delay * std::ssize(keys);
    if (copy.passes > 0 && keys.empty()) copy.next_pull = now_ + idle_interval;
    if (!keys.empty()) job.progress_at = now_;
  }
}

void Exports::on_message(const NodeId& from, const MigrationAck& ack) {
  auto* job = jobs_.contains(ack.job) ? &jobs_.at(ack.job) : nullptr;
  if (job == nullptr || !job->copy || job->copy->session != ack.session || from != job->puller) return;
  auto& copy = *job->copy;
  if (copy.stream.acknowledged(now_, ack.received, ack.applied)) job->progress_at = now_;
  job->heard_at = now_;
  if (copy.stage == CopyStage::pause_requested && ack.applied == copy.stream.end())
    copy.stage = CopyStage::paused;
  records_.acknowledge(ack.job, false);
}

}  // namespace vswim::core
