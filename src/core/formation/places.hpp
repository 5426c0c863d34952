// Who gets which part when a cluster forms itself: pure functions, so that all who look at the same servers
// come to the same answer.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/ids.hpp"
#include "core/placement/replica_places.hpp"
#include "core/registers/slot_ranges.hpp"

namespace vswim::core {

// Grants that a dealer needs: a majority of the servers that a cluster begins with, or of those that are known
// if there are more, and one for every shard.
std::size_t grants_needed(std::size_t shards, std::size_t replicas, std::size_t known);

SlotRange dealt_range(std::size_t index, std::size_t shards);

}  // namespace vswim::core
