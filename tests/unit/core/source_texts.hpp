// Builds what the servers of a source cluster say about their slots.
#pragma once

#include <string>

#include "core/registers/slot_ranges.hpp"

namespace vswim::core::source_texts {

// Returns a line of CLUSTER NODES.
inline std::string line(const std::string& id, int port, const std::string& flags,
                        const std::string& rest = "") {
  return id + " 10.0.0.1:" + std::to_string(port) + "@1 " + flags + " - 0 0 1 connected" + rest + "\n";
}

inline SlotSet slots(Slot first, Slot last) {
  SlotSet set;
  add_range(set, {first, last});
  return set;
}

}  // namespace vswim::core::source_texts
