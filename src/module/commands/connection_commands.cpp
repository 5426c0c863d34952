#include "module/commands/connection_commands.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/text.hpp"
#include "module/commands/command_context.hpp"
#include "module/commands/refused_commands.hpp"
#include "module/server_api/numbers.hpp"

namespace vswim::module {

void answer_asking(const CommandContext& context, Ctx* ctx, const std::vector<String*>&, bool) {
  const Api& api = context.api;
  // In a transaction, its effect ends with EXEC.
  if (ClientState* client = context.clients.of(api, ctx))
    client->asking = (api.GetContextFlags(ctx) & context_flag::multi) == 0;
  api.ReplyWithSimpleString(ctx, "OK");
}

namespace {

void set_readonly(ClientState& client, bool wanted) {
  const bool may =
      client.confirms != ClientState::Confirms::yes;  // a replica may have what is lost in a moment
  client.readonly = wanted && may;
}

}  // namespace

// The server knows both, also outside of cluster mode. What it queues may never run: an order does if it is told.
bool before_readonly(Filter& filter, const Call& call) {
  const auto verdict = filter.foresee(call);
  if (call.client.in_transaction || verdict == Access::Verdict::unknown)
    filter.replacement.order(call, Order::act, call.command.checks);
  else if (verdict == Access::Verdict::allowed)
    set_readonly(call.client, call.command.special == Special::readonly);
  return true;
}

void answer_readonly(const CommandContext& context, Ctx* ctx, const std::vector<String*>& words, bool) {
  const Command* command = context.commands.find(context.api.text(words[0]));
  if (ClientState* client = context.clients.of(context.api, ctx))
    set_readonly(*client, command && command->special == Special::readonly);
  context.api.ReplyWithSimpleString(ctx, "OK");
}

bool before_reset(Filter& filter, const Call& call) {
  if (call.arguments.count != 1) return true;  // the server refuses it
  ClientState& client = call.client;
  client.readonly = client.no_touch = client.may_track = client.resp3 = client.watching = false;
  client.confirms = ClientState::Confirms::as_set;
  client.end_transaction();
  filter.forget(client.id);
  filter.access.connected(client);
  return true;
}

bool before_client(Filter& filter, const Call& call) {
  const Arguments& arguments = call.arguments;
  if (filter.foresee(call) == Access::Verdict::refused) return false;
  if (arguments.has(1, "pause")) filter.fence.pause_begins();
  if (arguments.has_option(1, "no-touch")) call.client.no_touch_may_change = true;
  // A server outside of cluster mode would send who can that to its primary by a name of its own.
  for (int i = 2; arguments.has(1, "capa") && i < arguments.count; ++i) {
    const bool confirmed = arguments.has(i, "confirmed-writes");
    const bool chooses = confirmed || arguments.has(i, "unconfirmed-writes");
    if ((confirmed && call.client.watching) || (chooses && call.client.in_transaction)) {
      filter.replacement.fail(
          call, "ERR CLIENT CAPA " + std::string(arguments[i]) + " has to come before WATCH and MULTI");
      return true;
    }
    if (confirmed) call.client.readonly = false;
    if (chooses) call.client.confirms = confirmed ? ClientState::Confirms::yes : ClientState::Confirms::no;
    if (arguments.has_option(i, "redirect") && filter.table.policy.presents_cluster)
      filter.api.CommandFilterArgReplace(arguments.filter, i, filter.api.make("moved"));
  }
  filter.tracking.on_client(arguments.filter, call.client, arguments.count);
  if (!arguments.has(1, "list")) return false;
  // The server shows administrators' commands to nobody, and logs the one that this leads to.
  filter.replacement.order(call, Order::act,
                           filter.router.checks_of(call.command, arguments) | Checks::quiet);
  return true;
}

bool asks_for_clients(const core::RoutingTable&, const Arguments& arguments) {
  return arguments.has(1, "list");
}

// The server tells what it ran last for each client, which may have been an order, and knows nothing of transactions of
// this module.
void answer_client_list(const CommandContext& context, Ctx* ctx, const std::vector<String*>& words, bool) {
  const Api& api = context.api;
  constexpr std::string_view no_database = "2147483647";  // the server has more than this cluster
  Strings asked(api);
  for (std::size_t i = 1; i < words.size(); ++i) {
    const std::string_view option = api.text(words[i - 1]), value = api.text(words[i]);
    const bool of_database = equal_ignoring_case(option, "db") || equal_ignoring_case(option, "not-db");
    asked.add(of_database && !context.routing.policy.has_all_databases && is_other_database(value)
                  ? no_database
                  : value);
  }
  const Reply reply(api, api.Call(ctx, "CLIENT", "vE", asked.data(), asked.size()));
  if (reply.failed()) {
    constexpr std::string_view databases = "DB number should be between 0 and ";
    std::string error(reply.get() ? reply.text() : "ERR CLIENT LIST failed");
    if (const std::size_t at = error.find(databases);
        at != error.npos && !context.routing.policy.has_all_databases)
      error.replace(at + databases.size(), error.npos, "0");
    return void(api.ReplyWithError(ctx, error.c_str()));
  }
  constexpr std::string_view id = "id=", command = " cmd=", flags = " flags=";
  const std::uint64_t in_exec = context.run_as.is_running() ? context.run_as.client_of(ctx) : 0;
  std::string text;
  for (std::string_view rest = reply.text(); !rest.empty();) {
    std::string_view line = rest.substr(0, rest.find('\n') + 1);  // each ends with one
    if (line.empty()) break;
    rest.remove_prefix(line.size());
    const ClientState* client = context.clients.find(leading_number<std::uint64_t>(line.substr(id.size())));
    if (const std::size_t at = line.find(flags); client && at != line.npos) {
      const std::size_t end = line.find_first_not_of("OSMP", at + flags.size());
      const bool queues = client->own_transaction || client->id == in_exec;
      text.append(line.substr(0, end)).append(queues ? "x" : "");
      line.remove_prefix(queues && line[end] == 'N' ? end + 1 : end);
    }
    const std::size_t at = line.find(command), name = at + command.size();
    if (at == line.npos || !OrderNames::is_order(line.substr(name))) {
      text += line;
      continue;
    }
    const bool known = client && client->replaced && !client->replaced->name.empty();
    text.append(line.substr(0, name)).append(known ? client->replaced->name : "NULL");
    text += line.substr(line.find(' ', name));
  }
  api.ReplyWithVerbatimString(ctx, text.data(), text.size());
}

// AUTH <password>, AUTH default <password>, HELLO <version> [AUTH default <password>].
bool before_password(Filter& filter, const Call& call) {
  const Arguments& arguments = call.arguments;
  call.client.rights_of = 0;  // it may be another user's in a moment
  const bool hello = call.command.name == "hello";
  if (hello) call.client.resp3 = false;             // until the server says so
  if (filter.situation.beside_others) return true;  // Another module may refuse the right password.
  if (!hello && arguments.count == 2) {
    filter.access.typed_password(call.client, arguments[1]);
    return true;
  }
  for (int i = hello ? 2 : 0; i + 2 < arguments.count; ++i) {
    if (!arguments.has(i, "auth") || arguments[i + 1] != "default") continue;
    filter.access.typed_password(call.client, arguments[i + 2]);
    break;
  }
  return true;
}

// 8.x leaves its version out where it loads the data set by a second connection.
bool before_replconf(Filter& filter, const Call& call) {
  const bool heard = filter.foresee(call) == Access::Verdict::allowed;
  for (int i = 1; i + 1 < call.arguments.count; i += 2) {
    call.client.is_server |= call.arguments.has(i, "version") || call.arguments.has(i, "rdb-channel");
    if (heard) filter.hooks.follower_says(call.client.id, call.arguments[i], call.arguments[i + 1]);
  }
  return true;
}

// A server may be a member, and those follow a leased primary only. Who reads along is served as natively:
// valkey-cli --rdb, change capture. PSYNC <history> <offset> FAILOVER would promote this one.
bool before_psync(Filter& filter, const Call& call) {
  if ((call.client.is_server || call.arguments.count > 3) && !filter.hooks.may_feed(call.client))
    filter.replacement.refuse(call, "NOMASTERLINK this node is not currently the primary of its shard");
  else if (filter.foresee(call) == Access::Verdict::allowed)
    filter.hooks.follower_says(call.client.id, "psync", "");
  return true;
}

// No failover loses what its number counts. The server answers where it would not wait, and where it refuses.
bool before_wait(Filter& filter, const Call& call) {
  const Arguments& words = call.arguments;
  if (filter.situation.native_replica || words.count != 3) return false;
  if (filter.refuses_to_count_replicas(call)) return true;
  if (call.client.in_transaction && !filter.table.policy.routes_by_slot && !filter.table.has_remote_replicas)
    return false;
  if (filter.cannot_wait(call.client)) return false;  // the server can have it wait, and counts as natively
  if (!waits_for_replicas(words)) return false;
  filter.replacement.order(call, Order::act, call.command.checks);
  return true;
}

void answer_wait(const CommandContext& context, Ctx* ctx, const std::vector<String*>& words, bool) {
  const auto number = [&](std::size_t i) { return wait_argument(context.api.text(words[i])).value_or(0); };
  context.confirmations.wait(ctx, number(1), milliseconds(number(2)));
}

bool before_acl(Filter& filter, const Call& call) {
  filter.access.users_changed();
  filter.has_seen_acl_command = true;
  if (!filter.situation.manages_users || call.arguments.count != 2 || !call.arguments.has(1, "load"))
    return false;
  filter.replacement.order(call, Order::act, call.command.checks);
  return true;
}

bool before_waitaof(Filter& filter, const Call& call) {
  return call.arguments.count == 4 && wait_argument(call.arguments[2]).value_or(0) > 0 &&
         filter.refuses_to_count_replicas(call);
}

bool before_function(Filter& filter, const Call&) {
  filter.router.functions_changed();
  return false;
}

}  // namespace vswim::module
