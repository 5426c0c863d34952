// Compares the other modules that the servers have loaded.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "core/status/cluster_status.hpp"

namespace vswim::core::status {

// Each is a sentence without its full stop.
std::string some_of(
    std::span<const std::string> addresses);  // It names the first few, and counts the others.
std::vector<std::string> module_warnings(const Cluster& cluster);

}  // namespace vswim::core::status
