// The handlers of CLUSTER's subcommands. Each replies exactly once, either at once or when its operation has completed.
#pragma once

#include "core/commands/command_table.hpp"
#include "core/status/requests.hpp"

namespace vswim::core {

void accept_command(Components& c, status::Requests& status, const Invocation& call);

void slot_command(Components& c, Command command, const Invocation& call);
void setslot(Components& c, const Invocation& call, bool replicated = false);
void migrate_slots(Components& c, const Invocation& call);
void cancel_migrations(Components& c, const Invocation& call);
Reply migrations_reply(Components& c);
void meet(Components& c, const Invocation& call);
void forget(Components& c, const Invocation& call);
void replicate(Components& c, const Invocation& call);
void reset(Components& c, const Invocation& call);
Reply failover(Components& c, const Arguments& a);
void count_keys(Components& c, const Invocation& call);
void list_keys(Components& c, const Invocation& call);
void flush_slot(Components& c, const Invocation& call);
// Runs `then` when the replicas have all, or refuses the command at `limit`. Returns false if there is nobody to wait for.
bool wait_for_replicas(Components& c, const Invocation& call, Instant limit,
                       std::function<void(const Invocation&)> then);

// Returns the node that a user has named, if it is a member.
inline std::optional<NodeId> known_node(const LocalNode& local, const std::string& text) {
  const auto id = NodeId::parse(text);
  return id && local.view.member(*id) != nullptr ? id : std::nullopt;
}

inline Reply unknown_node(const std::string& text) { return Reply::error("ERR Unknown node " + text); }

std::optional<Slot> parse_slot(const std::string& text);

}  // namespace vswim::core
