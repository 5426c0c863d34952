#include "core/source/ports.hpp"

#include <algorithm>

#include "base/text.hpp"
#include "core/protocol/reply.hpp"
#include "core/registers/slot_ranges.hpp"

namespace vswim::core {

namespace {

std::uint16_t port_in(const Reply& node, std::string_view name) {
  constexpr std::int64_t port_max = 65'535;
  const auto* value = value_of(node, name);
  const auto* number = value == nullptr ? nullptr : std::get_if<std::int64_t>(&value->value);
  return number == nullptr || *number < 0 || *number > port_max ? std::uint16_t{0}
                                                                : static_cast<std::uint16_t>(*number);
}

}  // namespace

OutsidePorts outside_ports(const Reply& shards) {
  OutsidePorts ports;
  const auto* all = std::get_if<Reply::Array>(&shards.value);
  for (std::size_t i = 0; all != nullptr && i < all->size(); ++i) {
    const auto* value = value_of((*all)[i], "nodes");
    const auto* nodes = value == nullptr ? nullptr : std::get_if<Reply::Array>(&value->value);
    for (std::size_t j = 0; nodes != nullptr && j < nodes->size(); ++j) {
      const auto& node = (*nodes)[j];
      const auto* id = value_of(node, "id");
      if (id != nullptr)
        ports[std::string(reply_text(*id))] = {port_in(node, "port"), port_in(node, "tls-port")};
    }
  }
  return ports;
}

std::uint16_t port_for(const OutsidePorts& ports, std::string_view id, bool tls, std::uint16_t asked) {
  const auto found = ports.find(id);
  if (found == ports.end()) return asked;
  const auto [plain, secure] = found->second;
  const auto wanted = tls ? secure : plain, other = tls ? plain : secure;
  return wanted != 0 ? wanted : other != 0 ? other : asked;
}

// <id> <ip:port@bus[,hostname]> ...
std::string nodes_for_client(std::string_view nodes, const OutsidePorts& ports, bool tls) {
  std::string text;
  for (const auto line : split(nodes, '\n')) {
    const auto address = line.find(' ');
    const auto end = line.find('@', std::min(address, line.size()));
    const auto port = end == std::string_view::npos ? end : line.rfind(':', end);
    const bool known =
        port != std::string_view::npos && port > address && ports.contains(line.substr(0, address));
    if (known) {
      text += line.substr(0, port + 1);
      text += std::to_string(port_for(ports, line.substr(0, address), tls, 0));
      text += line.substr(end);
    } else {
      text += line;
    }
    text += '\n';
  }
  if (!text.empty()) text.pop_back();
  return text;
}

}  // namespace vswim::core
