// A primary that accepts writes while one of its replicas is down notes its version in the shard log. A replica that comes back
// with an older copy knows from this that it has missed writes, even if the primary is down by then.
#pragma once

#include "core/services/component.hpp"
#include "core/services/operations.hpp"
#include "core/services/peer_offsets.hpp"

namespace vswim::core {

class MissedWrites : Component {
 public:
  MissedWrites(Services& services, PeerOffsets& offsets) : Component(services), offsets_(offsets) {}
  void step();
  void reset() { s_ = {}; }

 private:
  struct Record {
    DataVersion version;
    Instant chosen_at;
  };
  void watch_members();
  void choose_record();
  bool is_replicated(const Record& record);

  PeerOffsets& offsets_;
  struct State {
    std::set<NodeId> down;
    std::optional<std::uint64_t>
        since;                     // the offset at which a replica went down, until a later write is recorded
    std::optional<Record> record;  // It has not been committed yet.
    Ticket write;
    Instant next_try{};
  } s_;
};

// Whether this replica's copy is known to be older than the data of a primary that may come back.
bool has_missed_writes(const LocalNode& local);

}  // namespace vswim::core
