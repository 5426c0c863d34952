#include "core/registers/slots.hpp"

#include <array>

namespace vswim::core {

namespace {

// CRC16 with polynomial 0x1021, initial value 0, no reflection (XMODEM). tables[n][byte] is that of the byte with n zeros behind
// it, so four bytes are looked up side by side, not one after another.
constexpr auto tables = [] {
  std::array<std::array<std::uint16_t, 256>, 4> made{};
  for (unsigned byte = 0; byte < 256; ++byte) {
    unsigned remainder = byte << 8;
    for (auto& table : made) {
      for (int bit = 0; bit < 8; ++bit)
        remainder = (remainder & 0x8000U) != 0 ? (remainder << 1) ^ 0x1021U : remainder << 1;
      table[byte] = static_cast<std::uint16_t>(remainder);
    }
  }
  return made;
}();

std::uint16_t crc16(std::string_view bytes) {
  const auto byte = [&](std::size_t at) { return static_cast<unsigned char>(bytes[at]); };
  const std::size_t odd = bytes.size() % 4;
  unsigned crc = 0;
  for (std::size_t at = 0; at < odd; ++at) crc ^= tables[odd - 1 - at][byte(at)];
  for (std::size_t at = odd; at < bytes.size(); at += 4) {
    crc = tables[3][byte(at) ^ (crc >> 8)] ^ tables[2][byte(at + 1) ^ (crc & 0xffU)] ^
          tables[1][byte(at + 2)] ^ tables[0][byte(at + 3)];
  }
  return static_cast<std::uint16_t>(crc);
}

}  // namespace

Slot key_slot(std::string_view key) {
  // Only what stands between the first '{' and the next '}' is hashed, unless that is empty.
  if (const auto open = key.find('{'); open != std::string_view::npos) {
    const auto close = key.find('}', open + 1);
    if (close != std::string_view::npos && close > open + 1) key = key.substr(open + 1, close - open - 1);
  }
  return crc16(key) % slot_count;
}

}  // namespace vswim::core
