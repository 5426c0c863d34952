// "loadmodule libvalkey_swim.so load PATH ARGUMENTS" loads another module so that it finds the cluster (guest_api.hpp). To the server,
// that module is this library, with the other one's name, commands and data types.
#pragma once

#include <span>
#include <string>

#include "module/loader/guests.hpp"

namespace vswim::module {

// `ctx` and `arguments` are those of OnLoad. If this module's own line comes later in the configuration, it is loaded first. A
// failure is logged.
bool load_guest(const Api& api, Ctx* ctx, std::span<String*> arguments);
// Returns false if the guest refuses.
bool unload_guest(Guest& guest, Ctx* ctx);

// This is for after a module has been loaded or unloaded. If that has cut a guest off from the cluster, it returns the reason.
std::string check_guests();
// If loading this file without the loader would do so, it returns the reason.
std::string why_loader_is_needed(const std::string& path);
std::string how_to_load(const std::string& path);

}  // namespace vswim::module
