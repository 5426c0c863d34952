// What helps when the loss of one machine or zone would stop shards: which of them would lose their data, and
// which only their majority.
#pragma once

#include <string>

#include "core/status/verdict.hpp"

namespace vswim::core::status {

std::string remedy_of_place(const Cluster& cluster, const Finding& finding);  // of Cause::all_together

}  // namespace vswim::core::status
