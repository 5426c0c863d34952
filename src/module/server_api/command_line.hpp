// The configuration that this server was started with.
#pragma once

#include <string>
#include <vector>

#include "module/server_api/api.hpp"

namespace vswim::module {

std::vector<Directive> read_configuration(const Api& api, Ctx* ctx,
                                          std::string& unread);  // as read_directives() does

}  // namespace vswim::module
