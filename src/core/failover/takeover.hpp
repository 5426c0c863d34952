// Another shard in place of this node's: by a user's word (CLUSTER FAILOVER TAKEOVER), or by swim.serve-without-majority.
#pragma once

#include <optional>

#include "core/machine.hpp"

namespace vswim::core {

// ---- proc_takeover.cpp ----
// So long a majority has to answer: it may have to wait for a lease to end, and to elect a leader.
Duration time_for_a_majority(const Machine& m);
void leave_with_slots(Machine& m, bool by_user);
void note_founding(Machine& m, const contract::Register& reg);
void forget_foundings(Machine& m);  // this node is in another cluster
// What the first entry of a new shard's log takes over from the shard that it replaces.
contract::Batch inherited_registers(const Machine& m);
// The shard that this node's gives way to; absent: none.
std::optional<ShardId> heir_of_own_shard(const Machine& m);
void follow_heir(Machine& m);

// ---- proc_substitute.cpp ----
void step_substitute(Machine& m);
void on_substitute_answer(Machine& m, const NodeId& from, const status::Facts& facts);
// How well this node would substitute for its shard; 0: it does not.
std::uint64_t fitness_to_substitute(const Machine& m);
bool went_on(const Machine& m);  // its shard serves, and has for a lease: no substitute replaces it
std::optional<ShardId> stronger_kin(const Machine& m);
// Whether a comparison of claims with that node may cost either side its keys.
bool claims_count(const Machine& m, const NodeId& with);

}  // namespace vswim::core
