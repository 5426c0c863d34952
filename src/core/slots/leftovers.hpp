// Tidies up the slots that were moving when a region was lost.
//
// A promotion may leave keys in a slot that belongs to another shard. These leftover keys may be the only copy, so they are kept.
// Clients may also have deleted them at the owner since, so the shard log lists their slots, and the shard refuses to take or
// import such a slot until the keys have been moved or deleted.
#pragma once

#include "core/services/component.hpp"

namespace vswim::core {

class Leftovers : Component {
 public:
  using Component::Component;

  // Closes key-by-key migrations whose other shard has been replaced, and claims the slots that a promotion has ceded to this shard.
  void tick();

 private:
  void follow_promotions(SlotSet leftover);
  bool claim_ceded_slots();  // These two return whether they have begun a write.
  bool write(contract::Batch batch);

  Ticket write_;
  // The log lists the leftovers of all promotions up to the one with this claim.
  ClaimNumber newest_promotion_ = 0;
};

// The text is empty unless leftover keys keep this shard from getting the slot.
std::string refusal_for_leftovers(const LocalNode& local, Slot slot);

}  // namespace vswim::core
