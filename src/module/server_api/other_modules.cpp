#include "module/server_api/other_modules.hpp"

#include "base/text.hpp"

namespace vswim::module {
namespace {

bool has_write_command(const Api& api, Ctx* ctx, const MayWrite& may_write, const std::string& name) {
  const Reply list(api, api.Call(ctx, "COMMAND", "cccc", "LIST", "FILTERBY", "MODULE", name.c_str()));
  if (list.failed()) return true;
  for (std::size_t i = 0; i < api.CallReplyLength(list.get()); ++i) {
    if (may_write(api.text(api.CallReplyArrayElement(list.get(), i)))) return true;
  }
  return false;
}

}  // namespace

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
    modules.push_back({name, !consents && has_write_command(api, ctx, may_write, name)});
  }
  return modules;
}

}  // namespace vswim::module
