#include "core/status/slot_assignment.hpp"

#include <algorithm>
#include <utility>

#include "base/mutation.hpp"
#include "core/status/region_advice.hpp"

namespace vswim::core::status {

namespace {

// This is what the shards that continue as they are have of the slots.
struct Survivors {
  SlotSet kept;        // They keep these, whatever a copy says.
  SlotSet superseded;  // Of these, they certainly have newer data than any copy.
  SlotSet leaving, arriving, emptied, leftover;
  SlotsByShard offered;  // They have keys in these, and would take them.
};

// Leftover keys count only while the region that their promotion has replaced has not returned. After that, the owner of their
// slots has served again, and clients may have deleted those keys.
bool is_from_earlier_step(const Cluster& cluster, const Shard& promoted, const std::string& lost_region) {
  return std::ranges::any_of(cluster.shards, [&](const Shard& old) {
    return old.successor == promoted.id && std::ranges::count(old.nodes, lost_region, &Node::region) > 0;
  });
}

Survivors survivors_of(const Cluster& cluster, const Copies& copies, const std::string& lost_region) {
  Survivors survivors;
  for (const auto& shard : cluster.shards) {
    if (std::ranges::count(copies, &shard, &PromotedCopy::shard) > 0) continue;
    if (!is_serving(shard) || shard.home.empty()) {
      survivors.kept |= shard.slots;
      continue;
    }
    const Facts& facts = *shard.primary()->facts;
    const SlotSet in_doubt = VSWIM_RULE(region_leftover_may_be_newer) ? shard.taken_over : SlotSet{};
    survivors.kept |= facts.complete_slots;
    survivors.leaving |= facts.leaving_slots;
    survivors.arriving |= facts.arriving_slots;
    survivors.leftover |= facts.leftover_slots;
    if (shard.successor) continue;
    survivors.superseded |= facts.complete_slots & ~in_doubt;
    survivors.emptied |= facts.emptied_slots;
    survivors.offered[shard.id] = facts.occupied_slots;
    if (is_from_earlier_step(cluster, shard, lost_region) && VSWIM_RULE(region_ceded_slots))
      survivors.offered[shard.id] |= facts.leftover_slots;
  }
  return survivors;
}

SlotSet occupied_once(const Copies& copies, SlotsByShard occupied) {
  for (const auto& [shard, facts] : copies) occupied[shard->id] = facts->occupied_slots;
  SlotSet once, twice;
  for (const auto& [shard, slots] : occupied) {
    twice |= once & slots;
    once |= slots;
  }
  return once & ~twice;
}

// Returns the slots in which the copy has keys, or that its log mentions.
SlotSet slots_in_use(const Facts& facts) {
  return facts.complete_slots | facts.leaving_slots | facts.arriving_slots | facts.occupied_slots;
}

SlotSet in_use_by_others(const Copies& copies, const Shard* own) {
  SlotSet slots;
  for (const auto& [shard, facts] : copies) {
    if (shard != own) slots |= slots_in_use(*facts);
  }
  return slots;
}

// Each step assigns some of the slots that the steps before it have left.
class Assigner {
 public:
  Assigner(const Copies& copies, Survivors survivors) : copies_(copies), survivors_(std::move(survivors)) {}

  SlotAssignment run() {
    // If both ends of a migration have survived, it does not concern the promotion.
    result_.moving = survivors_.leaving ^ survivors_.arriving;
    assign_to_restarted_owners();
    assign_to_complete_copies();
    assign_to_only_holders();
    assign_to_sources();
    return std::move(result_);
  }

 private:
  void assign(const Shard* shard, const SlotSet& slots) {
    result_.promoted[shard->id] |= slots & left_;
    if (VSWIM_RULE(region_promoted_slots)) left_ &= ~slots;
  }

  // A copy of unknown age may have restarted, and then cannot read its log. It keeps a slot if gossip and its keys agree.
  void assign_to_restarted_owners() {
    for (const auto& [shard, facts] : copies_) {
      if (facts->age_ms != 0 || !VSWIM_RULE(region_restarted_owner)) continue;
      const SlotSet owned = left_ & shard->slots & facts->occupied_slots;
      result_.moving |= owned & in_use_by_others(copies_, shard);
      assign(shard, owned);
    }
  }

  void assign_to_complete_copies() {
    SlotSet occupied;
    for (const auto& [shard, facts] : copies_) occupied |= facts->occupied_slots;
    SlotSet whole;  // The shards that get these have all of their keys.
    for (const auto& [shard, facts] : copies_) {
      const SlotSet complete = left_ & facts->complete_slots & ~(facts->doubtful_slots & occupied);
      assign(shard, complete);
      if (facts->age_ms == 0) result_.moving |= complete & in_use_by_others(copies_, shard);
      if (facts->age_ms != 0 && VSWIM_RULE(region_partial_import)) whole |= complete;
    }
    result_.moving |= left_ & survivors_.leftover;
    for (const auto& [shard, facts] : copies_) {
      result_.moving |= left_ & (facts->leaving_slots | facts->arriving_slots);
      // A copy of unknown age may be unable to read its log, which says which of its keys exist nowhere else.
      if (facts->age_ms != 0)
        result_.superseded[shard->id] =
            (survivors_.superseded & slots_in_use(*facts)) | (whole & facts->copied_slots);
    }
  }

  // Replication may have moved the keys of a slot after the shard logs were cut off.
  void assign_to_only_holders() {
    left_ &= ~survivors_.leaving | (survivors_.emptied & ~survivors_.arriving);
    const SlotSet unambiguous =
        VSWIM_RULE(region_slot_follows_keys) ? occupied_once(copies_, survivors_.offered) : SlotSet{};
    for (const auto& [shard, facts] : copies_) {
      const SlotSet only_here = left_ & unambiguous & facts->occupied_slots;
      result_.moving |= facts->age_ms != 0 ? only_here : only_here & ~shard->slots;
      assign(shard, only_here);
    }
    left_ &= ~survivors_.leaving;
    for (const auto& [shard, slots] : survivors_.offered) {
      const SlotSet only_here = left_ & unambiguous & slots;
      if (only_here.any()) result_.ceded[shard] = only_here;
      result_.moving |= only_here;
      left_ &= ~only_here;
    }
  }

  void assign_to_sources() {
    for (const auto& [shard, facts] : copies_) assign(shard, facts->leaving_slots);
    // A copy that cannot vouch for its own slots reports them as arriving, so the owner by gossip comes first.
    for (const auto& [shard, facts] : copies_) assign(shard, facts->arriving_slots & shard->slots);
    for (const auto& [shard, facts] : copies_) assign(shard, facts->arriving_slots);
    // A replica that has restarted does not see its log, so it is no sign of a move if only gossip knows its slots.
    for (const auto& [shard, facts] : copies_) {
      if (facts->age_ms != 0) result_.moving |= left_ & shard->slots;
      assign(shard, shard->slots);
    }
  }

  const Copies& copies_;  // The most recent one comes first.
  Survivors survivors_;
  SlotSet left_ = ~survivors_.kept;
  SlotAssignment result_;
};

}  // namespace

SlotAssignment assign_slots(const Cluster& cluster, Copies copies, const std::string& lost_region) {
  std::ranges::stable_sort(copies, {}, [](const PromotedCopy& copy) {
    return copy.facts->age_ms == 0 ? UINT64_MAX : copy.facts->age_ms;
  });
  return Assigner(copies, survivors_of(cluster, copies, lost_region)).run();
}

}  // namespace vswim::core::status
