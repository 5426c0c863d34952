// The replication offsets of the other members of this shard, as they report them. A component that needs them calls request() in
// every turn. The requests are shared, and repeated at the pace of the component that began to wait last.
#pragma once

#include "base/time.hpp"
#include "core/services/component.hpp"

namespace vswim::core {

class PeerOffsets : Component {
 public:
  using Component::Component;

  bool request(Instant since);  // Returns true if it has sent requests now.
  const OffsetAnswer* answer(const NodeId& node,
                             Instant since) const;  // It is null if there is none that recent.
  bool has_reached(const NodeId& node, std::uint64_t offset, Instant since) const;  // in the primary's stream
  // Runs `then` when a replica has all that this node has now, or after a timeout.
  void when_replicated(std::function<void()> then);
  void on_message(const NodeId& from, const OffsetAnswer& answer);
  void reset() { s_ = {}; }

 private:
  struct State {
    std::map<NodeId, std::pair<OffsetAnswer, Instant>> answers;
    Instant requested_at = Instant::long_ago();
  } s_;
};

}  // namespace vswim::core
