// One data set (swim.slots no): a cluster of one shard whose clients know nothing of slots. That shard's log owns all of them as
// ever, so that leases, witnesses and failover have no second way. docs/one-data-set.md.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.hpp"
#include "core/commands/command_table.hpp"
#include "core/placement/replica_places.hpp"

namespace vswim::core {

struct Machine;
struct Invocation;

// In the shard's log from CLUSTER ENABLE on: the set is a cluster, whatever its servers' settings say.

// ---- slotless.cpp ----
std::string published_enabled_key(const ShardId& shard);  // in the global gossip
bool is_enabled_as_cluster(const Machine& m);
bool is_slotless(const Machine& m);  // by the owners in the routing table
// What a set, or an arbiter, does not do; empty: nothing speaks against it.
std::string refusal_in_set(const Machine& m, Command command, const Arguments& arguments);
void enable_command(Machine& m, const Invocation& call, bool enable);

// ---- set_members.cpp ----
bool is_arbiter(const Machine& m, const NodeId& node);
bool may_keep_set(const Machine& m, const NodeId& node);  // as a replica
bool gets_no_data(const Machine& m, const ServerAddress& asker);
bool set_forms_itself(const Machine& m);
bool is_finding_place(const Machine& m);            // in a set, right after its start
std::optional<bool> brings_keys(const Machine& m);  // NodeInfo
// Those of these servers that may be the first primary; none: the server log says what is waited for.
std::vector<PlacedServer> founders_of_set(Machine& m, std::vector<PlacedServer> servers);
// Whether the set's primary has started from this server's data, or from a newer version of it.
bool is_outdated_by_set(const Machine& m);
void note_left_out(Machine& m);
void warn_if_arbiter_has_data(Machine& m);
constexpr std::string_view arbiter_with_data =
    "has swim.arbiter yes, but is still a member with data from before: stop it, empty its folder and start "
    "it again";

// ---- proc_named_heir.cpp: FAILOVER ----
Reply name_heir(Machine& m, const Arguments& arguments);
void step_named_heir(Machine& m);
bool is_heir_no_more(const Machine& m, const NodeId& node);

}  // namespace vswim::core
