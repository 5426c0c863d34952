// Whether this node may become primary, and if not, why: one answer for all who ask. An empty text says that it may.
//
//   asked by                     what this node has                                         what was confirmed to clients
//   a lost primary's replica     a sync of this life; after 3 s, what it loaded from disk   all of it, or nobody else has it
//   a user: FAILOVER FORCE       any copy of this shard                                     may be lost
//   a user: FAILOVER TAKEOVER    the same, or nothing if nobody else has more               may be lost
//
// A primary that comes back asks its replicas by rules of its own (restart_rule.hpp).
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/data/data_copy.hpp"

namespace vswim::core {

struct Machine;

std::string why_not_succeed(const Machine& m);
std::string why_not_force(const Machine& m);
std::string why_not_take_over(const Machine& m);
bool would_succeed(const Machine& m);  // if its primary were lost now: what the others are told
bool has_copy(const Machine& m);       // that is recent enough
bool has_copy_soon(const Machine& m);  // or will, when a lost primary has had its time to come back

// The same for a primary that has restarted and says what it has.
CopyGrade grade_against_restarted(bool primary_is_empty);
std::string why_not_replace_restarted(const Machine& m, bool has_copy);

// A server that is loading its files does not know yet what it has. Whoever has only a file itself waits for it.
bool is_loading_files(const Machine& m);
bool peer_is_loading_files(const Machine& m);

// How new its data is, to be compared with that of others (Candidate).
std::uint64_t standing_offset(const Machine& m);
std::uint64_t standing_reign(const Machine& m);
// It is unknown for a node that has all confirmed writes in memory, because no other copy may outrank that one.
DataVersion standing_version(const Machine& m);
// replica-priority; 0 for a release that does not know it.
std::uint32_t priority_of(const Machine& m, const NodeId& node);
// Among servers with the same data, the one with the lowest value should be the primary.
std::pair<bool, std::uint32_t> preference_of(const Machine& m, const NodeId& node);
// Which of these replicas a primary asks to begin a planned failover. `named`: a user has chosen them.
std::optional<NodeId> best_successor(const Machine& m, std::vector<NodeId> replicas, bool named);
// If the peer's release is not known yet, a rejected message is safer than a decision that ignores the version.
bool accepts_versions(const Machine& m, const NodeId& peer);

}  // namespace vswim::core
