// The swim.* configs as the server shows them: CONFIG GET, CONFIG REWRITE, the configuration file; loadmodule
// arguments give their defaults. Read once at start: what the node is made with does not change under it.
#pragma once

#include <string>

#include "module/config/arguments.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

// Registers them over `settings` (which must outlive the module) and loads their values. False and the reason
// when the server refuses one.
bool register_configs(const Api& api, Ctx* ctx, OwnSettings& settings, std::string& error);

// HELLO shows the arguments of loadmodule to every user. From Valkey 8.1 on a module can change them once it is loaded.
std::vector<std::string> without_password(const std::vector<std::string_view>& arguments);
void show_arguments(const Api& api, Ctx* ctx, const std::vector<std::string>& arguments);

}  // namespace vswim::module
