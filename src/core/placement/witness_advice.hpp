// Tells the provider what it cannot know when it chooses the voters of this shard: which nodes serve slots, because primaries that
// die together must not take each other's votes along, and which zone each node is in.
#pragma once

#include "contract/types.hpp"
#include "core/services/component.hpp"

namespace vswim::core {

class WitnessAdvice : Component {
 public:
  using Component::Component;
  void tick();

 private:
  std::vector<contract::WitnessCost> costs_;  // as last told
  std::uint64_t builds_ = 0;                  // of the routing table
};

}  // namespace vswim::core
