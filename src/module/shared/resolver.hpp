// Turns a command of SWIM.ALL into the complete values that it leads to. The server evaluates it, and is left as it was.
#pragma once

#include "core/registers/shared_server.hpp"
#include "module/shared/own_values.hpp"

namespace vswim::module {

// A request is a command of a valid form (commands/all_command.hpp), followed by one more element: the name of the client's user,
// and the command that this user needs the right to. The user may have lost that right while the request was waiting.
core::shared::Resolution resolve_command(const OwnValues& values, const OwnedWords& request,
                                         const core::shared::Document& document);

}  // namespace vswim::module
