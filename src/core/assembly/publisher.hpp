// Keeps this node's gossip registers equal to what they describe: its settings and state, and for a primary with a lease, also the
// settled log of its shard.
#pragma once

#include "core/assembly/components.hpp"

namespace vswim::core {

class Publisher : Component {
 public:
  explicit Publisher(Components& parts) : Component(parts), parts_(parts) {}
  void step();
  void publish_offset();
  void reset() { offset_write_ = {}; }

 private:
  std::optional<ClaimNumber> published_claim(Slot slot) const;
  void add_changed_slots(contract::Batch& batch) const;
  std::map<std::string, std::string> registers_without_slots() const;

  const Components& parts_;
  Ticket offset_write_;
};

}  // namespace vswim::core
