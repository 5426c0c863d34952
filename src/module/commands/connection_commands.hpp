// Commands that change a connection, or what is known of it, as they pass the filter. The server runs them, but
// ASKING, which it does not know.
#pragma once

#include <vector>

#include "module/filter/filter.hpp"

namespace vswim::module {

struct CommandContext;

void answer_asking(const CommandContext& context, Ctx* ctx, const std::vector<String*>& words, bool asking);
bool before_readonly(Filter& filter, const Call& call);  // and READWRITE
void answer_readonly(const CommandContext& context, Ctx* ctx, const std::vector<String*>& words, bool asking);
bool before_reset(Filter& filter, const Call& call);
bool before_client(Filter& filter, const Call& call);
bool asks_for_clients(const core::RoutingTable& table, const Arguments& arguments);
void answer_client_list(const CommandContext& context, Ctx* ctx, const std::vector<String*>& words,
                        bool asking);
bool before_password(Filter& filter, const Call& call);  // AUTH, HELLO
bool before_replconf(Filter& filter, const Call& call);
bool before_psync(Filter& filter, const Call& call);
bool before_acl(Filter& filter, const Call& call);
bool before_function(Filter& filter, const Call& call);
bool before_wait(Filter& filter, const Call& call);
bool before_waitaof(Filter& filter, const Call& call);
void answer_wait(const CommandContext& context, Ctx* ctx, const std::vector<String*>& words, bool asking);

}  // namespace vswim::module
