// The register in which a shard's log names the replicas that have every confirmed write (failover/confirmer.hpp).
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "base/ids.hpp"

namespace vswim::core {

inline constexpr std::string_view in_sync_key = "in-sync";
// Paused: no replica is left, and nothing is confirmed until one is back. So all of them still have what was.
struct InSyncList {
  std::set<NodeId> nodes;
  bool paused = false;
  friend bool operator==(const InSyncList&, const InSyncList&) = default;
};
std::string in_sync_text(const InSyncList& list);
std::optional<InSyncList> parse_in_sync(std::string_view text);

}  // namespace vswim::core
