// A world in which fresh servers follow a modelled source through faults on both sides, and then take over from it: either in
// order, or by force after they have lost touch with it.
#pragma once

#include "sim/run.hpp"

namespace vswim::sim {

RunResult run_cutover_seed(const RunSettings& settings, Cluster::Tracer tracer = {});

}  // namespace vswim::sim
