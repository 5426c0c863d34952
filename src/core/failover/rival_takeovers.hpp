// Compares the takeovers of one shard, as far as gossip reports them. There may be several, because a user can send TAKEOVER to
// two servers, or repeat it after a founder has failed. At most one of those that know of each other serves. These are pure functions.
#pragma once

#include <set>

#include "core/node/local_node.hpp"

namespace vswim::core {

// This register holds a node's founding until the id of its new shard is known.
std::string intent_key(const NodeId& node);
std::optional<Founding> intent_of(const LocalNode& local, const NodeId& node);

bool has_published_primary(const LocalNode& local, const ShardId& shard);
// Returns the shards in whose place a user has founded one that has a live server.
std::set<ShardId> replaced_shards(const LocalNode& local);
// The number of a new takeover of `old`, which is above that of each earlier one, and equal to that of one that is under way.
std::uint32_t next_attempt(const LocalNode& local, const ShardId& old);
// How far the new shard's claims lie above those that this node has seen, so that they also beat those of an earlier founder.
std::uint32_t claim_lead(const LocalNode& local, const Founding& own);

// With regions, the claims of a takeover begin at the time of the command. So the later of two promotions wins in every shard.
ClaimNumber lowest_claim(const LocalNode& local, const ShardId& old, std::uint64_t unix_ms);

// Whether users have founded both shards in place of a common ancestor, and neither in place of the other.
bool are_rival_takeovers(const LocalNode& local, const ShardId& a, const ShardId& b);
// Of several takeovers that run at the same time, only the latest attempt with the newest data may serve.
bool is_outranked(const LocalNode& local, const Founding& own);
// A user repeats a takeover if its founder fails before it serves. Returns the shard that has resulted from that.
std::optional<ShardId> repeated_takeover(const LocalNode& local, const Founding& own);
// Returns the founding of this node's shard if that has given way to a takeover without ever serving.
const Founding* yielded_founding(const LocalNode& local);
// The log of a replaced shard is out of date. It may still list these slots, which belong to unrelated shards now.
SlotSet slots_gone_elsewhere(const LocalNode& local);
// The version of this node's data. In a shard that has yielded, the node still has the data of the shard that it came from.
DataVersion version_for_takeover(const LocalNode& local);

}  // namespace vswim::core
