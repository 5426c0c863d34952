#include "module/server_api/users.hpp"

#include <algorithm>

#include "base/text.hpp"

namespace vswim::module {

std::optional<std::string> user_name_of(const Api& api, Ctx* ctx, std::uint64_t client) {
  String* name = api.GetClientUserNameById(ctx, client);
  if (name == nullptr) return std::nullopt;
  std::string text(api.text(name));
  api.FreeString(ctx, name);
  return text;
}

std::string rule_text_of(const Api& api, std::string_view name) {
  Strings words(api);
  words.add(name);
  User* user = api.GetModuleUserFromUserName(words.data()[0]);
  if (user == nullptr) return "";
  String* rules = api.GetModuleUserACLString(user);
  std::string text(api.text(rules));
  api.FreeString(nullptr, rules);
  api.FreeModuleUser(user);
  return text;
}

std::vector<std::string> rules_of(const Api& api, User* user) {
  String* rules = api.GetModuleUserACLString(user);
  const auto parts = split_words(api.text(rules), " ");
  std::vector<std::string> words;
  if (std::ranges::count(parts, "on") > 0) words.assign(parts.begin(), parts.end());
  api.FreeString(nullptr, rules);
  return words;
}

std::vector<std::string> rules_of(const Api& api, String* name) {
  User* user = api.GetModuleUserFromUserName(name);
  if (!user) return {};
  auto words = rules_of(api, user);
  api.FreeModuleUser(user);
  return words;
}

std::optional<bool> may_run(const Api& api, std::string_view name,
                            std::initializer_list<std::string_view> command) {
  Strings words(api);
  words.add(name);
  for (const auto word : command) words.add(word);
  User* user = api.GetModuleUserFromUserName(words.data()[0]);
  if (user == nullptr) return std::nullopt;
  const bool is_allowed =
      api.ACLCheckCommandPermissions(user, words.data() + 1, static_cast<int>(command.size())) == api_ok;
  api.FreeModuleUser(user);
  return is_allowed && !rules_of(api, words.data()[0]).empty();
}

}  // namespace vswim::module
