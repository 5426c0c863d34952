// Events on their way to Core, in order and bounded. When the queue is full, messages from other nodes are dropped, as the network
// may do. Events that are superseded by a newer one of their kind give way (whole views, heartbeats), and gossip is merged into one
// batch. If that is not enough, the queue reports overflow and the node must stop with ClusterDown.
#pragma once

#include <cstddef>
#include <deque>
#include <vector>

#include "contract/types.hpp"

namespace vswim::runtime {

class EventQueue {
 public:
  explicit EventQueue(std::size_t events_max) : events_max_(events_max) {}

  // False: the queue holds twice its bound of events that cannot be merged; this one was kept all the same.
  [[nodiscard]] bool push(contract::Event event);
  std::vector<contract::Event> take();
  std::vector<contract::Event> take_if(bool (*wanted)(const contract::Event&));
  bool empty() const { return events_.empty(); }
  std::size_t size() const { return events_.size(); }

 private:
  void make_room(const contract::Event& newest);

  std::size_t events_max_;
  std::deque<contract::Event> events_;
};

}  // namespace vswim::runtime
