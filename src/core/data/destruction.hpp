// The gate for every action that destroys data. Each check looks at the state of the moment, so callers ask when they act, not
// when they plan. discarded_writes.hpp reports what was lost nevertheless.
#pragma once

#include "base/time.hpp"
#include "core/engine.hpp"
#include "core/registers/slot_ranges.hpp"

namespace vswim::core {

struct Machine;

// Whether the server at `asker` may sync from this one. A full sync replaces all that it has.
bool may_overwrite(const Machine& m, Instant now, const ServerAddress& asker);

// Deletes the keys of those slots that the settled log leaves to another shard or to none. The others are skipped.
void drop_slots(Machine& m, const SlotSet& slots);

// Whether this shard may give all of its slots away without a user's command.
bool may_dissolve_shard(const Machine& m);

}  // namespace vswim::core
