// How other modules come by this module's substitutes for functions of the module API.
#pragma once

namespace vswim::module {

// A module looks up every function by its name in OnLoad. For a guest, this takes the place of the server's GetApi.
int find_for_guest(const char* name, void* target);
// A module that was loaded without the loader has looked its functions up already, so its pointers to them are replaced.
void give_client_functions_to_all();

}  // namespace vswim::module
