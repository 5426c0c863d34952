#include "module/loader/loader.hpp"

#include <algorithm>
#include <utility>

#include "base/text.hpp"
#include "module/loader/cluster_api.hpp"
#include "module/loader/guest_api.hpp"
#include "module/loader/guest_cluster.hpp"
#include "module/loader/libraries.hpp"
#include "module/server_api/addresses.hpp"
#include "module/server_api/command_line.hpp"
#include "module/server_api/other_modules.hpp"

namespace vswim::module {

namespace {

constexpr const char* sharing_text = "this build of the server lets modules share their pointers to the API";

bool is_own_library(const std::string& path) {
  return find_library(path) == find_library(own_library_path());
}

void close_unused_libraries() {
  for (void* library : std::exchange(guests().unused_libraries, {})) close_library(library);
}

// A guest may ask for the cluster while it is being loaded, and before Valkey 9.2, CONFIG REWRITE writes modules in any order.
std::string load_own_module(const Api& api, Ctx* ctx) {
  const std::string line = "'loadmodule " + own_library_path() + "'";
  if (api.IsModuleNameBusy(module_name) != 0)
    return "valkey-swim was loaded from another file; name the same one on both lines";
  std::string unread;
  const auto configuration = read_configuration(api, ctx, unread);
  const auto own = std::ranges::find_if(configuration, [](const Directive& words) {
    return loads_module(words) && !loads_guest(words) && is_own_library(words[1]);
  });
  const bool is_starting = (api.GetContextFlags(ctx) & context_flag::server_startup) != 0;
  if (own == configuration.end() || !is_starting)
    return "valkey-swim itself is not loaded; put a line " + line + " before this one";
  Strings words(api);
  words.add("LOAD");
  for (const std::string& word : std::span(*own).subspan(1)) words.add(word);
  const CommandNames names = command_names(configuration);
  const Reply loading(api, api.CallAsTyped(ctx, names.of("module"), "v", words.data(), words.size()));
  const Reply reset(
      api, api.CallAsTyped(ctx, names.of("slowlog"), "c", "RESET"));  // The arguments may contain a password.
  if (loading.get() == nullptr)
    return "the MODULE command is disabled, so the line " + line + " has to come before this one";
  return guests().host != nullptr ? "" : "valkey-swim itself could not be loaded";
}

// The files of the modules that were loaded without the loader.
std::vector<std::string> paths_of_plain_modules(const Api& api, Ctx* ctx) {
  const Api& with_renamed_commands = guests().host != nullptr ? *guests().host : api;
  const Reply list(api, with_renamed_commands.Call(ctx, "MODULE", "c", "LIST"));
  std::vector<std::string> paths;
  for (std::size_t i = 0; !list.failed() && i < api.CallReplyLength(list.get()); ++i) {
    CallReply* fields = api.CallReplyArrayElement(list.get(), i);
    for (std::size_t k = 0; k + 1 < api.CallReplyLength(fields); k += 2) {
      const std::string value(api.text(api.CallReplyArrayElement(fields, k + 1)));
      if (api.text(api.CallReplyArrayElement(fields, k)) == "path" && !is_own_library(value))
        paths.push_back(value);
    }
  }
  return paths;
}

// The guest's OnLoad sets the pointers to the API, also for whoever else uses them.
std::string find_conflict(const Api& api, Ctx* ctx, void* library) {
  for (const std::string& path : paths_of_plain_modules(api, ctx)) {
    if (find_library(path) == library)
      return "it is already loaded without the loader; remove that line, or unload it first";
    if (guests().find_cluster() && uses_shared_api(api, library) && uses_shared_api(api, find_library(path)))
      return std::string(sharing_text) + ", so the other module needs the loader too: " + how_to_load(path);
  }
  return "";
}

bool call_on_unload(const Guest& guest, Ctx* ctx) {
  const auto on_unload = reinterpret_cast<int (*)(Ctx*)>(entry_point(guest.library, "OnUnload"));
  return on_unload == nullptr || on_unload(ctx) != api_err;
}

std::string start(const Api& api, Ctx* ctx, Guest& guest, std::span<String*> arguments) {
  const auto on_load = reinterpret_cast<CommandFunction>(entry_point(guest.library, "OnLoad"));
  if (on_load == nullptr) return "it is not a module, since it has no OnLoad function";
  if (std::string conflict = find_conflict(api, ctx, guest.library); !conflict.empty()) return conflict;
  FindFunction& find = find_function_of(ctx);
  find = find_for_guest;
  const int status = on_load(ctx, arguments.data(), static_cast<int>(arguments.size()));
  find = guests().find_in_server;
  if (status == api_err) return "its initialization failed";
  if (guest.module == nullptr) {
    call_on_unload(guest, ctx);
    guest.library = nullptr;  // Its threads may still run, so it stays open.
    return "the loader does not work with this release of the server";
  }
  guest.ctx = api.GetDetachedThreadSafeContext(ctx);
  guest.shares_api = uses_shared_api(api, guest.library) && reports_cluster(*shared_api_pointer(api));
  return "";
}

// Returns why the guest is not loaded.
std::string try_to_load(const Api& api, Ctx* ctx, std::span<String*> arguments) {
  const int flags = api.GetContextFlags(ctx);
  if (guests().host == nullptr && (flags & context_flag::cluster) == 0) {
    if (std::string error = load_own_module(api, ctx); !error.empty()) return error;
  }
  if (guests().find_cluster()) guests().cluster->refresh();
  std::vector<std::string> words;
  for (const String* argument : arguments) words.emplace_back(api.text(argument));
  const std::string path = words[1];
  if (is_own_library(path)) return "valkey-swim cannot load itself";
  close_unused_libraries();
  // CONFIG REWRITE repeats a line from the command line or an included file. Of two modules with one name, the server keeps the first.
  for (const Guest& guest : guests().all) {
    if ((flags & context_flag::server_startup) == 0 || guest.library != find_library(path)) continue;
    api.SetModuleAttribs(ctx, guest.name.c_str(), 1, api_version);
    api.Log(ctx, "warning", "%s is loaded already: a second loadmodule for it has no effect", path.c_str());
    return "";
  }
  std::string error;
  void* library = open_library(api, path, error);
  if (library == nullptr) return error;
  Guest& guest = guests().all.emplace_back();
  guest.arguments = std::move(words);
  guest.library = library;
  error = start(api, ctx, guest, arguments.subspan(2));
  if (error.empty()) return "";
  if (guest.library != nullptr) guests().unused_libraries.push_back(library);
  guests().all.pop_back();
  return error;
}

}  // namespace

bool load_guest(const Api& api, Ctx* ctx, std::span<String*> arguments) {
  if (arguments.size() < 2) {
    api.Log(ctx, "warning", "valkey-swim: 'load' has to be followed by the path of another module");
    return false;
  }
  guests().meet_server(api, ctx);
  const std::string error = try_to_load(guests().api, ctx, arguments);
  if (!error.empty())
    api.Log(ctx, "warning", "valkey-swim cannot load %s: %s", std::string(api.text(arguments[1])).c_str(),
            error.c_str());
  return error.empty();
}

bool unload_guest(Guest& guest, Ctx* ctx) {
  if (!call_on_unload(guest, ctx)) return false;
  guests().api.FreeThreadSafeContext(guest.ctx);
  guests().unused_libraries.push_back(guest.library);
  guests().all.remove_if([&](const Guest& other) { return &other == &guest; });
  return true;
}

std::string check_guests() {
  close_unused_libraries();
  for (const Guest& guest : guests().all) {
    if (guest.shares_api && !reports_cluster(*shared_api_pointer(guests().api)))
      return std::string(sharing_text) + ", so the last module has cut '" + guest.name +
             "' off from the cluster: " + how_to_load("PATH");
  }
  return "";
}

std::string why_loader_is_needed(const std::string& path) {
  if (!guests().find_cluster() || is_own_library(path)) return "";
  for (const Guest& guest : guests().all) {
    if (guest.library == find_library(path)) return "that module is loaded already, as '" + guest.name + "'";
    if (guest.shares_api)
      return std::string(sharing_text) + ", so this could cut '" + guest.name +
             "' off from the cluster: use MODULE LOAD " + own_library_path() + " load " + path;
  }
  return "";
}

std::string how_to_load(const std::string& path) {
  return "load it with 'loadmodule " + own_library_path() + " load " + path + "'";
}

}  // namespace vswim::module
