#include "core/registers/named_keys.hpp"

#include "base/text.hpp"
#include "core/registers/slot_ranges.hpp"

namespace vswim::core {

namespace {

constexpr std::string_view digits = "0123456789abcdef";

std::string hex(std::string_view bytes) {
  std::string text;
  for (const char c : bytes) {
    const auto byte = static_cast<unsigned char>(c);
    text += digits[byte >> 4U];
    text += digits[byte & 15U];
  }
  return text;
}

std::optional<std::string> parse_hex(std::string_view text) {
  std::string bytes;
  if (text.size() % 2 != 0) return std::nullopt;
  for (std::size_t i = 0; i < text.size(); i += 2) {
    const auto high = digits.find(text[i]), low = digits.find(text[i + 1]);
    if (high == digits.npos || low == digits.npos) return std::nullopt;
    bytes += static_cast<char>(high << 4U | low);
  }
  return bytes;
}

}  // namespace

// "<slot>:<name>:<name>", names in hex: they may be empty, and hold anything.
std::string moving_keys_text(const MovingKeys& keys) {
  std::string text = std::to_string(keys.slot);
  for (const auto& name : keys.names) text += ":" + hex(name);
  return text;
}

std::optional<MovingKeys> parse_moving_keys(std::string_view text) {
  const auto fields = split(text, ':');
  const auto slot = fields.empty() ? std::nullopt : parse_number(fields[0], slot_count - 1);
  if (!slot) return std::nullopt;
  MovingKeys keys{static_cast<Slot>(*slot), {}};
  for (std::size_t i = 1; i < fields.size(); ++i) {
    const auto name = parse_hex(fields[i]);
    if (!name || key_slot(*name) != keys.slot) return std::nullopt;
    keys.names.push_back(*name);
  }
  return keys;
}

}  // namespace vswim::core
