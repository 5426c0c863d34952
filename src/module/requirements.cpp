#include "module/requirements.hpp"

#include <initializer_list>

#include "base/text.hpp"
#include "core/protocol/info.hpp"
#include "module/filter/command_catalogue.hpp"
#include "module/filter/command_keys.hpp"
#include "module/filter/command_table.hpp"
#include "module/server_api/command_line.hpp"

namespace vswim::module {
namespace {

struct Need {
  const char* name;
  const char* twin = nullptr;      // does the same
  const char* only_for = nullptr;  // not needed where this command is disabled, too
  bool by_this_name = false;       // servers write it to each other, or into the append-only file
};
// Beside COMMAND. Without SCAN or TYPE only CLUSTERSCAN fails, for types of other modules.
constexpr Need needs[] = {
    {"client"},
    {"config"},
    {"info"},
    {"replicaof", "slaveof"},
    {"unlink", "del"},  // for slots that have left
    {"dump"},           // for CLUSTER MIGRATESLOTS
    {"restore"},
    {"pexpiretime"},
    {"script", nullptr, "evalsha"},  // for the flags of scripts
    {"function", nullptr, "fcall"},
    {"ping", nullptr, nullptr, true},
    {"psync", nullptr, nullptr, true},
    {"replconf", nullptr, nullptr, true},
    {"multi", nullptr, nullptr, true},  // around a slot's keys that leave together
    {"exec", nullptr, nullptr, true},
};

void add(std::string& list, std::string_view word) { list.append(list.empty() ? "" : ", ").append(word); }

std::string upper(std::string_view name) {
  std::string text(name);
  for (char& c : text) c = c >= 'a' && c <= 'z' ? static_cast<char>(c - 32) : c;
  return text;
}

class SelfTest {
 public:
  SelfTest(Api& api, Ctx* ctx) : api_(api), ctx_(ctx) {}

  std::string run(FilterFunction puts_ping_first) {
    api_.names = command_names(read_configuration(api_, ctx_, unread_));
    commands_ = read_commands(api_, ctx_);
    if (commands_.size() == 0) {
      return *api_.names.of("command") == '\0'
                 ? disabled("COMMAND")
                 : "COMMAND cannot be called, because its name is not found" + where_names_are();
    }
    if (const std::string names = nameless(); !names.empty())
      return "rename-command has given other names to " + names + ", which are not found" + where_names_are();
    if (std::string error = try_needs(); !error.empty()) return error;
    std::string lacks;
    for (const auto& text : {shape_of_commands(), fields(), filter(puts_ping_first)}) {
      if (!text.empty()) add(lacks, text);
    }
    return lacks.empty() ? lacks : "this server is incompatible with the module, because it lacks " + lacks;
  }

 private:
  std::string where_names_are() const {
    if (!unread_.empty()) return ": the configuration file " + unread_ + " cannot be read";
    return " in the configuration file or on the command line (the module cannot read a configuration that "
           "came from standard input)";
  }

  static std::string disabled(const std::string& names) {
    return "rename-command disables " + names +
           ", which the module needs: use a secret name instead, or restrict access with ACL rules";
  }

  bool has(std::string_view name) const {
    const Command* command = commands_.find(api_.names.of(name));
    return command && command->name == name;
  }

  // COMMAND has it, but nobody can call it by the name that was found.
  std::string nameless() const {
    std::vector<String*> words{api_.make("INFO")};
    std::vector<std::string_view> names;
    commands_.each([&](const Command& command) {
      if (command.name.find('|') != std::string::npos || command.name == scan_name) return;
      words.push_back(api_.make(command.typed));
      names.push_back(command.name);
    });
    std::string list;
    const Reply reply(api_, api_.Call(ctx_, "COMMAND", "v", words.data(), words.size()));
    for (std::size_t i = 0; !reply.failed() && i < names.size(); ++i) {
      CallReply* command = api_.CallReplyArrayElement(reply.get(), i);
      const bool known = command && api_.CallReplyType(command) == reply_type::array;
      if (!known || !equal_ignoring_case(api_.text(api_.CallReplyArrayElement(command, 0)), names[i]))
        add(list, upper(names[i]));
    }
    for (String* word : words) api_.FreeString(nullptr, word);
    return list;
  }

