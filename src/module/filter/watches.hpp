// The server keeps every WATCH. A transaction after it cannot go to another server, because some libraries answer MOVED by sending
// it to the new owner without the WATCH. So if a watched key has left this server, or is being handed over, the module makes the
// watch fail. EXEC replies nil, the application starts again, and its next WATCH is redirected.
//
// Nil is the reply only if starting again can help. Any other obstacle stays an error, or the application would loop forever.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "module/filter/router.hpp"

namespace vswim::module {

class Watches {
 public:
  Watches(const Api& api, Ctx* ctx, const core::RoutingTable& table, Router& router)
      : api_(api), ctx_(ctx), table_(table), router_(router) {}

  // `is_for_reading` is true where a replica serves the WATCH of a READONLY client. It does so each time, so starting again would
  // never lead that client to the primary. `module_runs` is true if the module is going to run the transaction.
  void on_watch(const Call& call, bool is_for_reading, bool module_runs);
  void forget(std::uint64_t client) { watches_.erase(client); }
  void forget(ClientState& client) {
    if (std::exchange(client.watching, false)) forget(client.id);
  }
  // Returns true if a watched key cannot be used here now, in which case the watch has failed for good.
  bool is_interrupted(const ClientState& client, bool write, Instant now);
  // Returns true if the server is certain to reply nil to the client's EXEC from now on.
  bool fail(const ClientState& client);

  // These two are for a transaction that the module runs, while the server keeps the watch.
  bool is_intact(const ClientState& client, bool write, Instant now);
  void end(ClientState& client);

 private:
  struct WatchedKey {
    bool asking = false;
    bool is_for_reading = false;
    std::optional<bool> existed;  // It is only looked up if the module was going to run the transaction.
  };
  using Name = std::pair<int, std::string>;  // a database and a key
  struct Watch {
    std::map<Name, WatchedKey> keys;
    bool has_failed = false;
  };
  Watch* find(const ClientState& client);
  bool fail(const ClientState& client, Watch& watch, std::string_view key);
  void signal(const Name& name);
  bool exists(const Name& name);

  const Api& api_;
  Ctx* ctx_;
  const core::RoutingTable& table_;
  Router& router_;
  // An entry counts only while its client is watching.
  std::unordered_map<std::uint64_t, Watch> watches_;
};

}  // namespace vswim::module
