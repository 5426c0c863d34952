#include "module/filter/access.hpp"

#include <algorithm>
#include <utility>

#include "base/text.hpp"
#include "module/filter/cluster_forms.hpp"
#include "module/server_api/databases.hpp"
#include "module/server_api/users.hpp"
#include "seal/digest.hpp"

namespace vswim::module {
namespace {

constexpr int tells_who_has_authenticated = 0x00090100;  // 9.1

}  // namespace

bool Access::default_user_has(std::string_view word) const {
  String* name = api_.make("default");
  const auto rules = rules_of(api_, name);
  api_.FreeString(nullptr, name);
  return std::ranges::count(rules, word) > 0;
}

bool Access::may_do_all(ClientState& client) {
  if (client.rights_of != users_) {
    String* name = api_.GetClientUserNameById(ctx_, client.id);
    const auto rules = name ? rules_of(api_, name) : std::vector<std::string>{};
    if (name) api_.FreeString(ctx_, name);
    const auto has = [&](std::string_view rule) { return std::ranges::count(rules, rule) > 0; };
    const bool less = std::ranges::any_of(
        rules, [](const std::string& rule) { return rule.starts_with('-') || rule.starts_with("db="); });
    client.all_rights = has("~*") && has("&*") && has("+@all") && !less;
    client.rights_of = users_;
  }
  return client.all_rights && (client.authenticated || is_open());
}

bool Access::is_open() {
  if (std::exchange(open_known_, true)) return open_;
  return open_ = default_user_has("nopass");
}

void Access::connected(ClientState& client) {
  client.authenticated = is_open();
  client.rights_of = 0;
}

void Access::typed_password(ClientState& client, std::string_view password) {
  if (!client.authenticated) client.authenticated = default_user_has("#" + seal::sha256_hex(password));
}

Access::Verdict Access::by_rules(std::uint64_t client, String** words, int count) const {
  String* name = api_.GetClientUserNameById(ctx_, client);
  if (!name) return Verdict::allowed;  // nobody's command: no rules
  User* user = api_.GetModuleUserFromUserName(name);
  api_.FreeString(ctx_, name);
  if (!user) return Verdict::unknown;
  // The server does not know these, and asks for the rights to CLUSTER INFO.
  const bool question = count > 1 && is_status_question(api_.text(words[1])) &&
                        equal_ignoring_case(api_.text(words[0]), api_.names.of("cluster"));
  String* info[] = {words[0], question ? api_.make("info") : nullptr};
  if (question) {
    words = info;
    count = 2;
  }
  // From 9.1 on, rules may name databases, and the older function then refuses every command with keys.
  const bool may =
      api_.ACLCheckCommandPermissions(user, words, count) == api_ok ||
      (api_.ACLCheckPermissions != nullptr &&
       api_.ACLCheckPermissions(user, words, count, database_of(api_, client), nullptr) == api_ok);
  if (question) api_.FreeString(nullptr, info[1]);
  api_.FreeModuleUser(user);
  return may ? Verdict::allowed : Verdict::refused;
}

Access::Verdict Access::of(ClientState& client, String** words, int count) {
  if (!client.authenticated && !is_open()) {
    client.authenticated = user_name_of(api_, ctx_, client.id).value_or("default") != "default";
    const bool tells = api_.GetServerVersion() >= tells_who_has_authenticated;
    ClientInfo info;
    if (!client.authenticated && tells && api_.GetClientInfoById(&info, client.id) == api_ok)
      client.authenticated = (info.flags & client_flag_authenticated) != 0;
    if (!client.authenticated && tells) return Verdict::refused;
  }
  if (const auto verdict = by_rules(client.id, words, count); verdict != Verdict::allowed) return verdict;
  return client.authenticated || is_open() ? Verdict::allowed : Verdict::unknown;
}

}  // namespace vswim::module
