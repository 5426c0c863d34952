#include "core/services/offsets.hpp"

#include <algorithm>

#include "core/machine.hpp"

namespace vswim::core {

namespace {
// Who has it says so at once; one that is behind is asked again after as long as was waited before.
constexpr Duration soonest = milliseconds(2), latest = milliseconds(50);
}  // namespace

bool ask_offsets(Machine& m, Instant since) {
  auto& asked = m.offsets.asked;
  const auto next = [&] { return asked + std::clamp(asked - since, soonest, latest); };
  const bool first = asked < since && since <= m.now;  // nothing that was asked before counts
  if (!first && !m.due(next())) return false;
  asked = m.now;
  m.wake_at(next());
  for (const auto& peer : m.reachable_peers()) m.send(peer, OffsetQuestion{m.view.own_shard()});
  return true;
}

const OffsetAnswer* offset_since(const Machine& m, const NodeId& node, Instant since) {
  const auto word = m.offsets.words.find(node);
  return word != m.offsets.words.end() && word->second.at >= since ? &word->second.said : nullptr;
}

bool has_offset(const Machine& m, const NodeId& node, std::uint64_t offset, Instant since) {
  const auto* said = offset_since(m, node, since);
  return said != nullptr && said->synced && said->offset >= offset;
}

void on_offset_answer(Machine& m, const NodeId& from, const OffsetAnswer& answer) {
  if (m.is_peer(from) && answer.shard == m.view.own_shard()) m.offsets.words[from] = {answer, m.now};
}

}  // namespace vswim::core
