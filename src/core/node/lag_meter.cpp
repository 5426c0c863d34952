#include "core/node/lag_meter.hpp"

#include <algorithm>

namespace vswim::core {

void LagMeter::on_sample(Instant asked_at, const DataVersion& position_of_primary) {
  constexpr std::size_t most_samples = 256;
  // When the copy is far behind, every second sample is dropped. That can only make the lag look larger.
  if (ahead_.size() == most_samples)
    std::erase_if(ahead_, [index = 0](const Sample&) mutable { return index++ % 2 == 1; });
  ahead_.push_back({asked_at, position_of_primary});
}

void LagMeter::on_progress(const DataVersion& copy) {
  const auto newest = std::find_if(ahead_.rbegin(), ahead_.rend(),
                                   [&](const Sample& one) { return has_reached(copy, one.position); });
  if (newest == ahead_.rend()) return;
  complete_at_ = newest->asked_at;
  ahead_.erase(ahead_.begin(), newest.base());
}

}  // namespace vswim::core
