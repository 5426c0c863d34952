#include "module/commands/all_command.hpp"

#include "base/text.hpp"
#include "module/commands/command_context.hpp"
#include "module/server_api/users.hpp"

namespace vswim::module {

namespace {

constexpr std::size_t any_number = SIZE_MAX;

struct Form {
  const char *first, *second;
  std::size_t least, most;  // further arguments
  const char* needs;        // The user needs the right to this command too.
  const char* help;
};
constexpr Form forms[] = {
    {"config", "set", 2, any_number, "config set hz 10", "CONFIG SET <name> <value> [<name> <value> ...]"},
    {"acl", "setuser", 1, any_number, "acl setuser name", "ACL SETUSER <user> [<rule> ...]"},
    {"acl", "deluser", 1, any_number, "acl deluser name", "ACL DELUSER <user> [<user> ...]"},
    {"function", "load", 1, 2, "function load code", "FUNCTION LOAD [REPLACE] <code>"},
    {"function", "delete", 1, 1, "function delete name", "FUNCTION DELETE <library>"},
    {"adopt", "users", 0, 0, "acl setuser name", "ADOPT USERS"},
    {"adopt", "functions", 0, 0, "function load code", "ADOPT FUNCTIONS"},
    {"unset", "config", 1, any_number, "config set hz 10", "UNSET CONFIG <name> [<name> ...]"},
    {"unset", "user", 1, any_number, "acl setuser name", "UNSET USER <user> [<user> ...]"},
    {"unset", "function", 1, any_number, "function load code", "UNSET FUNCTION <library> [<library> ...]"},
    {"list", nullptr, 0, 0, "config get hz;acl list", "LIST"},
    {"diff", nullptr, 0, 0, "config get hz;acl list", "DIFF"},
};

core::Reply help() {
  OwnedWords lines{"SWIM.ALL manages settings, users and functions on all servers. Its forms are:"};
  for (const Form& form : forms) lines.push_back(std::string("  ") + form.help);
  lines.emplace_back(
      "FORCE before a change skips the checks that protect data and logins, and does not wait for busy "
      "servers.");
  core::Reply::Array array;
  for (auto& line : lines) array.push_back({core::Reply::Simple{std::move(line)}});
  return {std::move(array)};
}

// A command that rename-command has hidden must not be reachable under its old name.
const Form* form_of(const Api& api, std::span<const std::string> words) {
  const auto matches = [&](const Form& form) {
    return !words.empty() && !words[0].empty() && equal_ignoring_case(words[0], api.names.of(form.first)) &&
           (form.second == nullptr || (words.size() > 1 && equal_ignoring_case(words[1], form.second)));
  };
  const auto* found = std::ranges::find_if(forms, matches);
  return found == std::end(forms) ? nullptr : found;
}

bool has_valid_arguments(const Form& form, std::span<const std::string> rest) {
  const std::string_view action = form.second != nullptr ? form.second : "";
  if (action == "set" && rest.size() % 2 != 0) return false;
  if (action == "load" && rest.size() == 2 && !equal_ignoring_case(rest.front(), "replace")) return false;
  return rest.size() >= form.least && rest.size() <= form.most;
}

std::string user_of(const CommandContext& context, Ctx* ctx) {
  return user_name_of(context.api, ctx, context.run_as.client_of(ctx)).value_or("default");
}

// A user of another module is not found by its name, and SWIM.ALL cannot have changed it.
bool may_change(const Api& api, const std::string& user, const Form& form) {
  const auto needed = split(form.needs, ' ');
  return may_run(api, user, {"swim.all", "list"}).value_or(true) &&
         may_run(api, user, {api.names.of(needed.at(0)), needed.at(1), "name"}).value_or(true);
}

std::string denial_of(const CommandContext& context, Ctx* ctx, const Form& form) {
  for (const auto needed : split(form.needs, ';')) {
    Strings words(context.api);
    for (const auto word : split_words(needed, " "))
      words.add(words.size() == 0 ? context.api.names.of(word) : std::string(word));
    const Answer denial = context.run_as.denial_of(ctx, words.data(), static_cast<int>(words.size()));
    if (!denial.error().empty()) return std::string(denial.error());
  }
  return "";
}

}  // namespace

bool create_all_command(const Api& api, Ctx* ctx, CommandFunction function) {
  constexpr const char* flags = "admin deny-script allow-stale no-monitor no-slowlog";
  return api.CreateCommand(ctx, "swim.all", function, flags, 0, 0, 0) == api_ok &&
         api.SetCommandACLCategories(api.GetCommand(ctx, "swim.all"), "admin dangerous slow") == api_ok;
}

void answer_all(const CommandContext& context, Ctx* ctx, const std::vector<String*>& arguments) {
  const Api& api = context.api;
  const auto refuse = [&](const std::string& error) { api.ReplyWithError(ctx, error.c_str()); };
  ClientState* client = context.clients.of(api, ctx);
  const bool can_wait = (api.GetContextFlags(ctx) & (context_flag::multi | context_flag::deny_blocking)) == 0;
  if (client == nullptr || client->own_transaction || !can_wait) {
    if (client != nullptr) client->aborted |= client->own_transaction;
    return refuse(
        "ERR SWIM.ALL has to wait for other servers, so it cannot run in a transaction or a script");
  }
  OwnedWords words;
  for (std::size_t i = 1; i < arguments.size(); ++i) words.emplace_back(api.text(arguments[i]));
  if (words.size() == 1 && equal_ignoring_case(words.front(), "help")) return send_reply(api, ctx, help());
  const bool is_forced = !words.empty() && equal_ignoring_case(words.front(), "force");
  const auto command = std::span(words).subspan(is_forced ? 1 : 0);
  const Form* form = form_of(api, command);
  if (form == nullptr || (is_forced && form->second == nullptr))
    return refuse("ERR unknown subcommand; try SWIM.ALL HELP");
  if (!has_valid_arguments(*form, command.subspan(form->second == nullptr ? 1 : 2)))
    return refuse(std::string("ERR syntax error; the form is SWIM.ALL ") + form->help);
  if (const auto denial = denial_of(context, ctx, *form); !denial.empty()) return refuse(denial);
  command.front() = form->first;
  const auto ask = [&](core::CommandTicket ticket, const core::Caller& caller) {
    context.ask_all(ticket, words, caller,
                    [&api, form, user = user_of(context, ctx)] { return may_change(api, user, *form); });
  };
  const auto reply = [&api](Ctx* replying, core::CommandTicket, const core::Reply& result) {
    send_reply(api, replying, result);
  };
  if (!context.cluster_commands.ask(ctx, client->id, ask, {reply}))
    refuse("ERR SWIM.ALL has to wait for other servers, which a connection with subscriptions cannot");
}

void answer_acl_load(const CommandContext& context, Ctx* ctx, const std::vector<String*>&, bool) {
  // Valkey 8.0.1 and 8.1.1 free the running client if the file lacks the user who loads it.
  constexpr int first_that_survives = 0x00090000;
  const Api& api = context.api;
  const auto user = user_of(context, ctx);
  if (api.GetServerVersion() < first_that_survives && user != "default" && context.shared.manages_user(user))
    return void(
        api.ReplyWithError(ctx, "ERR on Valkey 8, a user who is managed by SWIM.ALL cannot run ACL LOAD"));
  const auto reply = OwnValues(context.api, context.ctx).run({"ACL", "LOAD"});
  if (core::reply_error(reply).empty()) context.shared.apply_all_users();
  send_reply(context.api, ctx, reply);
}

}  // namespace vswim::module
