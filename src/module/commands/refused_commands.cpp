#include "module/commands/refused_commands.hpp"

#include <charconv>

#include "base/text.hpp"
#include "core/registers/slots.hpp"
#include "module/commands/glob.hpp"
#include "module/loader/loader.hpp"
#include "module/server_api/databases.hpp"

namespace vswim::module {
namespace {

constexpr const char* out_of_range = "ERR DB index is out of range";
bool is_number(std::string_view text) {
  int value = 0;
  const auto parsed = std::from_chars(text.data(), text.data() + text.size(), value);
  return parsed.ec == std::errc{} && parsed.ptr == text.data() + text.size();
}

}  // namespace

bool is_other_database(std::string_view text) { return is_number(text) && text != "0"; }

std::string refused_select(int server_version, const CommandWords& words) {
  if (words.size() < 2 || !is_other_database(words[1])) return {};
  return server_version >= several_databases ? out_of_range : "ERR SELECT is not allowed in cluster mode";
}

std::string refused_swapdb(int, const CommandWords&) { return "ERR SWAPDB is not allowed in cluster mode"; }

std::string refused_move(int server_version, const CommandWords& words) {
  if (server_version < several_databases) return "ERR MOVE is not allowed in cluster mode";
  return words.size() >= 3 && is_other_database(words[2]) ? out_of_range : "";
}

std::string refused_copy(int, const CommandWords& words) {
  for (std::size_t i = 3; i + 1 < words.size(); ++i) {
    if (equal_ignoring_case(words[i], "db") && is_other_database(words[i + 1])) return out_of_range;
  }
  return {};
}

// The server reads the options in their order, and says itself what is wrong with others.
std::string refused_sort(int server_version, const CommandWords& words) {
  constexpr int knows_hash_sign = 0x00080100;  // 8.1: GET # is the element itself
  const auto is = [&](std::size_t i, std::string_view option) {
    return equal_ignoring_case(words[i], option);
  };
  for (std::size_t i = 2; i < words.size(); ++i) {
    if (is(i, "asc") || is(i, "desc") || is(i, "alpha")) continue;
    const bool by = is(i, "by"), get = is(i, "get"), limit = is(i, "limit");
    if (!by && !get && !limit && !is(i, "store")) return {};
    i += limit ? 2 : 1;
    if (i >= words.size() || (limit && !(is_number(words[i - 1]) && is_number(words[i])))) return {};
    const bool looks_up = (by && words[i].find('*') != std::string_view::npos) ||
                          (get && (words[i] != "#" || server_version < knows_hash_sign));
    if (looks_up && glob_slot(words[i]) != core::key_slot(words[1])) {
      return std::string(by ? "ERR BY" : "ERR GET") +
             " option of SORT denied in Cluster mode when keys formed by the pattern may be in different "
             "slots.";
    }
  }
  return {};
}

std::string refused_module_load(int, const CommandWords& words) {
  const bool loads = words.size() > 2 && equal_ignoring_case(words[1].substr(0, 4), "load");
  const std::string reason = loads ? why_loader_is_needed(std::string(words[2])) : "";
  return reason.empty() ? "" : "ERR " + reason;
}

std::string refused_replicaof(int, const CommandWords&) {
  return "ERR REPLICAOF not allowed in cluster mode.";
}

std::string refused_failover(int, const CommandWords&) {
  return "ERR FAILOVER not allowed in cluster mode. Use CLUSTER FAILOVER command instead.";
}

}  // namespace vswim::module
