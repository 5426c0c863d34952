// The register in which a shard's log names the keys that MIGRATE is about to move (slots/leaving_keys.hpp).
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/registers/slots.hpp"

namespace vswim::core {

struct MovingKeys {  // of one MIGRATE
  Slot slot = 0;
  std::vector<std::string> names;
  friend bool operator==(const MovingKeys&, const MovingKeys&) = default;
};
inline constexpr std::string_view moving_keys_key = "moving-keys";  // in this shard's log
constexpr std::size_t moving_names_bytes_max = 100'000;             // of one MIGRATE's names together
std::string moving_keys_text(const MovingKeys& keys);
std::optional<MovingKeys> parse_moving_keys(std::string_view text);

}  // namespace vswim::core
