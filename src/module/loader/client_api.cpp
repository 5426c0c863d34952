#include "module/loader/client_api.hpp"

#include <atomic>
#include <map>
#include <thread>

#include "module/loader/guests.hpp"

namespace vswim::module {

namespace {

struct BlockedCall {
  std::uint64_t client = 0;
  CommandFunction reply = nullptr, time_out = nullptr;
};

std::atomic<bool> is_in_transaction = false;  // Threads ask for their context's flags too.
std::map<const BlockedClient*, BlockedCall> blocked_calls;

const Api& server() { return guests().api; }

const ClientInfo* served_client() {
  return guests().host != nullptr && std::this_thread::get_id() == guests().main_thread
             ? guests().host->served_client
             : nullptr;
}

unsigned long long client_id(Ctx* ctx) {
  return served_client() != nullptr ? served_client()->id : server().GetClientId(ctx);
}

// The server cannot cancel a call that a module has blocked. If its client has left, the module is not called back, and so it
// changes nothing.
template <CommandFunction BlockedCall::*callback>
int call_back_unless_abandoned(Ctx* ctx, String** arguments, int count) {
  const BlockedClient* blocked = server().GetBlockedClientHandle(ctx);
  const BlockedCall call = blocked_calls.at(blocked);
  const bool is_abandoned = server().GetInfoOfAnyClient(nullptr, call.client) != api_ok;
  const int status = is_abandoned ? server().ReplyWithNull(ctx) : (call.*callback)(ctx, arguments, count);
  if (status == api_ok || callback == &BlockedCall::time_out) blocked_calls.erase(blocked);
  return status;
}

template <class Block>
BlockedClient* block_with(CommandFunction reply, CommandFunction time_out, const Block& block) {
  const ClientInfo* client = served_client();
  if (client == nullptr || (reply == nullptr && time_out == nullptr)) return block(reply, time_out);
  BlockedClient* blocked =
      block(reply != nullptr ? call_back_unless_abandoned<&BlockedCall::reply> : nullptr,
            time_out != nullptr ? call_back_unless_abandoned<&BlockedCall::time_out> : nullptr);
  if (blocked != nullptr) blocked_calls[blocked] = {client->id, reply, time_out};
  return blocked;
}

BlockedClient* block_client(Ctx* ctx, CommandFunction reply, CommandFunction time_out, FreeFunction release,
                            long long timeout_ms) {
  return block_with(reply, time_out, [&](CommandFunction on_reply, CommandFunction on_timeout) {
    return server().BlockClient(ctx, on_reply, on_timeout, release, timeout_ms);
  });
}

int refuse_to_block(Ctx* ctx, String**, int) {
  return server().ReplyWithError(ctx, "ERR Blocking module command called from transaction");
}

// In a transaction the wait ends as soon as possible, with the error that the server gives in its own transactions.
BlockedClient* block_on_keys_with_flags(Ctx* ctx, CommandFunction reply, CommandFunction time_out,
                                        FreeFunction release, long long timeout_ms, String** keys, int count,
                                        void* data, int flags) {
  const auto block = [&](CommandFunction on_reply, CommandFunction on_timeout) {
    return server().BlockClientOnKeysWithFlags(ctx, on_reply, on_timeout, release,
                                               is_in_transaction ? 1 : timeout_ms, keys, count, data, flags);
  };
  return is_in_transaction ? block(refuse_to_block, refuse_to_block) : block_with(reply, time_out, block);
}

BlockedClient* block_on_keys(Ctx* ctx, CommandFunction reply, CommandFunction time_out, FreeFunction release,
                             long long timeout_ms, String** keys, int count, void* data) {
  return block_on_keys_with_flags(ctx, reply, time_out, release, timeout_ms, keys, count, data, 0);
}

}  // namespace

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
  static const Substitute all[] = {
      {"GetContextFlags", context_flags},   {"GetClientId", client_id},
      {"GetClientInfoById", client_info},   {"BlockClient", block_client},
      {"BlockClientOnKeys", block_on_keys}, {"BlockClientOnKeysWithFlags", block_on_keys_with_flags}};
  return all;
}

}  // namespace vswim::module
