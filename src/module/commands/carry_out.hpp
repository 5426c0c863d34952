// Carries out an order (filter/orders.hpp): a user's command that the filter took from the server. What to do
// with it was left in the client's state; inside of a server's transaction and of scripts nothing is left but
// the command.
#pragma once

#include "module/server_api/api.hpp"

namespace vswim::module {

struct CommandContext;

// `arguments`: the server's own, as it hands them to a command.
void carry_out(const CommandContext& context, Ctx* ctx, String** arguments, int count);

}  // namespace vswim::module
