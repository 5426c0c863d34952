// Tells a primary which of the servers that replicate from it are members of its shard, and how far each member is. A member says
// by which connection it replicates, and acknowledgements on that connection count for it. If an address translation hides the
// connection, the member reports its offset itself. Other replicas, such as change capture, keep nothing for a failover.
#pragma once

#include "base/time.hpp"
#include "core/services/component.hpp"

namespace vswim::core {

class ReplicaLinks : Component {
 public:
  using Component::Component;

  void on_followers(const std::vector<ReplicaProgress>& followers);
  void on_message(const NodeId& from, const LinkQuestion& request);
  void on_message(const NodeId& from, const LinkAnswer& response);
  void step(std::uint64_t awaited);  // Clients are waiting for this offset, unless it is 0.
  void reset() { s_ = {}; }

  const std::map<NodeId, std::uint64_t>& offsets() const { return s_.offsets; }
  std::uint64_t offset_of(const NodeId& node) const;
  std::size_t outside_followers(std::uint64_t offset) const;  // how many that are not members have reached it

 private:
  void update_offsets();

  struct State {
    std::vector<ReplicaProgress> followers;
    std::map<NodeId, LinkAnswer> links;
    std::map<NodeId, std::uint64_t> offsets;
    Instant next_request = Instant::never();
    Duration interval{};
  } s_;
};

}  // namespace vswim::core
