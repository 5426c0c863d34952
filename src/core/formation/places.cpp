#include "core/formation/places.hpp"

#include <algorithm>

namespace vswim::core {

std::size_t grants_needed(std::size_t shards, std::size_t replicas, std::size_t known) {
  const auto servers = std::max(shards * (1 + replicas), known);
  return std::max(
      {servers / 2 + 1, shards, std::size_t{2}});  // A server that is alone may only have lost its disk.
}

SlotRange dealt_range(std::size_t index, std::size_t shards) {
  return {static_cast<Slot>(slot_count * index / shards),
          static_cast<Slot>(slot_count * (index + 1) / shards - 1)};
}

}  // namespace vswim::core
