#include "module/server_api/users.hpp"

#include <algorithm>

#include "base/text.hpp"

namespace vswim::module {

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

}  // namespace vswim::module
