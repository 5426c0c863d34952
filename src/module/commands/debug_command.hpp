// DEBUG SLOTMIGRATION means this module's migrations; the rest of DEBUG is the server's.
#pragma once

#include <vector>

#include "core/core.hpp"
#include "module/filter/filter.hpp"

namespace vswim::module {

struct CommandContext;

bool is_debug_slotmigration(const core::RoutingTable& table, const Arguments& arguments);
bool before_debug(Filter& filter, const Call& call);
void answer_debug(const CommandContext& context, Ctx* ctx, const std::vector<String*>& words, bool asking);
// enable-debug-command and enable-module-command: the server asks for them only of commands that come by
// their own name.
bool is_enabled(const Filter& filter, const Call& call);

}  // namespace vswim::module
