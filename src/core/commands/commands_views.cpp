// Subcommands that only read, and the dispatch.
#include <algorithm>

#include "base/text.hpp"
#include "core/commands/commands.hpp"
#include "core/commands/views.hpp"
#include "core/routing/endpoints.hpp"
#include "core/set/set.hpp"
#include "core/source/topology.hpp"

namespace vswim::core {

namespace {

Reply verbatim(std::string text) { return {Reply::Verbatim{std::move(text)}}; }

Reply list_replicas(const Machine& m, const Invocation& call) {
  const auto node = known_node(m, call.arguments[1]);
  if (!node) return unknown_node(call.arguments[1]);
  if (!m.view.is_primary(*node)) return Reply::error("ERR The specified node is not a master");
  Reply::Array lines;
  for (const auto& replica : replicas_of(m, *node)) {
    lines.push_back(Reply::bulk(node_line(m, replica, call.caller)));
  }
  return {std::move(lines)};
}

void leave_to_engine(Machine& m, const ListKeys& listing) {
  m.clients.erase(listing.ticket);
  m.act(ListKeys{listing});
}

void list_keys(Machine& m, const Invocation& call) {
  const auto slot = parse_integer(call.arguments[1]);
  const auto count = parse_integer(call.arguments[2]);
  if (!slot || !count) return m.reply(call.ticket, Reply::error(not_an_integer));
  if (*slot < 0 || *slot >= slot_count || *count < 0) {
    return m.reply(call.ticket, Reply::error("ERR Invalid slot or number of keys"));
  }
  if (*count == 0 || m.counts.keys[static_cast<std::size_t>(*slot)] == 0) {
    return m.reply(call.ticket, {Reply::Array{}});
  }
  leave_to_engine(m, {call.ticket, static_cast<Slot>(*slot), *count});
}

// The keys that are there when it comes, in the background as DropSlots: ASYNC and SYNC are the same here.
void flush_slot(Machine& m, const Invocation& call) {
  const auto& a = call.arguments;
  const auto refuse = [&](const char* text) { m.reply(call.ticket, Reply::error(text)); };
  const auto slot = parse_slot(a[1]);
  if (!slot) return refuse("ERR Invalid or out of range slot");
  if (a.size() > 3 ||
      (a.size() == 3 && !equal_ignoring_case(a[2], "sync") && !equal_ignoring_case(a[2], "async")))
    return refuse("ERR syntax error");
  if (m.is_replica_role()) return refuse("READONLY You can't write against a read only replica.");
  if (!m.primary_here) return refuse("CLUSTERDOWN The cluster is down");
  if (m.counts.keys[*slot] == 0) return m.reply(call.ticket, Reply::ok());
  leave_to_engine(m, {call.ticket, *slot, -1});
}

}  // namespace

std::optional<CommandTicket> waiting_client(Machine& m, const Invocation& call) {
  if (call.caller.can_block) return call.ticket;
  m.reply(call.ticket, Reply::ok());
  return std::nullopt;
}

void keep(Machine& m, const Invocation& call, Instant limit, Again again) {
  wait(m, {call.ticket, limit,
           [again = std::move(again), ticket = call.ticket, arguments = call.arguments, caller = call.caller](
               Machine& machine, bool late) {
             return again(machine, {ticket, arguments, caller}, late);
           }});
}

std::optional<NodeId> known_node(const Machine& m, const std::string& text) {
  const auto id = NodeId::parse(text);
  return id && m.view.member(*id) != nullptr ? id : std::nullopt;
}

Reply text_reply(const std::string& text, bool plain) {
  if (!plain) return {Reply::Verbatim{text}};
  Reply::Array lines;
  for (const auto line : split(std::string_view(text).substr(0, text.size() - 1), '\n'))
    lines.push_back({Reply::Simple{std::string(line)}});
  return {std::move(lines)};
}

Reply unknown_node(const std::string& text) { return Reply::error("ERR Unknown node " + text); }

// Of a cluster that is elsewhere as a whole.
std::optional<Reply> view_outside(const Machine& m, Command command, const Caller& caller) {
  const bool tells_all = command == Command::slots || command == Command::shards || command == Command::nodes;
  if (tells_all && cutover::is_starting(m))
    return Reply::error("LOADING this server looks for its place in the cluster that swim.follow names");
  const auto is_here = [](auto owner) { return owner != RoutingTable::unowned; };
  if (!m.table.outside || std::ranges::any_of(m.table.owner, is_here)) return std::nullopt;
  const auto* topology = cutover::topology(m);
  if (topology == nullptr || topology->nodes.empty()) return std::nullopt;  // a plain server tells none
  if (command == Command::shards) return topology->shards_reply;
  if (command != Command::nodes) return std::nullopt;
  const auto own = endpoint_of(m.view, m.settings, m.view.self());
  const auto* followed = cutover::followed_shard(m);
  return verbatim(source::nodes_as_seen_by(
      nodes_for_client(topology->nodes_text, topology->ports, caller.tls), m.view.self().hex(),
      {own.ip, own.client_port(caller.tls)}, followed == nullptr ? "-" : followed->id));
}

Reply view_command(Machine& m, Command command, const Invocation& call) {
  if (auto reply = view_outside(m, command, call.caller)) return std::move(*reply);
  switch (command) {
    case Command::count_failure_reports:
      if (!known_node(m, call.arguments[1])) return unknown_node(call.arguments[1]);
      return Reply::integer(0);
    case Command::help: return help_reply();
    case Command::info: return verbatim(cluster_info(m, m.now));
    case Command::keyslot: return Reply::integer(key_slot(call.arguments[1]));
    case Command::links: return cluster_links(m);
    case Command::slot_stats: return cluster_slot_stats(m, call.arguments);
    case Command::myid:
      return Reply::bulk((m.view.self().is_nil() ? m.introduced_node : m.view.self()).hex());
    case Command::myshardid:
      return Reply::bulk((m.view.own_shard().is_nil() ? m.introduced_shard : m.view.own_shard()).hex());
    case Command::nodes: return verbatim(cluster_nodes(m, call.caller));
    case Command::replicas: return list_replicas(m, call);
    case Command::saveconfig: return Reply::ok();
    case Command::shards: return cluster_shards(m, call.caller);
    default: return cluster_slots(m, call.caller);
  }
}

void run_command(Machine& m, const Invocation& call) {
  const auto parsed = parse_command(call.arguments);
  if (!parsed.command) return m.reply(call.ticket, Reply::error(parsed.error));
  if (auto refusal = refusal_in_set(m, *parsed.command, call.arguments); !refusal.empty())
    return m.reply(call.ticket, Reply::error(std::move(refusal)));
  switch (*parsed.command) {
    case Command::enable:
    case Command::disable: return enable_command(m, call, *parsed.command == Command::enable);
    case Command::handover: return m.reply(call.ticket, name_heir(m, call.arguments));
    case Command::addslots:
    case Command::addslotsrange:
    case Command::delslots:
    case Command::delslotsrange:
    case Command::flushslots: return slot_command(m, *parsed.command, call);
    case Command::setslot: return setslot_command(m, call);
    case Command::migrateslots:
    case Command::getslotmigrations:
    case Command::cancelslotmigrations: return migration_command(m, *parsed.command, call);
    case Command::bumpepoch:
    case Command::failover:
    case Command::forget:
    case Command::meet:
    case Command::replicate:
    case Command::reset:
    case Command::set_config_epoch: return admin_command(m, *parsed.command, call);
    case Command::countkeysinslot: return count_keys(m, call);
    case Command::getkeysinslot: return list_keys(m, call);
    case Command::flushslot: return flush_slot(m, call);
    case Command::status: return status::status_command(m, call);
    case Command::follow: return follow_command(m, call);
    case Command::events: return status::events_command(m, call);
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
    case Command::slots: return m.reply(call.ticket, view_command(m, *parsed.command, call));
  }
}

}  // namespace vswim::core
