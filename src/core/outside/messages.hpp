// Between Cores while another cluster is followed: "vc1 outside? <number> ..." asks everybody how far its shard is, and in a
// takeover to go on; "vc1 outside <number> ..." is the answer. Who does not know these kinds drops them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "core/outside/taking.hpp"

namespace vswim::core {

struct OutsideOrder {
  std::uint64_t number = 0;
  Taking::Step to = Taking::Step::none;  // none: only tell
  bool stop = false;                     // take back what can be taken back
  bool force = false;
};

struct OutsideWord {
  // The source may be dead in a forced takeover. Then `behind` is counted from this offset, so that followers can be compared.
  static constexpr std::uint64_t offset_max = 9'000'000'000'000'000'000;
  std::uint64_t number = 0;  // of the order
  Taking::Step reached = Taking::Step::none;
  bool linked = false;               // to whom its shard follows outside,
  std::uint64_t behind = 0;          // by so many bytes
  bool lacks = false;                // it went on without somebody who may have had more
  std::string primary{};             // "host:port" of that one; empty: this node follows nobody there
  std::string trouble{};             // a sentence
  std::string obstacle{};            // a sentence: what a takeover would lose; with `lacks`, may have lost
  std::vector<std::string> notes{};  // sentences about what will be different behind a takeover
};

using OutsideMessage = std::variant<OutsideOrder, OutsideWord>;

std::string encode_outside(const OutsideMessage& message);
// Absent: of another kind, or damaged.
std::optional<OutsideMessage> decode_outside(std::string_view bytes);

}  // namespace vswim::core
