// Subcommands that change who is in the cluster or in a shard: checked natively, handed to the provider,
// answered when it completed; and what Core does once it did.
#include "base/text.hpp"
#include "core/commands/commands.hpp"
#include "core/commands/views.hpp"

namespace vswim::core {

namespace {

constexpr Duration admin_limit = seconds(5);   // MEET and RESET have 2 s of their own in the provider
constexpr Duration log_patience = seconds(2);  // until the own log is known
constexpr std::int64_t bus_offset = 10'000;
constexpr const char* log_unknown = "ERR this node has not caught up with its shard log yet, try again";
using Ended = std::function<void(bool ok)>;

Ticket submit(Components& c, const Invocation& call, contract::Operation operation, Ended ended) {
  const auto client = c.waits.waiting_client(call);
  c.waits.limit(client, admin_limit);
  return c.operations.move_node(
      std::move(operation),
      [client, ended = std::move(ended), &c](const contract::Completed& done) {
        const bool ok = succeeded(done);
        ended(ok);
        if (ok) return c.out.reply(client, Reply::ok());
        const std::string text = done.text.empty() ? "the operation was not confirmed in time" : done.text;
        c.out.refuse(client, "ERR " + text);
      },
      client);
}

// Of this node itself: it stops serving before the provider gives the lease back (rule L9).
void leave(Components& c, const Invocation& call, contract::Operation operation, Ended ended) {
  c.rights.stand_aside(submit(c, call, std::move(operation), std::move(ended)));
}

// What is left of a replica's copy when it has a shard of its own.
Ended then_empty(Components& c, Ended ended) {
  return [had_copy = c.local.is_replica_role() || c.local.copy_left, ended = std::move(ended), &c](bool ok) {
    if (ok && had_copy) c.out.act(FlushAll{});
    if (ok) ended(ok);
  };
}

}  // namespace

void meet(Components& c, const Invocation& call) {
  const auto& a = call.arguments;
  const auto refuse = [&](std::string text) { c.out.refuse(call.ticket, std::move(text)); };
  if (a.size() > 4) return refuse(subcommand_syntax_error(a[0]));
  const auto port = parse_integer(a[2]);
  if (!port) return refuse("ERR Invalid base port specified: " + a[2]);
  const auto bus = a.size() == 4 ? parse_integer(a[3]) : std::optional(*port + bus_offset);
  if (!bus) return refuse("ERR Invalid bus port specified: " + a[3]);
  const bool ports_valid = *port > 0 && *port <= 65'535 && *bus > 0 && *bus <= 65'535;
  const auto address = ports_valid ? Address::parse(a[1], static_cast<std::uint16_t>(*bus)) : std::nullopt;
  if (!address) return refuse("ERR Invalid node address specified: " + a[1] + ":" + a[2]);
  submit(c, call, contract::JoinCluster{{}, {*address}}, [&c](bool ok) {
    if (!ok) c.disputes.on_join_failed();
  });
}

void forget(Components& c, const Invocation& call) {
  const auto& text = call.arguments[1];
  const auto id = NodeId::parse(text);
  const auto* member = id ? c.local.view.member(*id) : nullptr;
  if (member == nullptr) {
    const bool gone = id && c.local.view.was_forgotten(*id);
    return c.out.reply(call.ticket, gone ? Reply::ok() : unknown_node(text));
  }
  if (*id == c.local.self())
    return c.out.refuse(call.ticket, "ERR I tried hard but I can't forget myself...");
  if (c.local.is_replica_role() && c.local.log.primaryship()->node == *id)
    return c.out.refuse(call.ticket, "ERR Can't forget my master!");
  const auto shard = member->shard;
  const bool last = c.local.view.members_of(shard).size() <= 1, owns = c.local.slots_of(shard).any();
  submit(c, call, contract::RemoveFromCluster{{}, *id, false, last && owns}, [=, node = *id, &c](bool ok) {
    // The slots registers of a dead owner stay: a later claim has to outrank the one in its log.
    if (ok && last && !owns) c.gossip.delete_shard(shard);
    if (ok) c.gossip.delete_register(key_text(NodeInfoKey{node}));
  });
}

void replicate(Components& c, const Invocation& call) {
  const auto& a = call.arguments;
  const auto refuse = [&](std::string text) { c.out.refuse(call.ticket, std::move(text)); };
  if (a.size() == 3) {
    if (!equal_ignoring_case(a[1], "no") || !equal_ignoring_case(a[2], "one"))
      return refuse("ERR wrong number of arguments for 'cluster|replicate' command");
    if (!c.local.is_replica_role()) return c.out.reply(call.ticket, Reply::ok());
    return leave(c, call, contract::RemoveFromShard{{}, c.local.self()}, then_empty(c, [](bool) {}));
  }
  if (a.size() > 3) return refuse(subcommand_syntax_error(a[0]));
  const auto node = known_node(c.local, a[1]);
  if (!node) return c.out.reply(call.ticket, unknown_node(a[1]));
  if (*node == c.local.self()) return refuse("ERR Can't replicate myself");
  if (!c.local.view.is_primary(*node)) return refuse("ERR I can only replicate a master, not a replica.");
  if (!c.local.log.primaryship()) {  // after a start: slots it owns are in a log that it has not seen yet
    if (!call.caller.can_block) return refuse(log_unknown);
    return c.waits.keep(call, c.local.clock.now + log_patience, [&c](const Invocation& kept, bool late) {
      if (c.local.log.primaryship()) {
        replicate(c, kept);
      } else if (late) {
        c.out.refuse(kept.ticket, log_unknown);
      }
      return late || c.local.log.primaryship();
    });
  }
  if (!c.local.is_replica_role() && (c.local.log.slots().owns_any() || c.local.engine.report.keys != 0))
    return refuse("ERR To set a master the node must be empty and without assigned slots.");
  const auto shard = c.local.view.member(*node)->shard;
  if (shard == c.local.shard()) return c.out.reply(call.ticket, Reply::ok());
  const bool leaves_nothing = c.local.only_member() && !c.local.is_replica_role() && !c.local.copy_left;
  leave(c, call, contract::JoinShard{{}, shard}, [leaves_nothing, old = c.local.shard(), &c](bool ok) {
    if (ok && leaves_nothing) c.gossip.delete_shard(old);
  });
}

void reset(Components& c, const Invocation& call) {
  const auto& a = call.arguments;
  const auto refuse = [&](std::string text) { c.out.refuse(call.ticket, std::move(text)); };
  if (a.size() > 2) return refuse(subcommand_syntax_error(a[0]));
  const bool hard = a.size() == 2 && equal_ignoring_case(a[1], "hard");
  if (a.size() == 2 && !hard && !equal_ignoring_case(a[1], "soft")) return refuse("ERR syntax error");
  if (!c.local.is_replica_role() && !c.local.copy_left && c.local.engine.report.keys != 0)
    return refuse("ERR CLUSTER RESET can't be called with master nodes containing keys");
  const auto epoch = hard ? 0 : std::max(c.epoch.current(), c.local.view.epoch_of(c.local.shard()));
  leave(c, call, contract::RemoveFromCluster{{}, c.local.self(), hard, false}, then_empty(c, [=, &c](bool) {
          c.epoch.on_cluster_reset(epoch, hard);
          c.shared.store.clear();
        }));
}

Reply failover(Components& c, const Arguments& a) {
  if (a.size() > 2)
    return Reply::error(server_at_least(c.local, 9, 0) ? "ERR syntax error" : subcommand_syntax_error(a[0]));
  if (a.size() == 2 && !equal_ignoring_case(a[1], "force") && !equal_ignoring_case(a[1], "takeover"))
    return Reply::error("ERR syntax error");
  if (const auto obstacle = a.size() < 2 ? why_not_move_home(c.local) : ""; !obstacle.empty())
    return Reply::error("ERR " + obstacle);
  using Mode = ManualFailover::Mode;
  return c.changes.manual.start(a.size() < 2                         ? Mode::planned
                                : equal_ignoring_case(a[1], "force") ? Mode::force
                                                                     : Mode::takeover);
}

}  // namespace vswim::core
