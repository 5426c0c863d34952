// Keeps publishing the slots that this shard has just given up, under their old and lower claim, until gossip has carried the new
// owner everywhere. Otherwise a node that first hears of the loss would call the whole cluster down.
#pragma once

#include "base/time.hpp"
#include "core/services/component.hpp"

namespace vswim::core {

class Lingering : Component {
 public:
  using Component::Component;

  void add(const SlotSet& slots);
  void add_deleted(const SlotSet& slots);  // by DELSLOTS; they may be added again at once
  void add_handed(const SlotSet& slots, const ShardId& taker);  // Their clients are sent to the taker.
  void add_published();  // A new primary keeps what its predecessor has given up a moment ago.
  void on_new_routing();
  void cut_short();  // No other shard is going to take the slots.
  void step();

  const SlotTable& claims() const { return claims_; }
  const SlotSet& deleted() const { return deleted_; }
  const std::map<ShardId, SlotSet>& handed() const { return handed_; }

 private:
  SlotTable claims_;
  SlotSet deleted_;
  std::map<ShardId, SlotSet> handed_;
  std::optional<Instant> until_;
};

}  // namespace vswim::core
