// What a shard's log says of the forming of a cluster, in its register `formation`: whom this server has granted
// that it deals out the slots, or who gets which. The whole rule against a second cluster rests on it
// (dealing.hpp).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/ids.hpp"

namespace vswim::core {

constexpr std::string_view formation_key = "formation";

// A server asks for grants in the name of its shard, under a number: the revision at which its own log says
// that it does. It has dealt once the slots stand in its log over that very revision; when anything else does,
// what was granted to that number is free.
struct Granted {
  ShardId dealer;            // the own shard: this server asks for grants itself
  std::uint64_t number = 0;  // 0 there, where the register's own revision is the number
  friend bool operator==(const Granted&, const Granted&) = default;
};
struct Dealt {
  std::vector<ShardId> shards;  // in order of the slots that they get
  friend bool operator==(const Dealt&, const Dealt&) = default;
};
struct Belongs {  // to a cluster that has slots: grants nothing any more
  friend bool operator==(const Belongs&, const Belongs&) = default;
};
using FormationWord = std::variant<Granted, Dealt, Belongs>;

std::string formation_text(const FormationWord& word);
std::optional<FormationWord> parse_formation(std::string_view text);

// What was dealt is told by gossip as well, by the dealer's shard until every slot has its owner.
std::string dealt_key(const ShardId& dealer);
// A register of the global namespace that only exists where slots have owners, or are dealt.
bool tells_of_slots(std::string_view key);

}  // namespace vswim::core
