// Where clients reach the servers of another cluster. CLUSTER SLOTS and CLUSTER NODES name the ports of whoever asks, with TLS or
// without, while CLUSTER SHARDS names both. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "core/protocol/reply.hpp"

namespace vswim::core {

struct ClientPorts {  // 0: there is none
  std::uint16_t plain = 0, tls = 0;
};
using OutsidePorts = std::map<std::string, ClientPorts, std::less<>>;  // by the server's id

OutsidePorts outside_ports(const Reply& shards);
// For a client with TLS or without; of a server that is not known it is the port that was `asked`.
std::uint16_t port_for(const OutsidePorts& ports, std::string_view id, bool tls, std::uint16_t asked);
// CLUSTER NODES with the ports for such a client.
std::string nodes_for_client(std::string_view nodes, const OutsidePorts& ports, bool tls);

}  // namespace vswim::core
