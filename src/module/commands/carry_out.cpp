#include "module/commands/carry_out.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/text.hpp"
#include "module/commands/command_context.hpp"
#include "module/commands/connection_commands.hpp"
#include "module/commands/special_commands.hpp"
#include "module/filter/cluster_forms.hpp"

namespace vswim::module {
namespace {

constexpr const char* no_command = "ERR unknown command: this name is internal to the module";

void say_error(const Api& api, Ctx* ctx, std::string text) {
  for (char& c : text) {
    if (c == '\r' || c == '\n') c = ' ';
  }
  api.ReplyWithError(ctx, text.c_str());
}

// From MONITOR and the slow log, as the server does when it runs the command; which begins at `first`.
void hide_passwords(const Api& api, Ctx* ctx, Special special, const std::vector<String*>& words, int first) {
  const auto hide = [&](std::size_t from, std::size_t step, std::size_t end) {
    for (std::size_t i = from; i < std::min(end, words.size()); i += step)
      api.RedactClientCommandArgument(ctx, static_cast<int>(i) + first);
  };
  if (special == Special::acl) hide(2, 1, words.size());
  if (special == Special::config && words.size() > 1 && equal_ignoring_case(api.text(words[1]), "set"))
    hide(3, 2, words.size());
  for (std::size_t i = 2; special == Special::cluster && i < words.size(); ++i) {
    if (equal_ignoring_case(api.text(words[i]), "auth")) hide(i + 1, 1, i + 3);  // of MIGRATESLOTS
  }
  for (std::size_t i = 6; special == Special::migrate && i < words.size(); ++i) {
    if (equal_ignoring_case(api.text(words[i]), "auth")) hide(i + 1, 1, i + 2);
    if (equal_ignoring_case(api.text(words[i]), "auth2")) hide(i + 1, 1, i + 3);
  }
}

void act(const CommandContext& context, Ctx* ctx, Special special, const std::vector<String*>& words,
         bool asking) {
  const auto answer = special_command(special).answer;
  answer ? answer(context, ctx, words, asking) : void(context.api.ReplyWithError(ctx, no_command));
}

// The server checks rights only for forms that it knows, so the other forms of CLUSTER need the rights of one that it does.
Answer denial_of(const CommandContext& context, Ctx* ctx, Special special, const Command* command,
                 std::vector<String*> words) {
  const int count = static_cast<int>(words.size());
  if (special != Special::cluster || count < 2 || (command != nullptr && command->takes(count)))
    return context.run_as.denial_of(ctx, words.data(), count);
  const bool only_reads = is_status_question(context.api.text(words[1]));
  Strings known(context.api);
  known.add(context.api.text(words[0]));
  for (const auto word : split_words(only_reads ? "info" : "setslot 0 stable", " ")) known.add(word);
  return context.run_as.denial_of(ctx, known.data(), only_reads ? 2 : 4);
}

// `command`: what the words name, a subcommand's entry if it has any.
void carry_out(const CommandContext& context, Ctx* ctx, ClientState& client, Order order, Special special,
               const Command* command, const std::vector<String*>& words) {
  const bool asking = client.order_asking;
  Transactions& transactions = context.transactions;
  switch (order) {
    case Order::act: return act(context, ctx, special, words, asking);
    case Order::hold: return context.held.hold(ctx, words, asking);
    case Order::wait: return context.blocking.run(ctx, words, asking);
    case Order::multi: return transactions.multi(ctx, client, asking);
    case Order::queue: return transactions.queue(ctx, client, command, words);
    case Order::discard: return transactions.discard(ctx, client);
    case Order::exec:
      transactions.add_conditions(client, words);
      return transactions.waits(client.id) || context.filter.confirms(client)
                 ? context.held.hold(ctx, {}, asking)
                 : transactions.exec(ctx, client.id);
    case Order::none: return;
  }
}

void carry_out(const CommandContext& context, Ctx* ctx, std::uint64_t id, ClientState* client,
               const std::vector<String*>& words, int first) {
  const Api& api = context.api;
  if (words.empty()) return void(api.ReplyWithError(ctx, no_command));
  const std::string_view name = api.text(words[0]);
  const Command* named = context.commands.find(name);
  const Special special = named ? named->special : Special::none;
  if (client) hide_passwords(api, ctx, special, words, first);
  if (name.starts_with(OrderNames::error_mark)) return say_error(api, ctx, std::string(name.substr(1)));
  const Filter::OrderRuns runs(context.filter);
  // A command of a script, or of a transaction of either kind, is not its client's last.
  const Order order = client ? std::exchange(client->order, Order::none) : Order::none;
  if (order == Order::none && (!client || (api.GetContextFlags(ctx) & context_flag::multi) != 0)) {
    std::vector<String*> list = words;
    const Answer denial = context.run_as.denial_of(ctx, list.data(), static_cast<int>(list.size()));
    if (denial.error().empty()) return act(context, ctx, special, words, false);
    // A transaction's commands run with the rights that its user has by then.
    return client ? void(api.ReplyWithError(ctx, changed_acl_text(denial.error()).c_str()))
                  : void(denial.pass_on(ctx, id));
  }
  if (order == Order::none) return void(api.ReplyWithError(ctx, no_command));
  const Command* command = context.run_as.part_of(named, words.data(), static_cast<int>(words.size()));
  if (client->order_is_unchecked) {
    if (!context.access.is_open())
      client->authenticated = true;  // Otherwise the server would have refused the order.
    if (const Answer denial = denial_of(context, ctx, special, command, words); !denial.error().empty()) {
      client->aborted = true;
      return void(denial.pass_on(ctx, id));
    }
  }
  const bool counted = command && order != Order::queue && special_command(special).counted;
  const bool short_one = order == Order::multi || order == Order::discard;  // 0 microseconds
  const std::int64_t began = counted && !short_one ? runtime::boottime_now_ns() : 0;
  carry_out(context, ctx, *client, order, special, command, words);
  if (!counted) return;
  const auto took = short_one ? 0 : static_cast<std::uint64_t>(runtime::boottime_now_ns() - began) / 1'000;
  context.filter.statistics.answered(command->name, took);
  client = context.clients.find(id);
  if (client) client->order_took_us = took;
}

}  // namespace

void carry_out(const CommandContext& context, Ctx* ctx, String** arguments, int count) {
  static std::vector<String*> spare;  // kept for the next; an order inside of this one has its own
  std::vector<String*> words = std::exchange(spare, {});
  ClientState* client = context.clients.of(context.api, ctx);
  const std::uint64_t id = client ? client->id : 0;
  String* word = client ? std::exchange(client->order_word, nullptr) : nullptr;
  const int first = word ? 0 : 1;  // without it the order's name stands before the command
  words.assign(arguments + first, arguments + count);
  if (word) words[0] = word;
  // What is told of a command that is over are the words in the server's own list (call() and
  // ValkeyModuleCommandDispatcher in its source), which holds one reference to each.
  if (word && context.api.gives_own_words) std::swap(arguments[0], word);
  carry_out(context, ctx, id, client, words, first);
  if (word) context.api.FreeString(nullptr, word);
  spare = std::move(words);
}

}  // namespace vswim::module
