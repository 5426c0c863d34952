// What this node has asked of the provider: to write the shard's log or gossip, to let a node into a cluster or a shard, or
// out of it. Each order ends once, and then it is said how.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>

#include "base/time.hpp"
#include "contract/types.hpp"
#include "core/engine.hpp"

namespace vswim::core {

struct Machine;

using Then = std::function<void(Machine&, const contract::Completed&)>;
struct Order {
  Then then;
  std::uint64_t log_namespace = 0;        // in which a write of the shard's log was made
  bool moves = false;                     // a node
  std::optional<CommandTicket> client{};  // who waits for that
};
struct Orders {
  std::map<Ticket, Order> in_flight;
  std::map<Ticket, Instant> failed;  // a moment ago: until when the next of their kind wait
  Ticket last;
};

Ticket order(Machine& m, contract::Operation operation, Then then = {});
Ticket write_log(Machine& m, contract::Batch batch, Then then = {});
Ticket write_gossip(Machine& m, contract::Scope scope, contract::Batch batch, Then then = {});
Ticket save_gossip(Machine& m, contract::Batch batch,
                   Then then = {});  // global gossip that has to outlast a crash
// One at a time. This node's role stays as it is until `client` has its answer.
Ticket move_node(Machine& m, contract::Operation operation, Then then, std::optional<CommandTicket> client);

bool in_flight(const Machine& m, Ticket ticket);
// The next of this kind may go: this one is over, and if it came to nothing that was not a moment ago.
bool next_may_go(const Machine& m, Ticket ticket);
bool a_node_moves(const Machine& m);
bool client_waits_for_move(const Machine& m);

void end_order(Machine& m, const contract::Completed& done);  // and what it was given for happens

}  // namespace vswim::core
