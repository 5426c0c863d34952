// Keeps the lease, and whether this node serves as the primary. Any component may give these up. Only Role takes them.
#pragma once

#include "core/services/component.hpp"
#include "core/services/event_log.hpp"

namespace vswim::core {

class Rights : Component {
 public:
  Rights(Services& services, LocalNode& node, EventLog& events)
      : Component(services), node_(node), events_(events) {}

  void watch(const contract::LeaseWord& word) { word_ = &word; }
  void on_heartbeat(const contract::Heartbeat& heartbeat);
  void lose_lease(const std::string& reason);
  void forget_lease();  // It was given back after the last client had been served, so this is no lapse.
  void set_primary(bool is_primary);
  // This node takes no lease while the operation by which it leaves its shard is in flight (rule L9).
  void stand_aside(Ticket until);
  bool stands_aside() const { return operations_.in_flight(s_.aside); }
  // The log has just named this node. If it has the data, its clients wait for the promotion.
  void expect_promotion();
  bool awaits_promotion() const {
    return local_.is_named() && !local_.primary_here && now_ < s_.promotion_deadline;
  }
  void step() { clock_.due(s_.promotion_deadline); }
  void reset();

 private:
  LocalNode& node_;
  EventLog& events_;
  const contract::LeaseWord* word_ = nullptr;
  struct State {
    Ticket aside;
    Instant promotion_deadline = Instant::long_ago();
  } s_;
};

}  // namespace vswim::core
