#include "core/failover/replica_links.hpp"

#include "base/text.hpp"
#include "core/node/peers.hpp"

namespace vswim::core {

namespace {

constexpr Duration first_interval = milliseconds(2), longest_interval = milliseconds(50);

// A member of an earlier release is recognized by the address that it gives its primary.
std::optional<NodeId> member_at(const LocalNode& local, const ReplicaProgress& follower) {
  for (const auto& id : members_at(local, {follower.host, follower.port}, true)) {
    if (!VSWIM_UNIT_RULE(in_sync_members) || !local.says(id, &NodeInfo::tells_link)) return id;
  }
  return std::nullopt;
}

}  // namespace

void ReplicaLinks::update_offsets() {
  s_.offsets.clear();
  for (const auto& follower : s_.followers) {
    if (const auto node = member_at(local_, follower)) s_.offsets[*node] = follower.offset;
  }
  // A member may have gone back to an earlier release since it responded.
  std::erase_if(s_.links, [&](const auto& one) {
    return !view_.is_peer(one.first) || !local_.says(one.first, &NodeInfo::tells_link);
  });
  for (auto& [node, told] : s_.links) {
    const auto connection = std::ranges::find(s_.followers, told.link, &ReplicaProgress::link);
    if (connection == s_.followers.end()) told.link.clear();  // It has another connection by now, or none.
    s_.offsets[node] = std::max(told.link.empty() ? 0 : connection->offset,
                                told.history == engine_.history ? told.offset : 0);
  }
}

void ReplicaLinks::on_followers(const std::vector<ReplicaProgress>& followers) {
  s_.followers = followers;
  update_offsets();
  if (s_.next_request != Instant::never()) return;
  s_.next_request = now_;
  s_.interval = first_interval;
}

void ReplicaLinks::step(std::uint64_t awaited) {
  if (!local_.primary_here) return reset();
  if (!clock_.due(s_.next_request)) return;
  s_.next_request = Instant::never();
  for (const auto& node : local_.reachable_peers()) {
    const auto told = s_.links.find(node);
    if (!local_.says(node, &NodeInfo::tells_link) || (told != s_.links.end() && !told->second.link.empty()))
      continue;
    out_.send(node, LinkQuestion{local_.shard()});
    if (offset_of(node) < awaited) s_.next_request = clock_.in(s_.interval);
  }
  s_.interval = std::min(s_.interval * 2, longest_interval);
}

std::uint64_t ReplicaLinks::offset_of(const NodeId& node) const {
  const auto found = s_.offsets.find(node);
  return found == s_.offsets.end() ? 0 : found->second;
}

std::size_t ReplicaLinks::outside_followers(std::uint64_t offset) const {
  const auto all = std::ranges::count_if(s_.followers, [&](const auto& one) { return one.offset >= offset; });
  const auto members =
      std::ranges::count_if(s_.offsets, [&](const auto& one) { return one.second >= offset; });
  return static_cast<std::size_t>(std::max<std::ptrdiff_t>(0, all - members));
}

void ReplicaLinks::on_message(const NodeId& from, const LinkQuestion& request) {
  if (!local_.speaks_for_own(from, request.shard) || !local_.engine.is_known()) return;
  const bool is_linked = engine_.is_linked();
  out_.send(from, LinkAnswer{request.shard, is_linked ? engine_.offset : 0,
                             plain_name(engine_.history, 64) ? engine_.history : "",
                             is_linked ? engine_.link : ""});
}

void ReplicaLinks::on_message(const NodeId& from, const LinkAnswer& response) {
  if (!local_.speaks_for_own(from, response.shard) || !local_.primary_here) return;
  s_.links[from] = response;
  update_offsets();
}

}  // namespace vswim::core
