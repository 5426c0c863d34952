// Recognizes the values of other modules in DUMP payloads.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace vswim::module {

// The name of the module data type in a payload, or nothing for a built-in type. Such a payload begins with two fixed bytes and a
// big-endian 64-bit number: nine characters of six bits each, then ten bits of version.
inline std::string module_type_in(std::string_view payload) {
  constexpr std::string_view header = "\x07\x81";
  constexpr std::string_view alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
  if (!payload.starts_with(header)) return {};
  std::uint64_t id = 0;
  for (const char byte : payload.substr(header.size(), sizeof id))
    id = id << 8 | static_cast<std::uint8_t>(byte);
  std::string type;
  for (int shift = 58; shift >= 10; shift -= 6) type += alphabet[(id >> shift) % alphabet.size()];
  return type;
}

}  // namespace vswim::module
