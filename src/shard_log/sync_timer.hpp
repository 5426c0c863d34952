// Measures how long this voter's disk takes to sync a record. Elections allow for that time. Safety does not depend on it.
#pragma once

#include <algorithm>
#include <optional>

#include "base/time.hpp"
#include "shard_log/types.hpp"

namespace vswim::shard_log {

class SyncTimer {
 public:
  void on_written(Instant now, PersistSequence sequence) {
    if (!measured_) measured_ = Write{sequence, now};
  }

  void on_persisted(Instant now, PersistSequence upto) {
    if (!measured_ || upto < measured_->sequence) return;
    latest_ = now - measured_->at;
    synced_at_ = now;
    measured_.reset();
  }

  // Returns the duration of the latest sync within a minute, or of the one in progress if that has already taken longer.
  Duration duration(Instant now) const {
    const Duration recent = now < synced_at_ + seconds(60) ? latest_ : Duration{};
    return measured_ ? std::max(recent, now - measured_->at) : recent;
  }

 private:
  struct Write {
    PersistSequence sequence;
    Instant at;
  };
  std::optional<Write> measured_;
  Duration latest_;
  Instant synced_at_ = Instant::long_ago();
};

}  // namespace vswim::shard_log
