// Reads the requests of clients, as arrays or as inline commands.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace vswim::core {

constexpr std::size_t request_bytes_max = 16 * 1024;
constexpr std::size_t request_words_max = 256;

struct ParsedRequest {
  std::size_t bytes = 0;             // 0: it is not whole, or it is bad
  std::vector<std::string> words{};  // may be none
  std::string error{};               // why it is bad; nothing behind it can be read
};
ParsedRequest parse_request(std::string_view bytes);

}  // namespace vswim::core