  std::string try_needs() {
    std::string missing, renamed;
    for (const Need& need : needs) {
      if (need.only_for && !has(need.only_for)) continue;
      if (!has(need.name) && need.twin && has(need.twin))
        api_.names.stand_in(need.name, need.twin);
      else if (!has(need.name))
        add(missing, upper(need.name));
      else if (need.by_this_name && !equal_ignoring_case(api_.names.of(need.name), need.name))
        add(renamed, upper(need.name));
    }
    if (!missing.empty()) return disabled(missing);
    if (!renamed.empty())
      return "rename-command renames " + renamed +
             ": commands that servers send to each other must keep their original names";
    return {};
  }

  // As far as others are routed by it.
  std::string shape_of_commands() const {
    const auto keys = [&](std::string_view name) {
      const Command* command = commands_.find(api_.names.of(name));
      return !command || command->has_keys();
    };
    const Command* restore = commands_.find(api_.names.of("restore"));
    const bool known = keys("get") && keys("set") && keys("xread") && keys("eval") && restore->write &&
                       restore->first == 1 && restore->checks != 0;
    return known ? "" : "flags and keys in COMMAND's reply";
  }

  std::string fields() const {
    std::string list;
    const auto look = [&](const std::string& where, const Reply& reply, const auto& has_field,
                          std::initializer_list<const char*> names) {
      for (const char* name : names) {
        if (!has_field(reply.text(), name)) add(list, where + "'s field " + name);
      }
    };
    const auto in_info = [](std::string_view text, std::string_view name) {
      return !core::info_value(text, name).empty();
    };
    const auto in_list = [](std::string_view text, const std::string& name) {
      return (" " + std::string(text)).find(" " + name + "=") != std::string::npos;
    };
    look("INFO", Reply(api_, api_.Call(ctx_, "INFO", "c", "replication")), in_info,
         {"role", "master_replid", "master_repl_offset", "connected_slaves"});
    look("CLIENT LIST", Reply(api_, api_.Call(ctx_, "CLIENT", "c", "INFO")), in_list,
         {"id", "fd", "flags", "resp", "multi", "obl", "oll", "tot-net-out"});
    const Reply port(api_, api_.Call(ctx_, "CONFIG", "cc", "GET", "port"));
    if (port.failed() || api_.CallReplyLength(port.get()) != 2) add(list, "CONFIG GET's pairs");
    return list;
  }

  std::string filter(FilterFunction puts_ping_first) const {
    constexpr const char* word = "swim";
    Filter* filter = api_.RegisterCommandFilter(ctx_, puts_ping_first, 0);
    const Reply reply(api_, filter ? api_.CallAsTyped(ctx_, word, "") : nullptr);
    if (filter) api_.UnregisterCommandFilter(ctx_, filter);
    return reply.text() == word ? "" : "command filters that put another command in a call's place";
  }

  Api& api_;
  Ctx* ctx_;
  CommandTable commands_;
  std::string unread_;
};

}  // namespace

std::string what_is_missing(Api& api, Ctx* ctx, FilterFunction puts_ping_first) {
  return SelfTest(api, ctx).run(puts_ping_first);
}

// The server appends only to what nobody else holds.
bool gives_own_words(const Api& api, Ctx* ctx, const char* command, String*& tried) {
  String* word = api.make("tried");
  tried = api.HoldString(nullptr, word);
  const Reply reply(api, api.CallAsTyped(ctx, command, ""));
  const bool released = api.StringAppendBuffer(nullptr, word, "", 0) == api_ok;
  api.FreeString(nullptr, released ? tried : word);  // the command's name, which nobody else releases now
  api.FreeString(nullptr, word);
  tried = nullptr;
  return released;
}

std::string missing_replica_fields(std::string_view info) {
  std::string list;
  for (const char* name :
       {"master_link_status", "master_sync_in_progress", "slave_repl_offset", "master_host", "master_port"}) {
    if (core::info_value(info, name).empty()) add(list, name);
  }
  return list;
}

}  // namespace vswim::module
