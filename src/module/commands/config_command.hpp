// CONFIG, where it concerns the cluster: GET says cluster-enabled, REWRITE leaves out what is not the user's,
// RESETSTAT resets this module's counts as well.
#pragma once

#include <vector>

#include "core/core.hpp"
#include "module/filter/call.hpp"

namespace vswim::module {

struct CommandContext;

bool config_concerns_cluster(const core::RoutingTable& table, const Arguments& arguments);
void answer_config(const CommandContext& context, Ctx* ctx, const std::vector<String*>& words, bool asking);

}  // namespace vswim::module
