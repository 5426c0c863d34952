// Reads the replies of another server, in RESP2 or RESP3. A reply that is malformed, too long or too deep is refused.
#pragma once

#include <cstddef>
#include <string_view>

#include "core/protocol/reply.hpp"

namespace vswim::core {

constexpr std::size_t reply_bytes_max = 64 * 1024 * 1024;

struct ParsedReply {
  enum class State { whole, partial, bad };
  State state = State::partial;
  std::size_t bytes = 0;  // of it, when it is whole
  Reply reply{};
};

ParsedReply parse_reply(std::string_view bytes);

}  // namespace vswim::core
