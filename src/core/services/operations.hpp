// The operations that this node has submitted to the provider: writes of the shard log and of gossip, and changes of membership.
// Each one completes once, and then its callback runs.
#pragma once

#include "core/node/local_node.hpp"
#include "core/services/outbox.hpp"

namespace vswim::core {

using Then = std::function<void(const contract::Completed&)>;

inline bool succeeded(const contract::Completed& done) { return done.outcome == contract::Outcome::ok; }

class Operations {
 public:
  Operations(const LocalNode& local, Outbox& out) : local_(local), out_(out) {}

  Ticket submit(contract::Operation operation, Then then = {});
  Ticket write_log(contract::Batch batch, Then then = {});
  Ticket write_gossip(contract::Batch batch, contract::Scope scope = contract::Scope::global);
  Ticket save_gossip(contract::Batch batch);  // global gossip that has to outlast a crash
  // Moves a node into or out of a shard or the cluster. This node keeps its role until `client` has its reply.
  Ticket move_node(contract::Operation operation, Then then, std::optional<CommandTicket> client = {});

  bool in_flight(Ticket ticket) const { return pending_.contains(ticket); }
  bool may_follow(Ticket previous) const;  // That operation is over, and has not failed a moment ago.
  bool is_moving_node() const;
  bool client_waits_for_move() const;
  std::optional<std::uint64_t> log_namespace_of(
      Ticket ticket) const;  // at the time at which it was submitted
  void complete(const contract::Completed& done);

 private:
  struct Pending {
    Then then;
    std::uint64_t log_namespace = 0;
    bool moves_node = false;
    std::optional<CommandTicket> client{};
  };
  const LocalNode& local_;
  Outbox& out_;
  std::map<Ticket, Pending> pending_;
  std::map<Ticket, Instant> retry_at_;  // of those that have failed
  Ticket last_;
};

}  // namespace vswim::core
