// The names of orders. An order is a user's command that this module carries out: the filter puts one of these names
// in the place of the command's, and leaves that and what is to be done in the client's state (client_table.hpp). MONITOR
// and the slow log tell the words that are there when a command is over: by then the user's own is back (carry_out.cpp).
// Commands of scripts and of the server's transactions have the name before them. Typed by a user these names are unknown.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "base/text.hpp"
#include "module/filter/command_keys.hpp"
#include "module/filter/command_table.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

// The server checks a command by its flags before it runs: memory, role, replicas and disk, loading, pauses.
// So an order stands behind a name that has the flags of its command.
class OrderNames {
 public:
  explicit OrderNames(const Api& api) : api_(api) {}
  // One name for every set of checks, those of `commands` among them; false: the server refused one.
  bool create(Ctx* ctx, const CommandTable& commands, CommandFunction function);
  // A new reference to the name.
  String* with(unsigned checks) const;
  // A command that begins like this is none: the order is to answer with this error.
  static constexpr char error_mark = '-';
  static bool is_order(std::string_view name) { return name.starts_with(prefix); }
  // Typed by a user; COMMAND was read before they were made, so that the filter's table has none of them.
  static bool is_internal(std::string_view name) {
    return name.size() > 5 && equal_ignoring_case(name.substr(0, 5), "swim.");
  }
  static std::string_view behind_prefix(std::string_view internal) { return internal.substr(5); }

 private:
  static constexpr std::string_view prefix = "swim.order";
  const Api& api_;
  std::array<String*, Checks::all + 1> names_{};
};

// Names that the ACL rules of users may hold. They mean nothing and stay valid there. SWIM.STATUS and the
// like are here for clients that look commands up: the filter turns them into subcommands of CLUSTER.
inline constexpr std::array names_in_rules = {
    "swim.multi",         "swim.wait",        "swim.wait-write",   "swim.publish", "swim.cluster",
    "swim.cluster-admin", "swim.clusterscan", "swim.info",         "swim.config",  "swim.debug",
    "swim.keyspace",      "swim.hold",        "swim.hold-checked", "swim.status",  "swim.events",
    "swim.follow",        "swim.ready"};

}  // namespace vswim::module
