// MIGRATE out of a slot whose keys are named to the other side before they go (core/slots/leaving_keys.hpp): it waits
// until that is done, and runs in the server then.
#pragma once

#include <vector>

#include "module/filter/call.hpp"
#include "module/server_api/api.hpp"

namespace vswim::core {
struct RoutingTable;
}

namespace vswim::module {

struct CommandContext;

bool names_keys_first(const core::RoutingTable& table, const Arguments& arguments);
void answer_migrate(const CommandContext& context, Ctx* ctx, const std::vector<String*>& words, bool asking);

}  // namespace vswim::module
