// SWIM.ALL: checks the form of the command and the user's rights, and passes it to Core. It also runs ACL LOAD, which would
// otherwise leave a moment in which the users of the file replace the managed ones.
#pragma once

#include <vector>

#include "module/server_api/api.hpp"

namespace vswim::module {

struct CommandContext;

bool create_all_command(const Api& api, Ctx* ctx, CommandFunction function);
void answer_all(const CommandContext& context, Ctx* ctx, const std::vector<String*>& words);
void answer_acl_load(const CommandContext& context, Ctx* ctx, const std::vector<String*>& words, bool asking);

}  // namespace vswim::module
