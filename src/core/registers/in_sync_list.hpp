// The registers in which a shard's log names the replicas that have confirmed writes (failover/confirmer.hpp).
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "base/ids.hpp"
#include "core/registers/data_version.hpp"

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

inline constexpr std::string_view former_holders_key = "former-holders";
// The members that have been removed from the list, each with the primary's last write at that time.
using FormerHolders = std::map<NodeId, DataVersion>;
std::string former_holders_text(const FormerHolders& holders);
FormerHolders parse_former_holders(std::string_view text);  // It skips the entries that it cannot read.

}  // namespace vswim::core
