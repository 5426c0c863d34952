// Replaces a primary whose lease has provably ended, or that has restarted with less than this replica has. The replicas exchange
// their offsets, and the best one proposes itself. The shard log accepts one proposal.
#pragma once

#include "core/failover/failover.hpp"
#include "core/failover/last_writes.hpp"
#include "core/failover/restart.hpp"
#include "core/services/relocation.hpp"

namespace vswim::core {

class Election : Component {
 public:
  struct Uses {
    PeerOffsets& offsets;
    const Relocation& relocation;
    Proposer& proposer;
    const ConfirmedCopy& confirmed;
    Eligibility& eligibility;
    Restart& restart;
    const LastWrites& last_writes;
  };
  Election(Services& services, Uses uses) : Component(services), uses_(uses) {}

  void watch_primary();  // It has to run before step(), and before this node responds to its rivals.
  void step();
  void advise_rank();  // Tells the provider in which order the members should try to lead the log.
  void on_new_primary() { s_.obstacle.clear(); }
  bool is_idle() const { return holds<Idle>(s_.phase); }
  void reset() { s_ = {}; }

 private:
  struct Idle {};
  struct Exchanging {
    Instant since, deadline;
    NoteOnce waiting_note{};
  };
  struct Waiting {  // for a better replica to stand, or before another attempt
    Instant until;
  };
  struct Proposing {};

  std::optional<NodeId> lost_primary() const;
  void begin(const NodeId& lost);
  void exchange();
  std::vector<Candidate> rivals(Instant since) const;
  bool another_has_confirmed(Instant since) const;
  bool another_region_has_more();
  bool another_has_missed_less(Instant since) const;
  void decide(Instant since);
  bool propose();
  void on_proposed(const contract::Completed& done);

  Uses uses_;
  struct State {
    std::variant<Idle, Exchanging, Waiting, Proposing> phase;
    std::optional<NodeId> deposed;
    Instant deposed_at{};
    std::uint32_t turns = 0;  // that it has waited for better replicas
    contract::Revision term;
    Instant trusts_primary_until{};
    std::string obstacle;  // Each one is logged once.
    std::optional<std::uint32_t> advised_rank;
    bool was_outdated = false;  // in this term. The last packets of a lost primary do not make up for that.
  } s_;
};

}  // namespace vswim::core
