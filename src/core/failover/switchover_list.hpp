// Prepares the in-sync list (confirmer.hpp) for a planned failover to another region. The successor writes it in the entry that
// names it, so that confirmed writes need not wait for the former home to reconnect, or for a second entry to cross the link.
#pragma once

#include "core/services/component.hpp"

namespace vswim::core {

class SwitchoverList : Component {
 public:
  using Component::Component;

  // Returns nothing while it waits for the replicas in this region to reach the offered offset. The batch is empty if the list
  // is to stay as it is.
  std::optional<contract::Batch> prepare(const HandOverOffer& offer);
  void on_message(const NodeId& from, const LinkAnswer& response);
  void reset() { poll_.reset(); }

 private:
  struct Poll {
    HandOverOffer offer;
    Instant deadline, next_request{};
    std::set<NodeId> caught_up{};
  };
  std::optional<Poll> poll_;
};

}  // namespace vswim::core
