// The input and the services of one node, for tests that construct only the components that they are about.
#pragma once

#include "core/services/component.hpp"

namespace vswim::core::testing {

struct OneNode {
  explicit OneNode(const Settings& settings = {}) : node(settings, counts, Instant{} + seconds(1)) {}

  void pass(Duration time) { node.clock.now = node.clock.now + time; }
  // Applies and settles an entry of the shard log.
  void commit(std::uint64_t number, const std::map<std::string, std::string>& registers) {
    const contract::Revision revision{1, number, {}};
    contract::ShardLogUpdated update{1, revision, false, {}};
    for (const auto& [key, value] : registers) update.registers.push_back({key, value, revision});
    node.log.apply(update);
    node.log.settle({1, revision});
  }

  SlotKeyCounts counts;
  LocalNode node;
  Services services{node, Rng(1)};
};

}  // namespace vswim::core::testing
