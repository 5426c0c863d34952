#include "module/server_api/other_modules.hpp"

#include <algorithm>
#include <optional>

#include "base/text.hpp"

namespace vswim::module {
namespace {

// Returns nothing if the server does not tell.
std::optional<std::vector<std::string>> write_commands_of(const Api& api, Ctx* ctx, const MayWrite& may_write,
                                                          const std::string& name) {
  const Reply list(api, api.Call(ctx, "COMMAND", "cccc", "LIST", "FILTERBY", "MODULE", name.c_str()));
  if (list.failed()) return std::nullopt;
  std::vector<std::string> commands;
  for (std::size_t i = 0; i < api.CallReplyLength(list.get()); ++i) {
    const std::string command(api.text(api.CallReplyArrayElement(list.get(), i)));
    if (may_write(command)) commands.push_back(lower_case(command));
  }
  return commands;
}

}  // namespace

std::string OtherModule::plain_name() const {
  std::string text = name;
  std::ranges::replace_if(
      text,
      [](char c) {
        return !vswim::plain_name({&c, 1}, 1);
      },
      '_');
  return text;
}

std::vector<OtherModule> other_modules(const Api& api, Ctx* ctx, const MayWrite& may_write) {
  constexpr std::string_view prefix = "module:name=";
  const Reply info(api, api.Call(ctx, "INFO", "c", "module_list"));
  if (info.failed()) return {{"unknown", true}};
  std::vector<OtherModule> modules;
  for (const auto line : split_words(info.text(), "\r\n")) {
    if (!line.starts_with(prefix)) continue;
    const std::string name(line.substr(prefix.size(), line.find(",ver=") - prefix.size()));
    if (name == module_name || name == "lua") continue;
    const bool consents = line.find("handle-atomic-slot-migration") != std::string_view::npos;
    const auto writes = write_commands_of(api, ctx, may_write, name);
    modules.push_back({name, !consents && (!writes || !writes->empty()), false,
                       writes.value_or(std::vector<std::string>{})});
  }
  return modules;
}

}  // namespace vswim::module
