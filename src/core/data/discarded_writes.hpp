// Tells the operator when writes that may have been acknowledged are discarded: in the server log, in CLUSTER INFO, and through
// gossip in SWIM.EVENTS of every server.
#pragma once

#include "core/services/component.hpp"
#include "core/services/event_log.hpp"

namespace vswim::core {

class DiscardedWrites : Component {
 public:
  DiscardedWrites(Services& services, EventLog& events) : Component(services), events_(events) {}

  // Returns an event that says that this server drops something now because of `winner`. The caller adds how much, and why.
  status::Event make_event(const ShardId& winner) const;
  void report(const status::Event& event, const std::optional<ShardId>& published_for);
  // A replica that has got in sync reports the writes that it had before and that its primary never received. This returns true
  // once its previous version has been compared.
  bool report_diverged_writes();
  void report_keys(const SlotSet& slots, std::uint64_t keys, const ShardId& winner, const char* cause);
  std::uint64_t bytes() const { return bytes_; }

 private:
  EventLog& events_;
  std::uint64_t bytes_ = 0;
};

}  // namespace vswim::core
