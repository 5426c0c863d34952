#include "core/replica_links.hpp"

#include <algorithm>
#include <optional>

#include "base/mutation.hpp"
#include "base/text.hpp"
#include "core/machine.hpp"
#include "core/routing/endpoints.hpp"

namespace vswim::core {

namespace {

constexpr Duration first_interval = milliseconds(2), interval_max = milliseconds(50);

bool tells_link(const Machine& m, const NodeId& node) {
  const auto* info = m.view.info(node);
  return info != nullptr && info->tells_link;
}

// A member of an earlier build is known by the address that it gives to its primary: that of its clients.
std::optional<NodeId> member_at(const Machine& m, const ReplicaProgress& follower) {
  for (const auto& id : members_at(m, {follower.host, follower.port}, true)) {
    if (!VSWIM_UNIT_RULE(in_sync_members) || !tells_link(m, id)) return id;
  }
  return std::nullopt;
}

const ReplicaProgress* connection_of(const Machine& m, const LinkAnswer& told) {
  const auto& all = m.links.followers;
  const auto found = std::ranges::find(all, told.link, &ReplicaProgress::link);
  return told.link.empty() || found == all.end() ? nullptr : &*found;
}

void see_who_has_what(Machine& m) {
  auto& have = m.in_sync.have;
  have.clear();
  for (const auto& follower : m.links.followers) {
    if (const auto node = member_at(m, follower)) have[*node] = follower.offset;
  }
  // A member may run an earlier build since it said that.
  std::erase_if(m.links.told,
                [&](const auto& entry) { return !m.is_peer(entry.first) || !tells_link(m, entry.first); });
  for (auto& [node, told] : m.links.told) {
    const auto* connection = connection_of(m, told);
    if (connection == nullptr) told.link.clear();  // it has another one by now, or none
    const bool here = told.history == m.engine.report.history;
    have[node] = std::max(connection == nullptr ? 0 : connection->offset, here ? told.offset : 0);
  }
}

}  // namespace

std::vector<NodeId> members_at(const Machine& m, const ServerAddress& server, bool whole) {
  std::vector<NodeId> there, maybe;
  for (const auto& id : m.view.members_of(m.view.own_shard())) {
    const auto known = endpoint_of(m.view, m.settings, id);
    const auto announced = sentinel_address_of(m.view, m.settings, id, false);
    const bool same_port = server.port == 0 ? !whole
                                            : server.port == known.port || server.port == known.tls_port ||
                                                  server.port == announced.port;
    if (id == m.view.self() || !same_port) continue;
    maybe.push_back(id);
    if (!server.host.empty() &&
        (server.host == known.ip || server.host == known.hostname || server.host == announced.host))
      there.push_back(id);
  }
  return there.empty() && !whole ? maybe : there;
}

void note_followers(Machine& m, const std::vector<ReplicaProgress>& followers) {
  auto& s = m.links;
  s.followers = followers;
  see_who_has_what(m);
  if (s.next_ask != Instant::never()) return;
  s.next_ask = m.now;
  s.interval = first_interval;
}

void step_replica_links(Machine& m) {
  auto& s = m.links;
  if (!m.primary_here) {
    if (s.next_ask != Instant::never() || !s.told.empty()) s = {};
    return;
  }
  if (!m.due(s.next_ask)) return;
  s.next_ask = Instant::never();
  for (const auto& node : m.reachable_peers()) {
    const auto told = s.told.find(node);
    if (!tells_link(m, node) || (told != s.told.end() && !told->second.link.empty())) continue;
    m.send(node, LinkQuestion{m.view.own_shard()});
    const auto have = m.in_sync.have.find(node);
    const bool behind = have == m.in_sync.have.end() || have->second < m.in_sync.awaited;
    if (behind && m.in_sync.awaited > 0) s.next_ask = m.in(s.interval);
  }
  s.interval = std::min(s.interval * 2, interval_max);
}

std::size_t outside_followers(const Machine& m, std::uint64_t offset) {
  const auto following = std::ranges::count_if(
      m.links.followers, [&](const ReplicaProgress& follower) { return follower.offset >= offset; });
  const auto members =
      std::ranges::count_if(m.in_sync.have, [&](const auto& entry) { return entry.second >= offset; });
  return static_cast<std::size_t>(std::max<std::ptrdiff_t>(0, following - members));
}

void on_link_question(Machine& m, const NodeId& from, const LinkQuestion& question) {
  if (question.shard != m.view.own_shard() || !m.is_peer(from) || !m.engine.known) return;
  const auto& engine = m.engine.report;
  const bool linked = engine.is_replica && engine.link_up && !engine.sync_in_progress;
  m.send(from, LinkAnswer{question.shard, linked ? engine.offset : 0,
                          plain_name(engine.history, 64) ? engine.history : "", linked ? engine.link : ""});
}

void on_link_answer(Machine& m, const NodeId& from, const LinkAnswer& answer) {
  if (answer.shard != m.view.own_shard() || !m.is_peer(from) || !m.primary_here) return;
  m.links.told[from] = answer;
  see_who_has_what(m);
}

}  // namespace vswim::core
