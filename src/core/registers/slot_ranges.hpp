// Text of slot ranges, as people and registers read it ("0-5460,9000"), and strict numbers behind it.
#pragma once

#include <bitset>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ids.hpp"
#include "core/registers/slots.hpp"

namespace vswim::core {

using SlotSet = std::bitset<slot_count>;

struct SlotRange {
  Slot first = 0;
  Slot last = 0;
  friend bool operator==(const SlotRange&, const SlotRange&) = default;
};

// "7" or "3-9" with first <= last < slot_count.
std::optional<SlotRange> parse_range(std::string_view text);
std::string range_text(const SlotRange& range);
// Maximal runs of slots for which `same(a, b)` holds and `in(a)` is true, ascending.
template <class In, class Same>
std::vector<SlotRange> runs(Slot first, Slot last, const In& in, const Same& same) {
  std::vector<SlotRange> found;
  bool open = false;
  for (std::uint32_t n = first; n <= last; ++n) {
    const auto slot = static_cast<Slot>(n);
    if (!in(slot)) {
      open = false;
      continue;
    }
    if (open && same(found.back().first, slot)) {
      found.back().last = slot;
    } else {
      found.push_back({slot, slot});
    }
    open = true;
  }
  return found;
}
std::vector<SlotRange> runs(const SlotSet& slots);
// Neighbours are mostly alike. A cut is a slot that may differ from the one before it, and a stretch reaches from one cut to
// the next: its first slot stands for all of them.
SlotSet cuts_of(const SlotSet& slots);
std::vector<SlotRange> stretches(const SlotSet& cuts, SlotRange within = {0, slot_count - 1});
void add_range(SlotSet& slots, SlotRange range);
// Reads what slots_text() has written. An empty list is an error.
std::optional<SlotSet> parse_slot_list(std::string_view text);
// At most `ranges_max` ranges, then "...", so that an error text stays readable.
std::string slots_text(const SlotSet& slots, std::size_t ranges_max = 8);

// The text is "<shard>:<ranges>;<shard>:<ranges>". Neither the map nor any of its sets may be empty.
using SlotsByShard = std::map<ShardId, SlotSet>;
std::string slots_by_shard_text(const SlotsByShard& slots);
std::optional<SlotsByShard> parse_slots_by_shard(std::string_view text);

}  // namespace vswim::core
