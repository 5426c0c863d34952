// The two records that a shard's log has about a source cluster, and the copy of them that each server saves in gossip.
// CLUSTER FAILOVER TAKEOVER begins a new log, which gets the records from that copy. Otherwise a promoted shard would forget its
// fence, and a demoted one its demotion.
#pragma once

#include "core/node/local_node.hpp"

namespace vswim::core::cutover {

const CutoverRecord* cutover_record(const LocalNode& local);
const CutoverRecord* open_cutover(const LocalNode& local);  // It has begun, and is not complete.
const SourceRecord* source_record(const LocalNode& local);
std::uint64_t generation(const LocalNode& local);
std::string record_copy_key(const LocalNode& local);
std::optional<std::string> copy_of_records(const LocalNode& local);
// These read the saved copy.
std::optional<FollowedShard> published_source(const LocalNode& local);
bool was_demoted(const LocalNode& local);
contract::Batch inherited_records(const LocalNode& local, const SlotSet& slots);
// These read the copy of any member.
bool keeps_copy_of_source(const LocalNode& local, const NodeId& node);
// Returns the writes that add the fence of that member to this shard's, which gets these slots from it. There may be none.
contract::Batch records_with_fence_of(const LocalNode& local, const NodeId& node, const SlotSet& slots);

}  // namespace vswim::core::cutover
