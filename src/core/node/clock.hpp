// The time of the input that Core is handling, and the earliest moment at which a component needs another turn. A component that
// compares a deadline with this clock is woken at that deadline. It has to do so in every turn, because each turn forgets the rest.
#pragma once

#include <algorithm>

#include "base/time.hpp"

namespace vswim::core {

class Clock {
 public:
  explicit Clock(Instant start) : now(start) {}
  Instant now;
  Instant resumed_at =
      Instant::long_ago();  // The process was suspended, or its main thread busy, until then.

  void advance_to(Instant at) {
    constexpr Duration longest_gap = seconds(2);  // The server reports at least once a second.
    if (at > now + longest_gap) resumed_at = at;
    now = at;
  }
  Instant wake_at(Instant at) const {
    wake_ = std::min(wake_, at);
    return at;
  }
  Instant in(Duration time) const { return wake_at(now + time); }
  bool due(Instant at) const {
    if (now < at) wake_at(at);
    return now >= at;
  }
  // Returns true if a repeated action is due, and schedules the next one.
  bool every(Duration interval, Instant& next) const {
    if (!due(next)) return false;
    next = in(interval);
    return true;
  }
  Instant next_wake() const { return wake_; }
  void begin_turn() { wake_ = Instant::never(); }

 private:
  mutable Instant wake_ = Instant::never();
};

}  // namespace vswim::core
