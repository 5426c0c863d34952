// What a shard's log says of slots that come from a primary outside, under "outside": whoever is named primary here next goes on
// with it. Until they are taken, that primary serves them, or nobody, even if the log has them already; behind that it may be
// started again and must not serve them.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "core/engine.hpp"
#include "core/slots/slot_ranges.hpp"

namespace vswim::core {

inline constexpr std::string_view outside_key = "outside";

struct OutsideRecord {
  bool taken = false;
  ServerAddress primary;
  SlotSet slots;
  friend bool operator==(const OutsideRecord&, const OutsideRecord&) = default;
};

// "TAKING 10.0.0.1 7001 0-5460", "TAKEN 10.0.0.1 7001 0-5460"
std::string outside_text(const OutsideRecord& record);
std::optional<OutsideRecord> parse_outside(std::string_view text);

}  // namespace vswim::core
