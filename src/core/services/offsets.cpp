#include "core/services/offsets.hpp"

#include <algorithm>

#include "core/machine.hpp"

namespace vswim::core {

namespace {
// Who has it says so at once; one that is behind is asked again after as long as was waited before.
constexpr Duration soonest = milliseconds(2), latest = milliseconds(50);

// An offset only counts within one replication history. A replica without a link may be far into one that has ended.
bool is_behind_in_other_history(const Machine& m, const DataVersion& theirs) {
  if (!theirs.known() || has_history(m, theirs.history)) return false;
  const DataVersion own =
      m.copy.version();  // Until its first write, a primary has the version of the history before.
  const Age age = compare(theirs, own);
  return age != Age::equal && (age != Age::newer || theirs.history != own.history);
}
}  // namespace

bool has_history(const Machine& m, const std::string& history) {
  const auto& own = m.engine.report;
  return history == own.history || std::ranges::count(own.former_names, history) > 0;
}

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
  if (!m.is_peer(from) || answer.shard != m.view.own_shard()) return;
  auto& said = (m.offsets.words[from] = {answer, m.now}).said;
  if (!m.primary_here || !is_behind_in_other_history(m, answer.version)) return;
  said.offset = 0;
  said.synced = false;
}

}  // namespace vswim::core
