// What a member of a cluster does not run: its databases are one, SORT keeps to one slot, and roles are not the user's to
// change. The errors are those of a server in cluster mode (without the dash), empty when it may run. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace vswim::module {

using CommandWords = std::vector<std::string_view>;

// The number of another one.
bool is_other_database(std::string_view text);
std::string refused_select(int server_version, const CommandWords& words);
std::string refused_swapdb(int server_version, const CommandWords& words);
std::string refused_move(int server_version, const CommandWords& words);
std::string refused_copy(int server_version, const CommandWords& words);
std::string refused_sort(int server_version, const CommandWords& words);
std::string refused_module_load(int server_version, const CommandWords& words);
std::string refused_replicaof(int server_version, const CommandWords& words);
std::string refused_failover(int server_version, const CommandWords& words);

}  // namespace vswim::module
