// The filter's part in a transaction that the server runs. The module keeps the queued commands, and judges them at EXEC. No module
// command runs inside of the server's MULTI, so to redirect a command or let EXEC wait, the module ends that MULTI and continues
// the transaction as its own (own_transaction.hpp).
//
// Where it cannot end it (Situation::server_transactions), only clients that have sent WATCH get a transaction of the server's. A
// refusal then takes the form of an unknown command or an aborted EXEC.
#pragma once

#include "module/filter/filter.hpp"

namespace vswim::module {

bool before_watch(Filter& filter, const Call& call);
bool before_unwatch(Filter& filter, const Call& call);
bool before_multi(Filter& filter, const Call& call);
void begin_transaction(Filter& filter, const Call& call, bool prefers_own);
bool on_queued(Filter& filter, const Call& call);
bool before_discard(Filter& filter, const Call& call);
bool before_exec(Filter& filter, const Call& call);
void abort_exec(Filter& filter, const Call& call, Instant now);

}  // namespace vswim::module
