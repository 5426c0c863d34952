#include "module/clients/waiting_clients.hpp"

#include <memory>

#include "module/loader/client_api.hpp"

namespace vswim::module {

std::string WaitingClients::key_of(std::uint64_t client) { return "swim.waits:" + std::to_string(client); }

bool WaitingClients::wait(Ctx* ctx, Wait wait) {
  constexpr int cannot_wait = context_flag::script | context_flag::multi | context_flag::deny_blocking;
  ClientState* client = clients_.of(api_, ctx);
  if (!client || (api_.GetContextFlags(ctx) & cannot_wait) != 0) return false;
  auto waiting = std::make_unique<Waiting>(Waiting{client->id, std::move(wait), api_.GetSelectedDb(ctx)});
  String* key = api_.make(key_of(client->id));
  BlockedClient* blocked = api_.BlockClientOnKeysWithFlags(
      ctx, callbacks_.answer, waiting->wait.times_out ? callbacks_.time_out : nullptr, callbacks_.over, 0,
      &key, 1, waiting.get(), block_until_signalled);
  api_.FreeString(nullptr, key);
  if (!blocked) return false;
  api_.SetDisconnectCallback(blocked, callbacks_.gone);
  client->waits_for_us = true;
  waiting_[client->id] = waiting.release();
  return true;
}

void WaitingClients::wake(std::uint64_t client) {
  const auto found = waiting_.find(client);
  if (found == waiting_.end() || std::exchange(found->second->woken, true)) return;
  ++due_;
  String* key = api_.make(key_of(client));
  api_.SelectDb(ctx_, found->second->database);
  api_.SignalKeyAsReady(ctx_, key);
  api_.SelectDb(ctx_, 0);
  api_.FreeString(nullptr, key);
  stir_();
}

bool WaitingClients::has_run(std::uint64_t client) const {
  const auto found = waiting_.find(client);
  return found != waiting_.end() && found->second->wait.has_run && found->second->wait.has_run();
}

void WaitingClients::asked(Waiting& waiting) {
  if (std::exchange(waiting.woken, false)) --due_;
}

bool WaitingClients::end(Waiting& waiting) {
  asked(waiting);
  const auto found = waiting_.find(waiting.client);
  if (found == waiting_.end() || found->second != &waiting) return false;
  waiting_.erase(found);
  if (ClientState* client = clients_.find(waiting.client)) client->waits_for_us = false;
  return true;
}

int WaitingClients::answer(Ctx* ctx) {
  Waiting* waiting = of(ctx);
  if (!waiting) return api_err;
  asked(*waiting);
  if (ClientState* client = clients_.find(waiting->client);
      client != nullptr && finish_login(ctx, client->id))
    client->rights_of = 0;
  if (!waiting->wait.answer(ctx)) return api_err;  // it waits on
  end(*waiting);
  return api_ok;
}

int WaitingClients::time_out(Ctx* ctx) {
  gone(ctx);
  return api_.ReplyWithNullArray(ctx);
}

void WaitingClients::gone(Ctx* ctx) {
  Waiting* waiting = of(ctx);
  if (!waiting || !end(*waiting)) return;
  const Wait& wait = waiting->wait;
  // The server's words for the end of a wait mean "nothing happened". Who must not read them is disconnected.
  const bool is_connected = clients_.find(waiting->client) != nullptr;
  if (is_connected && wait.has_run && wait.has_run())
    api_.DeauthenticateAndCloseClient(ctx_, waiting->client);
  if (wait.gone) wait.gone();
}

void WaitingClients::over(void* waiting) {
  const std::unique_ptr<Waiting> done(static_cast<Waiting*>(waiting));
  end(*done);
}

}  // namespace vswim::module
