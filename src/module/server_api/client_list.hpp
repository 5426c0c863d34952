// CLIENT LIST's lines as values: the only way a module learns which clients have output pending, are blocked
// or speak which protocol, and on which descriptor.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "module/server_api/api.hpp"

namespace vswim::module {

struct ListedClient {
  std::uint64_t id = 0;
  int fd = -1;
  bool tls = false;
  std::uint64_t bytes_out = 0;  // that it was given, those still to be written among them
  bool pending_output = false;  // obl or oll above zero
  bool blocked = false;         // in a blocking command, or held by CLIENT PAUSE
  bool unblocked = false;       // and its next command, or the one that was held, runs before the loop sleeps
  bool replica = false;
  bool primary = false;  // the link to the server we replicate from
  bool subscribed = false;
  bool keeps_memory = false;      // CLIENT NO-EVICT
  bool no_touch = false;          // CLIENT NO-TOUCH
  bool watch_has_failed = false;  // Its next EXEC runs nothing.
  std::int64_t queued = -1;       // The number of commands in its MULTI, or -1 outside of one.
  int protocol = 0, database = 0;
  int shard_channels = 0;  // it is subscribed to

  bool reads_messages_only() const { return subscribed && protocol == 2; }
};

std::vector<ListedClient> parse_client_list(std::string_view text);
// Those of these clients that are still there. One call for all of them: a server may look through all its
// clients for each call.
std::vector<ListedClient> list_clients(const Api& api, Ctx* ctx, const std::vector<std::uint64_t>& ids);
// One client's line; id 0: it has gone.
ListedClient list_client(const Api& api, Ctx* ctx, std::uint64_t id);

// Writes an error on the connection itself, past the server, which has no way to say it. False, and nothing
// was written: replies are on their way there, or it speaks TLS.
bool send_error(const ListedClient& client, std::string_view text);

}  // namespace vswim::module
