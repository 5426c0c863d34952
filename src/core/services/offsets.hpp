// Up to where the other members of this shard have its data, in their own words. Whoever needs that asks at every input for
// as long as it does; they are asked once for all, at the pace of whoever has waited least.
#pragma once

#include <cstdint>
#include <map>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "core/core_messages.hpp"

namespace vswim::core {

struct Machine;

struct OffsetWord {
  OffsetAnswer said;
  Instant at;
};
struct Offsets {
  std::map<NodeId, OffsetWord> words;
  Instant asked = Instant::long_ago();
};

// Whether offsets in this replication history can be compared with this server's.
bool has_history(const Machine& m, const std::string& history);
bool ask_offsets(Machine& m, Instant since);  // true: they are asked now
// What a member has said since then; null: nothing.
const OffsetAnswer* offset_since(const Machine& m, const NodeId& node, Instant since);
// It has everything before that of the present primary's stream.
bool has_offset(const Machine& m, const NodeId& node, std::uint64_t offset, Instant since);

void on_offset_answer(Machine& m, const NodeId& from, const OffsetAnswer& answer);

}  // namespace vswim::core
