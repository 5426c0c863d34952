#include "core/services/peer_offsets.hpp"

#include "core/node/local_node.hpp"

namespace vswim::core {

namespace {

// An offset only counts within one replication history. A replica without a link may be far into one that has ended.
bool is_behind_in_other_history(const LocalNode& local, const DataVersion& theirs) {
  if (!theirs.known() || local.has_history(theirs.history)) return false;
  // Until its first write, a primary has the version of the history before.
  const DataVersion own = local.copy.version();
  const Age age = compare(theirs, own);
  return age != Age::equal && (age != Age::newer || theirs.history != own.history);
}

}  // namespace

// The interval between requests is as long as the wait so far, within these limits.
bool PeerOffsets::request(Instant since) {
  constexpr Duration shortest = milliseconds(2), longest = milliseconds(50);
  const auto next = [&] { return s_.requested_at + std::clamp(s_.requested_at - since, shortest, longest); };
  const bool is_first = s_.requested_at < since && since <= now_;
  if (!is_first && !clock_.due(next())) return false;
  s_.requested_at = now_;
  clock_.wake_at(next());
  for (const auto& peer : local_.reachable_peers()) out_.send(peer, OffsetQuestion{local_.shard()});
  return true;
}

const OffsetAnswer* PeerOffsets::answer(const NodeId& node, Instant since) const {
  const auto found = s_.answers.find(node);
  return found != s_.answers.end() && found->second.second >= since ? &found->second.first : nullptr;
}

bool PeerOffsets::has_reached(const NodeId& node, std::uint64_t offset, Instant since) const {
  const auto* said = answer(node, since);
  return said != nullptr && said->synced && said->offset >= offset;
}

void PeerOffsets::when_replicated(std::function<void()> then) {
  constexpr Duration timeout = seconds(1);  // A replica that takes longer has lost its link.
  waits_.add({}, now_ + timeout,
             [this, then = std::move(then), offset = engine_.offset, since = now_](bool late) {
               const auto peers = local_.reachable_peers();
               const auto has_it = [&](const NodeId& node) { return has_reached(node, offset, since); };
               const bool is_over = late || peers.empty() || std::ranges::any_of(peers, has_it);
               is_over ? then() : void(request(since));
               return is_over;
             });
}

void PeerOffsets::on_message(const NodeId& from, const OffsetAnswer& answer) {
  if (!view_.is_peer(from) || answer.shard != local_.shard()) return;
  auto& said = (s_.answers[from] = {answer, now_}).first;
  if (!local_.primary_here || !is_behind_in_other_history(local_, answer.version)) return;
  said.offset = 0;
  said.synced = false;
}

}  // namespace vswim::core
