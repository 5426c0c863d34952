// LATENCY HISTOGRAM: the server's, where what this module answered stands by the names of the commands that were sent.
#pragma once

#include <vector>

#include "module/filter/call.hpp"

namespace vswim::core {
struct RoutingTable;
}

namespace vswim::module {

struct CommandContext;

bool asks_for_histograms(const core::RoutingTable& table, const Arguments& arguments);
void answer_histograms(const CommandContext& context, Ctx* ctx, const std::vector<String*>& words,
                       bool asking);

}  // namespace vswim::module
