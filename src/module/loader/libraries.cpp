#include "module/loader/libraries.hpp"

#include <dlfcn.h>
#include <link.h>

#include <atomic>
#include <cstdint>
#include <span>
#include <vector>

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

// Returns the server's own variable with this name, or null if modules do not share it.
void** shared_variable(const Api& api, const char* name) {
  static void* const server = dlopen(nullptr, RTLD_LAZY);
  return binding_of_modules(api) != 0 ? nullptr : static_cast<void**>(dlsym(server, name));
}

// Lua is a module from Valkey 9.1 on, but scripts cannot block.
bool is_other_module(const std::string& path) {
  void* library = find_library(path);
  return library != nullptr && library != find_library(own_library_path()) &&
         entry_point(library, "OnLoad") != nullptr && path.find("libvalkeylua") == std::string::npos;
}

// The global and static variables of a library. Its writable segment may begin with a part that is read-only after relocation.
std::vector<std::span<void*>> variables_of(const dl_phdr_info& library) {
  const std::span segments(library.dlpi_phdr, library.dlpi_phnum);
  std::vector<std::span<void*>> variables;
  for (const auto& segment : segments) {
    if (segment.p_type != PT_LOAD || (segment.p_flags & PF_W) == 0) continue;
    std::uintptr_t begin = segment.p_vaddr;
    const std::uintptr_t end = begin + segment.p_memsz;
    for (const auto& other : segments) {
      if (other.p_type == PT_GNU_RELRO && other.p_vaddr >= begin && other.p_vaddr < end)
        begin = other.p_vaddr + other.p_memsz;
    }
    begin += -begin % sizeof(void*);
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the dynamic linker gives addresses as numbers.
    auto* first = reinterpret_cast<void**>(library.dlpi_addr + begin);
    if (begin < end) variables.emplace_back(first, (end - begin) / sizeof(void*));
  }
  return variables;
}

std::vector<dl_phdr_info> open_libraries() {
  std::vector<dl_phdr_info> all;
  const auto add = [](dl_phdr_info* library, std::size_t, void* list) {
    static_cast<std::vector<dl_phdr_info>*>(list)->push_back(*library);
    return 0;
  };
  dl_iterate_phdr(add, &all);
  return all;
}

// It also reads the gaps between variables, and those that threads of the module are changing.
__attribute__((no_sanitize("address", "thread"))) void replace_in(std::span<void*> variables,
                                                                  const void* original, void* substitute) {
  for (void*& variable : variables) {
    if (variable == original) std::atomic_ref(variable).store(substitute);
  }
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

void* const* shared_api_pointer(const Api& api) { return shared_variable(api, api_pointer_name); }

bool uses_shared_api(const Api& api, void* library) {
  return library != nullptr && shared_api_pointer(api) != nullptr &&
         dlsym(library, api_pointer_name) != nullptr;
}

// Many modules hide the names of their pointers, so these are found by their value.
void replace_api_pointers(const Api& api, const std::string& name, const void* original, void* substitute) {
  if (void** shared = shared_variable(api, name.c_str())) replace_in({shared, 1}, original, substitute);
  for (const dl_phdr_info& library : open_libraries()) {
    if (!is_other_module(library.dlpi_name)) continue;
    for (const auto variables : variables_of(library)) replace_in(variables, original, substitute);
  }
}

}  // namespace vswim::module
