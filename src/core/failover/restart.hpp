// Keeps a primary that has restarted from serving until it has asked its replicas whether one of them has more. Such a replica
// takes over by an ordinary election. The decisions of both sides are in restart_rule.hpp.
#pragma once

#include "core/failover/eligibility.hpp"
#include "core/failover/proposer.hpp"
#include "core/failover/restart_rule.hpp"

namespace vswim::core {

class Restart : Component {
 public:
  Restart(Services& services, Proposer& proposer, const ConfirmedCopy& confirmed, Eligibility& eligibility)
      : Component(services), proposer_(proposer), confirmed_(confirmed), eligibility_(eligibility) {}

  void step();
  void on_message(const NodeId& from, const RestartAnswer& response);
  bool resume_by_force();  // Returns false unless this is a primary that is waiting for its replicas.
  void reset() { s_ = {}; }

  // The log has accepted a proposal of this process that names this node, so it need not ask anybody.
  void on_elected();
  // Proposes this node, if nobody was the primary or it is the one already. `more` is written in the same entry.
  bool propose_self(contract::Batch more = {});
  // Records whether the shard goes on without data, in the entry that names its primary. It is empty if the log already says so.
  contract::Batch emptiness_record(bool is_empty) const;
  static constexpr Duration retry_delay = milliseconds(200);
  void delay_proposals(Duration delay) { propose_at_ = now_ + delay; }
  bool may_propose() const { return clock_.due(propose_at_); }

  bool may_serve() const { return holds<Serving>(s_.phase); }
  bool is_asking() const { return holds<Asking>(s_.phase); }
  // This primary has nothing, and the server that asks it for a sync may have data.
  bool would_wipe(const ServerAddress& server) const;
  std::vector<NodeId> awaited_holders() const;  // of confirmed writes, who have not responded
  const char* state_text() const;               // for CLUSTER INFO

 private:
  struct Waiting {};
  struct Asking {
    Instant since;
    const char* resumes_because = nullptr;  // This is set while the log is asked to name this node again.
    std::map<NodeId, Instant> promised{};   // when each replica first said that it stands
    NoteOnce loading_note{}, waiting_note{};
  };
  struct Serving {};

  void step_asking(Asking& asking);
  void ask(const std::vector<NodeId>& peers);
  void ask_returning_replicas();
  std::vector<NodeId> whom_to_ask() const;
  RestartView view_of(const Asking& asking, const std::vector<NodeId>& peers) const;
  std::set<NodeId> holders() const;
  std::vector<NodeId> silent_remote_copies() const;
  std::string wait_warning() const;
  bool is_known_empty(const NodeId& peer) const;
  bool renew(bool is_empty);
  void resume(Asking& asking, const char* reason);
  void serve();

  Proposer& proposer_;
  const ConfirmedCopy& confirmed_;
  Eligibility& eligibility_;
  Instant propose_at_{};
  struct State {
    std::variant<Waiting, Asking, Serving> phase;
    bool was_elected = false, saw_other_primary = false, stays_down = false;
    std::map<NodeId, RestartAnswer> responses;
    // These have belonged to this shard at some time since this server started.
    std::set<NodeId> members_seen;
    Instant next_request{};
  } s_;
};

// However often its primary has changed or restarted since, such a shard has nothing to lose to a replica that returns with data.
inline bool is_still_empty(const LocalNode& local) {
  return local.log.went_on_empty() && local.engine.report.keys == 0;
}

}  // namespace vswim::core
