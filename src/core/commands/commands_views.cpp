// Subcommands that only read, and the dispatch.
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

void leave_to_engine(Components& c, const ListKeys& listing) {
  c.out.forget_client(listing.ticket);
  c.out.act(ListKeys{listing});
}

void list_keys(Components& c, const Invocation& call) {
  const auto slot = parse_integer(call.arguments[1]);
  const auto count = parse_integer(call.arguments[2]);
  if (!slot || !count) return c.out.refuse(call.ticket, not_an_integer);
  if (*slot < 0 || *slot >= slot_count || *count < 0)
    return c.out.refuse(call.ticket, "ERR Invalid slot or number of keys");
  if (*count == 0 || c.local.counts.keys[static_cast<std::size_t>(*slot)] == 0)
    return c.out.reply(call.ticket, {Reply::Array{}});
  leave_to_engine(c, {call.ticket, static_cast<Slot>(*slot), *count});
}

// The keys that are there when it comes, in the background as DropSlots: ASYNC and SYNC are the same here.
void flush_slot(Components& c, const Invocation& call) {
  const auto& a = call.arguments;
  const auto refuse = [&](const char* text) { c.out.refuse(call.ticket, text); };
  const auto slot = parse_slot(a[1]);
  if (!slot) return refuse("ERR Invalid or out of range slot");
  if (a.size() > 3 ||
      (a.size() == 3 && !equal_ignoring_case(a[2], "sync") && !equal_ignoring_case(a[2], "async")))
    return refuse("ERR syntax error");
  if (c.local.is_replica_role()) return refuse("READONLY You can't write against a read only replica.");
  if (!c.local.primary_here) return refuse("CLUSTERDOWN The cluster is down");
  if (c.local.counts.keys[*slot] == 0) return c.out.reply(call.ticket, Reply::ok());
  leave_to_engine(c, {call.ticket, *slot, -1});
}

// Of a cluster that is elsewhere as a whole.
std::optional<Reply> view_outside(const Components& c, Command command, const Caller& caller) {
  const bool tells_all = command == Command::slots || command == Command::shards || command == Command::nodes;
  if (tells_all && c.cutover.following.is_starting())
    return Reply::error("LOADING this server looks for its place in the cluster that swim.follow names");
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

Reply view_command(Components& c, Command command, const Invocation& call) {
  if (auto reply = view_outside(c, command, call.caller)) return std::move(*reply);
  switch (command) {
    case Command::count_failure_reports:
      if (!known_node(c.local, call.arguments[1])) return unknown_node(call.arguments[1]);
      return Reply::integer(0);
    case Command::help: return help_reply();
    case Command::info: return verbatim(cluster_info(c, c.local.clock.now));
    case Command::keyslot: return Reply::integer(key_slot(call.arguments[1]));
    case Command::links: return cluster_links(c.local);
    case Command::slot_stats: return cluster_slot_stats(c.local, call.arguments);
    case Command::myid:
      return Reply::bulk((c.local.self().is_nil() ? c.local.introduced_node : c.local.self()).hex());
    case Command::myshardid:
      return Reply::bulk((c.local.shard().is_nil() ? c.local.introduced_shard : c.local.shard()).hex());
    case Command::nodes: return verbatim(cluster_nodes(c, call.caller));
    case Command::replicas: return list_replicas(c, call);
    case Command::saveconfig: return Reply::ok();
    case Command::shards: return cluster_shards(c.local, call.caller);
    default: return cluster_slots(c, call.caller);
  }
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
  const auto parsed = parse_command(call.arguments);
  if (!parsed.command) return c.out.refuse(call.ticket, parsed.error);
  if (auto refusal = refusal_in_set(c, *parsed.command, call.arguments); !refusal.empty())
    return c.out.refuse(call.ticket, std::move(refusal));
  switch (*parsed.command) {
    case Command::enable:
    case Command::disable: return c.policy.enable(call, *parsed.command == Command::enable);
    case Command::handover: return c.out.reply(call.ticket, c.changes.initiator.run_command(call.arguments));
    case Command::addslots:
    case Command::addslotsrange:
    case Command::delslots:
    case Command::delslotsrange:
    case Command::flushslots: return slot_command(c, *parsed.command, call);
    case Command::setslot: return setslot_command(c, call);
    case Command::migrateslots:
    case Command::getslotmigrations:
    case Command::cancelslotmigrations: return migration_command(c, *parsed.command, call);
    case Command::bumpepoch:
    case Command::failover:
    case Command::forget:
    case Command::meet:
    case Command::replicate:
    case Command::reset:
    case Command::set_config_epoch: return admin_command(c, *parsed.command, call);
    case Command::countkeysinslot: return count_keys(c, call);
    case Command::getkeysinslot: return list_keys(c, call);
    case Command::flushslot: return flush_slot(c, call);
    case Command::status: return status.status_command(call);
    case Command::follow: return c.cutover.commands.run(call);
    case Command::events: return status.events_command(call);
    case Command::count_failure_reports:
    case Command::help:
    case Command::info:
    case Command::keyslot:
    case Command::links:
    case Command::myid:
    case Command::myshardid:
    case Command::nodes:
    case Command::replicas:
    case Command::saveconfig:
    case Command::shards:
    case Command::slot_stats:
    case Command::slots: return c.out.reply(call.ticket, view_command(c, *parsed.command, call));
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
