// Handlers of CLUSTER's subcommands. Each answers its ticket exactly once, at once or when the provider
// completed.
#pragma once

#include "core/commands/command_table.hpp"
#include "core/machine.hpp"

namespace vswim::core {

struct Invocation {
  CommandTicket ticket = 0;
  const Arguments& arguments;
  const Caller& caller;
};

void run_command(Machine& m, const Invocation& call);
bool comes_early(Machine& m, const Invocation& call);  // early_commands.cpp; true: answered later

// ---- by file: commands_views, commands_slots, commands_setslot, proc_admin ----
Reply view_command(Machine& m, Command command, const Invocation& call);
void slot_command(Machine& m, Command command, const Invocation& call);
void setslot_command(Machine& m, const Invocation& call);
void replicated_setslot(Machine& m, const Invocation& call);  // the same, when the replicas have all
void migration_command(Machine& m, Command command, const Invocation& call);
void admin_command(Machine& m, Command command, const Invocation& call);
void follow_command(Machine& m, const Invocation& call);  // cutover/follow_command.cpp
void count_keys(Machine& m, const Invocation& call);      // key_counts.cpp
Reply set_config_epoch(Machine& m, const Arguments& a);   // config_epoch.cpp
Reply bump_epoch(Machine& m);
// Keeps a SETSLOT until its replicas have all or `limit` passes; false when there is nobody to wait for.
bool wait_for_replicas(Machine& m, const Invocation& call, Instant limit);  // setslot_replicas.cpp

// Looks at the command again after every input (services/waits.hpp).
using Again = std::function<bool(Machine&, const Invocation&, bool late)>;
void keep(Machine& m, const Invocation& call, Instant limit, Again again);

// Who is to hear how the command ends; inside MULTI or a script nobody can wait, and OK is all that is said.
std::optional<CommandTicket> waiting_client(Machine& m, const Invocation& call);

inline constexpr const char* not_an_integer = "ERR value is not an integer or out of range";

// A node named by a user, if it is a member.
std::optional<NodeId> known_node(const Machine& m, const std::string& text);
Reply unknown_node(const std::string& text);
std::optional<Slot> parse_slot(const std::string& text);

}  // namespace vswim::core
