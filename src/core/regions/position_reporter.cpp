#include "core/regions/position_reporter.hpp"

namespace vswim::core {

void PositionReporter::step() {
  const bool may_vouch =
      VSWIM_RULE(region_age_lease) ? local_.primary_here && local_.leased() : local_.is_named();
  if (!may_vouch || engine_.has_uncounted_writes) return waiting_.clear();
  std::erase_if(waiting_, [&](const auto& one) {
    const auto& [request, arrival] = one.second;
    if (local_.engine.reported_at <= arrival) return false;
    if (request.shard == local_.shard() && local_.has_history(request.history))
      out_.send(one.first, PositionResponse{request, engine_.offset, log_.shown().minor});
    return true;
  });
  if (waiting_.empty()) return;
  out_.want_report();
  clock_.in(milliseconds(1));
}

}  // namespace vswim::core
