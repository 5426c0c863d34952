// The functions by which a module learns about its client, and blocks it. When this module runs a client's command, the server
// knows only of a call, which has no transaction and never disconnects. These substitutes act as if the server ran the command.
// All other modules get them, with or without the loader.
#pragma once

#include <cstdint>

#include "module/loader/substitutes.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

Substitutes client_functions();

int context_flags(Ctx* ctx);
int client_info(ClientInfo* info, std::uint64_t id);

// While it exists, other modules are told that they run in a transaction.
class TransactionScope {
 public:
  TransactionScope();
  ~TransactionScope();
  TransactionScope(const TransactionScope&) = delete;
  TransactionScope& operator=(const TransactionScope&) = delete;
};

}  // namespace vswim::module
