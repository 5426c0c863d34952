#include "module/commands/set_commands.hpp"

#include "module/commands/command_context.hpp"
#include "module/commands/server_transaction.hpp"

namespace vswim::module {

std::string refused_without_cluster(int, const std::vector<std::string_view>&) {
  return "ERR This instance has cluster support disabled";
}

std::string refused_replicaof_in_set(int, const std::vector<std::string_view>&) {
  return "ERR REPLICAOF is not allowed: the servers of this set choose their primary themselves. FAILOVER at "
         "the primary changes it";
}

bool refuse_in_set(Filter& filter, const Call& call) {
  filter.replacement.fail(call, filter.router.refusal_of(call.command, call.arguments));
  return true;
}

// Only a transaction of this module's can have errors of this module's in it, or wait: for replicas behind EXEC, or for the end of a
// hand-over before it.
bool before_multi_in_set(Filter& filter, const Call& call) {
  const auto decision = filter.router.decide_in_set(true, filter.fence.about_now(filter.table));
  if (decision == core::Decision::clusterdown) filter.step_down.part_with(call.client.id);
  const bool is_bounded = filter.situation.native_replica && filter.table.read_bound.is_set;
  const bool confirms = filter.confirms(call.client) || call.client.confirms == ClientState::Confirms::yes;
  begin_transaction(filter, call, confirms || is_bounded || decision != core::Decision::serve);
  return true;
}

bool before_exec_in_set(Filter& filter, const Call& call) {
  ClientState& client = call.client;
  if (!client.in_transaction) return true;
  const Instant now = runtime::instant_now();
  const bool needs_data = client.transaction_uses_data || call.arguments.count > 1;  // Conditions read keys.
  const bool runs = filter.router.decide_in_set(client.transaction_writes, now) == core::Decision::serve &&
                    !filter.confirms(client);
  client.end_transaction();
  filter.watches.forget(client);
  filter.access.users_changed();  // ACL and AUTH may be among what was queued
  filter.inner.transaction_begins(ClientState::no_slot, true);
  if (filter.situation.native_replica && !filter.table.read_bound.allows_keyless(now))
    abort_exec(filter, call, now);
  if (!needs_data || filter.situation.native_replica) return true;
  if (runs) {
    filter.inner.let_through(now);
    filter.fence.served(filter.table);
  } else {
    abort_exec(filter, call, now);
    filter.hang_up(client);
  }
  return true;
}

std::string_view role_instead(const Filter& filter) {
  if (filter.table.policy.routes_by_slot || filter.situation.native_replica ||
      core::leads_set(filter.table, runtime::instant_now()))
    return {};
  return filter.situation.arbiter ? "arbiter" : "none";
}

// A Sentinel port may name this server a moment before it is promoted.
bool before_role(Filter& filter, const Call& call) {
  const bool waits = filter.table.arriving && !call.client.in_transaction && !filter.cannot_wait(call.client);
  if (!waits && role_instead(filter).empty()) return false;
  filter.replacement.order(call, waits ? Order::hold : Order::act, call.command.checks);
  return true;
}

void answer_role(const CommandContext& context, Ctx* ctx, const std::vector<String*>&, bool) {
  const Api& api = context.api;
  const std::string_view role = role_instead(context.filter);
  if (role.empty())
    return void(Answer(api, api.Call(ctx, "ROLE", "0E")).pass_on(ctx, context.clients.id_of(api, ctx)));
  api.ReplyWithArray(ctx, 1);
  api.ReplyWithStringBuffer(ctx, role.data(), role.size());
}

void answer_failover(const CommandContext& context, Ctx* ctx, const std::vector<String*>& words, bool) {
  Strings name(context.api);
  name.add("handover");
  std::vector<String*> all = words;
  all.insert(all.begin() + 1, *name.data());
  answer_cluster(context, ctx, all, false);
}

}  // namespace vswim::module
