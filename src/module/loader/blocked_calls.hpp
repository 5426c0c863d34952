// A module may block a call by which this module runs a client's command. The server cannot cancel such a call, and it does not know
// whose it is. These substitutes end the wait when the client disconnects, and forbid it in a transaction, as the server would.
#pragma once

#include <cstdint>

#include "module/loader/substitutes.hpp"

namespace vswim::module {

Substitutes blocking_functions();

void end_blocked_calls(std::uint64_t client);
// It grows each time that another module blocks a call of this module.
std::uint64_t blocked_call_count();

}  // namespace vswim::module
