#include "module/loader/client_api.hpp"

#include <atomic>
#include <map>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "module/loader/guests.hpp"
#include "module/server_api/users.hpp"

namespace vswim::module {

namespace {

struct Login {
  User* user;  // If it is null, the name is that of an ACL user.
  std::string name;
  void *on_change, *data;
};

std::atomic<bool> is_in_transaction = false;     // Threads ask for their context's flags too.
std::map<std::uint64_t, User*> module_users;     // by client
std::map<std::uint64_t, Login> deferred_logins;  // by client
Ctx* served_context = nullptr;
std::vector<std::uint64_t> logged_out_clients;

const Api& server() { return guests().api; }

unsigned long long client_id(Ctx* ctx) {
  return served_client() != nullptr ? served_client()->id : server().GetClientId(ctx);
}

int log_in(Ctx* ctx, const Login& login, std::uint64_t* id) {
  if (login.user == nullptr)
    return server().AuthenticateClientWithACLUser(ctx, login.name.data(), login.name.size(), login.on_change,
                                                  login.data, id);
  const int status = server().AuthenticateClientWithUser(ctx, login.user, login.on_change, login.data, id);
  if (status == api_ok) module_users[server().GetClientId(ctx)] = login.user;
  return status;
}

bool is_enabled(const Login& login) {
  if (login.user != nullptr) return !rules_of(server(), login.user).empty();
  Strings name(server());
  name.add(login.name);
  return !rules_of(server(), *name.data()).empty();
}

// The server refuses to log in the client of a call. Without the real client's context, the login has to wait for the reply.
int log_in_real_client(Ctx* ctx, Login login, std::uint64_t* id) {
  if (served_client() == nullptr) return log_in(ctx, login, id);
  if (served_context != nullptr) return log_in(served_context, login, id);
  if (!is_enabled(login)) return api_err;
  if (id != nullptr) *id = served_client()->id;
  deferred_logins.insert_or_assign(served_client()->id, std::move(login));
  return api_ok;
}

int authenticate_as_acl_user(Ctx* ctx, const char* name, std::size_t length, void* on_change, void* data,
                             std::uint64_t* id) {
  return log_in_real_client(ctx, {nullptr, {name, length}, on_change, data}, id);
}

int authenticate_client(Ctx* ctx, User* user, void* on_change, void* data, std::uint64_t* id) {
  return log_in_real_client(ctx, {user, "", on_change, data}, id);
}

int log_out(Ctx* ctx, std::uint64_t id) {
  if (served_client() != nullptr && served_client()->id == id) logged_out_clients.push_back(id);
  return server().DeauthenticateAndCloseClient(ctx, id);
}

int free_user(User* user) {
  if (served_client() != nullptr && module_user_of(served_client()->id) == user)
    logged_out_clients.push_back(served_client()->id);
  std::erase_if(deferred_logins, [&](const auto& entry) { return entry.second.user == user; });
  return server().FreeModuleUser(user);
}

}  // namespace

bool finish_login(Ctx* ctx, std::uint64_t client) {
  const auto entry = deferred_logins.extract(client);
  return entry && log_in(ctx, entry.mapped(), nullptr) == api_ok;
}

void close_logged_out_clients(const Api& api, Ctx* ctx) {
  for (const std::uint64_t id : std::exchange(logged_out_clients, {}))
    api.DeauthenticateAndCloseClient(ctx, id);
}

const ClientInfo* served_client() {
  return guests().host != nullptr && std::this_thread::get_id() == guests().main_thread
             ? guests().host->served_client
             : nullptr;
}

bool runs_in_transaction() { return is_in_transaction; }

User* module_user_of(std::uint64_t client) {
  const auto found = module_users.find(client);
  return found == module_users.end() ? nullptr : found->second;
}

void forget_module_user(std::uint64_t client) {
  module_users.erase(client);
  deferred_logins.erase(client);
}

ServedClientScope::ServedClientScope(const Api& api, std::uint64_t client, Ctx* own_context)
    : api_(api), before_(api.served_client), context_before_(served_context) {
  if (client == 0 || api.GetClientInfoById(&info_, client) != api_ok) return;
  api.served_client = &info_;
  served_context = own_context;
}

ServedClientScope::~ServedClientScope() {
  api_.served_client = before_;
  served_context = context_before_;
}

// valkey-search delays the reply to a write unless it is told of a transaction or a script, and does not ask whether it may.
int context_flags(Ctx* ctx) {
  const int flags = server().GetContextFlags(ctx);
  if (is_in_transaction) return flags | context_flag::multi | context_flag::deny_blocking;
  constexpr int known_reasons = context_flag::replicated | context_flag::loading | context_flag::script;
  const bool cannot_wait = (flags & context_flag::deny_blocking) != 0 && (flags & known_reasons) == 0;
  return flags | (cannot_wait ? context_flag::multi : 0);
}

int client_info(ClientInfo* info, std::uint64_t id) {
  if (served_client() == nullptr || info == nullptr || info->version != 1)
    return server().GetInfoOfAnyClient(info, id);
  return guests().host->GetClientInfoById(info, id);
}

TransactionScope::TransactionScope() { is_in_transaction.store(true, std::memory_order_relaxed); }
TransactionScope::~TransactionScope() { is_in_transaction.store(false, std::memory_order_relaxed); }

Substitutes client_functions() {
  static const Substitute all[] = {{"GetContextFlags", context_flags},
                                   {"GetClientId", client_id},
                                   {"GetClientInfoById", client_info},
                                   {"AuthenticateClientWithACLUser", authenticate_as_acl_user},
                                   {"AuthenticateClientWithUser", authenticate_client},
                                   {"DeauthenticateAndCloseClient", log_out},
                                   {"FreeModuleUser", free_user}};
  return all;
}

}  // namespace vswim::module
