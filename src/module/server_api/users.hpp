// The ACL users of the server.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "module/server_api/api.hpp"

namespace vswim::module {

// Returns nothing if there is no such client, or if it has no user.
std::optional<std::string> user_name_of(const Api& api, Ctx* ctx, std::uint64_t client);
// The rules of a user as ACL LIST shows them. The text is empty if there is no such user.
std::string rule_text_of(const Api& api, std::string_view name);
// The words of a user's ACL rules. There are none for a user who is switched off or does not exist.
std::vector<std::string> rules_of(const Api& api, String* name);
std::vector<std::string> rules_of(const Api& api, User* user);
// Returns nothing if there is no such user. One who is switched off may run no command.
std::optional<bool> may_run(const Api& api, std::string_view name,
                            std::initializer_list<std::string_view> command);

}  // namespace vswim::module
