#pragma once

#include <string>

#include "base/ids.hpp"

namespace vswim::core {

struct PlacedServer {
  NodeId id;
  ShardId shard;
  std::string host{}, zone{};  // empty: not known
  bool has_data = true;        // of its shard; false: readers would find nothing yet
  bool may_take_over = true;
  std::string region{};
};

}  // namespace vswim::core
