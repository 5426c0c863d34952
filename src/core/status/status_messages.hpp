// Between Cores, when somebody asks how the cluster is: "vc1 status? <number>", and the answer of each node as
// "vc1 status <number> <name>=<value> ..." or "vc1 events <number>" with an event in each further line. Who does
// not know these kinds ignores them; who knows less or more names passes over the others.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "core/status/cluster_status.hpp"
#include "core/status/events.hpp"

namespace vswim::core::status {

constexpr std::uint64_t of_a_server = 0;  // the number of questions that no client has asked

struct Question {
  std::uint64_t number = 0;
  bool events = false;  // of the shard that only its members know; else Facts
};
struct Answer {
  std::uint64_t number = 0;
  std::variant<Facts, std::vector<Event>> told;
};
using Message = std::variant<Question, Answer>;

// "<id>:data:answers,<id>:witness:silent", also as the provider tells it (CLUSTER INFO, swim_shard_voters).
std::optional<std::vector<Voter>> parse_voters(std::string_view text);

std::string encode_status(const Message& message);
// Absent: of another kind, or damaged.
std::optional<Message> decode_status(std::string_view bytes);

}  // namespace vswim::core::status
