// Before 9.1, a server that loads its append-only file checks each command of a transaction against the rights of the user default,
// and silently skips those that fail. Scripts, and what this module writes when slots arrive, are transactions in that file.
#pragma once

#include <set>
#include <string>

#include "module/server_api/api.hpp"

namespace vswim::module {

// Returns the commands that the next start would skip if the user default had the rules of `user`.
std::set<std::string> writes_skipped_at_start(const Api& api, Ctx* ctx, const std::string& user);

}  // namespace vswim::module
