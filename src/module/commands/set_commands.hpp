// Commands that are treated otherwise where clients know nothing of slots (swim.slots no).
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "module/filter/filter.hpp"

namespace vswim::module {

struct CommandContext;

std::string refused_without_cluster(int server_version, const std::vector<std::string_view>& words);
std::string refused_replicaof_in_set(int server_version, const std::vector<std::string_view>& words);
bool refuse_in_set(Filter& filter, const Call& call);

bool before_multi_in_set(Filter& filter, const Call& call);
bool before_exec_in_set(Filter& filter, const Call& call);

// What INFO and ROLE say instead of "master" of a server that is nobody's replica and does not serve; empty: they are right.
// Load balancers and libraries find the primary by that word.
std::string_view role_instead(const Filter& filter);
bool before_role(Filter& filter, const Call& call);
void answer_role(const CommandContext& context, Ctx* ctx, const std::vector<String*>& words, bool asking);

void answer_failover(const CommandContext& context, Ctx* ctx, const std::vector<String*>& words, bool asking);

}  // namespace vswim::module
