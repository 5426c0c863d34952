// SHUTDOWN: the server ends when the primaryship is handed over (graceful_end.hpp). With NOW, ABORT or words
// that it would not understand the command is the server's.
#pragma once

#include <vector>

#include "module/filter/filter.hpp"

namespace vswim::module {

struct CommandContext;

bool before_shutdown(Filter& filter, const Call& call);
void answer_shutdown(const CommandContext& context, Ctx* ctx, const std::vector<String*>& words, bool asking);

}  // namespace vswim::module
