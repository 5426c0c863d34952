// What the server tells about the other modules that it has loaded.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "module/server_api/api.hpp"

namespace vswim::module {

constexpr const char* module_name = "swim";  // of this module

struct OtherModule {
  std::string name;
  // It has a write command, and does not declare support for atomic slot migration. Such a command may change keys that it does
  // not name, and a migration would miss the change.
  bool is_unsafe_to_migrate = false;
  bool finds_cluster = false;  // The loader has loaded it.
  std::vector<std::string> write_commands{};

  std::string plain_name() const;  // as other nodes are told it
};

using MayWrite = std::function<bool(std::string_view command)>;

// The server's own module for Lua is left out.
std::vector<OtherModule> other_modules(const Api& api, Ctx* ctx, const MayWrite& may_write);

}  // namespace vswim::module
