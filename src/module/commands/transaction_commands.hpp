// MULTI, EXEC and what is between, as they pass the filter. A client that has sent WATCH has a transaction of
// the server's, which is looked at when EXEC comes. All others have one of this module's (transactions.hpp):
// a command in it is judged when it is queued, and left as an order.
#pragma once

#include "module/filter/filter.hpp"

namespace vswim::module {

bool before_multi(Filter& filter, const Call& call);
bool before_exec(Filter& filter, const Call& call);
void abort_exec(Filter& filter, const Call& call, Instant now);
bool before_discard(Filter& filter, const Call& call);
bool before_watch(Filter& filter, const Call& call);
bool before_unwatch(Filter& filter, const Call& call);
// Every command of a client whose transaction is this module's.
void in_own_transaction(Filter& filter, const Call& call);

}  // namespace vswim::module
