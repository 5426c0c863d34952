// How long a lease has to be, by how late this leader's timer and its members' answers have been. Advice: leases of
// any length are safe (rule L2).
#pragma once

#include <algorithm>

#include "base/time.hpp"

namespace vswim::shard_log {

class Punctuality {
 public:
  // A delay counts for once to twice `remembered`.
  explicit Punctuality(Duration remembered) : remembered_(remembered) {}

  void note(Instant now, Duration delay) {
    if (now >= until_) {
      before_ = now < until_ + remembered_ ? worst_ : Duration{};
      worst_ = {};
      until_ = now + remembered_;
    }
    worst_ = std::max(worst_, delay);
  }

  // Seven round trips, as T itself has to be.
  Duration lease_needed() const { return std::max(worst_, before_) * 7; }

 private:
  Duration remembered_, worst_, before_;
  Instant until_ = Instant::long_ago();
};

}  // namespace vswim::shard_log
