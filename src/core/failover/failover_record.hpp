// Records why this node took over, and for how long the shard had no primary. It publishes that in one small register.
#pragma once

#include "core/failover/manual_failover.hpp"

namespace vswim::core {

class FailoverRecord : Component {
 public:
  FailoverRecord(Services& services, const EventLog& events, const Eligibility& eligibility,
                 const ManualFailover& manual)
      : Component(services), events_(events), eligibility_(eligibility), manual_(manual) {}

  void step();  // It has to run when the rights are up to date.
  void describe_shard(std::map<std::string, std::string>& registers) const;

 private:
  struct Pending {  // The log names this node, which does not serve yet.
    std::string predecessor, cause;
    Instant since;
  };
  std::string cause(const NodeId& predecessor) const;
  Instant served_until(const NodeId& predecessor) const;

  const EventLog& events_;
  const Eligibility& eligibility_;
  const ManualFailover& manual_;
  NodeId primary_;
  Instant fenced_at_{};
  std::optional<Pending> pending_;
  std::optional<status::Event> last_;
};

}  // namespace vswim::core
