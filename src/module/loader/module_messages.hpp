// The messages that other modules send to their counterparts on other nodes, as they travel between Cores. A long one is cut into
// fragments, each of which is "vg1 <number> <type> <offset> <total size> <size of the module's name> <name><bytes>". A node sends
// the fragments of one message in a row. Any of them may be lost, and then the whole message is. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.hpp"

namespace vswim::module {

struct ModuleMessage {
  static constexpr std::size_t most_bytes = std::size_t{16} << 20U;
  static constexpr std::size_t fragment_bytes = std::size_t{255} << 10U;

  std::string module;
  std::uint8_t type = 0;
  std::string payload;
  friend bool operator==(const ModuleMessage&, const ModuleMessage&) = default;
};

// `number` tells the sender's messages apart.
std::vector<std::string> fragments_of(const ModuleMessage& message, std::uint64_t number);

class Reassembly {
 public:
  // Returns the message that these bytes complete. Bytes of another kind are ignored.
  std::optional<ModuleMessage> add(const NodeId& sender, std::string_view bytes);
  void forget_if(const std::function<bool(const NodeId& sender)>& is_gone);

 private:
  struct Partial {
    std::uint64_t number = 0, size = 0;
    ModuleMessage message;
  };
  std::map<NodeId, Partial> partial_;
};

}  // namespace vswim::module
