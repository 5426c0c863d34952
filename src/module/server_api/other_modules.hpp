// What the server tells about the other modules that it has loaded.
#pragma once

#include <string>
#include <vector>

#include "module/filter/command_table.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

constexpr const char* module_name = "swim";  // of this module

// Returns the names of the modules that have a write command, and do not declare support for atomic slot
// migration. Such a command may change keys that it does not name, and a migration would miss the change.
std::vector<std::string> modules_unsafe_to_migrate(const Api& api, Ctx* ctx, const CommandTable& commands);

}  // namespace vswim::module
