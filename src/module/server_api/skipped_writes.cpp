#include "module/server_api/skipped_writes.hpp"

#include <algorithm>

#include "base/text.hpp"
#include "module/server_api/info_number.hpp"
#include "module/server_api/users.hpp"

namespace vswim::module {

namespace {

using Commands = std::set<std::string>;

Commands commands_in(const Api& api, Ctx* ctx, const std::string& category) {
  const Reply list(api, api.Call(ctx, "ACL", "cc", "CAT", category.c_str()));
  Commands commands;
  for (std::size_t i = 0; !list.failed() && i < api.CallReplyLength(list.get()); ++i)
    commands.emplace(api.text(api.CallReplyArrayElement(list.get(), i)));
  return commands;
}

// `subject` is a rule without its sign, such as "@all", "@write" or "xgroup".
Commands covered_by(const Api& api, Ctx* ctx, std::string_view subject, Commands commands) {
  if (subject == "@all") return commands;
  const auto category =
      subject.starts_with('@') ? commands_in(api, ctx, std::string(subject.substr(1))) : Commands{};
  std::erase_if(commands, [&](const std::string& name) {
    return !category.contains(name) && name != subject && name.substr(0, name.find('|')) != subject;
  });
  return commands;
}

}  // namespace

// Selectors are ignored, since they can only add rights.
Commands writes_skipped_at_start(const Api& api, Ctx* ctx, const std::string& user) {
  constexpr int first_unaffected = 0x00090100;
  if (api.GetServerVersion() >= first_unaffected || info_number(api, ctx, "persistence", "aof_enabled") == 0)
    return {};
  auto writes = commands_in(api, ctx, "write");
  writes.emplace("select");
  const auto text = rule_text_of(api, user);
  const auto rules = split_words(std::string_view(text).substr(0, text.find(" (")), " ");
  if (std::ranges::count(rules, "~*") == 0) return writes;
  auto skipped = writes;
  for (const auto rule : rules) {
    if (!rule.starts_with('+') && !rule.starts_with('-')) continue;
    for (const auto& name : covered_by(api, ctx, rule.substr(1), writes))
      rule.starts_with('-') ? void(skipped.insert(name)) : void(skipped.erase(name));
  }
  return skipped;
}

}  // namespace vswim::module
