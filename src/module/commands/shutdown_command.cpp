#include "module/commands/shutdown_command.hpp"

#include <algorithm>
#include <memory>
#include <string>

#include "base/text.hpp"
#include "module/commands/command_context.hpp"

namespace vswim::module {
namespace {
constexpr const char* refused = "ERR Errors trying to SHUTDOWN. Check logs.";
}  // namespace

bool before_shutdown(Filter& filter, const Call& call) {
  std::vector<std::string> words;
  bool safe = false, force = false;
  constexpr int version_with_safe = 0x00090000;  // 9.0
  const bool knows_safe = filter.api.GetServerVersion() >= version_with_safe;
  for (int i = 1; i < call.arguments.count; ++i) {
    force |= call.arguments.has_option(i, "force");
    if (knows_safe && call.arguments.has_option(i, "safe")) {
      safe = true;
    } else {
      words.emplace_back(call.arguments[i]);
    }
  }
  filter.ends_by_force |= force;
  // Nothing can be handed over during a slow script or a load, and the server would not end before they do.
  const bool is_free = !filter.inner.user_script_runs() && !filter.situation.loading;
  const bool can_hand_over = is_free && !call.client.in_transaction;
  const bool aborts = words.size() == 1 && call.arguments.has(1, "abort") && filter.hooks.is_shutting_down();
  if (safe && !force && shutdown_is_unsafe(filter.table)) {
    filter.replacement.refuse(call, refused);
  } else if (can_hand_over && (aborts || shutdown_hands_over(words))) {
    filter.replacement.order(call, Order::act, call.command.checks);
  }
  return true;
}

void answer_shutdown(const CommandContext& context, Ctx* ctx, const std::vector<String*>& arguments, bool) {
  const Api& api = context.api;
  std::vector<std::string> words;
  for (std::size_t i = 1; i < arguments.size(); ++i) {
    const auto word = api.text(arguments[i]);
    if (!equal_ignoring_case(word, "safe")) words.emplace_back(word);  // the filter has seen to it that it is
  }
  GracefulEnd& end = context.graceful_end;
  if (words.size() == 1 && equal_ignoring_case(words.front(), "abort"))
    return void(context.abort_shutdown() ? api.ReplyWithSimpleString(ctx, "OK")
                                         : api.ReplyWithError(ctx, "ERR No shutdown in progress."));
  if (end.state() != GracefulEnd::State::running)
    return void(api.ReplyWithError(ctx, "ERR a shutdown is in progress already"));
  const std::uint64_t client = api.GetClientId(ctx);
  const auto stays = std::make_shared<bool>(false);
  const bool waits = context.waiting.wait(ctx, {[&api, stays](Ctx* replying) {
                                            if (*stays) api.ReplyWithError(replying, refused);
                                            return *stays;
                                          }});
  end.begin(runtime::instant_now(), words, [&context, waits, client, stays] {
    *stays = true;
    waits ? context.waiting.wake(client)
          : void(context.api.DeauthenticateAndCloseClient(context.ctx, client));
  });
  context.stop_serving(failover_asked(words));
}

}  // namespace vswim::module
