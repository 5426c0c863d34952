// The filter's part in a transaction that this module runs (clients/transactions.hpp). Each command is judged when it is queued, and
// then left as an order.
#pragma once

#include <string>

#include "module/filter/filter.hpp"

namespace vswim::module {

void begin_own_transaction(Filter& filter, const Call& call);
void in_own_transaction(Filter& filter, const Call& call);
// Returns the error for a command that would have the wrong effect in a transaction of the module's, and otherwise nothing.
std::string why_module_cannot_run(const Filter& filter, const Command& command, const Arguments& arguments);

}  // namespace vswim::module
