// Passes each subcommand of CLUSTER to its handler.
#include "base/text.hpp"
#include "core/commands/commands.hpp"
#include "core/commands/views.hpp"
#include "core/routing/endpoints.hpp"

namespace vswim::core {

namespace {

Reply verbatim(std::string text) { return {Reply::Verbatim{std::move(text)}}; }

Reply list_replicas(const Components& c, const Invocation& call) {
  const auto node = known_node(c.local, call.arguments[1]);
  if (!node) return unknown_node(call.arguments[1]);
  if (!c.local.view.is_primary(*node)) return Reply::error("ERR The specified node is not a master");
  Reply::Array lines;
  for (const auto& replica : replicas_of(c.local, *node)) {
    lines.push_back(Reply::bulk(node_line(c, replica, call.caller)));
  }
  return {std::move(lines)};
}

// Of a cluster that is elsewhere as a whole.
std::optional<Reply> view_outside(const Components& c, Command command, const Caller& caller) {
  const bool tells_all = command == Command::slots || command == Command::shards || command == Command::nodes;
  if (!tells_all) return std::nullopt;
  if (c.cutover.following.is_starting())
    return Reply::error("LOADING this server is still choosing which primary of swim.follow to replicate");
  const auto is_here = [](auto owner) { return owner != RoutingTable::unowned; };
  if (!c.local.table.outside || std::ranges::any_of(c.local.table.owner, is_here)) return std::nullopt;
  const auto* topology = c.cutover.following.topology();
  if (topology == nullptr || topology->nodes.empty()) return std::nullopt;  // a plain server tells none
  if (command == Command::shards) return topology->shards_reply;
  if (command != Command::nodes) return std::nullopt;
  const auto own = endpoint_of(c.local.view, c.local.settings, c.local.self());
  const auto* followed = c.cutover.following.followed_shard();
  return verbatim(source::nodes_as_seen_by(
      nodes_for_client(topology->nodes_text, topology->ports, caller.tls), c.local.self().hex(),
      {own.ip, own.client_port(caller.tls)}, followed == nullptr ? "-" : followed->id));
}

// Returns the error for a command that a set or an arbiter does not offer, or an empty text.
std::string refusal_in_set(const Components& c, Command command, const Arguments& arguments) {
  const auto is = [&](std::initializer_list<Command> list) { return std::ranges::count(list, command) > 0; };
  const bool adds = is({Command::addslots, Command::addslotsrange});
  const bool takes = command == Command::setslot && (equal_ignoring_case(arguments[2], "importing") ||
                                                     std::ranges::count(arguments, c.local.self().hex()) > 0);
  if (c.local.settings.arbiter && (adds || takes || command == Command::replicate))
    return "ERR this server is an arbiter (swim.arbiter), and takes no data";
  const bool adds_all =
      command == Command::addslotsrange && arguments == Arguments{arguments[0], "0", "16383"};
  const bool of_slots = adds || is({Command::delslots, Command::delslotsrange, Command::flushslot,
                                    Command::flushslots, Command::setslot, Command::migrateslots,
                                    Command::countkeysinslot, Command::getkeysinslot, Command::slot_stats});
  return !c.local.table.policy.routes_by_slot && of_slots && !adds_all
             ? "ERR this is one data set without slots (swim.slots no): CLUSTER ENABLE makes it a cluster"
             : "";
}

void run_command(Components& c, status::Requests& status, const Invocation& call) {
  const auto [command, error] = parse_command(call.arguments);
  if (!command) return c.out.refuse(call.ticket, error);
  if (auto refusal = refusal_in_set(c, *command, call.arguments); !refusal.empty())
    return c.out.refuse(call.ticket, std::move(refusal));
  const auto& a = call.arguments;
  const auto& local = c.local;
  const auto reply = [&](Reply value) { c.out.reply(call.ticket, std::move(value)); };
  if (auto outside = view_outside(c, *command, call.caller)) return reply(std::move(*outside));
  switch (*command) {
    case Command::addslots:
    case Command::addslotsrange:
    case Command::delslots:
    case Command::delslotsrange:
    case Command::flushslots: return slot_command(c, *command, call);
    case Command::bumpepoch: return reply(c.epoch.bump());
    case Command::cancelslotmigrations: return cancel_migrations(c, call);
    case Command::count_failure_reports:
      return reply(known_node(local, a[1]) ? Reply::integer(0) : unknown_node(a[1]));
    case Command::countkeysinslot: return count_keys(c, call);
    case Command::disable: return c.policy.enable(call, false);
    case Command::enable: return c.policy.enable(call, true);
    case Command::events: return status.events_command(call);
    case Command::failover: return reply(failover(c, a));
    case Command::flushslot: return flush_slot(c, call);
    case Command::follow: return c.cutover.commands.run(call);
    case Command::forget: return forget(c, call);
    case Command::getkeysinslot: return list_keys(c, call);
    case Command::getslotmigrations: return reply(migrations_reply(c));
    case Command::handover: return reply(c.changes.initiator.run_command(a));
    case Command::help: return reply(help_reply());
    case Command::info: return reply(verbatim(cluster_info(c, local.clock.now)));
    case Command::keyslot: return reply(Reply::integer(key_slot(a[1])));
    case Command::links: return reply(cluster_links(local));
    case Command::meet: return meet(c, call);
    case Command::migrateslots: return migrate_slots(c, call);
    case Command::myid: return reply(Reply::bulk(own_id(local).hex()));
    case Command::myshardid:
      return reply(Reply::bulk((local.shard().is_nil() ? local.introduced_shard : local.shard()).hex()));
    case Command::nodes: return reply(verbatim(cluster_nodes(c, call.caller)));
    case Command::replicas: return reply(list_replicas(c, call));
    case Command::replicate: return replicate(c, call);
    case Command::reset: return reset(c, call);
    case Command::saveconfig: return reply(Reply::ok());
    case Command::set_config_epoch: return reply(c.epoch.set(a[1]));
    case Command::setslot: return setslot(c, call);
    case Command::shards: return reply(cluster_shards(local, call.caller));
    case Command::slot_stats: return reply(cluster_slot_stats(local, a));
    case Command::slots: return reply(cluster_slots(c, call.caller));
    case Command::region: return status.region_command(call);
    case Command::ready: return status.ready_command(call);
    case Command::status: return status.status_command(call);
  }
}

}  // namespace

// A server accepts clients some milliseconds before Core knows any member, even this node. `valkey-cli --cluster create` would take
// it for a node that is in use. So such commands wait, but not for a node whose disk hangs.
void accept_command(Components& c, status::Requests& status, const Invocation& call) {
  if (!c.local.view.members().empty() || !call.caller.can_block || call.caller.loading)
    return run_command(c, status, call);
  c.waits.keep(call, c.local.clock.now + seconds(5), [&status, &c](const Invocation& kept, bool late) {
    if (c.local.view.members().empty() && !late) return false;
    run_command(c, status, kept);
    c.gossip.invalidate();
    return true;
  });
}

}  // namespace vswim::core
