#include "core/registers/slot_ranges.hpp"

#include <algorithm>

#include "base/joined.hpp"
#include "base/text.hpp"

namespace vswim::core {

std::optional<SlotRange> parse_range(std::string_view text) {
  const auto dash = text.find('-');
  const auto first = parse_number(text.substr(0, dash), slot_count - 1);
  const auto last =
      dash == std::string_view::npos ? first : parse_number(text.substr(dash + 1), slot_count - 1);
  if (!first || !last || *first > *last) return std::nullopt;
  return SlotRange{static_cast<Slot>(*first), static_cast<Slot>(*last)};
}

std::string range_text(const SlotRange& range) {
  auto text = std::to_string(range.first);
  if (range.last != range.first) text += "-" + std::to_string(range.last);
  return text;
}

std::vector<SlotRange> runs(const SlotSet& slots) {
  auto found = stretches(cuts_of(slots));
  std::erase_if(found, [&](const SlotRange& range) { return !slots[range.first]; });
  return found;
}

SlotSet cuts_of(const SlotSet& slots) { return slots ^ (slots << 1); }

std::vector<SlotRange> stretches(const SlotSet& cuts, SlotRange within) {
  std::vector<SlotRange> found;
  for (std::size_t first = within.first; first <= within.last;) {
    const auto next = std::min(cuts._Find_next(first), std::size_t{within.last} + 1);
    found.push_back({static_cast<Slot>(first), static_cast<Slot>(next - 1)});
    first = next;
  }
  return found;
}

void add_range(SlotSet& slots, SlotRange range) {
  for (std::size_t slot = range.first; slot <= range.last; ++slot) slots[slot] = true;
}

std::string slots_text(const SlotSet& slots, std::size_t ranges_max) {
  std::string text;
  std::size_t printed = 0;
  for (const auto& range : runs(slots)) {
    if (printed == ranges_max) return text + ",...";
    if (printed++ > 0) text += ",";
    text += range_text(range);
  }
  return text;
}

std::optional<SlotSet> parse_slot_list(std::string_view text) {
  SlotSet slots;
  for (const auto part : split(text, ',')) {
    const auto range = parse_range(part);
    if (!range) return std::nullopt;
    add_range(slots, *range);
  }
  return slots.any() ? std::optional(slots) : std::nullopt;
}

std::string slots_by_shard_text(const SlotsByShard& slots) {
  return joined(slots, ";",
                [](const auto& one) { return one.first.hex() + ":" + slots_text(one.second, slot_count); });
}

std::optional<SlotsByShard> parse_slots_by_shard(std::string_view text) {
  SlotsByShard all;
  for (const auto part : split(text, ';')) {
    const auto halves = split(part, ':');
    if (halves.size() != 2) return std::nullopt;
    const auto shard = ShardId::parse(halves[0]);
    const auto slots = parse_slot_list(halves[1]);
    if (!shard || !slots) return std::nullopt;
    all[*shard] = *slots;
  }
  return all.empty() ? std::nullopt : std::optional(all);
}

}  // namespace vswim::core
