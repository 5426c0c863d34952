// Where each server is, as every node sees it. The servers of a cluster that looks after itself decide by this.
#pragma once

#include "core/node/local_node.hpp"
#include "core/placement/replica_places.hpp"

namespace vswim::core {

std::vector<PlacedServer> healthy_servers(const LocalNode& local);
Picture picture_of(const LocalNode& local);

}  // namespace vswim::core
