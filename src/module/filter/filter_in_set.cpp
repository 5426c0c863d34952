// The filter where clients know nothing of slots (swim.slots no). No key can be elsewhere, so none is looked at, and the server runs
// transactions, blocking commands and PUBLISH itself. What is left is the lease, and replies that wait for replicas.
#include "module/filter/cluster_forms.hpp"
#include "module/filter/filter.hpp"
#include "runtime/node.hpp"

namespace vswim::module {

using core::Decision;

void Filter::in_set(const Call& call) {
  const Command& command = call.command;
  ClientState& client = call.client;
  if (command.special != Special::none) {
    // To ask the server whether it has refused MULTI takes longer than a command does.
    if (client.in_transaction && command.special != Special::exec && !in_server_transaction(api, client))
      client.end_transaction();
    if (command.special == Special::cluster && tells_of_cluster(call.arguments))
      return;  // the server refuses it
    if (is_treated(call)) return;
  }
  const Command* part = command.container ? router.subcommand(command, call.arguments) : &command;
  if (!part) return;
  const Call whole{call.arguments, *part, client, false};
  if (part->subscribes) {
    client.may_be_subscribed = true;
    // It would hear nothing, and not know.
    if (router.decide_in_set(false, runtime::instant_now()) == Decision::clusterdown)
      stop_in_set(whole, router.refusal_in_set(false));
  } else if (part->needs_data()) {
    on_data_in_set(whole);
  } else if (!refuses_old_copy(whole)) {
    inner.let_through(Instant{});
  }
}

void Filter::on_data_in_set(const Call& call) {
  const Command& command = call.command;
  ClientState& client = call.client;
  const bool writes = command.write || command.may_write;
  const bool is_watch = command.special == Special::watch;
  if (client.in_transaction) {
    client.transaction_uses_data = true;
    client.transaction_writes |= writes;
  } else if (is_watch) {
    on_watch(call, false);
  }
  const Instant now = time_for(command);
  if (core::leads_set(table, now) && !table.writes_held && !table.awaits_configuration && !confirms(client))
    return let_into_set(call, now);

  if (situation.loading) return;  // the server says so
  if (client.in_transaction && !in_server_transaction(api, client)) client.end_transaction();
  const Verdict verdict = router.judge(call);
  // Only the server can watch, and EXEC is judged anew.
  if (verdict.decision == Decision::hold && (client.in_transaction || is_watch)) return;
  if (verdict.decision != Decision::serve) return stop_in_set(call, verdict);
  if (situation.native_replica) {
    if (writes && step_down.is_recent(now)) step_down.part_with(client.id);
    if (command.script) inner.transaction_begins(ClientState::no_slot, true);
    return;
  }
  if ((!situation.deaf && passes_at_once(call)) ||
      (!command.pubsub && !is_watch && awaits_replicas(call, ClientState::no_slot)))
    return;
  let_into_set(call, now);
}

void Filter::let_into_set(const Call& call, Instant now) {
  const Command& command = call.command;
  inner.let_through(now);
  if (command.plain && !situation.deaf) return fence.served_plain(table);
  fence.served(table);
  if (command.script) inner.transaction_begins(ClientState::no_slot, true);
  // It may wait on while writes are held, since nothing comes for it then.
  if (!command.blocking || is_paused()) return;
  call.client.waiting_slot = 0;
  somebody_may_wait = true;
}

void Filter::stop_in_set(const Call& call, const Verdict& verdict) {
  if (verdict.decision != Decision::hold) {
    if (call.client.in_transaction && !situation.native_replica)
      hang_up(call.client);  // the lease has just ended
    if (step_down.is_recent(runtime::instant_now())) step_down.part_with(call.client.id);
  } else if (call.command.blocking && on_blocking(call, 0, true)) {
    return;
  }
  stop(call, verdict);
}

}  // namespace vswim::module
