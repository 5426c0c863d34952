// The server keeps every WATCH. A transaction after it cannot go to another server, because some libraries answer MOVED by sending
// it to the new owner without the WATCH. So if the watched key has left this server, or is being handed over, the module makes the
// watch fail. EXEC replies nil, the application starts again, and its next WATCH is redirected.
//
// Nil is the reply only if starting again can help. Any other obstacle stays an error, or the application would loop forever.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>

#include "module/filter/router.hpp"

namespace vswim::module {

class Watches {
 public:
  Watches(const Api& api, Ctx* ctx, const core::RoutingTable& table, Router& router)
      : api_(api), ctx_(ctx), table_(table), router_(router) {}

  // With `keeps_all_keys`, the module is able to run the transaction that follows.
  void on_watch(const Call& call, bool keeps_all_keys);
  void forget(std::uint64_t client) { watches_.erase(client); }
  // Returns true if the watched key cannot be used here now, in which case the watch has failed for good.
  bool is_interrupted(const ClientState& client, bool write, Instant now);
  // Returns true if the server is certain to reply nil to the client's EXEC from now on.
  bool fail(const ClientState& client);

  // The remaining functions are for a transaction that the module runs, while the server keeps the watch.
  bool knows_all_keys(const ClientState& client);
  bool is_intact(const ClientState& client, bool write, Instant now);
  static void end(ClientState& client);

 private:
  struct Watch {
    std::string key;  // the first one of the last WATCH
    core::Slot slot = 0;
    bool asking = false;
    bool has_failed = false;
    bool lacks_keys = false;
    std::set<std::pair<int, std::string>> keys;  // with their databases
  };
  Watch* find(const ClientState& client);
  void expire_keys(const Watch& watch);

  const Api& api_;
  Ctx* ctx_;
  const core::RoutingTable& table_;
  Router& router_;
  // An entry stays after EXEC, and counts only while its client is watching.
  std::unordered_map<std::uint64_t, Watch> watches_;
};

}  // namespace vswim::module
