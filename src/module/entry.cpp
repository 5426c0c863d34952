// What the server sees of the module: OnLoad, and the plain functions it calls back. The file-local pointer
// below exists because most of the server's callbacks carry no context; the project has no other global state
// but the modules in loader/guests.cpp, the words in command_line.cpp, the sockets in runtime/close_in_children.cpp and what the machine slept in
// runtime/clock.cpp.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/text.hpp"
#include "module/commands/all_command.hpp"
#include "module/commands/carry_out.hpp"
#include "module/config/configs.hpp"
#include "module/host.hpp"
#include "module/loader/blocked_calls.hpp"
#include "module/loader/client_api.hpp"
#include "module/loader/loader.hpp"
#include "module/requirements.hpp"
#include "module/server_api/other_modules.hpp"

namespace vswim::module {
namespace {

struct Loaded {
  Api api;
  OwnSettings own;
  std::unique_ptr<Host> host;
  std::optional<std::vector<std::string>> arguments_to_show;  // in place of those of loadmodule
  const void *client_in_filter = nullptr,
             *client_in_command = nullptr;  // of the order that try_order() sends
  Filter* filter = nullptr;                 // the server's handle
  bool expects_own_line = false;  // The loader has loaded this module ahead of its line in the configuration.
  String* tried_word = nullptr;   // for the one order of gives_own_words()
};
Loaded* loaded = nullptr;  // set once by OnLoad, lives until the process ends

Host& host() { return *loaded->host; }

constexpr int module_version = 1;

// ---- commands ----
// Behind every name of this module's: a user's command, or part of one (orders.hpp).
int order(Ctx* ctx, String** arguments, int count) {
  if (loaded->tried_word) {
    std::swap(arguments[0], loaded->tried_word);
    loaded->client_in_command = client_address(ctx);
    return loaded->api.ReplyWithNull(ctx);
  }
  if (!host().internal_client().block(ctx)) carry_out(host().command_context(), ctx, arguments, count);
  return api_ok;
}

int all_command(Ctx* ctx, String** arguments, int count) {
  answer_all(host().command_context(), ctx, {arguments, arguments + count});
  return api_ok;
}

int waiting_answer(Ctx* ctx, String**, int) { return host().answer_waiting(ctx); }
int waiting_time_out(Ctx* ctx, String**, int) { return host().waiting().time_out(ctx); }
int internal_reply(Ctx* ctx, String**, int) { return host().internal_client().reply(ctx); }
void waiting_over(Ctx*, void* waiting) { host().waiting().over(waiting); }
void waiting_gone(Ctx* ctx, BlockedClient*) { host().waiting().gone(ctx); }
void call_unblocked(Ctx*, CallReply* reply, void* waiting) { host().blocking().unblocked(reply, waiting); }
void late_reply(Ctx*, CallReply* reply, void* late) {
  host().held().confirm_again(host().run_as().came_late(reply, late));
}
void run_due(Ctx* timer, void* run) { host().detached().due(timer, run); }

// ---- events ----
void on_filter(FilterCtx* filter) { host().filter().on_command(filter); }
void on_turn(int, void*, int) { host().turn(__builtin_frame_address(0)); }
void on_info(InfoCtx* info, int crash_report) { host().info().add_section(info, crash_report != 0); }
void on_signal(int signal) {
  if (host().graceful_end().note_signal(signal)) return host().graceful_end().call_server_handler(signal);
  host().loop().wake();
}
// The server stores the arguments after OnLoad. It serves no client before it loads data or first goes to sleep.
void hide_password(Ctx* ctx) {
  if (!loaded->arguments_to_show) return;
  show_arguments(loaded->api, ctx, *loaded->arguments_to_show);
  loaded->arguments_to_show.reset();
}
void on_loop(Ctx* ctx, ServerEvent, std::uint64_t what, void*) {
  if (what != event::before_sleep) return;
  hide_password(ctx);
  host().filter().no_command_runs();
  host().before_sleep();
}
// The server calls filters in the order of their registration, and commands have to be routed as the others have rewritten them.
bool register_filter_last(Ctx* ctx) {
  if (loaded->filter != nullptr) loaded->api.UnregisterCommandFilter(ctx, loaded->filter);
  loaded->filter = loaded->api.RegisterCommandFilter(ctx, on_filter, 0);
  return loaded->filter != nullptr;
}
void on_beat(Ctx* ctx, ServerEvent, std::uint64_t, void*) {
  if (host().filter().situation.beside_others) register_filter_last(ctx);
  host().beat();
}
void on_client(Ctx*, ServerEvent, std::uint64_t what, void* data) {
  const auto id = static_cast<const ClientInfo*>(data)->id;
  if (what == event::client_connected) host().client_connected(id);
  if (what != event::client_disconnected) return;
  host().client_gone(id);
  end_blocked_calls(id);
  forget_module_user(id);
}
void on_command_result(Ctx*, ServerEvent, std::uint64_t, void* data) {
  if (loaded->host) host().command_ran(*static_cast<const CommandResult*>(data));  // not while it is made
}
void on_key(Ctx*, ServerEvent, std::uint64_t what, void* data) {
  if (what == event::key_expired) host().filter().inner.key_has_expired();
  if (what == event::key_overwritten || !host().routing().policy.counts_keys_by_slot) return;
  const String* name = loaded->api.GetKeyNameFromModuleKey(static_cast<const KeyInfo*>(data)->key);
  host().keyspace().removed(loaded->api.text(name));
}
int on_notification(Ctx* ctx, int type, const char*, String* key) {
  if ((type & (notify::new_key | notify::loaded)) != 0) {
    if (host().routing().policy.counts_keys_by_slot)
      host().keyspace().added(loaded->api.text(key), loaded->api.GetSelectedDb(ctx));
  } else {
    host().key_written(ctx, key, (type & notify::evicted) != 0);
  }
  return api_ok;
}
void on_flush(Ctx*, ServerEvent, std::uint64_t what, void* data) {
  const auto* info = static_cast<const FlushInfo*>(data);
  if (what == event::flush_start && (info->database <= 0 || host().routing().policy.has_all_databases))
    host().emptied();
}
void on_swap(Ctx*, ServerEvent, std::uint64_t, void*) { host().swapped(); }
void on_loading(Ctx* ctx, ServerEvent, std::uint64_t what, void*) {
  hide_password(ctx);
  host().loading_changed(what);
}
void on_role(Ctx*, ServerEvent, std::uint64_t, void*) { host().role_changed(); }
// Other modules may remove keys of which no notification tells. Nobody else does, and being told of keys costs
// each command that overwrites one.
bool follow_keys_of_others(Ctx* ctx) {
  const Api& api = loaded->api;
  const bool others = host().read_modules();
  host().listen_to_keys();
  return !others || api.SubscribeToServerEvent(ctx, event::key, on_key) == api_ok;
}
void on_module(Ctx* ctx, ServerEvent, std::uint64_t, void*) {
  host().modules_changed();
  follow_keys_of_others(ctx);
  register_filter_last(ctx);
}
void on_config(Ctx*, ServerEvent, std::uint64_t, void*) { host().settings_changed(); }
void on_saving(Ctx*, ServerEvent, std::uint64_t what, void*) { host().saving(what); }
void on_fork(Ctx*, ServerEvent, std::uint64_t, void*) { host().forked(); }
void on_shutdown(Ctx*, ServerEvent, std::uint64_t, void*) { host().shutting_down(); }

bool subscribe(Ctx* ctx) {
  const Api& api = loaded->api;
  const std::pair<ServerEvent, EventFunction> events[] = {
      {event::event_loop, on_loop},          {event::client_change, on_client},
      {event::flush_db, on_flush},           {event::loading, on_loading},
      {event::role_changed, on_role},        {event::replica_change, on_role},
      {event::primary_link_change, on_role}, {event::config, on_config},
      {event::module_change, on_module},     {event::shutdown, on_shutdown},
      {event::cron_loop, on_beat},           {event::saving, on_saving},
      {event::fork_child, on_fork},          {event::swap_db, on_swap},
  };
  for (const auto& [which, function] : events) {
    if (api.SubscribeToServerEvent(ctx, which, function) != api_ok) return false;
  }
  return follow_keys_of_others(ctx) && api.RegisterInfoFunc(ctx, on_info) == api_ok &&
         register_filter_last(ctx);
}

// ---- other modules ----
// "swim.lease-until-ns": up to when this node may serve as primary, CLOCK_BOOTTIME, 0 when it is none. Main
// thread only. The tests' trace module compares it with the moment of each execution; nothing is paid for it
// otherwise.
std::int64_t lease_until_ns() {
  const Instant until = host().lease_until();
  return until == Instant{} ? 0 : (until + runtime::boottime_offset_now()).ns;
}

// ---- loading ----
bool may_load(Ctx* ctx, std::string& error) {
  const int flags = loaded->api.GetContextFlags(ctx);
  if ((flags & context_flag::cluster) != 0) {
    error = "cluster-enabled is yes, but this module replaces native cluster mode; set cluster-enabled no";
    return false;
  }
  if ((flags & context_flag::server_startup) == 0) {
    error =
        "load the module when the server starts (loadmodule in the configuration or --loadmodule), not by "
        "MODULE LOAD: clients that are already connected would bypass the module's checks";
    return false;
  }
  return true;
}

// For what the module does all day long: it puts a word before a command, and the server runs another one.
void try_filter(FilterCtx* filter) {
  loaded->api.CommandFilterArgInsert(filter, 0, loaded->api.make("PING"));
}

// Finds out by one order what the module API does not promise.
void try_order(Ctx* ctx) {
  Api& api = loaded->api;
  const auto note_client = [](FilterCtx* filter) { loaded->client_in_filter = client_address(filter); };
  Filter* filter = api.RegisterCommandFilter(ctx, note_client, 0);
  api.gives_own_words = gives_own_words(api, ctx, "swim.order", loaded->tried_word);
  api.UnregisterCommandFilter(ctx, filter);
  const void* client = loaded->client_in_filter;
  const bool has_layout =
      client != nullptr && client == loaded->client_in_command && client != client_address(ctx);
  host().clients().compares_addresses = has_layout;
  if (!has_layout)
    host().log().warning(
        "on this server, do not load other modules that reply from threads: their calls cannot be "
        "distinguished from client requests");
}

bool load(Ctx* ctx, const std::vector<std::string_view>& arguments, std::string& error) {
  const Api& api = loaded->api;
  if (!may_load(ctx, error) || !parse_arguments(arguments, loaded->own, error)) return false;
  if (error = what_is_missing(loaded->api, ctx, try_filter); !error.empty()) return false;
  const bool has_password = !loaded->own.sentinel_password.empty();
  loaded->own.shows_sentinel_password = has_password && api.UpdateRuntimeArgs == nullptr;
  if (has_password && api.UpdateRuntimeArgs != nullptr)
    loaded->arguments_to_show = without_password(arguments);
  if (!register_configs(api, ctx, loaded->own, error)) return false;
  const Host::Callbacks callbacks{
      on_turn,           on_signal,       {waiting_answer, waiting_time_out, waiting_over, waiting_gone},
      call_unblocked,    late_reply,      run_due,
      on_command_result, on_notification, internal_reply};
  loaded->host = Host::start(api, api.GetDetachedThreadSafeContext(ctx), loaded->own, callbacks, error);
  if (!loaded->host) return false;
  guests().meet_server(api, ctx);
  const bool has_commands =
      loaded->host->create_commands(ctx, order) && create_all_command(api, ctx, all_command);
  if (has_commands) try_order(ctx);
  if (!has_commands || !subscribe(ctx)) {
    error = "the server refused to register a command, an event or the command filter";
    return false;
  }
  if (api.ExportSharedAPI) {
    api.ExportSharedAPI(ctx, "swim.lease-until-ns", reinterpret_cast<void*>(&lease_until_ns));
  }
  if (api.RegisterClusterProvider) {
    host().log().notice("this server has its own cluster core, but the module uses the one that it includes");
  }
  guests().host = &api;
  if (loaded->own.slots) guests().cluster = &host().guest_cluster();
  return true;
}

int load_another(const Api& api, Ctx* ctx, String** arguments, int count) {
  const bool comes_first = loaded == nullptr;
  const bool is_loaded = load_guest(api, ctx, {arguments, static_cast<std::size_t>(count)});
  if (comes_first && loaded != nullptr) loaded->expects_own_line = true;
  return is_loaded ? api_ok : api_err;
}

}  // namespace
}  // namespace vswim::module

