#include "module/commands/transaction_commands.hpp"

#include <algorithm>
#include <string>

#include "module/clients/transactions.hpp"
#include "module/commands/connection_commands.hpp"
#include "module/commands/debug_command.hpp"
#include "module/filter/cluster_forms.hpp"
#include "runtime/node.hpp"

namespace vswim::module {

using core::Decision;

// ---- the server's ----

// A transaction of the server's own cannot wait for replicas behind its EXEC.
bool before_watch(Filter& filter, const Call& call) {
  if (filter.confirms(call.client)) {
    filter.replacement.fail(
        call,
        "ERR WATCH is not possible where writes are confirmed by replicas: send CLIENT CAPA "
        "unconfirmed-writes first, and WAIT behind EXEC");
    return true;
  }
  return false;  // noted when it is known whose the keys are (Filter::on_keys)
}

bool before_unwatch(Filter& filter, const Call& call) {
  if (filter.foresee(call) == Access::Verdict::allowed) call.client.watching = false;
  return false;
}

bool before_discard(Filter& filter, const Call& call) {
  if (!call.client.in_transaction || filter.foresee(call) == Access::Verdict::refused) return true;
  call.client.end_transaction();
  call.client.watching = false;
  return true;
}

bool before_multi(Filter& filter, const Call& call) {
  ClientState& client = call.client;
  if (client.in_transaction) return true;  // the server refuses to nest
  if (client.watching) {
    client.in_transaction = true;
    client.transaction_asking = call.asking;
    filter.watches.on_multi(client);
  } else if (call.caching && filter.foresee(call) == Access::Verdict::allowed &&
             filter.tracking.begins_transaction(call.arguments.filter, client)) {
    client.begin_own_transaction(call.asking);
  } else {
    filter.replacement.order(call, Order::multi, call.command.checks);
  }
  return true;
}

static Decision decide_exec(Filter& filter, const Call& call, Instant now) {
  const ClientState& client = call.client;
  if (filter.confirms(client) || (client.transaction_flushes && filter.table.flushes_wait))
    return Decision::tryagain;
  Decision decision = Decision::serve;
  if (client.transaction_slot != ClientState::no_slot) {
    decision = filter.watches.decide_queued(call, now);
  } else if (client.transaction_writes && !filter.situation.native_replica) {
    decision = core::decide_keyless_write(filter.table, now, client.transaction_flushes);
  }
  // After a pause, the server would run it without another look at the lease.
  return decision == Decision::serve && client.transaction_writes && filter.is_paused() ? Decision::hold
                                                                                        : decision;
}

bool before_exec(Filter& filter, const Call& call) {
  ClientState& client = call.client;
  if (!client.in_transaction) return true;
  const Instant now = runtime::instant_now();
  // From Valkey 9.2 on, arguments may name keys of any slot.
  const bool is_plain = call.arguments.count == 1;
  const Decision decision = decide_exec(filter, call, now);
  if (is_plain && decision == Decision::serve) {
    filter.inner.outermost(client.id, client.transaction_asking, client.readonly);
    filter.inner.let_through(now);
    if (client.transaction_slot != ClientState::no_slot || client.transaction_writes)
      filter.fence.served(filter.table);
  } else if (is_plain && !filter.inner.user_script_runs() &&
             filter.watches.ends_with_nil(call, decision, now)) {
    filter.fence.late_command(filter.table, now, client.id);
  } else {
    abort_exec(filter, call, now);
  }
  filter.inner.transaction_begins(client.transaction_slot, client.transaction_several_slots);
  client.end_transaction();
  client.watching = false;
  filter.access.users_changed();  // ACL and AUTH may be among what was queued
  return true;
}

void abort_exec(Filter& filter, const Call& call, Instant now) {
  ++filter.counters.aborted;
  filter.fence.late_command(filter.table, now, call.client.id);
  // Every server aborts the transaction at "EXEC x". The client's arguments have to go, because "EXEC NX x" is valid from Valkey
  // 9.2 on. 9.0.0 and 9.0.1 look at the command again only if its name is replaced.
  const Api& api = filter.api;
  for (int i = call.arguments.count - 1; i > 0; --i) api.CommandFilterArgDelete(call.arguments.filter, i);
  api.CommandFilterArgInsert(call.arguments.filter, 1, api.make("x"));
  api.CommandFilterArgReplace(call.arguments.filter, 0, api.make(std::string(call.arguments[0])));
}

// ---- this module's ----
namespace {

void exec(Filter& filter, const Call& call) {
  ClientState& client = call.client;
  client.own_exec = true;
  const bool alone = call.arguments.count == 1;
  if (alone && filter.inner.user_script_runs()) return;  // the server is busy, and says so
  const bool loading = !client.aborted && filter.situation.loading &&
                       (filter.api.GetContextFlags(filter.ctx) & context_flag::loading) != 0;
  const char* refusal = !alone    ? "wrong number of arguments for 'exec' command"
                        : loading ? "LOADING Valkey is loading the dataset in memory"
                                  : nullptr;
  if (!refusal && !client.aborted && filter.confirms(client) && filter.cannot_wait(client))
    refusal = Filter::cannot_wait_text;
  if (refusal) {
    filter.end_own_transaction(client);
    return filter.replacement.say(call.arguments,
                                  std::string("EXECABORT Transaction discarded because of: ") + refusal);
  }
  const unsigned writes = client.own_writes && !client.aborted ? Checks::may_replicate : 0U;
  filter.replacement.order(call, Order::exec, Checks::loading | Checks::stale | writes);
}

// Before 8.1 a server frees whom a module's call kills at once, and ends when that is who runs the transaction.
bool may_free_who_asks(const Filter& filter, const Command& command) {
  constexpr int frees_it_later = 0x00080100;
  return command.name == std::string_view("client|kill") && filter.api.GetServerVersion() < frees_it_later;
}

// In the server's order: can it run in a transaction at all, whose slot is it. The server itself has said
// already whether it exists and, behind the first of these, whether this user may.
std::string refusal_to_queue(Filter& filter, const Call& call) {
  const Command& command = call.command;
  if (command.no_multi) return no_multi_text(filter.api, command);
  const bool selects = command.special == Special::select && filter.table.policy.has_all_databases;
  if ((!command.plain && belongs_to_connection(command.name)) || selects ||
      may_free_who_asks(filter, command)) {
    if (!filter.table.policy.routes_by_slot && !filter.confirms(call.client))
      filter.hang_up(call.client);  // but for a hand-over it would run
    std::string name = command.name;
    std::replace(name.begin(), name.end(), '|', ' ');
    return "ERR '" + name + "' concerns the connection and is not run inside of a transaction";
  }
  if (command.special == Special::cluster) {
    if (auto text = cluster_refusal(call.arguments); !text.empty()) return text;
  }
  const Router::KeySlots keys = filter.router.slots_of(command, call.arguments);
  call.client.queued_slot = keys.slot;
  call.client.queued_cross = keys.cross;
  const Verdict verdict = filter.router.judge(call, keys, filter.fence.about_now(filter.table));
  // EXEC waits, nothing runs before. Where replies wait for replicas it also says that keys have moved, once all of them
  // have: of those that are here the other end may have a copy, when MIGRATE lost its connection.
  const bool later = verdict.decision == Decision::hold ||
                     (verdict.decision == Decision::ask && filter.confirms(call.client));
  return later ? std::string{} : verdict.text;
}

void queue(Filter& filter, const Call& call) {
  const Command* part = &call.command;
  if (part->container && part->special != Special::cluster && call.arguments.count > 1)
    part = filter.router.subcommand(*part, call.arguments);
  if (!part || !is_enabled(filter, call)) {  // the server says so
    call.client.aborted = true;
    return;
  }
  const Call queued{call.arguments, *part, call.client, call.client.own_asking};
  const std::string text = refusal_to_queue(filter, queued);
  // A replica that is about to be primary would refuse a write, for which EXEC waits.
  const unsigned spared = filter.table.arriving ? Checks::write | Checks::deny_oom : 0U;
  text.empty()
      ? filter.replacement.order(queued, Order::queue,
                                 (filter.router.checks_of(*part, call.arguments) & ~spared) | Checks::quiet)
      : filter.replacement.refuse(queued, text, part->no_multi);
}

}  // namespace

void in_own_transaction(Filter& filter, const Call& call) {
  switch (call.command.special) {
    case Special::exec: return exec(filter, call);
    case Special::discard: return filter.replacement.order(call, Order::discard, call.command.checks);
    case Special::quit: return;
    case Special::reset:
      if (call.arguments.count == 1) filter.end_own_transaction(call.client);
      return void(before_reset(filter, call));
    default: return queue(filter, call);
  }
}

}  // namespace vswim::module
