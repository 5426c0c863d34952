// Ends a client's MULTI and WATCH in the server, without a reply. The module API cannot do that, so this file uses two functions
// that the server exports but does not promise to keep. No other file may use such a function.
#pragma once

#include <cstdint>

#include "module/server_api/api.hpp"

namespace vswim::module {

// It is false on a release that is not tested, and on a build that hides the functions.
bool can_discard_transactions(const Api& api);
// This needs can_discard_transactions(), and must not be called while the server runs that client's EXEC.
void discard_transaction(std::uint64_t client);

}  // namespace vswim::module
