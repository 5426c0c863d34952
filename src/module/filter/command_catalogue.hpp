// Reads the server's COMMAND into a CommandTable. The only reader of that reply's shape.
#pragma once

#include "module/filter/command_table.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

// Empty on failure.
CommandTable read_commands(const Api& api, Ctx* ctx);
// Adds what other modules have brought since then. What they took away stays: the server says that it is
// none.
void renew_commands(const Api& api, Ctx* ctx, CommandTable& table);

}  // namespace vswim::module
