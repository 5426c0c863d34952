// The very end of a run (invariant I29). Servers are lost for good, whatever the status has said. If slots are down then, an
// operator runs the commands that the status prints, and nothing else. Afterwards every slot has to be served.
#pragma once

#include "base/rng.hpp"
#include "sim/cluster.hpp"

namespace vswim::sim {

// Asks for the status, and runs "valkey-cli -h HOST -p PORT CLUSTER ..." wherever the remedy of an outage names a live server.
void follow_remedies(Cluster& cluster, NodeIndex asked);

void check_remedies(Cluster& cluster, Rng rng);

}  // namespace vswim::sim
