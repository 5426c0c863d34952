// After WATCH, the server runs a transaction, which can then neither wait nor be redirected. If the watched key has left this
// server, or is being handed over, the module makes the watch fail instead. EXEC replies nil, the application starts again, and its
// next WATCH is redirected. MOVED would be worse: some libraries then send the transaction to the new owner without the WATCH.
//
// Nil is the reply only if starting again can help. Any other obstacle stays an error, or the application would loop forever.
#pragma once

#include <cstdint>
#include <string>
#include <unordered_map>
#include <vector>

#include "module/filter/router.hpp"

namespace vswim::module {

class Watches {
 public:
  Watches(const Api& api, Ctx* ctx, const core::RoutingTable& table, Router& router)
      : api_(api), ctx_(ctx), table_(table), router_(router) {}

  void on_watch(const Call& call, core::Slot slot);
  void on_multi(const ClientState& client);
  // This is for a command with keys that is about to be queued. Returns true if the watch has failed, and the command has been
  // replaced with one that the server accepts.
  bool drops(const Call& call, core::Slot slot, Instant now);
  // Decides for the queued commands together. In a slot that moves key by key, that depends on where their keys are now.
  core::Decision decide_queued(const Call& exec, Instant now);
  // This is for a transaction that may not run. Returns true if the server is certain to reply nil to its EXEC.
  bool ends_with_nil(const Call& exec, core::Decision decision, Instant now);
  void forget(std::uint64_t client) { watches_.erase(client); }

 private:
  struct Transaction {
    std::vector<std::string> keys;  // They are kept only while their slot moves key by key.
    std::size_t bytes = 0;          // of the keys
    bool lacks_keys = false;        // The slot began to move after some were queued.
    bool has_failed = false;
  };
  struct Watch {
    std::string key;  // the first one of the last WATCH
    core::Slot slot = 0;
    bool asking = false;
    Transaction transaction;
  };
  Watch* find(const ClientState& client);
  bool can_look_for_keys(const ClientState& client, core::Slot slot) const;
  bool is_interrupted(const Watch& watch, const Call& call, bool write, Instant now);
  bool fail(Watch& watch, const ClientState& client);
  void keep_keys(Transaction& transaction, const Call& call, core::Slot slot);

  const Api& api_;
  Ctx* ctx_;
  const core::RoutingTable& table_;
  Router& router_;
  std::unordered_map<std::uint64_t, Watch>
      watches_;  // An entry stays after EXEC, and counts only while its client is watching.
};

}  // namespace vswim::module
