// What the filter does for the commands and values of other modules.
#include <string>
#include <utility>

#include "module/filter/filter.hpp"
#include "module/keyspace/module_values.hpp"
#include "module/server_api/info_number.hpp"

namespace vswim::module {

namespace {
std::uint32_t full_syncs(const Api& api, Ctx* ctx) {
  return static_cast<std::uint32_t>(info_number(api, ctx, "stats", "sync_full"));
}
}  // namespace

// It may log the client in as another user, and it may block without being declared so.
void Filter::on_command_of_module(const Call& call) {
  ClientState& client = call.client;
  client.rights_of = 0;
  note_write_of_module(call.command, call.arguments, &client);
  client.waiting_slot = router.slots_of(call.command, call.arguments).slot;
  client.waiting_writes = call.command.write || call.command.may_write || call.command.container;
  client.is_in_module = somebody_may_wait = true;
}

// The server does not tell when a command of the primary has ended, and what such a command calls is trusted. A timer that is overdue
// from the start runs before those of other modules, so their calls are not mistaken for a part of that command.
void Filter::end_command_before_timers() {
  constexpr long long overdue_ms = -1'000;
  if (std::exchange(has_timer_, true)) return;
  const auto end_command = [](Ctx*, void* data) {
    auto& filter = *static_cast<Filter*>(data);
    filter.has_timer_ = false;
    filter.no_command_runs();
  };
  api.CreateTimer(ctx, overdue_ms, end_command, this);
}

// A write of another module need not raise a notification.
void Filter::note_write_of_module(const Command& command, const Arguments& arguments, ClientState* client) {
  const Command* part = command.container ? router.subcommand(command, arguments) : &command;
  if (part == nullptr || !part->of_module || !part->write) return;
  if (client != nullptr && !why_unconfirmable(*part, arguments).empty())
    client->skipped_until_sync = full_syncs(api, ctx) + 1;
  for (const String* key : router.keys_of(*part, arguments)) hooks.may_change(core::key_slot(api.text(key)));
}

std::string Filter::why_unconfirmable(const Command& command, const Arguments& arguments) const {
  std::string missing;
  if (command.special == Special::import_keys) {
    // The server does not tell which module a data type belongs to.
    if (arguments.count > 3 && !module_type_in(arguments[3]).empty())
      missing = hooks.missing_at_replica(std::nullopt);
  } else if (const auto found = situation.module_of_write.find(command.name);
             found != situation.module_of_write.end()) {
    missing = hooks.missing_at_replica(found->second);
  }
  return missing.empty() ? "" : "NOREPLICAS " + missing;
}

// An error inside a transaction would discard it, although WAIT does not wait there.
bool Filter::refuses_to_count_replicas(const Call& call) {
  ClientState& client = call.client;
  if (client.skipped_until_sync == 0 || client.in_transaction || situation.native_replica) return false;
  std::string reason = hooks.missing_at_replica(std::nullopt);
  if (reason.empty() && full_syncs(api, ctx) + 1 == client.skipped_until_sync)
    reason = "a replica has skipped a write of this connection, and needs a full sync";
  if (reason.empty()) {
    client.skipped_until_sync = 0;
    return false;
  }
  replacement.fail(call, "NOREPLICAS " + reason);
  return true;
}

bool Filter::refuses_unconfirmable(const Command& command, const Arguments& arguments) {
  const ClientState* client = clients_.find(inner.running_client());
  const Command* part = command.container ? router.subcommand(command, arguments) : &command;
  const std::string refusal =
      client != nullptr && part != nullptr && confirms(*client) ? why_unconfirmable(*part, arguments) : "";
  if (!refusal.empty()) inner.refuse(arguments, refusal);
  return !refusal.empty();
}

}  // namespace vswim::module
