#include "module/commands/migrate_command.hpp"

#include <memory>
#include <utility>

#include "base/text.hpp"
#include "core/registers/slot_ranges.hpp"
#include "core/registers/slots.hpp"
#include "module/commands/command_context.hpp"
#include "module/filter/migrate_options.hpp"

namespace vswim::module {

namespace {

constexpr int single_key = 3, timeout = 5;
constexpr std::uint64_t timeout_ms = 1'000;  // the server's own, for 0 and below
constexpr std::uint64_t timeout_ms_max = 3'600'000;

template <class Visit>
void visit_moving_keys(const Arguments& words, Visit visit) {
  if (words.count <= timeout) return;
  if (!words[single_key].empty()) return visit(words[single_key]);
  for (int at = find_migrate_option(words, "keys") + 1; at < words.count; ++at) visit(words[at]);
}

}  // namespace

bool names_keys_first(const core::RoutingTable& table, const Arguments& arguments) {
  bool named = false;
  visit_moving_keys(arguments, [&](std::string_view key) {
    const auto slot = core::key_slot(key);
    named |= table.mode[slot] == core::SlotMode::migrating && table.named_keys[slot];
  });
  return named;
}

void answer_migrate(const CommandContext& context, Ctx* ctx, const std::vector<String*>& words, bool) {
  const Api& api = context.api;
  auto held = std::make_shared<HeldWords>(api, words);
  const Arguments arguments{api, nullptr, static_cast<int>(words.size()), held->list.data()};
  core::MovingKeys keys;
  visit_moving_keys(arguments, [&](std::string_view key) { keys.names.emplace_back(key); });
  if (!keys.names.empty()) keys.slot = core::key_slot(keys.names.front());
  const auto given = parse_number(api.text(words[timeout]), timeout_ms_max);
  const auto patience = milliseconds(static_cast<std::int64_t>(given.value_or(0) > 0 ? *given : timeout_ms));

  const auto run = [&context, held](Ctx* replying, core::CommandTicket ticket, const core::Reply& reply) {
    if (std::holds_alternative<core::Reply::Error>(reply.value))
      return send_reply(context.api, replying, reply);
    context.run_named_migrate(replying, ticket, held->list);
  };
  const bool asked =
      context.cluster_commands.ask(ctx, context.run_as.client_of(ctx),
                                   [&](core::CommandTicket ticket, const core::Caller& caller) {
                                     if (caller.can_block)
                                       context.name_keys(ticket, std::move(keys), patience);
                                   },
                                   {.run = run, .writes = true});
  if (asked) return;
  // In a transaction, say: then the target takes it or says why not.
  const auto count = static_cast<int>(held->list.size());
  context.run_as.run_in_server(ctx, held->list.data(), count).pass_on(ctx, context.run_as.client_of(ctx));
}

}  // namespace vswim::module
