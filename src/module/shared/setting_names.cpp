#include "module/shared/setting_names.hpp"

#include <algorithm>
#include <utility>

#include "base/glob.hpp"
#include "base/text.hpp"

namespace vswim::module {

std::string canonical_setting(std::string name) {
  constexpr std::pair<std::string_view, std::string_view> spellings[] = {
      {"master", "primary"},
      {"slave", "replica"},
      {"ziplist", "listpack"},
      {"lua-time-limit", "busy-reply-threshold"},
      {"commandlog-execution-slower-than", "slowlog-log-slower-than"},
      {"commandlog-slow-execution-max-len", "slowlog-max-len"}};
  name = lower_case(std::move(name));
  if (name.find('.') != std::string::npos) return name;  // It belongs to a module.
  for (const auto& [older, newer] : spellings) {
    if (const auto at = name.find(older); at != std::string::npos) name.replace(at, older.size(), newer);
  }
  return name;
}

bool is_own_to_each_server(std::string_view name) {
  constexpr std::string_view patterns[] = {"port",
                                           "cluster-port",
                                           "bind*",
                                           "*announce*",
                                           "availability-zone",
                                           "replica-priority",
                                           "cluster-replica-priority",
                                           "cluster-replica-no-failover",
                                           "replicaof",
                                           "tls-*",
                                           "rdma-*",
                                           "unixsocket*",
                                           "protected-mode",
                                           "import-mode",
                                           "dir",
                                           "*filename",
                                           "appenddirname",
                                           "pidfile",
                                           "logfile",
                                           "aclfile",
                                           "cluster-config-file",
                                           "syslog-ident",
                                           "*cpulist",
                                           "hash-seed",
                                           "swim.seeds",
                                           "swim.bind",
                                           "swim.secret*",
                                           "swim.sidecar",
                                           "swim.drain",
                                           "swim.region",
                                           "swim.arbiter",
                                           "swim.sentinel-port",
                                           "swim.local-settings",
                                           "swim.ignore-managed-users"};
  return std::ranges::any_of(patterns, [&](std::string_view pattern) { return glob_matches(pattern, name); });
}

std::string why_not_manageable(std::string_view name) {
  if (is_own_to_each_server(name)) return "it belongs to a single server; set it there";
  // A server that starts without it ignores its append-only file.
  if (name == "appendonly")
    return "it has to be in effect before a server loads its data; set it in the configuration files";
  if (name == "repl-backlog-ttl" || name == "repl-throttling-enabled") return "valkey-swim chooses its value";
  return name == "swim.shards" ? "use valkey-swim scale to change the number of shards" : "";
}

bool is_listed(std::string_view name, std::string_view list) {
  return std::ranges::any_of(
      split_words(list), [&](std::string_view word) { return canonical_setting(std::string(word)) == name; });
}

}  // namespace vswim::module
