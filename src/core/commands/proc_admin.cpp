// Subcommands that change who is in the cluster or in a shard: checked natively, handed to the provider,
// answered when it completed; and what Core does once it did.
#include <algorithm>
#include <functional>
#include <utility>

#include "base/text.hpp"
#include "core/commands/commands.hpp"
#include "core/commands/views.hpp"
#include "core/failover/takeover.hpp"

namespace vswim::core {

namespace {

constexpr Duration admin_limit = seconds(5);   // MEET and RESET have 2 s of their own in the provider
constexpr Duration log_patience = seconds(2);  // until the own log is known
constexpr std::int64_t bus_offset = 10'000;
constexpr const char* log_unknown = "ERR this node does not know yet what its shard's log says, try again";

using Ended = std::function<void(Machine&, bool ok)>;

Ticket submit(Machine& m, const Invocation& call, contract::Operation operation, Ended ended) {
  const auto client = waiting_client(m, call);
  limit_answer(m, client, admin_limit);
  return move_node(
      m, std::move(operation),
      [client, ended = std::move(ended)](Machine& machine, const contract::Completed& done) {
        const bool ok = done.outcome == contract::Outcome::ok;
        ended(machine, ok);
        if (ok) return machine.reply(client, Reply::ok());
        const std::string text = done.text.empty() ? "the operation was not confirmed in time" : done.text;
        machine.reply(client, Reply::error("ERR " + text));
      },
      client);
}

// Of this node itself: it stops serving before the provider gives the lease back (rule L9).
void leave(Machine& m, const Invocation& call, contract::Operation operation, Ended ended) {
  stand_aside(m, submit(m, call, std::move(operation), std::move(ended)));
}

// What is left of a replica's copy when it has a shard of its own.
Ended then_empty(const Machine& m, Ended ended) {
  return
      [had_copy = m.is_replica_role() || m.copy_left, ended = std::move(ended)](Machine& machine, bool ok) {
        if (ok && had_copy) machine.act(FlushAll{});
        if (ok) ended(machine, ok);
      };
}

void meet(Machine& m, const Invocation& call) {
  const auto& a = call.arguments;
  const auto refuse = [&](std::string text) { m.reply(call.ticket, Reply::error(std::move(text))); };
  if (a.size() > 4) return refuse(subcommand_syntax_error(a[0]));
  const auto port = parse_integer(a[2]);
  if (!port) return refuse("ERR Invalid base port specified: " + a[2]);
  const auto bus = a.size() == 4 ? parse_integer(a[3]) : std::optional(*port + bus_offset);
  if (!bus) return refuse("ERR Invalid bus port specified: " + a[3]);
  const bool ports_valid = *port > 0 && *port <= 65'535 && *bus > 0 && *bus <= 65'535;
  const auto address = ports_valid ? Address::parse(a[1], static_cast<std::uint16_t>(*bus)) : std::nullopt;
  if (!address) return refuse("ERR Invalid node address specified: " + a[1] + ":" + a[2]);
  submit(m, call, contract::JoinCluster{{}, {*address}}, [](Machine& machine, bool ok) {
    if (!ok && machine.claims.yield_until != Instant::never()) end_yielding(machine);
  });
}

void forget(Machine& m, const Invocation& call) {
  const auto& text = call.arguments[1];
  const auto id = NodeId::parse(text);
  const auto* member = id ? m.view.member(*id) : nullptr;
  if (member == nullptr) {
    const bool gone = id && m.view.was_forgotten(*id);
    return m.reply(call.ticket, gone ? Reply::ok() : unknown_node(text));
  }
  if (*id == m.view.self()) {
    return m.reply(call.ticket, Reply::error("ERR I tried hard but I can't forget myself..."));
  }
  if (m.is_replica_role() && m.log.primaryship()->node == *id) {
    return m.reply(call.ticket, Reply::error("ERR Can't forget my master!"));
  }
  const auto shard = member->shard;
  const bool last = m.view.members_of(shard).size() <= 1, owns = slots_of(m, shard).any();
  submit(m, call, contract::RemoveFromCluster{{}, *id, false, last && owns},
         [=, node = *id](Machine& machine, bool ok) {
           // The slots registers of a dead owner stay: a later claim has to outrank the one in its log.
           if (ok && last && !owns) delete_shard_registers(machine, shard);
           if (ok) delete_node_register(machine, node);
         });
}

void replicate_no_one(Machine& m, const Invocation& call) {
  if (!equal_ignoring_case(call.arguments[1], "no") || !equal_ignoring_case(call.arguments[2], "one")) {
    return m.reply(call.ticket,
                   Reply::error("ERR wrong number of arguments for 'cluster|replicate' command"));
  }
  if (!m.is_replica_role()) return m.reply(call.ticket, Reply::ok());
  leave(m, call, contract::RemoveFromShard{{}, m.view.self()}, then_empty(m, [](Machine&, bool) {}));
}

void replicate(Machine& m, const Invocation& call) {
  const auto& a = call.arguments;
  const auto refuse = [&](std::string text) { m.reply(call.ticket, Reply::error(std::move(text))); };
  if (a.size() == 3) return replicate_no_one(m, call);
  if (a.size() > 3) return refuse(subcommand_syntax_error(a[0]));
  const auto node = known_node(m, a[1]);
  if (!node) return m.reply(call.ticket, unknown_node(a[1]));
  if (*node == m.view.self()) return refuse("ERR Can't replicate myself");
  if (!m.view.is_primary(*node)) return refuse("ERR I can only replicate a master, not a replica.");
  if (!m.log.primaryship()) {  // after a start: slots it owns are in a log that it has not seen yet
    if (!call.caller.can_block) return refuse(log_unknown);
    return keep(m, call, m.now + log_patience, [](Machine& machine, const Invocation& kept, bool late) {
      if (machine.log.primaryship()) {
        replicate(machine, kept);
      } else if (late) {
        machine.reply(kept.ticket, Reply::error(log_unknown));
      }
      return late || machine.log.primaryship();
    });
  }
  if (!m.is_replica_role() && (m.log.slots().owns_any() || m.engine.report.keys != 0)) {
    return refuse("ERR To set a master the node must be empty and without assigned slots.");
  }
  const auto shard = m.view.member(*node)->shard;
  if (shard == m.view.own_shard()) return m.reply(call.ticket, Reply::ok());
  const bool leaves_nothing = m.only_member() && !m.is_replica_role() && !m.copy_left;
  leave(m, call, contract::JoinShard{{}, shard},
        [leaves_nothing, old = m.view.own_shard()](Machine& machine, bool ok) {
          if (ok && leaves_nothing) delete_shard_registers(machine, old);
        });
}

void reset(Machine& m, const Invocation& call) {
  const auto& a = call.arguments;
  const auto refuse = [&](std::string text) { m.reply(call.ticket, Reply::error(std::move(text))); };
  if (a.size() > 2) return refuse(subcommand_syntax_error(a[0]));
  const bool hard = a.size() == 2 && equal_ignoring_case(a[1], "hard");
  if (a.size() == 2 && !hard && !equal_ignoring_case(a[1], "soft")) return refuse("ERR syntax error");
  if (!m.is_replica_role() && !m.copy_left && m.engine.report.keys != 0) {
    return refuse("ERR CLUSTER RESET can't be called with master nodes containing keys");
  }
  const auto epoch = hard ? 0 : std::max(current_epoch(m), m.view.epoch_of(m.view.own_shard()));
  leave(m, call, contract::RemoveFromCluster{{}, m.view.self(), hard, false},
        then_empty(m, [=](Machine& machine, bool) { reset_epoch(machine, epoch, hard); }));
}

Reply failover(Machine& m, const Arguments& a) {
  if (a.size() > 2) {
    return Reply::error(server_at_least(m, 9, 0) ? "ERR syntax error" : subcommand_syntax_error(a[0]));
  }
  if (a.size() == 2 && !equal_ignoring_case(a[1], "force") && !equal_ignoring_case(a[1], "takeover")) {
    return Reply::error("ERR syntax error");
  }
  return start_manual_failover(m, a.size() == 2, a.size() == 2 && equal_ignoring_case(a[1], "takeover"));
}

}  // namespace

void admin_command(Machine& m, Command command, const Invocation& call) {
  switch (command) {
    case Command::meet: return meet(m, call);
    case Command::forget: return forget(m, call);
    case Command::replicate: return replicate(m, call);
    case Command::reset: return reset(m, call);
    case Command::set_config_epoch: return m.reply(call.ticket, set_config_epoch(m, call.arguments));
    case Command::bumpepoch: return m.reply(call.ticket, bump_epoch(m));
    default: return m.reply(call.ticket, failover(m, call.arguments));
  }
}

}  // namespace vswim::core
