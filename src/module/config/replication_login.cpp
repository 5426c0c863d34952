#include "module/config/replication_login.hpp"

#include <algorithm>

#include "module/server_api/users.hpp"
#include "seal/digest.hpp"

namespace vswim::module {

bool refuses_login(const Api& api, const ServerSettings& server, const ReplicationLogin& login,
                   const std::string& user, bool has_other_modules) {
  const auto by_certificate = server.text("tls-auth-clients-user");
  if (!by_certificate.empty() && by_certificate != "off") return false;
  if (!may_run(api, user, {"psync", "?", "-1"}).value_or(has_other_modules)) return true;
  Strings name(api);
  name.add(user);
  const auto rules = rules_of(api, name.data()[0]);
  // AUTH with one argument is an error if the default user needs no password.
  if (std::ranges::count(rules, "nopass") > 0) return login.primaryuser.empty() && !login.primaryauth.empty();
  if (std::ranges::none_of(rules, [](const std::string& rule) { return rule.starts_with('#'); }))
    return !has_other_modules;
  return std::ranges::count(rules, "#" + seal::sha256_hex(login.primaryauth)) == 0;
}

}  // namespace vswim::module
