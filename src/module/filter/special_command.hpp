// What the filter does with a command that is not just routed by its keys. commands/special_commands.cpp has the entries.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "module/filter/call.hpp"

namespace vswim::core {
struct RoutingTable;
}

namespace vswim::module {

class Filter;
struct CommandContext;

struct SpecialCommand {
  Special kind = Special::none;

  // What no member of a cluster runs, whatever its keys: the error, or empty.
  std::string (*refused)(int server_version, const std::vector<std::string_view>& words) = nullptr;
  // In the filter, before the server runs it. True: nothing is left to do.
  bool (*before)(Filter& filter, const Call& call) = nullptr;
  // Whether this module answers such a call instead of the server, ...
  bool (*ours)(const core::RoutingTable& table, const Arguments& arguments) = nullptr;
  // ... and how.
  void (*answer)(const CommandContext& context, Ctx* ctx, const std::vector<String*>& words,
                 bool asking) = nullptr;
  // INFO COMMANDSTATS has it from this module. The others are run by calls, which the server counts.
  bool counted = false;
};

struct SpecialCommands {
  // `in_set` is true where clients know nothing of slots.
  const SpecialCommand& (*find)(Special kind, bool in_set);
  // Takes every command of a client whose transaction this module runs.
  void (*in_own_transaction)(Filter& filter, const Call& call);
  // Sees every command after a MULTI that the server was sent. Returns true if nothing is left to do.
  bool (*on_queued)(Filter& filter, const Call& call);
};

}  // namespace vswim::module
