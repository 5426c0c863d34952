// Decides which follower takes over from each primary of the source, and which slots it gets if that primary does not answer.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "base/ids.hpp"
#include "core/cutover/messages.hpp"
#include "core/source/topology.hpp"

namespace vswim::core::cutover {

using Reports = std::map<NodeId, Report>;
using HasAddress = std::function<bool(const NodeId&, const std::string& address)>;

struct Successors {
  std::map<NodeId, FollowedShard> shards;
  SlotSet divided;       // More than one successor has keys of these slots.
  SlotSet without_copy;  // No successor gets these slots.
  struct Doubt {
    NodeId successor, other;  // The other one may have writes that the successor lacks.
  };
  std::optional<Doubt> doubt{};
};

// Finds a replica whose follower has restarted with less than it, has been emptied by a full sync that failed, or has been
// replaced by a server with less.
std::optional<NodeId> replica_with_newer_copy(const Reports& reports);
// Finds the most advanced of the source's own servers that may have writes which no member has. It is null if there is none.
const source::NativeServer* native_server_with_newer_copy(const std::vector<source::NativeServer>& servers,
                                                          const Reports& reports);

// Copies of the same shard are ranked as in a failover. The source may have moved slots after it last described itself, so a slot
// goes to the follower that has its keys. `source_shards` is the newest topology that the coordinator has, and may be empty.
Successors choose_successors(const Reports& reports, const std::vector<FollowedShard>& source_shards,
                             const SlotSet& unserved, const HasAddress& has_address = nullptr);

}  // namespace vswim::core::cutover
