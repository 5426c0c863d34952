#include "module/commands/rewriting.hpp"

#include <algorithm>

#include "base/text.hpp"

namespace vswim::module {
namespace {

void replace_field(std::string& text, std::string_view from, std::string_view to) {
  for (std::size_t at = text.find(from); at != std::string::npos; at = text.find(from, at + 1)) {
    if (at == 0 || text[at - 1] == '\n') text.replace(at, from.size(), to);
  }
}

// Glob of the server's kind, as far as CONFIG GET needs it: * and ?; a class ([..]) counts as a match of
// anything.
bool matches(std::string_view pattern, std::string_view text) {
  if (pattern.find('[') != std::string_view::npos) return true;
  if (pattern.empty()) return text.empty();
  if (pattern.front() == '*') {
    const std::size_t rest = pattern.find_first_not_of('*');
    if (rest == std::string_view::npos) return true;
    for (std::size_t i = 0; i <= text.size(); ++i) {
      if (matches(pattern.substr(rest), text.substr(i))) return true;
    }
    return false;
  }
  if (text.empty()) return false;
  if (pattern.front() != '?' && !equal_ignoring_case(pattern.substr(0, 1), text.substr(0, 1))) return false;
  return matches(pattern.substr(1), text.substr(1));
}

constexpr std::size_t pattern_bytes_max = 64;  // longer ones match neither name unless they are made of stars

}  // namespace

std::string rewrite_info(std::string_view text, bool slots_wait) {
  std::string result(text);
  replace_field(result, "cluster_enabled:0\r\n", "cluster_enabled:1\r\n");
  replace_field(result, "redis_mode:standalone\r\n", "redis_mode:cluster\r\n");
  replace_field(result, "server_mode:standalone\r\n", "server_mode:cluster\r\n");
  if (slots_wait) {
    replace_field(result, "paused_reason:none\r\n", "paused_reason:slot_migration_in_progress\r\n");
    replace_field(result, "paused_actions:none\r\n", "paused_actions:write\r\n");
  }
  return result;
}

std::string rewrite_info_of_set(std::string_view text, std::string_view role, bool hands_over) {
  std::string result(text);
  if (!role.empty()) replace_field(result, "role:master\r\n", "role:" + std::string(role) + "\r\n");
  if (hands_over)
    replace_field(result, "master_failover_state:no-failover\r\n",
                  "master_failover_state:waiting-for-sync\r\n");
  return result;
}

std::string_view rewritten_config(std::string_view name) {
  if (name == "cluster-enabled") return "yes";
  if (name == "databases" || name == "cluster-databases") return "1";  // valkey-cli --cluster fix walks them
  return {};
}

bool concerns_rewritten_config(std::string_view pattern) {
  if (pattern.size() > pattern_bytes_max) return pattern.find('*') != std::string_view::npos;
  return matches(pattern, "cluster-enabled") || matches(pattern, "databases") ||
         matches(pattern, "cluster-databases");
}

}  // namespace vswim::module
