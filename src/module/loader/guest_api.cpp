#include "module/loader/guest_api.hpp"

#include <string>

#include "module/loader/blocked_calls.hpp"
#include "module/loader/client_api.hpp"
#include "module/loader/cluster_api.hpp"
#include "module/loader/guests.hpp"
#include "module/loader/libraries.hpp"
#include "module/server_api/addresses.hpp"

namespace vswim::module {

namespace {

const Api& server() { return guests().api; }

// The guest that is being loaded is the last one.
void set_module_attributes(Ctx* ctx, const char* name, int version, int version_of_api) {
  const bool had_module = module_address(ctx) != nullptr;
  server().SetModuleAttribs(ctx, name, version, version_of_api);
  if (had_module || guests().all.empty() || guests().all.back().ctx != nullptr) return;
  guests().all.back().name = name;
  guests().all.back().module = module_address(ctx);
}

// CONFIG REWRITE writes these arguments, so the loader's have to stay in front. The server skips the first one.
int update_runtime_arguments(Ctx* ctx, String** arguments, int count) {
  const Guest* guest = guests().of(ctx);
  if (guest == nullptr) return server().UpdateRuntimeArgs(ctx, arguments, count);
  Strings all(server());
  all.add("");
  all.add(guest->arguments[0]);
  all.add(guest->arguments[1]);
  for (int i = 1; i < count; ++i) all.add(server().text(arguments[i]));
  return server().UpdateRuntimeArgs(ctx, all.data(), static_cast<int>(all.size()));
}

void substitute(Substitutes substitutes, std::string_view name, void* target) {
  for (const Substitute& candidate : substitutes) {
    if (candidate.name == name) *static_cast<void**>(target) = candidate.function;
  }
}

}  // namespace

int find_for_guest(const char* name, void* target) {
  static const Substitute loading_functions[] = {{"SetModuleAttribs", set_module_attributes},
                                                 {"UpdateRuntimeArgs", update_runtime_arguments}};
  if (guests().find_in_server(name, target) != api_ok) return api_err;
  std::string_view unprefixed = name;  // It begins with ValkeyModule_ or RedisModule_.
  unprefixed.remove_prefix(unprefixed.find('_') + 1);
  substitute(loading_functions, unprefixed, target);
  substitute(client_functions(), unprefixed, target);
  substitute(blocking_functions(), unprefixed, target);
  if (guests().find_cluster()) substitute(cluster_functions(), unprefixed, target);
  return api_ok;
}

void give_client_functions_to_all() {
  for (const Substitutes substitutes : {client_functions(), blocking_functions()}) {
    for (const Substitute& candidate : substitutes) {
      const std::string name = "ValkeyModule_" + std::string(candidate.name);
      void* original = nullptr;
      if (guests().find_in_server(name.c_str(), static_cast<void*>(&original)) == api_ok)
        replace_api_pointers(server(), name, original, candidate.function);
    }
  }
}

}  // namespace vswim::module
