// Two regions, 80 ms apart. Most seeds apply one fault or command at a time, and check what is promised about it. Every fourth seed
// runs the general faults and workload instead, and checks only safety.
#pragma once

#include "sim/run.hpp"

namespace vswim::sim {

RunResult run_regions_seed(const RunSettings& settings, Cluster::Tracer tracer = {});

}  // namespace vswim::sim
