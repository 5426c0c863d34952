#include "module/filter/cluster_forms.hpp"

#include <algorithm>
#include <vector>

#include "base/text.hpp"
#include "core/commands/command_table.hpp"

namespace vswim::module {

bool is_cluster_command(std::string_view name) {
  const auto parsed = core::parse_command({std::string(name)});
  return equal_ignoring_case(name, "keyring") || parsed.error.find("unknown") == std::string::npos;
}

bool is_status_question(std::string_view name) {
  return equal_ignoring_case(name, "status") || equal_ignoring_case(name, "events") ||
         equal_ignoring_case(name, "ready");
}

bool is_recovery_command(std::string_view name) {
  return equal_ignoring_case(name, "follow") || equal_ignoring_case(name, "region");
}

bool tells_of_cluster(const Arguments& arguments) {
  constexpr std::string_view of_operators[] = {"addslotsrange", "disable", "enable",    "events",  "failover",
                                               "follow",        "forget",  "handover",  "keyring", "meet",
                                               "ready",         "region",  "replicate", "reset",   "status"};
  return std::ranges::none_of(of_operators, [&](std::string_view name) { return arguments.has(1, name); });
}

bool is_no_one(const Arguments& arguments) {
  return arguments.count == 4 && arguments.has(2, "no") && arguments.has(3, "one");
}

std::string cluster_refusal(const Arguments& arguments) {
  constexpr int detaches = 0x00090000;  // CLUSTER REPLICATE NO ONE comes with 9.0
  // Two forms are longer here than in this release: with these words alone.
  if (arguments.has(1, "replicate") && arguments.count > 3 && !is_no_one(arguments) &&
      arguments.api.GetServerVersion() < detaches)
    return "ERR wrong number of arguments for 'cluster|replicate' command";
  if (arguments.has(1, "cancelslotmigrations") && arguments.count > 2 && !arguments.has(2, "all"))
    return "ERR wrong number of arguments for 'cluster|cancelslotmigrations' command";
  std::vector<std::string> words;
  for (int i = 1; i < arguments.count; ++i) words.emplace_back(arguments[i]);
  if (words.empty() || equal_ignoring_case(words.front(), "keyring")) return {};
  return core::parse_command(words).error;
}

}  // namespace vswim::module
