// A primary that accepts writes while one of its replicas is down notes its version in the shard log. A replica that comes back
// with an older copy knows from this that it has missed writes, even if the primary is down by then.
#pragma once

#include "core/services/component.hpp"
#include "core/services/operations.hpp"
#include "core/services/peer_offsets.hpp"

namespace vswim::core {

// A busy replica often lags for a moment, which must not keep its shard from failing over.
constexpr Duration tolerated_lag = seconds(5);

class MissedWrites : Component {
 public:
  MissedWrites(Services& services, PeerOffsets& offsets) : Component(services), offsets_(offsets) {}
  void step();
  void reset() { s_ = {}; }

 private:
  struct Absence {
    std::uint64_t offset = 0;
    Instant since;
  };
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
    std::optional<Absence> absence;  // of the member that went down last
    std::optional<Record> record;    // It has not been committed yet.
    Ticket write;
    Instant next_record{}, next_try{};
  } s_;
};

// Whether the shard log shows that a primary has had more than this replica's copy.
bool is_known_outdated(const LocalNode& local);
// The same, if that primary may still come back with its files.
bool has_missed_writes(const LocalNode& local);
// A replica that has just returned may have seen only a part of the log. With this write in its proposal, it is not elected unless
// it has seen the latest record.
contract::Write unchanged_served_record(const LocalNode& local);

}  // namespace vswim::core
