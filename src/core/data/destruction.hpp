// The gate for every action that destroys data. Each check looks at the state of the moment, so callers ask when they act, not
// when they plan. discarded_writes.hpp reports what was lost nevertheless.
#pragma once

#include "core/node/local_node.hpp"
#include "core/services/outbox.hpp"

namespace vswim::core {

// Whether a server may sync from this one, which replaces all that it has. `may_have_newer_data` concerns that server.
bool may_overwrite(const LocalNode& local, Instant now, bool follows_source, bool may_have_newer_data);
// Whether this replica's primary is suspected or has failed, or the replica has lost contact with its shard. An unrelated server may
// have the primary's address then, so no sync may begin.
bool is_primary_silent(const LocalNode& local, Instant leaseless_since);
// Deletes the keys of those slots that the settled log leaves to another shard or to none. The others are skipped.
void drop_slots(const LocalNode& local, Outbox& out, const SlotSet& slots);
// Whether this shard may give all of its slots away without a user's command.
bool may_dissolve_shard(const LocalNode& local);
// Whether the source of an automatic migration may delete its keys, given the replicas here that have them. At least one replica
// must have them, and no remote region may lose its last copy.
bool can_replace_source(const LocalNode& local, const ShardId& source, const std::vector<NodeId>& copies);
// Whether this remote replica may leave its shard without a quorum, and delete its keys. The shard's home must be lost, other
// regions must serve all slots, and the replica must have no keys but those of an unfinished import.
bool may_abandon_shard(const LocalNode& local);

}  // namespace vswim::core
