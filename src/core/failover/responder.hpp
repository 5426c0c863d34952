// Responds to the members that want to compare their data with this node's: rivals in an election, a primary that is looking for
// its successor, and a primary that has restarted.
#pragma once

#include "core/failover/confirmer.hpp"
#include "core/failover/eligibility.hpp"
#include "core/failover/last_writes.hpp"

namespace vswim::core {

class Responder : Component {
 public:
  Responder(Services& services, const Confirmer& confirmer, const ConfirmedCopy& confirmed,
            Eligibility& eligibility, const LastWrites& last_writes)
      : Component(services),
        confirmer_(confirmer),
        confirmed_(confirmed),
        eligibility_(eligibility),
        last_writes_(last_writes) {}

  void on_message(const NodeId& from, const OffsetQuestion& request);
  void on_message(const NodeId& from, const RestartNotice& received);
  void step();
  Instant asked_by_primary_at() const { return asked_by_primary_at_; }  // It may be about to name this node.
  void reset() { s_ = {}; }

 private:
  const Confirmer& confirmer_;
  const ConfirmedCopy& confirmed_;
  Eligibility& eligibility_;
  const LastWrites& last_writes_;
  Instant asked_by_primary_at_ = Instant::long_ago();
  struct State {
    std::set<NodeId> deferred;  // They get their response after the last writes.
    Instant asked_by_rival_at = Instant::long_ago();
  } s_;
};

}  // namespace vswim::core
