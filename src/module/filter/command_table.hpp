// What the server's COMMAND says about every command, in the form the filter reads: a flat table found by
// what users type, in lower case ("get", "xgroup|create"). No allocation in a lookup.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace vswim::module {

// Commands that are treated by name: special_commands.cpp, in this order.
enum class Special : std::uint8_t {
  none,
  cluster,
  cluster_scan,
  info,
  config,
  keyspace,
  debug,
  shutdown,
  publish,
  asking,
  multi,
  exec,
  discard,
  watch,
  unwatch,
  readonly,
  readwrite,
  reset,
  quit,
  client,
  password,
  replconf,
  psync,
  acl,
  functions,
  select,
  swapdb,
  move,
  copy,
  sort,
  replicaof,
  failover,
  import_keys,
  migrate,
  flush,
  stream_read,
  module_load,
  wait,
  wait_for_files,
  latency,
  ping,
  role,
};
constexpr std::size_t special_kinds = static_cast<std::size_t>(Special::role) + 1;

// What the server asks before it runs a command, as bits: the command's flags. Of orders (orders.hpp) there are two more:
// MONITOR and the slow log do not show them, and a client that has not authenticated is asked to.
struct Checks {
  static constexpr unsigned write = 1, deny_oom = 2, may_replicate = 4, loading = 8, stale = 16, busy = 32,
                            quiet = 64, password = 128, all = 255, any_state = loading | stale | busy;
};

struct KeySpec {
  enum class Begin : std::uint8_t { index, keyword };
  enum class Find : std::uint8_t { range, keynum };
  Begin begin = Begin::index;
  Find find = Find::range;
  int index = 0;       // begin index
  int start_from = 0;  // begin keyword
  std::string keyword;
  int last = 0, step = 1, limit = 0;    // range
  int keynum_index = 0, first_key = 0;  // keynum (step shared)
};

struct Command {
  std::string typed;               // what users type for it: `name` unless rename-command says otherwise
  std::uint64_t typed_number = 0;  // by which the table finds that
  int arity = 0;
  bool write = false, readonly = false;
  bool may_write = false;  // COMMAND does not flag it as write, yet it may (scripts, publish, PFCOUNT)
  bool script = false;     // runs commands of its own
  bool container = false;  // look up "name|subcommand" instead
  bool pubsub = false, subscribes = false;
  bool blocking = false;  // may wait for its keys
  bool noscript = false;
  bool deny_oom = false;
  bool no_auth = false;       // A client may send it before it has logged in.
  bool no_multi = false;      // refused inside of a transaction
  bool names_no_key = false;  // the argument that routes it is no key
  bool silent = false;        // may change keys without a notification
  bool of_module = false;
  bool confirms_directly = false;  // The server may run it for a client that wants confirmed replies.
  bool plain = false;              // nothing above but write; its keys are first to last
  unsigned checks = 0;
  Special special = Special::none;
  bool ask_server = false;            // only the server can tell its keys
  int first = 0, last = 0, step = 0;  // the usual case, when `specs` is empty
  std::vector<KeySpec> specs;
  std::string name;

  bool takes(int count) const { return arity < 0 ? count >= -arity : arity == 0 || count == arity; }
  bool may_flush() const { return special == Special::flush || script; }
  bool has_keys() const { return first > 0 || !specs.empty() || ask_server; }
  bool reads_data() const {
    return !write && !pubsub &&
           (has_keys() || script || special == Special::keyspace || (of_module && readonly));
  }
  bool needs_data() const { return write || may_write || (has_keys() && !pubsub); }
};

constexpr std::string_view scan_name = "clusterscan";  // on releases that do not have it, this module's

class CommandTable {
 public:
  CommandTable();
  // Later entries of the same name replace earlier ones. What find() gave stays where it is.
  void add(Command command);
  const Command* find(std::string_view name) const;
  // The entry of "<container>|<subcommand>", else null.
  const Command* find(std::string_view container, std::string_view subcommand) const;
  std::size_t size() const { return commands_.size(); }
  template <class Visit>
  void each(Visit visit) const {
    for (const Command& command : commands_) visit(command);
  }

 private:
  static constexpr int bucket_bits = 12;  // several times as many buckets as any release has commands
  static constexpr std::size_t buckets = std::size_t{1} << bucket_bits;
  static constexpr std::size_t commands_max = buckets / 2;
  static constexpr std::size_t name_bytes_max = 63;
  static constexpr std::uint16_t none = 0xffff;

  std::size_t bucket_of(std::string_view name) const;  // where it is, or would be
  std::array<std::uint16_t, buckets> index_{};
  std::vector<Command> commands_;
};

// CLUSTERSCAN runs in this module also where the server has none.
void add_own_scan(CommandTable& table);

// What the module knows of a command beyond COMMAND: its special treatment and whether it may write.
void classify(Command& command);

}  // namespace vswim::module
