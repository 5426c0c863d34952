// Keeps the source cluster from serving slots that a cutover has brought here. The new primary runs this machine, which does no I/O.
//
// An old primary that restarts without the module finds its keys, claims their slots and serves them two seconds later. After a
// forced cutover any server of the source may do so, or may never have stopped. The fence keeps probing these servers, and closes
// each one that has a slot of this shard.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "core/registers/slot_ranges.hpp"
#include "core/source/requests.hpp"

namespace vswim::core::cutover {

class Fence {
 public:
  static constexpr Duration interval = milliseconds(250);
  static ServerCommands probe();

  struct OwnShard {
    SlotSet slots;
    std::string history;                           // It is empty until the shard has one of its own.
    std::function<bool(const NodeId&)> is_member;  // of this cluster
    std::uint64_t generation = 0;                  // as in SourceRecord; 0 if it is not known
  };

  // `others` are the other servers of the source. They are given only after a forced cutover.
  Fence(const ServerAddress& old_primary, const std::vector<ServerAddress>& others,
        const std::vector<ServerAddress>& retired = {});

  // Every second probe goes to the old primary. There is none once no server of the source can serve again.
  std::optional<ServerAddress> next_target();
  // Returns the commands that close this server, or none.
  ServerCommands on_probe(const ServerAddress& server, const ServerResponse& response, const OwnShard& own);
  // These must be remembered across a restart, because their cluster may take over from this one later.
  std::vector<ServerAddress> retired() const { return {retired_.begin(), retired_.end()}; }
  // The servers that are running, and do not let this one log in or look. The values are their errors.
  const std::map<ServerAddress, std::string>& refusals() const { return refusals_; }

 private:
  ServerAddress old_primary_;
  bool covers_cluster_;
  bool is_turn_of_old_primary_ = false;
  std::deque<ServerAddress> others_;  // in the order in which they are probed
  std::set<ServerAddress> retired_;   // These have joined or followed this cluster.
  std::map<ServerAddress, std::string> refusals_;
};

}  // namespace vswim::core::cutover
