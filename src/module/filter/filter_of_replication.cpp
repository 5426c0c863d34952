// The filter's part for commands that no user's connection has sent: the replication stream, and the calls of scripts and modules.
#include "base/text.hpp"
#include "module/filter/filter.hpp"

namespace vswim::module {

void Filter::on_nobodys_command(std::uint64_t id, const Command* command, const Arguments& arguments) {
  if (!command) return;
  if (command->special == Special::functions) router.functions_changed();
  if (command->special == Special::acl) access.users_changed();
  if (id == aof_client_id) return;
  if (situation.loading) return on_trusted_call(arguments);
  if (situation.native_replica && !inner.user_script_runs()) {
    if (is_stream(id)) {
      if (table.read_bound.is_measured && command->write && fence.about_now(table) >= table.lease_until)
        hooks.writes_without_lease();
      if (command->container) translate_slot_flush(id, arguments);
      if (situation.beside_others) end_command_before_timers();
      return inner.outermost(id, false, false);
    }
    if (is_stream(inner.client())) return on_trusted_call(arguments);
  }
  if (command->of_module && refuses_unconfirmable(*command, arguments)) return;
  if (command->of_module) note_write_of_module(*command, arguments, clients_.find(inner.running_client()));
  untouched.before(*command, arguments);
  inner.on_command(*command, arguments);
}

// A native primary replicates CLUSTER FLUSHSLOT as it is, and a server without cluster mode would refuse it. In a transaction the
// keys are not known yet, so the command is left to fail, which keeps this server from taking over.
void Filter::translate_slot_flush(std::uint64_t id, const Arguments& arguments) {
  if (arguments.count < 3 || !arguments.has(0, "cluster") || !arguments.has(1, "flushslot")) return;
  const auto slot = parse_number(arguments[2], core::slot_count - 1);
  ClientInfo info;
  if (!slot || api.GetClientInfoById(&info, id) != api_ok || (info.flags & client_flag_multi) != 0) return;
  const auto keys = hooks.keys_of_slot(static_cast<core::Slot>(*slot));
  arguments.replace_with(api.names.of(keys.empty() ? "ping" : "unlink"));
  int position = 0;
  for (const auto& key : keys) api.CommandFilterArgInsert(arguments.filter, ++position, api.make(key));
}

// The connection to the primary, whose commands a replica obeys, and what they call. A call's own client is in no list.
bool Filter::is_stream(std::uint64_t id) {
  ClientInfo info;
  if (id == stream_) return id != 0;
  if (clients_.find(id) || api.GetClientInfoById(&info, id) != api_ok) return false;
  stream_ = id;
  return true;
}

}  // namespace vswim::module
