#include "core/views/join_review.hpp"

#include <algorithm>
#include <set>

#include "core/registers/metadata.hpp"
#include "core/registers/slot_table.hpp"

namespace vswim::core {

bool knows_shard(const contract::JoinReview& review, const ShardId& shard) {
  const auto prefix = shard_key(shard);
  return std::ranges::count(review.members, shard, &contract::Member::shard) > 0 ||
         std::ranges::any_of(review.registers, [&](const auto& one) { return one.key.starts_with(prefix); });
}

SlotSet slots_claimed_by_others(const contract::JoinReview& review, const ShardId& own) {
  std::set<ShardId> present;
  for (const auto& member : review.members) present.insert(member.shard);
  SlotSet slots;
  for (const auto& reg : review.registers) {
    const auto key = parse_key(reg.key);
    const auto* of = key ? std::get_if<ShardSlotsKey>(&*key) : nullptr;
    if (of == nullptr || !reg.value || of->shard == own || !present.contains(of->shard)) continue;
    for (const auto& claimed :
         parse_claimed(bucket_range(of->bucket), *reg.value).value_or(std::vector<ClaimedRange>{}))
      add_range(slots, claimed.range);
  }
  return slots;
}

}  // namespace vswim::core
