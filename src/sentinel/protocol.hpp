// The protocol of clients, from a server's side: requests as arrays or as lines, and replies of both versions. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "core/commands/reply.hpp"

namespace vswim::sentinel {

using core::Reply;
using Words = std::vector<std::string>;

constexpr std::size_t request_bytes_max = 16 * 1024;
constexpr std::size_t request_words_max = 256;

struct Request {
  std::size_t bytes = 0;  // 0: it is not whole, or it is bad
  Words words{};          // may be none
  std::string error{};    // why it is bad; nothing behind it can be read
};
Request parse_request(std::string_view bytes);

void write_reply(std::string& out, const Reply& reply, bool resp3);
void write_push(std::string& out, const Reply::Array& items, bool resp3);
void write_no_array(std::string& out, bool resp3);

Reply::Array bulks(const Words& words);
std::string lower_case(std::string word);

}  // namespace vswim::sentinel
