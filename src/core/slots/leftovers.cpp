#include "core/slots/leftovers.hpp"

#include <algorithm>

#include "base/mutation.hpp"
#include "core/failover/kinship.hpp"
#include "core/failover/rival_takeovers.hpp"
#include "core/node/slot_batch.hpp"

namespace vswim::core {

namespace {

// Returns the slots of the promotion that no shard has claimed since. There are none if a repeated promotion has replaced it.
SlotSet unclaimed(const LocalNode& local, const ShardId& promoted, SlotSet slots) {
  const Founding& founding = *local.lineage.founding(promoted);
  if (successor_of(local, founding.of) != promoted) return {};
  for (const Slot slot : slot_list(slots)) slots[slot] = local.claim_seen(slot) < founding.lowest_claim;
  return slots;
}

bool has_lost_its_peer(const LocalNode& local, const SlotEntry& entry) {
  const auto successor = successor_of(local, entry.peer);
  return successor && has_published_primary(local, *successor) && VSWIM_RULE(region_open_slots);
}

}  // namespace

bool Leftovers::claim_ceded_slots() {
  for (const auto& [promoted, founding] : local_.lineage.foundings()) {
    const auto ceded = founding.ceded.find(local_.shard());
    if (ceded == founding.ceded.end()) continue;
    const auto claim = [this, lead = claim_lead(local_, founding), lowest = founding.lowest_claim](
                           Slot slot, const SlotEntry& entry) {
      return claimed(local_, slot, entry, lead, lowest);
    };
    if (write(slot_batch(local_, unclaimed(local_, promoted, ceded->second), claim))) return true;
  }
  return false;
}

void Leftovers::tick() {
  if (!local_.primary_here || !operations_.may_follow(write_)) return;
  const SlotSet leftover = slots_where(local_, log_.leftover(), is_unused);
  if (!settings_.region.empty()) return follow_promotions(leftover);
  if (leftover != log_.leftover()) write({leftover_write(local_, leftover)});
}

void Leftovers::follow_promotions(SlotSet leftover) {
  if (claim_ceded_slots()) return;
  const SlotSet open = log_.slots().where(moves_key_by_key), unused = log_.slots().where(is_unused);
  SlotSet being_taken;
  ClaimNumber newest = 0;
  for (const auto& [promoted, founding] : local_.lineage.foundings()) {
    being_taken |= unclaimed(local_, promoted, founding.slots & open);
    newest = std::max(newest, founding.lowest_claim);
    // The operator may have closed an import by hand before the promotion.
    if (founding.lowest_claim > newest_promotion_) leftover |= with_keys(local_, founding.slots & unused);
  }
  auto batch = slot_batch(local_, open, [&](Slot slot, const SlotEntry& entry) {
    if (!has_lost_its_peer(local_, entry)) return entry;
    if (entry.state == SlotState::importing) {
      leftover[slot] = local_.counts.keys[slot] > 0;
      return given_up(entry);
    }
    // If a promoted shard is taking the slot, this one must not accept new keys in the meantime.
    const bool leaves = being_taken[slot] || local_.claim_seen(slot) > entry.claim;
    return leaves ? entry : SlotEntry{SlotState::active, entry.claim, {}};
  });
  if (leftover != log_.leftover()) batch.push_back(leftover_write(local_, leftover));
  if (!write(std::move(batch))) newest_promotion_ = newest;
}

bool Leftovers::write(contract::Batch batch) {
  if (batch.empty()) return false;
  write_ = operations_.write_log(std::move(batch));
  return true;
}

std::string refusal_for_leftovers(const LocalNode& local, Slot slot) {
  const bool has_leftovers = local.table.leftover[slot] && local.counts.keys[slot] > 0;
  if (!has_leftovers || !local.owner_of(slot) || !VSWIM_RULE(region_leftover_refusal)) return "";
  return "ERR Slot " + std::to_string(slot) +
         " has keys here that a promotion has left behind, or that this server kept when it was forgotten. "
         "Clients may have deleted them since. SWIM.STATUS shows how to delete or restore them";
}

}  // namespace vswim::core
