// Whether this server would accept the login that it uses as a replica.
#pragma once

#include <string>

#include "module/config/server_settings.hpp"

namespace vswim::module {

struct ReplicationLogin {
  std::string primaryuser, primaryauth;
  std::string user() const { return primaryuser.empty() || primaryauth.empty() ? "default" : primaryuser; }
};

// `user` is the ACL user whose rules are to decide. The result is false where the outcome is not known: where certificates stand
// for users, and where another module may authenticate a user who is missing or has no password.
bool refuses_login(const Api& api, const ServerSettings& server, const ReplicationLogin& login,
                   const std::string& user, bool has_other_modules);

}  // namespace vswim::module
