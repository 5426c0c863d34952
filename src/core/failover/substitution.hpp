// Implements swim.serve-without-majority. Among the servers of a shard that reach each other and have no lease, the best one
// founds a substitute for the shard (founder.hpp). Kinship decides what happens when the two sides meet again.
#pragma once

#include "core/failover/manual_failover.hpp"

namespace vswim::core {

class Substitution : Component {
 public:
  struct Uses {
    const PeerOffsets& offsets;
    const Policy& policy;
    const Eligibility& eligibility;
    Kinship& kinship;
    Founder& founder;
    const ManualFailover& manual;
  };
  Substitution(Services& services, Uses uses) : Component(services), uses_(uses) {}

  void step();
  void on_facts(const NodeId& from, const status::Facts& facts);
  void reset() { s_ = {}; }
  void on_new_cluster() { unheard_.clear(); }

  std::uint64_t fitness() const;  // how well this node would substitute for its shard; 0 if it does not
  // These shards have not responded since this node became a substitute. A node that hears nobody is slow to call others failed.
  const std::set<ShardId>& unheard() const { return unheard_; }

 private:
  struct Poll {
    int rounds = 0;  // They are counted instead of timed, because this process may be frozen meanwhile.
    bool is_needless = false;  // Another member has a lease, or would do it better.
    bool is_heard = false;
  };
  bool has_waited_enough() const;
  bool only_link_is_broken(const Poll& poll) const;
  void send_round();
  void ask_unheard();

  Uses uses_;
  std::set<ShardId> unheard_;
  Instant next_roll_call_{};
  struct State {
    std::optional<Poll> poll;
    Instant next_round{};
  } s_;
};

}  // namespace vswim::core
