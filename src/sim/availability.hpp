// The end of a run (invariant I28). For as long as the status says OK, one more server is stopped or killed, and every shard has
// to serve again without help.
#pragma once

#include <vector>

#include "base/rng.hpp"
#include "sim/formation.hpp"

namespace vswim::sim {

std::vector<NodeIndex> live_nodes(Cluster& cluster);

void check_availability(Cluster& cluster, const Formed& formed, Rng rng);

}  // namespace vswim::sim
