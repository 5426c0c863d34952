#include "module/commands/own_transaction.hpp"

#include <algorithm>
#include <string>

#include "module/clients/transactions.hpp"
#include "module/commands/connection_commands.hpp"
#include "module/commands/debug_command.hpp"
#include "module/filter/cluster_forms.hpp"

namespace vswim::module {

using core::Decision;

namespace {

void exec(Filter& filter, const Call& call) {
  ClientState& client = call.client;
  client.own_exec = true;
  const bool is_valid = call.arguments.count == 1 || parse_exec_conditions(call.arguments.words());
  if (is_valid && filter.inner.user_script_runs()) return;  // the server is busy, and says so
  const char* syntax_error = call.command.takes(call.arguments.count)
                                 ? "invalid check condition syntax"
                                 : "wrong number of arguments for 'exec' command";
  const bool loading = !client.aborted && filter.situation.loading &&
                       (filter.api.GetContextFlags(filter.ctx) & context_flag::loading) != 0;
  const char* refusal = !is_valid ? syntax_error
                        : loading ? "LOADING Valkey is loading the dataset in memory"
                                  : nullptr;
  if (!refusal && !client.aborted && filter.confirms(client) && filter.cannot_wait(client))
    refusal = Filter::cannot_wait_text;
  if (refusal) {
    filter.end_own_transaction(client);
    return filter.replacement.say(call.arguments, std::string(discarded_prefix) + refusal);
  }
  const unsigned writes = filter.queues.of(client.id).changes && !client.aborted ? Checks::may_replicate : 0U;
  const Arguments name{filter.api, call.arguments.filter, 1};  // Older servers do not know conditions.
  filter.replacement.order({name, call.command, client, call.asking}, Order::exec,
                           Checks::loading | Checks::stale | writes);
}

// In the server's order: can it run in a transaction at all, whose slot is it. The server itself has said
// already whether it exists and, behind the first of these, whether this user may.
std::string refusal_to_queue(Filter& filter, const Call& call) {
  const Command& command = call.command;
  if (command.no_multi) return no_multi_text(filter.api, command);
  if (auto text = why_module_cannot_run(filter, command, call.arguments);
      !text.empty() && !call.client.aborted) {
    if (!filter.table.policy.routes_by_slot && !filter.confirms(call.client))
      filter.hang_up(call.client);  // but for a hand-over it would run
    return text;
  }
  if (command.special == Special::cluster) {
    if (auto text = cluster_refusal(call.arguments); !text.empty()) return text;
  }
  const KeySlots keys = filter.router.slots_of(command, call.arguments);
  call.client.queued_keys = keys;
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
  const Call queued{call.arguments, *part, call.client, call.client.transaction_asking};
  std::string text = refusal_to_queue(filter, queued);
  const bool ends_with_nil = call.client.watching && part->has_keys() && !part->no_multi &&
                             (!text.empty() || filter.situation.native_replica) &&
                             filter.ends_with_nil(queued);
  if (ends_with_nil) text.clear();
  // A replica would refuse a write, although EXEC waits until that replica is the primary, or runs nothing.
  const unsigned spared = filter.table.arriving || ends_with_nil ? Checks::write | Checks::deny_oom : 0U;
  text.empty()
      ? filter.replacement.order(queued, Order::queue,
                                 (filter.router.checks_of(*part, call.arguments) & ~spared) | Checks::quiet)
      : filter.replacement.refuse(queued, text, part->no_multi);
}

}  // namespace

std::string why_module_cannot_run(const Filter& filter, const Command& command, const Arguments& arguments) {
  if (command.plain) return {};
  const std::string_view name = command.name;
  // The server may crash if a module's call ends the connection for which it runs.
  const bool may_end_connection = name == "acl|load" || name == "acl|deluser" || name == "client|kill";
  const bool selects = command.special == Special::select && filter.table.policy.has_all_databases;
  // The server puts a fork off only in its own EXEC. Here the file would have a part of the transaction.
  bool forks = name == "bgsave" || name == "bgrewriteaof";
  for (int i = 2; name == "config|set" && i < arguments.count; i += 2)
    forks |= arguments.has(i, "appendonly");
  if (!forks && !selects && !may_end_connection && !belongs_to_connection(name)) return {};
  std::string shown = command.name;
  std::ranges::replace(shown, '|', ' ');
  return "ERR '" + shown +
         (forks ? "' would save a part of this transaction: send it after EXEC"
                : "' concerns the connection and is not run inside of a transaction");
}

void begin_own_transaction(Filter& filter, const Call& call) {
  if (call.caching && filter.foresee(call) == Access::Verdict::allowed &&
      filter.tracking.begins_transaction(call.arguments.filter, call.client)) {
    call.client.begin_own_transaction(call.asking);
  } else {
    filter.replacement.order(call, Order::multi, call.command.checks);
  }
}

void in_own_transaction(Filter& filter, const Call& call) {
  switch (call.command.special) {
    case Special::exec: return exec(filter, call);
    case Special::discard: return filter.replacement.order(call, Order::discard, call.command.checks);
    case Special::quit: return;
    case Special::reset:
      call.client.aborted = true;  // in case the server refuses it
      if (call.arguments.count == 1) filter.end_own_transaction(call.client);
      return void(before_reset(filter, call));
    default: return queue(filter, call);
  }
}

}  // namespace vswim::module
