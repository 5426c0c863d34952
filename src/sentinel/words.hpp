// The types in which the Sentinel port takes commands and gives replies.
#pragma once

#include <string>
#include <vector>

#include "core/protocol/reply.hpp"

namespace vswim::sentinel {

using core::bulks;
using core::Reply;
using Words = std::vector<std::string>;

}  // namespace vswim::sentinel
