#include "module/server_api/discard_transaction.hpp"

#include <dlfcn.h>

#include <bit>

#include "module/server_api/releases.hpp"

namespace vswim::module {

namespace {

// The server's client is opaque, because its layout changes between releases.
struct ServerFunctions {
  void* (*find_client)(std::uint64_t id);
  void (*discard)(void* client);
};

const ServerFunctions& server_functions() {
  static void* const server = dlopen(nullptr, RTLD_LAZY);
  static const ServerFunctions functions{
      std::bit_cast<decltype(ServerFunctions::find_client)>(dlsym(server, "lookupClientByID")),
      std::bit_cast<decltype(ServerFunctions::discard)>(dlsym(server, "discardTransaction"))};
  return functions;
}

}  // namespace

bool can_discard_transactions(const Api& api) {
  return is_tested_release(api) && server_functions().find_client != nullptr &&
         server_functions().discard != nullptr;
}

void discard_transaction(std::uint64_t client) {
  if (void* found = server_functions().find_client(client)) server_functions().discard(found);
}

}  // namespace vswim::module
