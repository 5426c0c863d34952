// Where a slot is, and who may do what with it: by this shard's log, by what is queued for it, and as clients are told.
#pragma once

#include <cstdint>
#include <optional>

#include "base/ids.hpp"
#include "core/registers/slot_table.hpp"

namespace vswim::core {

struct Machine;
struct SlotChange;
struct SlotJob;

struct SlotPlace {
  SlotEntry planned;               // in this shard's log, once everything that is queued is done
  std::optional<ShardId> owner{};  // as clients are told; absent: nobody
  bool elsewhere = false;          // another shard is that
  bool changes = false;            // something about it is queued
  // CLUSTER MIGRATESLOTS has it in hand, on either side, so that nothing else may change it. Once that `ends` even its
  // owner's removal comes too late.
  bool migrates = false, ends = false;
  bool here() const { return state_owns(planned.state); }
};
SlotPlace place_of(const Machine& m, Slot slot);

bool may_change(const SlotChange& change, const SlotEntry& entry);
SlotEntry after(const Machine& m, const SlotJob& job, Slot slot, SlotEntry entry);

}  // namespace vswim::core
