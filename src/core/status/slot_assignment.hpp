// Decides which shard gets each slot in a promotion. This is a pure function of a status.
//
// The promoted copies are from different moments, so two of them may have a slot that was moving, or none. Each slot goes to the
// shard with the best evidence, and among those to the most recent copy. A shard that continues as it is keeps the slots that it has.
#pragma once

#include "core/status/cluster_status.hpp"

namespace vswim::core::status {

struct PromotedCopy {
  const Shard* shard = nullptr;
  const Facts* facts = nullptr;
};
using Copies = std::vector<PromotedCopy>;

struct SlotAssignment {
  SlotsByShard promoted;  // Every promoted shard has an entry here.
  // The promoted copies delete their keys in these slots, because other shards certainly have all of them.
  SlotsByShard superseded;
  SlotsByShard ceded;  // These surviving shards get these slots, because they have the only keys.
  SlotSet moving;      // Keys of these slots may be missing, whatever their age.
};

SlotAssignment assign_slots(const Cluster& cluster, Copies copies, const std::string& lost_region);

}  // namespace vswim::core::status
