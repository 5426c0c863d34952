#include "module/commands/debug_command.hpp"

#include <cstdlib>
#include <optional>
#include <string>

#include "base/text.hpp"
#include "module/commands/command_context.hpp"

namespace vswim::module {

bool is_debug_slotmigration(const core::RoutingTable&, const Arguments& arguments) {
  return arguments.count == 4 && arguments.has(1, "slotmigration");
}

// True: the server refuses it.
bool before_debug(Filter& filter, const Call& call) {
  return is_debug_slotmigration(filter.table, call.arguments) && !is_enabled(filter, call);
}

// DEBUG SLOTMIGRATION <PREVENT-PAUSE|PREVENT-FAILOVER> <0|1>
void answer_debug(const CommandContext& context, Ctx* ctx, const std::vector<String*>& words, bool) {
  const Api& api = context.api;
  const std::string_view which = words.size() == 4 ? api.text(words[2]) : "";
  const bool pause = equal_ignoring_case(which, "prevent-pause");
  if (!pause && !equal_ignoring_case(which, "prevent-failover"))
    return void(api.ReplyWithError(ctx, "ERR unknown subcommand of DEBUG SLOTMIGRATION"));
  const bool hold = std::atoi(std::string(api.text(words[3])).c_str()) != 0;
  context.hold_migrations(pause ? std::optional(hold) : std::nullopt,
                          pause ? std::nullopt : std::optional(hold));
  api.ReplyWithSimpleString(ctx, "OK");
}

bool is_enabled(const Filter& filter, const Call& call) {
  const bool debug = call.command.special == Special::debug;
  const std::string_view name = call.arguments.count > 1 ? call.arguments[1] : std::string_view{};
  const bool loads = call.command.special == Special::module_load &&
                     (equal_ignoring_case(name.substr(0, 4), "load") || equal_ignoring_case(name, "unload"));
  if (!debug && !loads) return true;
  const std::string& allowed = debug ? filter.situation.debug : filter.situation.modules;
  if (allowed != "local") return allowed == "yes";
  ClientInfo info;
  if (filter.api.GetClientInfoById(&info, call.client.id) != api_ok) return false;
  const std::string_view address = info.address;
  return address.empty() || address.front() == '/' || address == "::1" || address.starts_with("127.");
}

}  // namespace vswim::module
