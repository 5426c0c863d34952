// Clients that write a new key every few milliseconds, remember when it was acknowledged, and look for it at every replica.
#pragma once

#include "sim/cluster.hpp"

namespace vswim::sim {

class Ledger {
 public:
  Ledger(Cluster& cluster, Rng rng);
  void start();

  core::Slot any_slot() { return slots_[rng_.below(slots_.size())].number; }
  std::optional<NodeIndex> server_of(core::Slot slot);
  // I37: all writes that were acknowledged in this time are served, except for those in `excused` slots.
  void expect_writes(WorldTime from, WorldTime until, const std::string& event,
                     const core::SlotSet& excused = {});

  bool checks_reads = true;  // I35
  std::uint64_t failed_writes = 0, bounded_reads = 0;

 private:
  struct Write {
    std::string key;
    WorldTime acknowledged;
    // A later primary has served without it. A forced failover may still bring it back.
    bool was_lost = false;
  };
  struct UsedSlot {
    core::Slot number = 0;
    std::vector<Write> writes{};
    std::optional<NodeIndex> server{};
  };
  void write(UsedSlot& slot);
  void note_new_server(UsedSlot& slot, NodeIndex server);
  void read(UsedSlot& slot);

  Cluster& cluster_;
  Rng rng_;
  std::vector<UsedSlot> slots_;
  std::uint64_t keys_ = 0;
};

}  // namespace vswim::sim
