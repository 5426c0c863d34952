// A promoted copy may be older than a slot migration, and so have keys in slots that belong to another shard by now. They would
// reappear if such a slot ever moved back. As soon as the other shard confirms that it serves the slot, the log marks
// it as lost, and SlotJobs deletes the keys.
//
// Such slots are recognized by the shard's founding and its log alone, so any later primary of the shard finishes the work.
#pragma once

#include "core/data/discarded_writes.hpp"

namespace vswim::core {

// The keys that have arrived in a migration key by key exist nowhere else. A new shard's founding names their slots.
SlotSet partly_imported_slots(const LocalNode& local);

class LeftoverKeys : Component {
 public:
  LeftoverKeys(Services& services, DiscardedWrites& discarded) : Component(services), discarded_(discarded) {}

  void on_facts(const NodeId& from, const status::Facts& facts);
  void tick();

 private:
  SlotSet slots_with_leftovers() const;

  DiscardedWrites& discarded_;
  Ticket write_;
};

}  // namespace vswim::core
