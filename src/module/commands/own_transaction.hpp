// The filter's part in a transaction that this module runs (clients/transactions.hpp). Each command is judged when it is queued, and
// then left as an order.
#pragma once

#include "module/filter/filter.hpp"

namespace vswim::module {

void begin_own_transaction(Filter& filter, const Call& call);
void in_own_transaction(Filter& filter, const Call& call);
// The module runs commands on a connection of its own, where such a command would have the wrong effect.
bool needs_users_connection(const Filter& filter, const Command& command);

}  // namespace vswim::module
