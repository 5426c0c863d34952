// Requests that Core sends to servers over their client ports, and the responses. Whoever runs Core owns the connections.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/time.hpp"
#include "core/engine.hpp"
#include "core/protocol/reply.hpp"

namespace vswim::core {

using ServerCommands = std::vector<std::vector<std::string>>;

struct ServerRequest {
  // The requests of one lane are sent one after the other, so a server that is silent delays only its own lane.
  enum class Lane : std::uint8_t {
    survey,   // reads the topology and the configuration of the source cluster
    probe,    // measures the lag, and fences the source after a cutover
    cutover,  // Clients are waiting for these requests.
    local,    // goes to the server that this Core runs in
  };
  std::uint64_t id = 0;
  ServerAddress to;
  ServerCommands commands;  // They are pipelined over one connection.
  Lane lane = Lane::survey;
  static constexpr Duration timeout = seconds(1);
};

struct ServerResponse {
  std::uint64_t id = 0;
  std::vector<Reply> replies;  // There is one for each command, unless there is an error.
  std::string error;
  bool refused = false;  // Nothing listens on that port.
  std::string ip{};      // the address to which the host name was resolved
  bool is_complete(std::size_t commands) const { return error.empty() && replies.size() == commands; }
};

}  // namespace vswim::core
