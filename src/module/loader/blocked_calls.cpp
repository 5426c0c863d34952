#include "module/loader/blocked_calls.hpp"

#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <utility>

#include "module/loader/client_api.hpp"
#include "module/loader/guests.hpp"

namespace vswim::module {

namespace {

struct BlockedCall {
  std::uint64_t client = 0;
  bool is_on_keys = false;
  CommandFunction reply = nullptr, time_out = nullptr;
  DisconnectFunction disconnect = nullptr;
  bool is_unblocked = false;  // The server may have freed the handle.
};

// Threads of other modules use it too.
class BlockedCalls {
 public:
  void add(BlockedClient* handle, const BlockedCall& call) {
    const std::lock_guard lock(mutex_);
    calls_[handle] = call;
    by_client_.emplace(call.client, handle);
  }
  std::optional<BlockedCall> find(BlockedClient* handle) {
    const std::lock_guard lock(mutex_);
    const auto found = calls_.find(handle);
    return found == calls_.end() ? std::nullopt : std::optional(found->second);
  }
  template <class Change>
  void change(BlockedClient* handle, const Change& change) {
    const std::lock_guard lock(mutex_);
    if (const auto found = calls_.find(handle); found != calls_.end()) change(found->second);
  }
  void remove(BlockedClient* handle) {
    const std::lock_guard lock(mutex_);
    if (const auto entry = calls_.extract(handle)) by_client_.erase({entry.mapped().client, handle});
  }
  BlockedClient* any_of(std::uint64_t client) {
    const std::lock_guard lock(mutex_);
    const auto found = by_client_.lower_bound({client, nullptr});
    return found != by_client_.end() && found->first == client ? found->second : nullptr;
  }

 private:
  std::mutex mutex_;
  std::map<BlockedClient*, BlockedCall> calls_;
  std::set<std::pair<std::uint64_t, BlockedClient*>> by_client_;
};

BlockedCalls& calls() {
  static auto* const all = new BlockedCalls;  // Those threads may still run while the process exits.
  return *all;
}

std::uint64_t count_of_calls = 0;
thread_local Ctx* disconnecting = nullptr;

const Api& server() { return guests().api; }

// If the client has left, the module is not called back, and so it changes nothing.
template <CommandFunction BlockedCall::*callback>
int call_back(Ctx* ctx, String** arguments, int count) {
  BlockedClient* handle = server().GetBlockedClientHandle(ctx);
  const auto call = calls().find(handle);
  const bool is_wanted = call && (*call).*callback != nullptr;
  const ServedClientScope served(*guests().host, call ? call->client : 0);
  const int status = is_wanted && served.is_connected() ? ((*call).*callback)(ctx, arguments, count)
                                                        : server().ReplyWithNull(ctx);
  const bool waits_on = status != api_ok && call && call->is_on_keys && callback == &BlockedCall::reply;
  if (!waits_on) calls().remove(handle);
  return status;
}

int refuse_to_block(Ctx* ctx, String**, int) {
  return server().ReplyWithError(ctx, "ERR Blocking module command called from transaction");
}

// `block` takes the two callbacks and the timeout. In a transaction, a wait with a reply callback ends as soon as possible.
template <class Block>
BlockedClient* block_call(BlockedCall call, long long timeout_ms, const Block& block) {
  const ClientInfo* client = served_client();
  if (client != nullptr && runs_in_transaction() && call.reply != nullptr) {
    call.reply = call.time_out = refuse_to_block;
    timeout_ms = 1;
  }
  // The server lets a wait for keys be ended from outside only if it has a timeout callback.
  const bool may_time_out = call.is_on_keys || timeout_ms != 0 || call.time_out != nullptr;
  BlockedClient* handle = client == nullptr
                              ? block(call.reply, call.time_out, timeout_ms)
                              : block(call.reply != nullptr ? call_back<&BlockedCall::reply> : nullptr,
                                      may_time_out ? call_back<&BlockedCall::time_out> : nullptr, timeout_ms);
  calls().remove(handle);  // An earlier handle may have had the same address.
  if (handle != nullptr) ++count_of_calls;
  if (client == nullptr || handle == nullptr) return handle;
  call.client = client->id;
  calls().add(handle, call);
  return handle;
}

BlockedClient* block_client(Ctx* ctx, CommandFunction reply, CommandFunction time_out, FreeFunction release,
                            long long timeout_ms) {
  return block_call({0, false, reply, time_out}, timeout_ms,
                    [&](auto on_reply, auto on_timeout, long long timeout) {
                      return server().BlockClient(ctx, on_reply, on_timeout, release, timeout);
                    });
}

BlockedClient* block_on_keys_with_flags(Ctx* ctx, CommandFunction reply, CommandFunction time_out,
                                        FreeFunction release, long long timeout_ms, String** keys, int count,
                                        void* data, int flags) {
  return block_call({0, true, reply, time_out}, timeout_ms,
                    [&](auto on_reply, auto on_timeout, long long timeout) {
                      return server().BlockClientOnKeysWithFlags(ctx, on_reply, on_timeout, release, timeout,
                                                                 keys, count, data, flags);
                    });
}

BlockedClient* block_on_keys(Ctx* ctx, CommandFunction reply, CommandFunction time_out, FreeFunction release,
                             long long timeout_ms, String** keys, int count, void* data) {
  return block_on_keys_with_flags(ctx, reply, time_out, release, timeout_ms, keys, count, data, 0);
}

void set_disconnect_callback(BlockedClient* handle, DisconnectFunction callback) {
  calls().change(handle, [&](BlockedCall& call) { call.disconnect = callback; });
  server().SetDisconnectCallback(handle, callback);
}

int unblock_client(BlockedClient* handle, void* data) {
  const auto call = calls().find(handle);
  if (call && call->reply == nullptr) calls().remove(handle);  // No callback will remove it.
  calls().change(handle, [](BlockedCall& waiting) { waiting.is_unblocked = true; });
  return server().UnblockClient(handle, data);
}

int abort_block(BlockedClient* handle) {
  calls().remove(handle);
  return server().AbortBlock(handle);
}

void* private_data(Ctx* ctx) {
  return ctx == disconnecting ? server().BlockClientGetPrivateData(server().GetBlockedClientHandle(ctx))
                              : server().GetBlockedClientPrivateData(ctx);
}

}  // namespace

Substitutes blocking_functions() {
  static const Substitute all[] = {{"BlockClient", block_client},
                                   {"BlockClientOnKeys", block_on_keys},
                                   {"BlockClientOnKeysWithFlags", block_on_keys_with_flags},
                                   {"SetDisconnectCallback", set_disconnect_callback},
                                   {"UnblockClient", unblock_client},
                                   {"AbortBlock", abort_block},
                                   {"GetBlockedClientPrivateData", private_data}};
  return all;
}

// The server frees handles only on this thread, and not while this runs.
void end_blocked_calls(std::uint64_t client) {
  while (BlockedClient* handle = calls().any_of(client)) {
    const auto call = calls().find(handle);
    calls().remove(handle);
    if (!call || call->is_unblocked) continue;
    if (call->disconnect != nullptr) {
      disconnecting = server().GetThreadSafeContext(handle);
      call->disconnect(disconnecting, handle);
      server().FreeThreadSafeContext(std::exchange(disconnecting, nullptr));
    }
    if (call->is_on_keys) server().UnblockClient(handle, nullptr);
  }
}

std::uint64_t blocked_call_count() { return count_of_calls; }

}  // namespace vswim::module
