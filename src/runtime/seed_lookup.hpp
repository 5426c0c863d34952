// What the names of the seeds stood for when they were last looked up.
#pragma once

#include <cstddef>
#include <string>

namespace vswim::runtime {

struct SeedLookup {
  std::size_t servers = 0;         // A name without an address counts as one.
  std::string failures;            // "name (reason), name (reason)"
  bool omits_this_server = false;  // Every name has an address, and none of these is this server's.
  friend bool operator==(const SeedLookup&, const SeedLookup&) = default;
};

}  // namespace vswim::runtime
