// The ACL users of the server.
#pragma once

#include <string>
#include <vector>

#include "module/server_api/api.hpp"

namespace vswim::module {

// The words of a user's ACL rules. There are none for a user who is switched off or does not exist.
std::vector<std::string> rules_of(const Api& api, String* name);
std::vector<std::string> rules_of(const Api& api, User* user);

}  // namespace vswim::module
