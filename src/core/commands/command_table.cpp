#include "core/commands/command_table.hpp"

#include <algorithm>
#include <array>
#include <charconv>

#include "base/text.hpp"

namespace vswim::core {

namespace {

struct Entry {
  std::string_view name;
  int arity;
  Command command;
};

constexpr std::array<Entry, 41> entries = {{
    {"addslots", -3, Command::addslots},
    {"addslotsrange", -4, Command::addslotsrange},
    {"bumpepoch", 2, Command::bumpepoch},
    {"cancelslotmigrations", -2, Command::cancelslotmigrations},
    {"count-failure-reports", 3, Command::count_failure_reports},
    {"countkeysinslot", 3, Command::countkeysinslot},
    {"delslots", -3, Command::delslots},
    {"delslotsrange", -4, Command::delslotsrange},
    {"disable", 2, Command::disable},
    {"enable", 2, Command::enable},
    {"events", -2, Command::events},
    {"failover", -2, Command::failover},
    {"flushslot", -3, Command::flushslot},
    {"flushslots", 2, Command::flushslots},
    {"follow", -2, Command::follow},
    {"forget", 3, Command::forget},
    {"getkeysinslot", 4, Command::getkeysinslot},
    {"getslotmigrations", 2, Command::getslotmigrations},
    {"handover", -2, Command::handover},
    {"help", 2, Command::help},
    {"info", 2, Command::info},
    {"keyslot", 3, Command::keyslot},
    {"links", 2, Command::links},
    {"meet", -4, Command::meet},
    {"migrateslots", -4, Command::migrateslots},
    {"myid", 2, Command::myid},
    {"myshardid", 2, Command::myshardid},
    {"nodes", 2, Command::nodes},
    {"ready", -2, Command::ready},
    {"region", -2, Command::region},
    {"replicas", 3, Command::replicas},
    {"replicate", -3, Command::replicate},
    {"reset", -2, Command::reset},
    {"saveconfig", 2, Command::saveconfig},
    {"set-config-epoch", 3, Command::set_config_epoch},
    {"setslot", -4, Command::setslot},
    {"shards", 2, Command::shards},
    {"slaves", 3, Command::replicas},
    {"slot-stats", -4, Command::slot_stats},
    {"slots", 2, Command::slots},
    {"status", -2, Command::status},
}};

constexpr std::size_t name_bytes_shown = 128;  // of a user's word in an error text

// Native help texts are part of the interface that tools parse; wording per subcommand is ours where it may
// differ.
constexpr std::string_view help_lines[] = {
    "CLUSTER <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "ADDSLOTS <slot> [<slot> ...]",
    "    Assign slots to this node's shard.",
    "ADDSLOTSRANGE <start slot> <end slot> [<start slot> <end slot> ...]",
    "    Assign ranges of slots to this node's shard.",
    "BUMPEPOCH",
    "    Advance the config epoch of this node.",
    "CANCELSLOTMIGRATIONS [ALL]",
    "    Cancel all outgoing slot migrations. One that is in its final step may still complete.",
    "COUNT-FAILURE-REPORTS <node-id>",
    "    Return 0, because failure detection does not use failure reports.",
    "COUNTKEYSINSLOT <slot>",
    "    Return the number of keys in a slot.",
    "DELSLOTS <slot> [<slot> ...]",
    "    Remove slots from this node's shard.",
    "DELSLOTSRANGE <start slot> <end slot> [<start slot> <end slot> ...]",
    "    Remove ranges of slots from this node's shard.",
    "DISABLE",
    "    Undo ENABLE. This shard must own all slots.",
    "ENABLE",
    "    Convert a set (swim.slots no) into a cluster.",
    "EVENTS [JSON] [<count>]",
    "    Return recent events, such as failovers, server failures and slot migrations.",
    "FLUSHSLOT <slot> [ASYNC|SYNC]",
    "    Delete the keys of a slot.",
    "FLUSHSLOTS",
    "    Remove all slots from this node's shard.",
    "FAILOVER [FORCE|TAKEOVER]",
    "    Make this replica the primary of its shard.",
    "FOLLOW [JSON|TAKEOVER [FORCE]|DEMOTE <host:port> ...|RESYNC|END]",
    "    Report on the source cluster, take over its slots, follow the cluster that has taken over",
    "    from this one, resync with the source, or stop following it.",
    "FORGET <node-id>",
    "    Remove a node from the whole cluster.",
    "GETKEYSINSLOT <slot> <count>",
    "    Return the names of keys in a slot.",
    "GETSLOTMIGRATIONS",
    "    Return this node's current and recent slot migrations, newest first.",
    "HANDOVER [TO <host> <port>] [TIMEOUT <milliseconds>] [ABORT]",
    "    Fail over from this primary to one of its replicas. In a set, FAILOVER does the same.",
    "INFO",
    "    Return the state and the counters of the cluster.",
    "KEYRING (LIST|INSTALL|USE <key-id> [FORCE]|REMOVE <key-id> [FORCE])",
    "    List the cluster secrets of each node, or rotate them.",
    "KEYSLOT <key>",
    "    Return the slot of a key.",
    "LINKS",
    "    Return two entries for each peer, for compatibility. Nodes communicate by datagrams.",
    "MEET <ip> <port> [<bus-port>]",
    "    Join the cluster of that node.",
    "MIGRATESLOTS SLOTSRANGE <start> <end> [<start> <end> ...] NODE <node-id> [SLOTSRANGE ...]",
    "    Move slots with their keys to the shard of that primary, in the background.",
    "MYID",
    "    Return this node's id.",
    "MYSHARDID",
    "    Return this node's shard id.",
    "NODES",
    "    Return the cluster as this node sees it, with one line for each node:",
    "    <id> <ip:port@bus-port[,hostname]> <flags> <primary> <pings> <pongs> <epoch> <link> <slot> ...",
    "READY [STRICT]",
    "    Reply OK if a rollout may move on from this server to the next one.",
    "    STRICT waits for absent servers.",
    "REGION [JSON|SWITCHOVER [FROM <region>]|PROMOTE FROM <region> [FORCE]]",
    "    Show the home region of each shard, move homes to this server's region without loss,",
    "    or continue without a region that is lost.",
    "REPLICAS <node-id>",
    "    Return the replicas of a primary.",
    "REPLICATE (<node-id>|NO ONE)",
    "    Become a replica of that primary, or an empty primary of a new shard.",
    "RESET [HARD|SOFT]",
    "    Leave the cluster and reset this node (default: soft).",
    "SAVECONFIG",
    "    Return OK. The state is always saved before it is used.",
    "SET-CONFIG-EPOCH <epoch>",
    "    Set the config epoch of a fresh node.",
    "SETSLOT <slot> (IMPORTING <node-id>|MIGRATING <node-id>|STABLE|NODE <node-id>)",
    "    Set the state of a slot.",
    "SHARDS",
    "    Return the slots and nodes of every shard.",
    "SLOT-STATS (SLOTSRANGE <start> <end> | ORDERBY KEY-COUNT [LIMIT <limit>] [ASC|DESC])",
    "    Return the number of keys in each of this shard's slots.",
    "SLOTS",
    "    Return the slot ranges, with the addresses and ids of their nodes.",
    "STATUS [JSON]",
    "    Report whether the cluster would survive one more failure, with advice and a list of shards.",
    "HELP",
    "    Print this help.",
};

}  // namespace

std::string subcommand_syntax_error(const std::string& subcommand) {
  return "ERR unknown subcommand or wrong number of arguments for '" +
         subcommand.substr(0, name_bytes_shown) + "'. Try CLUSTER HELP.";
}

ParsedCommand parse_command(const Arguments& arguments) {
  if (arguments.empty()) return {std::nullopt, "ERR wrong number of arguments for 'cluster' command"};
  const auto found = std::find_if(entries.begin(), entries.end(), [&](const Entry& entry) {
    return equal_ignoring_case(entry.name, arguments[0]);
  });
  if (found == entries.end()) {
    return {std::nullopt,
            "ERR unknown subcommand '" + arguments[0].substr(0, name_bytes_shown) + "'. Try CLUSTER HELP."};
  }
  const auto count = static_cast<int>(arguments.size()) + 1;
  if ((found->arity > 0 && count != found->arity) || count < -found->arity) {
    return {std::nullopt,
            "ERR wrong number of arguments for 'cluster|" + std::string(found->name) + "' command"};
  }
  return {found->command, ""};
}

Reply help_reply() {
  Reply::Array lines;
  for (const auto line : help_lines) lines.push_back({Reply::Simple{std::string(line)}});
  return {std::move(lines)};
}

}  // namespace vswim::core
