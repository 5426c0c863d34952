// What follows from the things that other nodes publish about themselves.
#pragma once

#include "core/node/local_node.hpp"

namespace vswim::core {

bool is_live(const LocalNode& local, const NodeId& node);  // This node always counts as live.
std::vector<NodeId> live_members(const LocalNode& local);  // of the whole cluster
// Returns the other members of this shard that a server may be. An address translation may hide its host. In that case its port
// decides, unless `is_exact` is set.
std::vector<NodeId> members_at(const LocalNode& local, const ServerAddress& server, bool is_exact);
// If the peer's release is not known yet, a rejected message is safer than a decision that ignores the version.
bool accepts_versions(const LocalNode& local, const NodeId& peer);
std::uint32_t priority_of(const LocalNode& local,
                          const NodeId& node);  // It is 0 for a release that has no priorities.
// Among servers with the same data, the one with the lowest value should be the primary.
std::pair<bool, std::uint32_t> preference_of(const LocalNode& local, const NodeId& node);
// Chooses the replica that a primary asks to begin a planned failover. `by_user` means that a user has named these replicas.
std::optional<NodeId> best_successor(const LocalNode& local, std::vector<NodeId> replicas, bool by_user);
// Returns the server that runs in the place of one that has lost its disk.
std::optional<NodeId> replacement_of(const LocalNode& local, const contract::Member& gone);
bool is_without_slots(const LocalNode& local, const NodeId& node);  // The shard of this member has no slots.
// This gossip register records that a member has lost its disk, because its address is no longer known once it is forgotten. The
// shard's next primary deletes the register.
std::string lost_disk_key(const ShardId& shard, const NodeId& node);
// Returns the gossip that keeps a server from passing for such a replacement after the restart of those that have seen it move.
contract::Batch unrecorded_moves(const LocalNode& local);
// Returns the servers that are still in a shard in whose place this node's shard was founded.
std::vector<NodeId> servers_of_ancestors(const LocalNode& local);
// The node has moved to a shard whose slots are unknown here. That shard may have replaced this one, and gossip has yet to say so.
bool is_in_unknown_shard(const LocalNode& local, const NodeId& node);
// A server that is loading its files does not know yet what it has. A node that has only a file itself waits for it.
bool peer_is_loading_files(const LocalNode& local);

// How long a node that has only a file waits for a peer that does not respond. A starting server can report that it is loading
// only after it has read the first 2 MB. So a peer that is alive also gets the time for which a main thread may be silent.
Duration silence_timeout(const LocalNode& local, bool is_peer_alive);

// These members of this shard have been reachable for a few seconds. The gossip about one that has just returned may still describe
// the data that it had before its restart.
std::vector<NodeId> steady_peers(const LocalNode& local);

}  // namespace vswim::core
