#include "module/filter/command_table.hpp"

#include <algorithm>
#include <utility>

#include "module/special_commands.hpp"

namespace vswim::module {
namespace {

char lower(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + ('a' - 'A')) : c; }

class NameHash {  // FNV-1a: names are short
 public:
  // In lower case, to `to`, whose new end it returns.
  char* copy(std::string_view name, char* to) {
    for (const char c : name) {
      *to = lower(c);
      value_ = (value_ ^ static_cast<std::uint8_t>(*to++)) * 1'099'511'628'211ULL;
    }
    return to;
  }
  std::size_t value() const { return value_ ^ value_ >> 32; }

 private:
  std::uint64_t value_ = 1'469'598'103'934'665'603ULL;
};

constexpr std::string_view writers_unflagged[] = {"eval",     "evalsha", "eval_ro",  "evalsha_ro", "fcall",
                                                  "fcall_ro", "publish", "spublish", "pfcount"};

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
  for (std::string* name : {&command.name, &command.typed})
    std::transform(name->begin(), name->end(), name->begin(), lower);
  if (command.typed.size() > name_bytes_max || commands_.size() >= commands_max) return;
  classify(command);
  NameHash hash;
  hash.copy(command.typed, command.typed.data());
  for (std::size_t at = hash.value() % buckets;; at = (at + 1) % buckets) {
    if (index_[at] == none) {
      index_[at] = static_cast<std::uint16_t>(commands_.size());
      commands_.push_back(std::move(command));
      return;
    }
    if (commands_[index_[at]].typed == command.typed) {
      commands_[index_[at]] = std::move(command);
      return;
    }
  }
}

void add_own_scan(CommandTable& table) {
  if (table.find(scan_name)) return;
  Command command;
  command.name = scan_name;
  command.arity = -2;
  command.first = command.last = command.step = 1;
  table.add(std::move(command));
}

const Command* CommandTable::find_lower(std::string_view lower, std::size_t hash) const {
  for (std::size_t at = hash % buckets; index_[at] != none; at = (at + 1) % buckets) {
    const Command& command = commands_[index_[at]];
    if (command.typed == lower) return &command;
  }
  return nullptr;
}

const Command* CommandTable::find(std::string_view name) const {
  if (name.size() > name_bytes_max) return nullptr;
  char text[name_bytes_max];
  NameHash hash;
  hash.copy(name, text);
  return find_lower({text, name.size()}, hash.value());
}

const Command* CommandTable::find(std::string_view container, std::string_view subcommand) const {
  if (container.size() + 1 + subcommand.size() > name_bytes_max) return nullptr;
  char text[name_bytes_max];
  NameHash hash;
  const char* end = hash.copy(subcommand, hash.copy("|", hash.copy(container, text)));
  return find_lower({text, static_cast<std::size_t>(end - text)}, hash.value());
}

}  // namespace vswim::module
