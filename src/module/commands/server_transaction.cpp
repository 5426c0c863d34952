#include "module/commands/server_transaction.hpp"

#include <algorithm>
#include <string>

#include "core/routing/open_slots.hpp"
#include "module/clients/transactions.hpp"
#include "module/commands/own_transaction.hpp"
#include "module/server_api/client_list.hpp"

namespace vswim::module {

using core::Decision;

namespace {

// The server forgets its queue when it refuses a command, or when a watched key changes. The filter sees neither.
bool has_same_commands(const CommandQueue& queue, const ListedClient& listed) {
  return !queue.is_abandoned && listed.queued == static_cast<std::int64_t>(queue.commands.size());
}

// The kept words are the server's own, and count against its limits for as long as it has them too.
void keep(Filter& filter, const Call& call, const Command* command, KeySlots keys) {
  CommandQueue& queue = filter.queues.of(call.client.id);
  if (queue.bytes > queue.verified_bytes + ClientMemory::little) {
    queue.verified_bytes = queue.bytes;
    if (!has_same_commands(queue, list_client(filter.api, filter.ctx, call.client.id))) {
      filter.queues.release(queue);
      queue.is_abandoned = true;
    }
  }
  if (!queue.is_abandoned) filter.queues.add(queue, command, call.arguments, keys);
}

// Asking the server whether it has accepted MULTI would take as long as a command does. So this passes only commands that are
// allowed to run at once, and prepares for that.
bool queues_at_once(Filter& filter, const Call& call) {
  const Command& command = call.command;
  if ((!command.plain && !command.script) || filter.situation.exporting || filter.confirms(call.client))
    return false;
  const KeySlots keys = filter.router.slots_of(command, call.arguments);
  if (keys.slot == ClientState::no_slot || keys.cross) return false;
  const Instant now = filter.time_for(command);
  if (!core::serves_as_ever(filter.table, static_cast<core::Slot>(keys.slot), now) || filter.is_paused())
    return false;
  if (!filter.situation.server_transactions && filter.queues.of(call.client.id).slot != keys.slot)
    return false;
  if (command.script && filter.router.traits_of(command, call.arguments).no_cluster) return false;
  filter.inner.let_through(now);
  if (command.script) {
    filter.fence.served(filter.table);
    filter.inner.script_begins(command, call.arguments, keys.slot);
  } else {
    filter.fence.served_plain(filter.table);
  }
  keep(filter, call, &command, keys);
  return true;
}

bool module_can_run(Filter& filter, const ClientState& client, CommandQueue& queue) {
  const auto needs_server = [&](const CommandQueue::Entry& entry) {
    return entry.command != nullptr &&
           !why_module_cannot_run(filter, *entry.command, queue.arguments_of(filter.api, entry)).empty();
  };
  return filter.situation.server_transactions && !client.watching && !client.transaction_caching &&
         std::ranges::none_of(queue.commands, needs_server) &&
         has_same_commands(queue, list_client(filter.api, filter.ctx, client.id));
}

Verdict judge_exec(Filter& filter, ClientState& client, CommandQueue& queue, Instant now) {
  if (queue.is_abandoned) return {Decision::tryagain, previous_errors_text};
  Verdict verdict = filter.router.judge(queue, client, client.transaction_asking, now);
  if (verdict.decision != Decision::serve) return verdict;
  // After a pause, the server would run EXEC without another look at the lease.
  const bool may_be_paused =
      queue.changes || (queue.needs_ownership && !client.watching && !client.transaction_caching);
  if (filter.confirms(client) || (may_be_paused && filter.is_paused()))
    return {Decision::hold, Router::held_text};
  return verdict;
}

// The filter does not see where one script of the server's transaction ends, so it holds all of them to one rule about slots.
struct SlotRules {
  bool one_slot = false, several_slots = false;
};

SlotRules slot_rules_of_scripts(Filter& filter, CommandQueue& queue) {
  SlotRules rules;
  if (!queue.runs_long) return rules;
  for (const auto& entry : queue.commands) {
    if (entry.command == nullptr || !entry.command->script) continue;
    const ScriptTraits traits =
        filter.router.traits_of(*entry.command, queue.arguments_of(filter.api, entry));
    rules.several_slots |= traits.several_slots;
    rules.one_slot |= !traits.several_slots;
  }
  return rules;
}

void let_server_run(Filter& filter, const ClientState& client, CommandQueue& queue, Instant now) {
  filter.inner.outermost(client.id, client.transaction_asking, client.readonly);
  filter.inner.let_through(queue.needs_ownership ? now : Instant{});
  if (queue.needs_ownership) filter.fence.served(filter.table);
  for (const auto& entry : queue.commands) {
    if (entry.command != nullptr && (!entry.command->plain || entry.command->of_module))
      filter.note_effects(*entry.command, queue.arguments_of(filter.api, entry));
  }
}

void refuse_exec(Filter& filter, const Call& call, const CommandQueue& queue, const Verdict& verdict,
                 Instant now) {
  const ListedClient listed = list_client(filter.api, filter.ctx, call.client.id);
  if (listed.queued < 0 || listed.watch_has_failed) return;  // The server runs nothing, and says why.
  if (!filter.situation.server_transactions) return abort_exec(filter, call, now);
  std::string text = call.client.watching ? error_after_watch(verdict) : verdict.text;
  if (!has_same_commands(queue, listed)) text = previous_errors_text;
  ++filter.counters.aborted;
  filter.statistics.rejected(call.command.name);
  discard_transaction(call.client.id);
  filter.replacement.say(call.arguments, text);
}

// Returns false if the module cannot run this transaction.
bool take_over(Filter& filter, const Call& call, CommandQueue& queue) {
  if (!module_can_run(filter, call.client, queue)) return false;
  take_over_transaction(call.client);
  in_own_transaction(filter, call);
  return true;
}

// The module evaluates the conditions, whose keys may be in any slot.
void exec_with_conditions(Filter& filter, const Call& call, CommandQueue& queue, Instant now) {
  if (take_over(filter, call, queue)) return;
  if (!parse_exec_conditions(call.arguments.words())) return abort_exec(filter, call, now);
  const auto text = std::string(discarded_prefix) +
                    "EXEC cannot have conditions, because this transaction follows WATCH or has a command "
                    "that does not support them";
  refuse_exec(filter, call, queue, {Decision::tryagain, text}, now);
}

void plain_exec(Filter& filter, const Call& call, CommandQueue& queue, Instant now) {
  if (filter.inner.user_script_runs()) return;  // The server aborts the transaction with BUSY.
  ClientState& client = call.client;
  const Verdict verdict = judge_exec(filter, client, queue, now);
  const bool waits = verdict.decision == Decision::hold;
  if (filter.watches.is_interrupted(client, queue.changes, now) || (waits && filter.watches.fail(client)))
    return filter.fence.late_command(filter.table, now, client.id);
  if (waits && take_over(filter, call, queue)) return;
  if (verdict.decision != Decision::serve) return refuse_exec(filter, call, queue, verdict, now);
  const SlotRules rules = slot_rules_of_scripts(filter, queue);
  if (rules.one_slot && rules.several_slots && take_over(filter, call, queue)) return;
  let_server_run(filter, client, queue, now);
  if (queue.runs_long) filter.inner.transaction_begins(queue.slot, rules.several_slots);
}

}  // namespace

bool before_watch(Filter& filter, const Call& call) {
  // Filter::on_watch() notes it, once it is known that the keys are here.
  if (filter.situation.server_transactions || !filter.confirms(call.client)) return false;
  filter.replacement.fail(
      call,
      "ERR WATCH is not possible where writes are confirmed by replicas, unless the server runs transactions "
      "(see INFO swim): send CLIENT CAPA unconfirmed-writes first, and WAIT after EXEC");
  return true;
}

bool before_unwatch(Filter& filter, const Call& call) {
  if (!call.client.in_transaction && filter.foresee(call) == Access::Verdict::allowed)
    filter.watches.forget(call.client);
  return false;
}

bool before_multi(Filter& filter, const Call& call) {
  const ClientState& client = call.client;
  begin_transaction(filter, call,
                    !filter.situation.server_transactions ||
                        filter.must_run_transaction(client, client.watching || call.caching));
  return true;
}

void begin_transaction(Filter& filter, const Call& call, bool prefers_own) {
  ClientState& client = call.client;
  if (client.in_transaction) return;  // The server refuses to nest transactions.
  if (client.watching && filter.foresee(call) == Access::Verdict::refused)
    return;  // Then no EXEC ends the watch.
  if (prefers_own && (!client.watching || filter.situation.server_transactions))
    return begin_own_transaction(filter, call);
  client.in_transaction = true;
  client.transaction_asking = call.asking;
  client.transaction_caching = call.caching;
}

bool on_queued(Filter& filter, const Call& call) {
  const Command& command = call.command;
  ClientState& client = call.client;
  if (command.special == Special::exec) return false;
  if (queues_at_once(filter, call)) return true;
  if (!in_server_transaction(filter.api, client)) {
    filter.end_server_transaction(client);
    return false;
  }
  constexpr Special never_queued[] = {Special::multi, Special::watch, Special::discard, Special::reset,
                                      Special::quit};
  if (!filter.table.policy.routes_by_slot || std::ranges::count(never_queued, command.special) > 0)
    return false;
  // A replica that is about to become the primary would refuse a write.
  if (filter.table.arriving && (command.write || command.script) &&
      take_over(filter, call, filter.queues.of(client.id)))
    return true;
  const Command* part = command.container ? filter.router.subcommand(command, call.arguments) : &command;
  if (command.name.empty() || part == nullptr) {
    keep(filter, call, nullptr, {});
  } else {
    keep(filter, call, part, filter.router.slots_of(*part, call.arguments));
  }
  return false;
}

bool before_discard(Filter& filter, const Call& call) {
  if (!call.client.in_transaction || filter.foresee(call) == Access::Verdict::refused) return true;
  filter.end_server_transaction(call.client);
  filter.watches.forget(call.client);
  return true;
}

bool before_exec(Filter& filter, const Call& call) {
  ClientState& client = call.client;
  if (!client.in_transaction) return true;
  client.end_transaction();
  CommandQueue& queue = filter.queues.of(client.id);
  const Instant now = filter.time_for(queue);
  call.arguments.count == 1 ? plain_exec(filter, call, queue, now)
                            : exec_with_conditions(filter, call, queue, now);
  if (client.own_exec) return true;  // The module has taken the transaction over.
  filter.queues.release(queue);      // The server packs a value only while nobody else holds it.
  filter.watches.forget(client);
  return true;
}

// Every server aborts the transaction at "EXEC x". The client's arguments have to go, because "EXEC NX x" is valid from Valkey 9.2 on.
void abort_exec(Filter& filter, const Call& call, Instant now) {
  ++filter.counters.aborted;
  filter.fence.late_command(filter.table, now, call.client.id);
  call.arguments.replace_with(
      call.arguments[0]);  // 9.0.0 and 9.0.1 look at a command again only if its name is replaced.
  filter.api.CommandFilterArgInsert(call.arguments.filter, 1, filter.api.make("x"));
}

}  // namespace vswim::module
