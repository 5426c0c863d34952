// Warnings about servers that differ in their users, functions or important settings, or that lack what SWIM.ALL has set.
#pragma once

#include "core/status/cluster_status.hpp"

namespace vswim::core::status {

std::vector<std::string> shared_warnings(const Cluster& cluster);

}  // namespace vswim::core::status
