#include "module/filter/replacement.hpp"

#include <sys/socket.h>

#include <algorithm>
#include <string>

#include "module/filter/cluster_forms.hpp"
#include "module/server_api/client_list.hpp"

namespace vswim::module {
namespace {

constexpr unsigned error_checks =
    Checks::any_state | Checks::quiet;  // a command that is redirected has not run

}  // namespace

// By the old protocol a connection that has subscriptions may send little else.
bool Replacement::reads_messages_only(ClientState& client) {
  if (!client.may_be_subscribed || client.resp3) return false;
  const ListedClient listed = list_client(api_, ctx_, client.id);
  client.resp3 = listed.protocol == 3;
  return listed.reads_messages_only();
}

// Else the server says what is wrong.
bool Replacement::is_understood(const Call& call, const Command* part) {
  // Later releases have longer forms of some CLUSTER commands.
  const bool cluster = call.command.special == Special::cluster && call.arguments.count > 1;
  const bool has_its_form = (part ? *part : call.command).takes(call.arguments.count) ||
                            (cluster && part && cluster_refusal(call.arguments).empty());
  return has_its_form && !reads_messages_only(call.client);
}

Access::Verdict Replacement::rights_for_now(const Call& call) {
  // Of a command that it does not know the server says that itself.
  if (call.command.name.empty() || !access_.may_do_all(call.client)) return rights_to(call);
  return is_understood(call, router_.subcommand(call.command, call.arguments)) ? Access::Verdict::allowed
                                                                               : Access::Verdict::refused;
}

Access::Verdict Replacement::rights_to(const Call& call) {
  const Arguments& arguments = call.arguments;
  const Command* part = router_.subcommand(call.command, arguments);
  if (!is_understood(call, part)) return Access::Verdict::refused;
  arguments.copy_to(words_);
  // Who may change slots may also use what later releases added to CLUSTER for that.
  const bool later = call.command.special == Special::cluster && arguments.count > 1 && !part;
  if (later && !is_cluster_command(arguments[1])) return Access::Verdict::refused;
  String* known = later ? api_.make("setslot") : nullptr;
  if (known) words_[1] = known;
  const auto verdict = access_.of(call.client, words_.data(), arguments.count);
  if (known) api_.FreeString(nullptr, known);
  return verdict;
}

// For CLIENT LIST.
void Replacement::remember(const Call& call) const {
  const Command* part = router_.subcommand(call.command, call.arguments);
  call.client.replaced = part ? part : &call.command;
}

void Replacement::order(const Call& call, Order order, unsigned checks) {
  remember(call);
  const bool of_transaction = order >= Order::multi;
  const auto rights = of_transaction ? rights_for_now(call) : rights_to(call);
  if (rights == Access::Verdict::refused) {
    call.client.aborted = true;
    const bool subcommand = call.command.special == Special::cluster && call.arguments.count > 1;
    if (subcommand && is_status_question(call.arguments[1])) ask_for_info(call.arguments);
    return;
  }
  call.client.order = order;
  call.client.order_asking = call.asking;
  call.client.order_is_unchecked = rights == Access::Verdict::unknown;
  // The call that follows is shown by MONITOR and the slow log, without the arguments that its module hides.
  String* name = name_for(call, rights, call.command.of_module ? checks | Checks::quiet : checks);
  if (call.client.in_transaction) return void(api_.CommandFilterArgInsert(call.arguments.filter, 0, name));
  call.client.order_word = api_.HoldString(nullptr, call.arguments.at(0));
  api_.CommandFilterArgReplace(call.arguments.filter, 0, name);
}

// Which the server knows, and refuses. It looks the command up anew when the first word is another one.
void Replacement::ask_for_info(const Arguments& arguments) {
  arguments.replace_with(api_.names.of("cluster"));
  api_.CommandFilterArgInsert(arguments.filter, 1, api_.make("info"));
}

void Replacement::inner_order(const Arguments& arguments, unsigned checks) {
  api_.CommandFilterArgInsert(arguments.filter, 0, names_.with(checks));
}

String* Replacement::name_for(const Call& call, Access::Verdict rights, unsigned checks) const {
  const bool may_lack_password = rights == Access::Verdict::unknown && !call.client.authenticated &&
                                 !(call.command.of_module && call.command.no_auth);
  return names_.with(may_lack_password ? checks | Checks::password : checks);
}

// The list grows first, and by one: for a script's command 9.1.2 copies it at the first change, and never
// makes it longer than that.
void Replacement::put(const Arguments& arguments, std::string_view text, String* name) {
  api_.CommandFilterArgInsert(arguments.filter, 0, name);
  api_.CommandFilterArgReplace(arguments.filter, 1, api_.make(OrderNames::error_mark + std::string(text)));
}

void Replacement::say(const Arguments& arguments, std::string_view text, unsigned checks) {
  put(arguments, text, names_.with(checks | Checks::quiet));
}

// The server would queue an error that is sent in its transaction, and run the rest at EXEC. So the module takes that transaction
// over. If it cannot, the command becomes an unknown one that is named after the error.
void Replacement::refuse(const Call& call, std::string_view text, bool to_all) {
  if (tell_subscriber(call, text)) return;
  remember(call);
  call.client.aborted = true;
  const bool allowed = to_all && is_understood(call, router_.subcommand(call.command, call.arguments));
  const auto rights = allowed ? Access::Verdict::allowed : rights_to(call);
  if (rights == Access::Verdict::refused) return;
  statistics_.rejected(call.command.name);
  if (situation_.server_transactions && in_server_transaction(api_, call.client)) {
    take_over_transaction(call.client);
    call.client.aborted = true;
  } else if (call.client.in_transaction) {
    const std::size_t space = std::min(text.find(' '), text.size() - 1);
    api_.CommandFilterArgInsert(call.arguments.filter, 1, api_.make(text.substr(space + 1)));
    api_.CommandFilterArgReplace(call.arguments.filter, 0, api_.make(text.substr(0, space)));
    return;
  }
  put(call.arguments, text, name_for(call, rights, error_checks));
}

void Replacement::fail(const Call& call, std::string_view text) {
  remember(call);
  const auto rights = rights_to(call);
  if (rights == Access::Verdict::refused) return;
  put(call.arguments, text,
      name_for(call, rights, router_.checks_of(call.command, call.arguments) | Checks::quiet));
}

// To such a connection the server answers all else itself, in its words. So it is told where a shard channel
// went on the connection itself, and closed then, as when a channel's slot leaves.
bool Replacement::tell_subscriber(const Call& call, std::string_view text) {
  if (call.command.name != "ssubscribe" || !reads_messages_only(call.client)) return false;
  const ListedClient client = list_client(api_, ctx_, call.client.id);
  if (send_error(client, text)) statistics_.rejected(call.command.name);
  shutdown(client.fd, SHUT_WR);  // what the server answers does not arrive
  api_.CommandFilterArgReplace(call.arguments.filter, 0, api_.make(api_.names.of("sunsubscribe")));
  return true;
}

void Replacement::disown(const Arguments& arguments, ClientState* client) {
  constexpr std::size_t shown = 128;  // bytes of arguments, as the server does it
  std::string text =
      "ERR unknown command '" + std::string(arguments[0].substr(0, shown)) + "', with args beginning with: ";
  std::string rest;
  for (int i = 1; i < arguments.count && rest.size() < shown; ++i)
    rest.append("'").append(arguments[i].substr(0, shown - rest.size())).append("' ");
  text += rest;
  if (client) client->aborted = true;
  if (client && in_server_transaction(api_, *client))  // the server knows no such command
    return void(api_.CommandFilterArgReplace(arguments.filter, 0, api_.make("swim")));
  const bool known = !client || client->authenticated || access_.is_open();
  put(arguments, text, names_.with(known ? error_checks : error_checks | Checks::password));
}

}  // namespace vswim::module
