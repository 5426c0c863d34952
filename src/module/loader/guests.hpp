// The modules that the loader has loaded, called guests. The functions that they call carry no context of ours, so this is global.
#pragma once

#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "module/loader/module_messages.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

class GuestCluster;

using FindFunction = int (*)(const char* name, void* target);
using MessageReceiver = void (*)(Ctx*, const char* sender, std::uint8_t type, const unsigned char* payload,
                                 std::uint32_t size);

// The first field of OnLoad's context is the function by which a module looks up all others.
inline FindFunction& find_function_of(Ctx* ctx) { return *reinterpret_cast<FindFunction*>(ctx); }

struct Guest {
  std::vector<std::string> arguments;  // of loadmodule: the keyword, the guest's path, and its own arguments
  void* library = nullptr;
  std::string name;
  const void* module = nullptr;  // the server's record of it
  Ctx* ctx = nullptr;            // It is null until the guest is loaded.
  bool shares_api =
      false;  // It calls the API through pointers that belong to the server, and that other modules set too.
  std::map<std::uint8_t, MessageReceiver> receivers;
  std::deque<std::pair<NodeId, ModuleMessage>> inbox;  // Each message has a timer.
};

struct Guests {
  void meet_server(const Api& its_api, Ctx* on_load);
  Guest* of(const Ctx* ctx);
  Guest* named(std::string_view name);
  bool find_cluster() const { return cluster != nullptr; }

  Api api;
  FindFunction find_in_server = nullptr;
  const Api* host = nullptr;  // It is null unless this library is also loaded as the module itself.
  GuestCluster* cluster =
      nullptr;  // It is null in a set and in a native cluster, where guests get the server's own answers.
  const std::thread::id main_thread = std::this_thread::get_id();
  std::list<Guest> all;
  std::vector<void*> unused_libraries;  // They are closed once the server has forgotten their functions.
};

Guests& guests();

}  // namespace vswim::module
