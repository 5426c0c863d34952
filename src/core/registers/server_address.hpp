// The client address of a server, as it stands in settings and registers.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace vswim::core {

struct ServerAddress {  // where a server says that it is, as far as it told
  std::string host;
  std::uint16_t port = 0;
  std::string text() const { return host + ":" + std::to_string(port); }
  friend auto operator<=>(const ServerAddress&, const ServerAddress&) = default;
};

std::optional<ServerAddress> parse_address(std::string_view text);
// The addresses are separated by commas or white space. There is no result if any of them is malformed.
std::optional<std::vector<ServerAddress>> parse_addresses(std::string_view text);
std::string addresses_text(const std::vector<ServerAddress>& servers);

}  // namespace vswim::core
