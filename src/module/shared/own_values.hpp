// Reads this server's settings, users and function libraries, and runs the commands that change them, without replicating them.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "core/protocol/reply.hpp"
#include "core/registers/shared_document.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

using OwnedWords = std::vector<std::string>;
using Values = std::map<std::string, std::string>;

class OwnValues {
 public:
  OwnValues(const Api& server, Ctx* context) : api(server), ctx(context) {}

  core::Reply run(OwnedWords command) const;
  std::string error_of(
      OwnedWords command) const;  // It is empty after a success, and never repeats a password.

  Values settings(const std::string& pattern = "*") const;
  std::string setting(const std::string& name) const { return settings(name)[name]; }
  Values users() const;      // Their rules have hashes in place of passwords.
  Values libraries() const;  // with their code
  Values all_of(core::shared::Kind kind) const;

  std::string set_user(const std::string& name, const std::string& rules,
                       const OwnedWords& further_rules = {}) const;
  std::string why_invalid(
      const OwnedWords& names_and_values) const;  // It checks a CONFIG SET without applying it.

  // It loads a library to find its name and its errors, and puts the former one back. `before` has the present libraries.
  core::Reply try_library(const std::string& code, const Values& before) const;

  const Api& api;
  Ctx* const ctx;
};

// A user who exists only within one call of this module, so that the server can evaluate rules before anybody depends on them.
class TrialUser {
 public:
  explicit TrialUser(const OwnValues& values) : values_(values) {}
  ~TrialUser() { values_.run({"ACL", "DELUSER", name}); }
  TrialUser(const TrialUser&) = delete;
  TrialUser& operator=(const TrialUser&) = delete;

  std::string set(const std::string& rules, const OwnedWords& further_rules = {}) const {
    return values_.set_user(name, rules, further_rules);
  }
  std::string rules() const;

  static constexpr const char* name = "swim.all-trial";

 private:
  const OwnValues& values_;
};

}  // namespace vswim::module
