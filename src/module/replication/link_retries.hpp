// Schedules a replica's attempts to connect to a new primary. A successor refuses PSYNC until it is promoted. The server itself would
// retry only once a second, and confirmed writes would wait for it.
#pragma once

#include <algorithm>

#include "base/time.hpp"

namespace vswim::module {

class LinkRetries {
 public:
  void start(Instant now) {
    began_ = now;
    next_ = now + shortest_interval;
  }
  void stop() { next_ = Instant::never(); }
  Instant deadline() const { return next_; }

  // Each attempt writes to the log, so the intervals grow.
  bool take_due(Instant now) {
    if (now < next_) return false;
    next_ = now + std::max(shortest_interval, (now - began_) / 4);
    if (next_ >= began_ + seconds(1)) stop();
    return true;
  }

 private:
  static constexpr Duration shortest_interval = milliseconds(15);
  Instant began_{}, next_ = Instant::never();
};

}  // namespace vswim::module
