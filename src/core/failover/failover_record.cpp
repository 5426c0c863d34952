#include "core/failover/failover_record.hpp"

namespace vswim::core {

std::string FailoverRecord::cause(const NodeId& predecessor) const {
  if (manual_.mode())
    return manual_.mode() == ManualFailover::Mode::planned ? "CLUSTER FAILOVER" : "CLUSTER FAILOVER FORCE";
  if (log_.primaryship()->handed_over_by == predecessor) return "it shut down";
  if (eligibility_.has_challenged(predecessor)) return "it had restarted";
  if (!view_.is_peer(predecessor)) return "it had left the shard";
  return view_.is_alive(predecessor) ? "it shut down" : "it had failed";
}

// A primary that is forced out may serve until the last moment.
Instant FailoverRecord::served_until(const NodeId& predecessor) const {
  if (log_.primaryship()->handed_over_by == predecessor && fenced_at_ != Instant{}) return fenced_at_;
  if (const auto failed = events_.failed_since(predecessor)) return *failed;
  const bool has_restarted = eligibility_.has_challenged(predecessor) || eligibility_.is_primary_waiting();
  return has_restarted ? local_.engine.link_lost_at.value_or(now_) : now_;
}

void FailoverRecord::step() {
  const auto& named = log_.primaryship();
  if (!named) {  // This is the log of another shard now.
    primary_ = {};
    last_.reset();
  }
  if (named && named->fenced && fenced_at_ == Instant{}) fenced_at_ = now_;
  if (!named || (!named->fenced && named->node == primary_)) fenced_at_ = {};
  if (named && named->node != primary_) {
    const auto before = std::exchange(primary_, named->node);
    pending_.reset();
    if (local_.is_named() && !before.is_nil())
      pending_ = {events_.address_of(before), cause(before), served_until(before)};
  }
  if (!local_.primary_here || !pending_) return;
  last_ = events_.make(status::EventKind::failover, {events_.address_of(local_.self())},
                       pending_->predecessor, pending_->cause);
  // A millisecond that has begun counts, because a failover takes less with quick disks.
  last_->took_ms = static_cast<std::uint64_t>(std::max(now_ - pending_->since, Duration{}).ms()) + 1;
  pending_.reset();
  gossip_.invalidate();
}

void FailoverRecord::describe_shard(std::map<std::string, std::string>& registers) const {
  const auto key = status::failover_key(local_.shard());
  const auto* present = view_.global().value(key);
  if (last_ || present != nullptr) registers[key] = last_ ? status::encode_event(*last_) : *present;
}

}  // namespace vswim::core
