// Clients that wait for this module. Each is blocked on a key of its own that nobody writes; when that key is
// signalled, the server has its question answered as if the client had just sent it: what is read then is
// tracked for it, what is written is replicated. Main thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <unordered_map>
#include <utility>

#include "module/filter/client_table.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

class WaitingClients {
 public:
  struct Callbacks {  // plain functions of the module's entry
    CommandFunction answer, time_out;
    FreeFunction over;
    DisconnectFunction gone;
  };
  struct Wait {
    std::function<bool(Ctx*)> answer;  // replies, or returns false: not yet
    std::function<void()> gone{};      // nobody waits any more: disconnected, or ended by the server
    std::function<bool()> has_run{};   // only the reply is missing
    bool times_out = false;            // CLIENT UNBLOCK may end it
  };

  // `stir`: the event loop must not sleep.
  WaitingClients(const Api& api, Ctx* ctx, ClientTable& clients, const Callbacks& callbacks,
                 std::function<void()> stir)
      : api_(api), ctx_(ctx), clients_(clients), callbacks_(callbacks), stir_(std::move(stir)) {}

  // The client whose command this is. False when the server does not let it wait: in scripts and MULTI, and
  // some connections with subscriptions.
  bool wait(Ctx* ctx, Wait wait);
  // Asks for its answer, before the loop sleeps next.
  void wake(std::uint64_t client);
  bool has_run(std::uint64_t client) const;  // as its Wait says
  // Somebody was woken and has not been asked yet: what cuts clients off has to wait for that.
  bool answers_due() const { return due_ > 0; }

  // The server's callbacks.
  int answer(Ctx* ctx);
  int time_out(Ctx* ctx);
  void gone(Ctx* ctx);
  void over(void* waiting);

 private:
  struct Waiting {
    std::uint64_t client = 0;
    Wait wait;
    int database = 0;  // of its key
    bool woken = false;
  };
  static std::string key_of(std::uint64_t client);
  Waiting* of(Ctx* ctx) const { return static_cast<Waiting*>(api_.GetBlockedClientPrivateData(ctx)); }
  void asked(Waiting& waiting);
  bool end(Waiting& waiting);  // false: it had its answer

  const Api& api_;
  Ctx* ctx_;
  ClientTable& clients_;
  Callbacks callbacks_;
  std::function<void()> stir_;
  std::unordered_map<std::uint64_t, Waiting*> waiting_;  // the server owns them until over()
  std::size_t due_ = 0;
};

}  // namespace vswim::module
