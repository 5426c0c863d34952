// Patterns of keys (KEYS, SCAN MATCH), and their slots. Pure.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/glob.hpp"

namespace vswim::module {

using vswim::glob_matches;

// The slot that all keys of this pattern are in: its hash tag, or the whole of it, has nothing that is
// special. -1: they can be in any.
std::int32_t glob_slot(std::string_view pattern);

}  // namespace vswim::module
