// Turns a command of SWIM.ALL into the complete values that it leads to. The server evaluates it, and is left as it was.
#pragma once

#include "core/registers/shared_server.hpp"
#include "module/shared/own_values.hpp"

namespace vswim::module {

// The form of the command has been checked (commands/all_command.hpp).
core::shared::Resolution resolve_command(const OwnValues& values, const OwnedWords& command,
                                         const core::shared::Document& document);

}  // namespace vswim::module
