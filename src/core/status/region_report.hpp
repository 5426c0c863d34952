// The reply to SWIM.REGION: each shard's home, and the age of its copy in each other region.
#pragma once

#include "core/status/cluster_status.hpp"

namespace vswim::core::status {

std::string regions_text(const Cluster& cluster, const std::string& own_region);
std::string regions_json(const Cluster& cluster, const std::string& own_region);

}  // namespace vswim::core::status
