// The functions by which a module learns about its client. When this module runs a client's command, the server knows only of a call.
// These substitutes answer as if the server ran the command. All other modules get them, with or without the loader.
#pragma once

#include <cstdint>

#include "module/loader/substitutes.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

Substitutes client_functions();

int context_flags(Ctx* ctx);
int client_info(ClientInfo* info, std::uint64_t id);
const ClientInfo*
served_client();  // It is null unless this module is running a client's command on this thread.
bool runs_in_transaction();

// The user of another module as which this client has logged in last, or null. The server cannot find such users by name.
User* module_user_of(std::uint64_t client);
void forget_module_user(std::uint64_t client);
// Carries out a login that another module has asked for while the client was waiting. The context has to be that client's own.
bool finish_login(Ctx* ctx, std::uint64_t client);
// The server closes a client that has logged itself out after the reply. If that reply had to wait, the server never sends it.
void close_logged_out_clients(const Api& api, Ctx* ctx);

// While it exists, other modules are told that this client has sent the command. The id 0 changes nothing.
// If the client's own context is given, a login takes effect at once.
class ServedClientScope {
 public:
  ServedClientScope(const Api& api, std::uint64_t client, Ctx* own_context = nullptr);
  ~ServedClientScope();
  ServedClientScope(const ServedClientScope&) = delete;
  ServedClientScope& operator=(const ServedClientScope&) = delete;
  bool is_connected() const { return api_.served_client == &info_; }

 private:
  const Api& api_;
  const ClientInfo* before_;
  Ctx* context_before_;
  ClientInfo info_;
};

// While it exists, other modules are told that they run in a transaction.
class TransactionScope {
 public:
  TransactionScope();
  ~TransactionScope();
  TransactionScope(const TransactionScope&) = delete;
  TransactionScope& operator=(const TransactionScope&) = delete;
};

}  // namespace vswim::module
