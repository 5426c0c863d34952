#include "core/failover/last_writes.hpp"

#include "contract/types.hpp"

namespace vswim::core {

void LastWrites::step() {
  constexpr Duration quiet_time = milliseconds(4), report_interval = milliseconds(2);
  constexpr Duration timeout = milliseconds(50);  // An election waits longer than this for offsets.
  // If the primary was last heard more than a lease ago, its bytes have long arrived.
  const auto* primary = local_.is_replica_role() ? view_.member(log_.primaryship()->node) : nullptr;
  const bool has_just_died = primary != nullptr && primary->health != contract::Health::ok &&
                             now_ < primary->heard_at + settings_.lease_ttl;
  if (!has_just_died || !local_.engine.is_known()) return reset();
  if (holds<None>(phase_)) phase_ = Arriving{engine_.offset, now_, now_};
  auto* arriving = std::get_if<Arriving>(&phase_);
  if (arriving == nullptr) return;
  if (std::exchange(arriving->offset, engine_.offset) != engine_.offset) arriving->moved_at = now_;
  if (local_.engine.reported_at >= arriving->moved_at + quiet_time || !engine_.link_up ||
      now_ >= arriving->since + timeout) {
    phase_ = Arrived{};
  } else if (clock_.every(report_interval, arriving->next_report)) {
    out_.want_report();
  }
}

}  // namespace vswim::core
