#include "core/node/peers.hpp"

#include <tuple>

#include "core/routing/endpoints.hpp"

namespace vswim::core {

namespace {

std::string moved_key(const NodeId& node) { return "node:" + node.hex() + ":moved"; }

bool has_moved(const LocalNode& local, const NodeId& node) {
  return local.moved.contains(node) || local.view.global().value(moved_key(node)) != nullptr;
}

// They have the same name and port or, where names are not announced, the same address. But a server that has come from another
// address has only been given a free one, as containers are.
bool is_in_place_of(const LocalNode& local, const contract::Member& a, const contract::Member& b) {
  const auto *one = local.view.info(a.id), *other = local.view.info(b.id);
  if (one == nullptr || other == nullptr || one->hostname != other->hostname) return false;
  const bool same_client_address = !one->client_ipv4.empty() && one->client_ipv4 == other->client_ipv4 &&
                                   one->client_port == other->client_port &&
                                   one->client_tls_port == other->client_tls_port;
  if (one->hostname.empty() && a.address == b.address && has_moved(local, a.id)) return false;
  if (one->hostname.empty() && !same_client_address) return a.address == b.address;
  return one->port == other->port && (one->port != 0 || one->tls_port == other->tls_port);
}

}  // namespace

bool is_live(const LocalNode& local, const NodeId& node) {
  return node == local.self() || local.view.is_alive(node);
}

std::vector<NodeId> live_members(const LocalNode& local) {
  std::vector<NodeId> nodes;
  for (const auto& [id, member] : local.view.members()) {
    if (is_live(local, id)) nodes.push_back(id);
  }
  return nodes;
}

std::vector<NodeId> members_at(const LocalNode& local, const ServerAddress& server, bool is_exact) {
  std::vector<NodeId> there, maybe;
  for (const auto& id : local.shard_members()) {
    const auto known = endpoint_of(local.view, local.settings, id);
    const auto announced = sentinel_address_of(local.view, local.settings, id, false);
    const auto& [host, port] = server;
    const bool same_port = port == known.port || port == known.tls_port || port == announced.port;
    if (id == local.self() || (port == 0 ? is_exact : !same_port)) continue;
    maybe.push_back(id);
    if (!host.empty() && (host == known.ip || host == known.hostname || host == announced.host))
      there.push_back(id);
  }
  return there.empty() && !is_exact ? maybe : there;
}

bool accepts_versions(const LocalNode& local, const NodeId& peer) {
  return local.view.info(peer) == nullptr || local.says(peer, &NodeInfo::compares_versions);
}

std::uint32_t priority_of(const LocalNode& local, const NodeId& node) {
  if (node == local.self()) return local.lacks_room() ? UINT32_MAX : local.settings.priority;
  return local.says(node, &NodeInfo::compares_versions) ? local.view.info(node)->rank() : 0;
}

std::pair<bool, std::uint32_t> preference_of(const LocalNode& local, const NodeId& node) {
  if (node == local.self()) return {local.settings.replica_no_failover, priority_of(local, node)};
  const auto* info = local.view.info(node);
  return info == nullptr ? std::pair(false, default_priority) : std::pair(info->no_failover, info->rank());
}

// The successor catches up before it takes over, so its link and its priority matter more than its offset.
std::optional<NodeId> best_successor(const LocalNode& local, std::vector<NodeId> replicas, bool by_user) {
  std::erase_if(replicas, [&](const NodeId& node) {
    return !local.says(node, &NodeInfo::takes_wishes) || !local.view.is_alive(node) ||
           (local.never_takes_over(node) && !by_user);
  });
  const auto best = std::ranges::max_element(replicas, {}, [&](const NodeId& node) {
    const auto told = local.view.offset(node).value_or(OffsetRegister{});
    const auto& info = *local.view.info(node);
    return std::tuple(!local.is_remote(node), told.may_stand, !info.lacks_link, -std::int64_t{info.rank()},
                      told.offset);
  });
  return best == replicas.end() ? std::nullopt : std::optional(*best);
}

// Several servers may announce the name of one service. So the replacement has to be the only one there, and to have come later.
std::optional<NodeId> replacement_of(const LocalNode& local, const contract::Member& gone) {
  constexpr Duration rumour_delay = seconds(10);  // News of the lost server may arrive after its replacement.
  std::optional<NodeId> there;
  for (const auto& [id, member] : local.view.members()) {
    if (member.health != contract::Health::ok || !is_in_place_of(local, member, gone)) continue;
    if (there) return std::nullopt;
    there = id;
  }
  if (!there) return std::nullopt;
  const auto linked = local.linked_since.find(*there);
  const auto since = linked == local.linked_since.end() ? local.started : linked->second;
  return gone.heard_at < since + rumour_delay ? there : std::nullopt;
}

bool is_without_slots(const LocalNode& local, const NodeId& node) {
  return local.slots_of(local.view.member(node)->shard).none();
}

std::string lost_disk_key(const ShardId& shard, const NodeId& node) {
  return shard_key(shard, "lost:" + node.hex());
}

contract::Batch unrecorded_moves(const LocalNode& local) {
  contract::Batch batch;
  for (const auto& node : local.moved) local.add_if_changed(batch, moved_key(node), "1");
  return batch;
}

std::vector<NodeId> servers_of_ancestors(const LocalNode& local) {
  std::vector<NodeId> servers;
  for (const auto& [id, member] : local.view.members()) {
    if (local.lineage.descends_from(local.shard(), member.shard)) servers.push_back(id);
  }
  return servers;
}

bool is_in_unknown_shard(const LocalNode& local, const NodeId& node) {
  return local.view.is_alive(node) && !local.view.is_peer(node) &&
         local.slots_of(local.view.member(node)->shard).none();
}

bool peer_is_loading_files(const LocalNode& local) {
  const auto is_loading = [&](const NodeId& peer) { return local.says(peer, &NodeInfo::loads_files); };
  return VSWIM_RULE(loading_peers) && std::ranges::any_of(local.reachable_peers(), is_loading);
}

std::vector<NodeId> steady_peers(const LocalNode& local) {
  constexpr Duration gossip_time = seconds(5);
  auto peers = local.reachable_peers();
  std::erase_if(peers, [&](const NodeId& peer) {
    const auto linked = local.linked_since.find(peer);
    return VSWIM_RULE(steady_peers) &&
           (linked == local.linked_since.end() || local.clock.now < linked->second + gossip_time);
  });
  return peers;
}

Duration silence_timeout(const LocalNode& local, bool is_peer_alive) {
  return seconds(5) + (is_peer_alive ? local.settings.core_stall_limit : Duration{});
}

}  // namespace vswim::core
