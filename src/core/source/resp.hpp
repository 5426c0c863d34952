// The protocol of clients, from their side: commands as bytes, and replies of both versions as values. Whoever answers is believed
// in nothing: what is not well formed, too long or too deep is refused. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/commands/reply.hpp"

namespace vswim::core {

constexpr std::size_t reply_bytes_max = 64 * 1024 * 1024;

struct ParsedReply {
  enum class State { whole, partial, bad };
  State state = State::partial;
  std::size_t bytes = 0;  // of it, when it is whole
  Reply reply{};
};

ParsedReply parse_reply(std::string_view bytes);
std::string command_bytes(const std::vector<std::string>& words);

// The text of a simple, bulk or verbatim reply; of others nothing.
std::string_view reply_text(const Reply& reply);
// Of an error, with its code; else empty.
std::string_view reply_error(const Reply& reply);
// Of a map, which is a flat array in the older protocol.
std::vector<std::pair<const Reply*, const Reply*>> entries_of(const Reply& reply);
const Reply* value_of(const Reply& reply, std::string_view name);  // null: it has none of that name
bool is_plain(const Reply& reply);  // to a CLUSTER command: that server has no cluster

}  // namespace vswim::core
