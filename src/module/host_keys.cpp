// The host's work on keys, in bounded steps between commands, and what it has to hear of them.
#include <utility>

#include "base/assert.hpp"
#include "module/host.hpp"
#include "module/server_api/databases.hpp"

namespace vswim::module {

// Each notification costs the server time, and no release lets a module stop listening. So it begins when it is needed. A cluster
// counts keys. Every write has to be known to confirm it, to copy its slot, and to the fence where it may come past the filter (other
// modules, CLIENT PAUSE) or its reply may leave before the loop sleeps (io-threads).
void Host::listen_to_keys() {
  int wanted = notify::expired | notify::evicted;
  if (policy_.counts_keys_by_slot) wanted |= notify::removals | notify::new_key | notify::loaded;
  if (confirmations_.watches() || situation_.beside_others || keys_.exports.active() ||
      fence_.replies_leave_at_once() || (policy_.routes_by_slot && filter_.is_paused()))
    wanted |= notify::removals | notify::values;
  situation_.deaf = policy_.has_all_databases && notifications_select(api_);
  if (situation_.deaf) wanted = notify::evicted;  // never inside of a command
  wanted &= ~listens_to_;
  listens_to_ |= wanted;
  if (wanted == 0) return;
  VSWIM_ASSERT(api_.SubscribeToKeyspaceEvents(ctx_, wanted, callbacks_.notification) == api_ok,
               "the server does not tell of keys");
}

// A cluster serves only database 0. A key that was once in another one may have been moved or deleted since.
bool Host::has_unservable_keys() const {
  return keys_.has_foreign_database && !policy_.has_all_databases && !other_databases(api_, ctx_).empty();
}

void Host::announce_script() {
  if (node_) node_->submit(contract::Pulse{situation_.script_silence});
}

void Host::swapped() {
  confirmations_.emptied();
  if (policy_.counts_keys_by_slot) count_anew();  // the last writes of a set, on their way to a replica
}

void Host::count_anew() {
  keys_.index.drop();
  keys_.counters.guess(api_.DbSize(ctx_));
  if (policy_.counts_keys_by_slot) keys_.count_by_index();
  loop_.wake();
}

// A cluster would run, in another database or over several slots, what a set has let clients begin. A transaction cannot go
// on in either direction, because a set and a cluster keep different records of it.
void Host::slots_changed() {
  policy_ = core_.routing().policy;
  count_anew();
  counted_behind_ = policy_.counts_keys_by_slot && situation_.native_replica;
  if (policy_.has_all_databases && notifications_select(api_) && (listens_to_ & notify::generic) != 0)
    log_.warning(
        "restart this server: on this server release, MOVE and COPY work incorrectly once it has been in a "
        "cluster");
  log_.notice(
      policy_.presents_cluster
          ? "clients see a cluster: swim.slots no has no effect after CLUSTER ENABLE, or with several shards"
          : "clients see one data set without slots");
  fence_.close_all([&](const ClientState& client, const ListedClient& listed) {
    const bool needs_set = listed.database != 0 || listed.blocked || listed.shard_channels > 0;
    return (policy_.presents_cluster && needs_set) || client.in_transaction || client.own_transaction;
  });
}

void Host::work_on_keys(Instant now) {
  keys_.index.step(ctx_, keys_.counts(), now);
  if (policy_.counts_keys_by_slot) keys_.count_by_index();
  listings_.review(now);
  scan_.review();
  // A replica does not learn that a slot has returned to its shard, so no order may outlive the primary role.
  if (situation_.native_replica || situation_.loading) keys_.dropper.cancel();
  keys_.dropper.keep_what_came_back(core_.routing());
  if (keys_.dropper.working()) {
    keys_.dropper.step(ctx_);
    wrote_before_sleep_ = true;
  }
  if (keys_.index.working()) loop_.wake();
}

void Host::import_keys(Instant now) {
  if (situation_.native_replica || situation_.loading) return;
  const SlotImport::Replicas replicas{engine_.followers.any_on_valkey_8(),
                                      core_.module_missing_at_replica(settings_.module_names())};
  for (auto& answer : keys_.imports.step(ctx_, now, keys_.counts(), replicas))
    imported_.push_back(std::move(answer));
  wrote_before_sleep_ = true;
}

// Slots on their way, a bounded step.
void Host::move_slots(Instant now) {
  if (situation_.native_replica || situation_.loading) {
    keys_.exports.end_all();
    keys_.imports.clear();
    return imported_.clear();
  }
  for (const auto& answer : keys_.exports.step(ctx_))
    core_.on_exported(now, answer.transfer, answer.keys, answer.over, answer.error);
  if (keys_.imports.needs_client()) {
    internal_client_.run_soon([this] { import_keys(runtime::instant_now()); });
  } else if (keys_.imports.working()) {
    import_keys(now);
  }
  pump();
  if (keys_.exports.working() || keys_.imports.working() || !imported_.empty()) loop_.wake();
}

}  // namespace vswim::module
