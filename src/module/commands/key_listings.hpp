// CLUSTER GETKEYSINSLOT and FLUSHSLOT: what keys a slot has is known once the index has it, and who asks waits
// for that.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "core/core.hpp"
#include "module/clients/run_as.hpp"
#include "module/commands/cluster_command.hpp"
#include "module/filter/router.hpp"
#include "module/keyspace/slot_index.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

class KeyListings {
 public:
  KeyListings(const Api& api, Ctx* ctx, SlotIndex& index, const core::SlotKeyCounts& counts,
              const core::RoutingTable& table, const Situation& situation, RunAs& run_as,
              ClusterCommands& cluster)
      : api_(api),
        ctx_(ctx),
        index_(index),
        counts_(counts),
        table_(table),
        situation_(situation),
        run_as_(run_as),
        cluster_(cluster) {}

  void list(const core::ListKeys& wanted, Instant now);
  std::vector<std::string> all_keys(core::Slot slot,
                                    Instant now);  // This may scan the whole data set at once.
  // Slots may have been indexed for which somebody waits.
  void review(Instant now);
  bool waiting() const { return !waiting_.empty(); }

 private:
  std::size_t wanted_keys(const core::ListKeys& wanted) const;
  core::Reply unlink(core::Slot slot, Instant now);

  const Api& api_;
  Ctx* ctx_;
  SlotIndex& index_;
  const core::SlotKeyCounts& counts_;
  const core::RoutingTable& table_;
  const Situation& situation_;
  RunAs& run_as_;
  ClusterCommands& cluster_;
  std::vector<core::ListKeys> waiting_;
};

}  // namespace vswim::module
