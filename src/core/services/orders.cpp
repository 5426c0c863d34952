#include "core/services/orders.hpp"

#include <algorithm>
#include <utility>
#include <variant>

#include "core/machine.hpp"

namespace vswim::core {

namespace {
constexpr Duration rest = milliseconds(100);  // after a stale revision: the winner's register is on its way
}

Ticket order(Machine& m, contract::Operation operation, Then then) {
  const auto ticket = m.orders.last = m.orders.last.next();
  std::visit(
      [&](auto& asked) {
        if constexpr (requires { asked.ticket; }) asked.ticket = ticket;
      },
      operation);
  m.orders.in_flight.emplace(ticket, Order{std::move(then), m.log.namespace_number()});
  m.operate(std::move(operation));
  return ticket;
}

Ticket write_log(Machine& m, contract::Batch batch, Then then) {
  return order(m, contract::UpdateShardLog{{}, std::move(batch)}, std::move(then));
}

Ticket write_gossip(Machine& m, contract::Scope scope, contract::Batch batch, Then then) {
  return order(m, contract::UpdateGossip{{}, scope, std::move(batch)}, std::move(then));
}

Ticket save_gossip(Machine& m, contract::Batch batch, Then then) {
  return order(m, contract::UpdateGossip{{}, contract::Scope::global, std::move(batch), true},
               std::move(then));
}

Ticket move_node(Machine& m, contract::Operation operation, Then then, std::optional<CommandTicket> client) {
  const auto ticket = order(m, std::move(operation), std::move(then));
  auto& asked = m.orders.in_flight.at(ticket);
  asked.moves = true;
  asked.client = client;
  return ticket;
}

bool in_flight(const Machine& m, Ticket ticket) { return m.orders.in_flight.contains(ticket); }

bool next_may_go(const Machine& m, Ticket ticket) {
  const auto failed = m.orders.failed.find(ticket);
  return !in_flight(m, ticket) && (failed == m.orders.failed.end() || m.due(failed->second));
}

bool a_node_moves(const Machine& m) {
  return std::ranges::any_of(m.orders.in_flight, [](const auto& entry) { return entry.second.moves; });
}

bool client_waits_for_move(const Machine& m) {
  return std::ranges::any_of(m.orders.in_flight, [&](const auto& entry) {
    return entry.second.client && m.clients.contains(*entry.second.client);
  });
}

void end_order(Machine& m, const contract::Completed& done) {
  const auto ended = m.orders.in_flight.extract(done.ticket);
  std::erase_if(m.orders.failed, [&](const auto& entry) { return m.now >= entry.second; });
  if (done.outcome != contract::Outcome::ok) m.orders.failed[done.ticket] = m.now + rest;
  if (ended.mapped().then) ended.mapped().then(m, done);
}

}  // namespace vswim::core
