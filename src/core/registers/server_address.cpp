#include "core/registers/server_address.hpp"

#include <algorithm>
#include <limits>

#include "base/joined.hpp"
#include "base/text.hpp"

namespace vswim::core {

std::optional<ServerAddress> parse_address(std::string_view text) {
  constexpr std::size_t longest_host = 255;
  const auto colon = text.rfind(':');
  if (colon == std::string_view::npos) return std::nullopt;
  auto host = text.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  const auto port =
      parse_number(text.substr(colon + 1), std::numeric_limits<std::uint16_t>::max()).value_or(0);
  if (host.empty() || !plain_name(host, longest_host) || host.find_first_of("/;") != std::string_view::npos ||
      port == 0)
    return std::nullopt;
  return ServerAddress{std::string(host), static_cast<std::uint16_t>(port)};
}

std::optional<std::vector<ServerAddress>> parse_addresses(std::string_view text) {
  std::string list(text);
  std::ranges::replace_if(
      list, [](char c) { return c <= ' '; }, ',');
  std::vector<ServerAddress> servers;
  for (const auto word : split(list, ',')) {
    if (word.empty()) continue;
    const auto address = parse_address(word);
    if (!address) return std::nullopt;
    servers.push_back(*address);
  }
  return servers;
}

std::string addresses_text(const std::vector<ServerAddress>& servers) {
  return joined(servers, ",", &ServerAddress::text);
}

}  // namespace vswim::core
