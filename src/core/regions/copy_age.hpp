// Measures how old this replica's copy is (node/lag_meter.hpp), and limits its reads to swim.replica-max-age-ms. It runs only with
// that setting, or in a remote region.
//
// The age holds for the slots that have been this shard's since before the measurement. Keys of a slot leave only after every replica
// with a lease has seen that in the log. A replica without a lease may miss it. So after it has applied a write, it serves no bounded
// reads until it has measured its age again. For a promotion, the age still holds for the slots in which no key has been deleted.
#pragma once

#include "core/node/lag_meter.hpp"
#include "core/services/component.hpp"

namespace vswim::core {

class CopyAge : Component {
 public:
  CopyAge(Services& services, ReadBound& bound) : Component(services), bound_(bound) {}

  void on_message(const NodeId& from, const PositionResponse& response);
  void distrust(Instant now);
  void step();
  void reset() { s_.reset(); }

  std::optional<Duration> age() const;                                 // It allows for a slow clock.
  bool may_have_missed_entries() const { return s_ && s_->removals; }  // of the shard log
  SlotSet complete_slots() const;                                      // The age holds for these.

 private:
  void request_position();
  void watch_slots();

  struct Measurement {
    std::uint64_t session = 0;
    LagMeter meter{};
    Instant next_request = Instant::long_ago();
    std::uint64_t revision = 0;  // of the log, from which the following were read
    SlotSet active{};
    std::vector<ClaimNumber> claims = std::vector<ClaimNumber>(slot_count);
    SlotSet unproven{};  // They count again once the copy is complete as of a later time than this:
    Instant unproven_at = Instant::never();
    // These were the removal counts before the first write without a lease. They are dropped together with `unproven`.
    std::optional<SlotKeyCounts::Counts> removals{};
  };
  ReadBound& bound_;
  std::optional<Measurement> s_;
};

}  // namespace vswim::core