extern "C" {

__attribute__((visibility("default"))) int ValkeyModule_OnLoad(vswim::module::Ctx* ctx,
                                                               vswim::module::String** arguments, int count) {
  using namespace vswim::module;
  auto fresh = std::make_unique<Loaded>();
  std::string error;
  if (!fresh->api.bind(ctx, error)) {
    if (fresh->api.Log) {
      fresh->api.Log(
          ctx, "warning",
          "valkey-swim needs functions of the module API that this server lacks (8.0 has them): %s",
          error.c_str());
    }
    return api_err;
  }
  if (count > 0 && vswim::equal_ignoring_case(fresh->api.text(arguments[0]), loader_keyword))
    return load_another(fresh->api, ctx, arguments, count);
  const bool again = fresh->api.IsModuleNameBusy(module_name);
  const bool starts = (fresh->api.GetContextFlags(ctx) & context_flag::server_startup) != 0;
  if (again && !starts) return api_err;
  fresh->api.SetModuleAttribs(ctx, module_name, module_version, api_version);
  if (again) {
    // An error would end the server. CONFIG REWRITE puts a line into the main file also for a module that an
    // included file or the command line loads. The server keeps the first of two modules of one name.
    if (loaded != nullptr && std::exchange(loaded->expects_own_line, false)) return api_ok;
    fresh->api.Log(ctx, "warning", "valkey-swim is loaded already: a second loadmodule for it has no effect");
    return api_ok;
  }
  std::vector<std::string_view> words;
  words.reserve(static_cast<std::size_t>(count));
  for (int i = 0; i < count; ++i) words.push_back(fresh->api.text(arguments[i]));
  loaded = fresh.release();
  if (load(ctx, words, error)) return api_ok;
  loaded->api.Log(ctx, "warning", "valkey-swim is not loaded: %s", error.c_str());
  loaded->host.reset();
  return api_err;
}

// Clients, slots and a lease depend on it: it stays until the server ends, which from 9.1 on lets all modules go first. The
// code stays in place then (-z nodelete in cmake/products.cmake): what it has in memory is ended by the process.
__attribute__((visibility("default"))) int ValkeyModule_OnUnload(vswim::module::Ctx* ctx) {
  using namespace vswim::module;
  if (Guest* guest = guests().of(ctx)) return unload_guest(*guest, ctx) ? api_ok : api_err;
  return loaded != nullptr && loaded->host && loaded->host->has_ended() ? api_ok : api_err;
}

}  // extern "C"
