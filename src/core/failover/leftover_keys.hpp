// A promoted copy may be older than a slot migration, and so have keys in slots that belong to another shard by now. They would
// reappear if such a slot ever moved back. As soon as the other shard confirms that it serves the slot, the log marks
// it as lost, and SlotJobs deletes the keys.
#pragma once

#include "core/data/discarded_writes.hpp"

namespace vswim::core {

class LeftoverKeys : Component {
 public:
  LeftoverKeys(Services& services, DiscardedWrites& discarded) : Component(services), discarded_(discarded) {}

  void on_founding(const Founding& founding);  // This node is about to leave its shard and create that one.
  void on_facts(const NodeId& from, const status::Facts& facts);
  void tick();

 private:
  void forget_settled_slots();

  DiscardedWrites& discarded_;
  ShardId shard_;  // that has been replaced
  SlotSet slots_;
  Ticket write_;
};

}  // namespace vswim::core
