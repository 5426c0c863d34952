// Tells the operator when writes that may have been acknowledged are discarded: in the server log, in CLUSTER INFO, and through
// gossip in SWIM.EVENTS of every server.
#pragma once

#include <cstdint>

#include "base/ids.hpp"
#include "core/registers/slot_ranges.hpp"
#include "core/status/events.hpp"

namespace vswim::core {

struct Machine;

// An event that says that this server drops something now because of `winner`. The caller adds how much, and why.
status::Event discard_event(const Machine& m, const ShardId& winner);
void log_discard(Machine& m, const status::Event& event);
void publish_discard(Machine& m, const ShardId& shard, const status::Event& event);

// A replica that has got in sync reports the writes that it had before and that its primary never received.
void check_diverged_writes(Machine& m);
void report_lost_keys(Machine& m, const SlotSet& slots, std::uint64_t keys, const ShardId& winner);
// A primary has loaded keys of slots that moved away after its file was written. The other shard's file may be as old.
void report_reloaded_keys(Machine& m, const SlotSet& slots);

}  // namespace vswim::core
