#include "module/loader/libraries.hpp"

#include <dlfcn.h>

namespace vswim::module {

namespace {

constexpr const char* api_pointer_name = "ValkeyModule_GetContextFlags";

// From 8.1 on, a module's own symbols come before the server's.
int binding_of_modules(const Api& api) {
#if defined(RTLD_DEEPBIND) && !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
  constexpr int first_with_deep_binding = 0x00080100;
  if (api.GetServerVersion() >= first_with_deep_binding) return RTLD_DEEPBIND;
#endif
  static_cast<void>(api);
  return 0;
}

}  // namespace

void* open_library(const Api& api, const std::string& path, std::string& error) {
  void* library = dlopen(path.c_str(), RTLD_NOW | RTLD_LOCAL | binding_of_modules(api));
  if (library == nullptr) error = dlerror();
  return library;
}

void close_library(void* library) { dlclose(library); }

void* find_library(const std::string& path) {
  void* library = path.empty() ? nullptr : dlopen(path.c_str(), RTLD_LAZY | RTLD_NOLOAD);
  if (library != nullptr) dlclose(library);
  return library;
}

std::string own_library_path() {
  Dl_info info{};
  return dladdr(reinterpret_cast<void*>(own_library_path), &info) != 0 ? info.dli_fname : "libvalkey_swim.so";
}

void* entry_point(void* library, const std::string& name) {
  void* function = dlsym(library, ("ValkeyModule_" + name).c_str());
  return function != nullptr ? function : dlsym(library, ("RedisModule_" + name).c_str());
}

void* const* shared_api_pointer(const Api& api) {
  static void* const server = dlopen(nullptr, RTLD_LAZY);
  return binding_of_modules(api) != 0 ? nullptr : static_cast<void* const*>(dlsym(server, api_pointer_name));
}

bool uses_shared_api(const Api& api, void* library) {
  return library != nullptr && shared_api_pointer(api) != nullptr &&
         dlsym(library, api_pointer_name) != nullptr;
}

}  // namespace vswim::module
