// Every command that is treated specially, one entry each: what it is, what is done when it comes by, and when
// and how this module answers it instead of the server. All others are only routed by their keys.
#pragma once

#include <array>
#include <string>
#include <string_view>
#include <vector>

#include "module/filter/call.hpp"

namespace vswim::core {
struct RoutingTable;
}

namespace vswim::module {

class Filter;
class Host;

struct SpecialCommand {
  Special kind = Special::none;
  std::array<std::string_view, 4> names{};  // the server's

  // What no member of a cluster runs, whatever its keys: the error, or empty.
  std::string (*refused)(int server_version, const std::vector<std::string_view>& words) = nullptr;
  // In the filter, before the server runs it. True: nothing is left to do.
  bool (*before)(Filter& filter, const Call& call) = nullptr;
  // Whether this module answers such a call instead of the server, ...
  bool (*ours)(const core::RoutingTable& table, const Arguments& arguments) = nullptr;
  // ... and how.
  void (*answer)(Host& host, Ctx* ctx, const std::vector<String*>& words, bool asking) = nullptr;
  // INFO COMMANDSTATS has it from this module. The others are run by calls, which the server counts.
  bool counted = false;
};

// `in_set`: where clients know nothing of slots.
const SpecialCommand& special_command(Special kind, bool in_set = false);
Special special_of(std::string_view name);

}  // namespace vswim::module
