// What to do about slots that belong to nobody, and about a set that has not formed.
#pragma once

#include <string>

#include "core/status/cluster_status.hpp"

namespace vswim::core::status {

std::string remedy_of_unowned(const Cluster& cluster);

}  // namespace vswim::core::status
