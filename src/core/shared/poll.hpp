// Sends one request to many nodes, and repeats it until each has answered, has failed, or has had its time.
#pragma once

#include "core/messages/shared_messages.hpp"
#include "core/node/local_node.hpp"
#include "core/services/outbox.hpp"

namespace vswim::core::shared {

class Poll {
 public:
  explicit Poll(const Message& request) : request_(encode_message(request)) {}

  void add(const NodeId& node, Duration patience) { waiting_[node] = {patience}; }
  bool on_answer(const NodeId& node) {
    return waiting_.erase(node) + silent_.erase(node) > 0;
  }                                                // Repeats return false.
  bool step(const LocalNode& local, Outbox& out);  // Returns true when nobody is awaited any more.
  const std::set<NodeId>& silent() const {
    return silent_;
  }  // They seem to be alive, and have not answered in time.

 private:
  struct Waiting {
    Duration patience;  // It counts from the first request.
    Instant next_request = Instant::long_ago(), deadline = Instant::never();
  };
  std::string request_;
  std::map<NodeId, Waiting> waiting_;
  std::set<NodeId> silent_;
  Instant next_burst_ = Instant::long_ago();
};

}  // namespace vswim::core::shared
