// Measures how old a follower's copy is, without comparing clocks. The follower asks its primary for the replication offset. Once
// it has reached that offset, it has every write that was acknowledged before it asked. The lag grows while the primary is silent.
#pragma once

#include <deque>
#include <optional>

#include "base/time.hpp"
#include "core/registers/data_version.hpp"

namespace vswim::core {

class LagMeter {
 public:
  static constexpr Duration interval = milliseconds(50);

  void on_sample(Instant asked_at, const DataVersion& position_of_primary);
  void on_progress(const DataVersion& copy);
  // It is unknown until the copy has reached a sample.
  std::optional<Duration> lag(Instant now) const {
    return complete_at_ ? std::optional(now - *complete_at_) : std::nullopt;
  }
  Instant complete_at() const { return complete_at_.value_or(Instant::long_ago()); }
  // The copy is known to lack a write from before this time.
  Instant behind_since() const { return ahead_.empty() ? Instant::never() : ahead_.front().asked_at; }

 private:
  struct Sample {
    Instant asked_at;
    DataVersion position;
  };
  std::deque<Sample> ahead_;            // samples that the copy has not reached yet, the oldest first
  std::optional<Instant> complete_at_;  // The copy has every write from before this time.
};

}  // namespace vswim::core
