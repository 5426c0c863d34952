#include "module/filter/command_table.hpp"

#include <algorithm>
#include <bit>
#include <utility>

#include "base/text.hpp"
#include "module/filter/command_keys.hpp"

namespace vswim::module {
namespace {

// The name in lower case as a number. It has all of a name of up to eight letters.
std::uint64_t number_of(std::string_view name) {
  std::uint64_t number = 0;
  for (const char c : name) number = std::rotl(number, 8) ^ static_cast<std::uint8_t>(lower_case(c));
  return number;
}

constexpr std::pair<std::string_view, Special> special_names[] = {{"cluster", Special::cluster},
                                                                  {scan_name, Special::cluster_scan},
                                                                  {"info", Special::info},
                                                                  {"config", Special::config},
                                                                  {"dbsize", Special::keyspace},
                                                                  {"keys", Special::keyspace},
                                                                  {"scan", Special::keyspace},
                                                                  {"randomkey", Special::keyspace},
                                                                  {"debug", Special::debug},
                                                                  {"shutdown", Special::shutdown},
                                                                  {"publish", Special::publish},
                                                                  {"spublish", Special::publish},
                                                                  {"asking", Special::asking},
                                                                  {"multi", Special::multi},
                                                                  {"exec", Special::exec},
                                                                  {"discard", Special::discard},
                                                                  {"watch", Special::watch},
                                                                  {"unwatch", Special::unwatch},
                                                                  {"readonly", Special::readonly},
                                                                  {"readwrite", Special::readwrite},
                                                                  {"reset", Special::reset},
                                                                  {"quit", Special::quit},
                                                                  {"client", Special::client},
                                                                  {"auth", Special::password},
                                                                  {"hello", Special::password},
                                                                  {"replconf", Special::replconf},
                                                                  {"psync", Special::psync},
                                                                  {"sync", Special::psync},
                                                                  {"acl", Special::acl},
                                                                  {"function", Special::functions},
                                                                  {"select", Special::select},
                                                                  {"swapdb", Special::swapdb},
                                                                  {"move", Special::move},
                                                                  {"copy", Special::copy},
                                                                  {"sort", Special::sort},
                                                                  {"sort_ro", Special::sort},
                                                                  {"replicaof", Special::replicaof},
                                                                  {"slaveof", Special::replicaof},
                                                                  {"failover", Special::failover},
                                                                  {"restore", Special::import_keys},
                                                                  {"restore-asking", Special::import_keys},
                                                                  {"migrate", Special::migrate},
                                                                  {"flushall", Special::flush},
                                                                  {"flushdb", Special::flush},
                                                                  {"xread", Special::stream_read},
                                                                  {"xreadgroup", Special::stream_read},
                                                                  {"module", Special::module_load},
                                                                  {"wait", Special::wait},
                                                                  {"waitaof", Special::wait_for_files},
                                                                  {"latency", Special::latency},
                                                                  {"ping", Special::ping},
                                                                  {"role", Special::role}};

Special special_of(std::string_view name) {
  const auto* found = std::ranges::find(special_names, name, [](const auto& entry) { return entry.first; });
  return found == std::end(special_names) ? Special::none : found->second;
}

constexpr std::string_view writers_unflagged[] = {"eval",     "evalsha", "eval_ro",  "evalsha_ro", "fcall",
                                                  "fcall_ro", "publish", "spublish", "pfcount"};

// The server can hold a reply only from a write's keyspace notification on. These writes are known to release nothing
// before it; others, such as GETDEL, do.
constexpr std::string_view writes_that_notify_first[] = {
    "set",  "setnx",  "setex",  "psetex",  "mset", "append",  "incr", "incrby",  "decr",  "decrby",
    "del",  "unlink", "expire", "pexpire", "hset", "hmset",   "hdel", "hincrby", "lpush", "rpush",
    "lpop", "rpop",   "sadd",   "srem",    "zadd", "zincrby", "zrem", "xadd"};

// Consumer groups change without a notification, so nothing tells whether what these commands read is confirmed.
bool reads_consumer_groups(std::string_view name) {
  return name == "xpending" || name == "dump" || name.starts_with("xinfo");
}

}  // namespace

void classify(Command& command) {
  command.special = special_of(command.name);
  if (std::find(std::begin(writers_unflagged), std::end(writers_unflagged), command.name) !=
      std::end(writers_unflagged)) {
    command.may_write = true;
    if (!command.name.ends_with("_ro")) command.checks |= Checks::may_replicate;
  }
  if (command.name == "cluster|setslot") command.checks |= Checks::may_replicate;  // CLIENT PAUSE puts it off
  command.subscribes =
      command.pubsub && command.name.ends_with("subscribe") && !command.name.ends_with("unsubscribe");
  command.names_no_key = command.name == scan_name;
  // Consumer groups: XACK and its relatives.
  command.silent |= command.write && command.name.starts_with('x') && command.name != "xadd";
  command.confirms_directly = command.write ? std::ranges::count(writes_that_notify_first, command.name) > 0
                                            : !reads_consumer_groups(command.name);
  command.script = command.name.starts_with("eval") || command.name.starts_with("fcall");
  command.plain = command.first > 0 && command.step > 0 && command.specs.empty() && !command.ask_server &&
                  command.special == Special::none && !command.container && !command.may_write &&
                  !command.script && !command.pubsub && !command.blocking;
}

CommandTable::CommandTable() {
  index_.fill(none);
  commands_.reserve(commands_max);
}

void CommandTable::add(Command command) {
  if (command.typed.empty()) command.typed = command.name;
  for (std::string* name : {&command.name, &command.typed}) *name = lower_case(*name);
  if (command.typed.size() > name_bytes_max || commands_.size() >= commands_max) return;
  classify(command);
  command.typed_number = number_of(command.typed);
  std::uint16_t& index = index_[bucket_of(command.typed)];
  if (index == none) {
    index = static_cast<std::uint16_t>(commands_.size());
    commands_.emplace_back();
  }
  commands_[index] = std::move(command);
}

void add_own_scan(CommandTable& table) {
  if (table.find(scan_name)) return;
  Command command;
  command.name = scan_name;
  command.arity = -2;
  command.first = command.last = command.step = 1;
  table.add(std::move(command));
}

inline std::size_t CommandTable::bucket_of(std::string_view name) const {
  const std::uint64_t number = number_of(name);
  std::size_t at = number * 0x9e3779b97f4a7c15ULL >> (64 - bucket_bits);
  for (; index_[at] != none; at = (at + 1) % buckets) {
    const Command& command = commands_[index_[at]];
    if (command.typed_number != number || command.typed.size() != name.size()) continue;
    if (name.size() <= sizeof number || equal_ignoring_case(command.typed, name)) break;
  }
  return at;
}

const Command* CommandTable::find(std::string_view name) const {
  if (name.size() > name_bytes_max) return nullptr;
  const std::uint16_t index = index_[bucket_of(name)];
  return index == none ? nullptr : &commands_[index];
}

const Command* CommandTable::find(std::string_view container, std::string_view subcommand) const {
  const std::size_t size = container.size() + 1 + subcommand.size();
  if (size > name_bytes_max) return nullptr;
  char text[name_bytes_max];
  char* bar = std::ranges::copy(container, text).out;
  *bar = '|';
  std::ranges::copy(subcommand, bar + 1);
  return find({text, size});
}

}  // namespace vswim::module
