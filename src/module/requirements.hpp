// What the module relies on beyond the functions of the API (api.hpp), asked of the server once, when the
// module is loaded: a release that lacks any of it, or an administrator who disabled it, is told by name.
#pragma once

#include <string>

#include "module/server_api/api.hpp"

namespace vswim::module {

// Learns the names that rename-command gave (Api::names). Returns what is missing and what to do about it, or
// nothing. `puts_ping_first`: a command filter that does.
std::string what_is_missing(Api& api, Ctx* ctx, FilterFunction puts_ping_first);

// Whether the list of words that a module's command is given is the server's own, as it has been so far, and no copy: what is
// put there is the server's to release then. Asked of `command`, which is to swap its first word with `tried`.
bool gives_own_words(const Api& api, Ctx* ctx, const char* command, String*& tried);

// The fields that INFO shows of a replica only, as far as they are missing in its text.
std::string missing_replica_fields(std::string_view info);

}  // namespace vswim::module
