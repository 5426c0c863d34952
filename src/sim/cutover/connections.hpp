// Carries the requests of simulated servers to the modelled source and to each other, and the replication between both clusters.
#pragma once

#include "sim/cluster.hpp"
#include "sim/cutover/source_cluster.hpp"

namespace vswim::sim {

void connect_to_source(Cluster& cluster, SourceCluster& source);

}  // namespace vswim::sim
