// The command filter: what cluster mode does before a command runs, done from outside. Reads the routing
// table and the clock for every command of a user, lets it pass or puts something in its place. The hot path
// allocates nothing. Not for us: the replication stream, an AOF being loaded and this module's own calls;
// inner commands of scripts and calls of other modules are held to the slots this node serves.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "module/filter/access.hpp"
#include "module/filter/call.hpp"
#include "module/filter/client_table.hpp"
#include "module/filter/command_statistics.hpp"
#include "module/filter/fence.hpp"
#include "module/filter/inner_commands.hpp"
#include "module/filter/opt_in_tracking.hpp"
#include "module/filter/orders.hpp"
#include "module/filter/replacement.hpp"
#include "module/filter/router.hpp"
#include "module/filter/shard_subscribers.hpp"
#include "module/filter/step_down.hpp"
#include "module/filter/untouched_keys.hpp"
#include "module/filter/watches.hpp"

namespace vswim::module {

class Filter {
 public:
  struct Hooks {
    std::function<bool(const ClientState&)> may_feed;       // this server, which asks for a sync
    std::function<bool(const ClientState&)> may_wait_here;  // one more blocking command
    std::function<void(std::string_view)> silently_changed;
    // False: it may not run yet, and cannot be told now.
    std::function<bool(String** words, bool shard)> published;
    std::function<void(std::uint64_t)> before;  // a command of this client
    // It may run at once, though its reply is to say what no failover can lose.
    std::function<bool(core::Slot, bool write)> lets_through;
    std::function<void(std::uint64_t client, std::string_view what, std::string_view value)> follower_says;
    std::function<bool(std::string_view)> arrives;  // this key
    std::function<bool()> is_shutting_down;         // The server itself may know nothing of it yet.
    std::function<void()> script_may_begin;
    std::function<std::vector<std::string>(core::Slot)> keys_of_slot;
    std::function<void(core::Slot)>
        may_change;  // Confirmed reads of this slot have to wait for the replicas.
    // It returns a sentence if a replica lacks that module, or without a name, any module of this server.
    std::function<std::string(const std::optional<std::string>& module)> missing_at_replica;
    std::function<void()> writes_without_lease;  // This replica is about to apply a write of its primary.
  };
  struct Counters {
    std::uint64_t aborted = 0, held = 0;
    std::uint64_t evicted = 0;  // clients, for what they had queued in MULTI
  };

  Filter(const Api& api, Ctx* ctx, const CommandTable& commands, SpecialCommands specials,
         ClientTable& clients, const core::RoutingTable& table, const Situation& situation, Fence& fence,
         Access& access, const OrderNames& names, Hooks hooks);

  void on_command(FilterCtx* filter) {
    api.calls == 0 ? look_at(filter, false) : on_command_during_call(filter);
  }
  // Runs a command that has passed the filter before. With `releases_words`, the words are released and set to null as soon as the
  // call has them, because the server packs a value only while nobody else holds it.
  CallReply* call_for_client(Ctx* context, const char* format, std::span<String*> words, bool releases_words);
  // While an order is carried out, this module's own calls are nobody's commands: only those count that begin
  // with call_for_client().
  class OrderRuns {
   public:
    explicit OrderRuns(Filter& filter) : filter_(filter), calls_(std::exchange(filter.calls_, 0)) {}
    ~OrderRuns() { filter_.calls_ = calls_; }
    OrderRuns(const OrderRuns&) = delete;
    OrderRuns& operator=(const OrderRuns&) = delete;

   private:
    Filter& filter_;
    int calls_;
  };
  // A command of `client` is about to run that did not come this way; the fence has to know when it needs
  // ownership, which was there at `owned_at` (else never).
  void runs_now(std::uint64_t client, Instant owned_at, bool asking);
  // What other modules call from now on is not part of any command.
  void no_command_runs();
  void announce_script() const {
    if (situation.script_silence != Duration{}) hooks.script_may_begin();
  }
  Instant time_for(const Command& command);
  Instant time_for(const CommandQueue& queue);
  bool is_paused() const { return api.writes_are_paused(); }
  // Whether it is answered when no failover can lose what it is told (confirmations.hpp). Asked when its command runs:
  // who was held by a replica may be answered by a primary.
  bool confirms(const ClientState& client) const {
    const bool asks = client.confirms == ClientState::Confirms::as_set
                          ? situation.confirms
                          : client.confirms == ClientState::Confirms::yes;
    return (asks || client.brings_keys) && !situation.native_replica;
  }
  // Without an exact lookup, the filter could not judge this client's transaction at EXEC, and could not take it over either.
  bool must_run_transaction(const ClientState& client, bool has_watch_or_caching) const {
    return confirms(client) || (has_watch_or_caching && api.key_lookup == KeyLookup::approximate);
  }
  // Replies with an error if a replica lacks the module that the client has written with.
  bool refuses_to_count_replicas(const Call& call);
  // Valkey 8.0 exempts TOUCH from NO-TOUCH only if it is the client's own command. So this module has to run it without a client.
  bool needs_to_touch(const ClientState& client, const Command& command) const {
    constexpr int first_that_exempts_calls = 0x00080100;  // 8.1
    return client.no_touch && command.name == "touch" && api.GetServerVersion() < first_that_exempts_calls;
  }
  // For a command that runs without passing the filter on its own. It may change what is cached about functions or users, or write
  // without a notification.
  void note_effects(const Command& command, const Arguments& arguments);
  // A replica skips the commands of a module that it lacks, and acknowledges them all the same. Returns an error, or nothing.
  std::string why_unconfirmable(const Command& command, const Arguments& arguments) const;
  // Whether the server will run what concerns the connection itself. Asked before that is noted of a client; what else
  // the server has against commands it has not against these.
  Access::Verdict foresee(const Call& call);
  // In a set, where it can neither run nor wait: its library sends it again.
  void hang_up(const ClientState& client) { fence.close(list_client(api, ctx, client.id)); }
  void end_own_transaction(ClientState& client) {
    client.end_own_transaction();
    watches.end(client);
    queues.release(queues.of(client.id));
  }
  void end_server_transaction(ClientState& client) {
    client.end_transaction();
    queues.release(queues.of(client.id));
  }
  // This is for a command after WATCH that cannot be queued here. Returns true if EXEC will reply nil, so that it does not matter.
  bool ends_with_nil(const Call& call) {
    return !inner.user_script_runs() &&
           watches.is_interrupted(call.client, call.command.write, time_for(call.command));
  }
  // Since 8.1 a module cannot have connections with subscriptions wait.
  bool cannot_wait(const ClientState& client) const;
  static constexpr const char* cannot_wait_text =
      "a connection with subscriptions cannot wait for replicas: use another one";
  void forget(std::uint64_t client) {
    if (ClientState* state = clients_.find(client)) drop_order_word(*state);
    if (inner.client() == client) inner.outermost(0, false, false);  // It could be taken for the primary.
    subscribers.forget(client);
    tracking.forget(client);
    watches.forget(client);
    queues.forget(client);
  }

  // Its parts, which the commands that are treated specially use as well (special_commands.hpp).
  const Api& api;
  Ctx* const ctx;
  const core::RoutingTable& table;
  const Situation& situation;
  Fence& fence;
  Access& access;
  const Hooks hooks;
  CommandStatistics statistics;
  Router router;
  Replacement replacement;
  InnerCommands inner;
  OptInTracking tracking;
  ShardSubscribers subscribers;
  StepDown step_down{api, ctx, table, fence};
  Watches watches{api, ctx, table, router};
  UntouchedKeys untouched{api, router};
  CommandQueues queues{api};
  Counters counters;
  std::set<std::uint64_t> put_off;    // clients whose command CLIENT PAUSE may still hold in the server
  bool somebody_may_wait = false;     // false: no client has a waiting_slot
  bool has_seen_acl_command = false;  // The host clears it.
  bool ends_by_force = false;         // SHUTDOWN with FORCE

 private:
  void look_at(FilterCtx* filter, bool by_own_name);
  // While this module's Call runs, its commands come from here: the call itself passes, a script's inner
  // commands and other clients' (the server serves some while a script is slow) are judged as ever.
  void on_command_during_call(FilterCtx* filter);
  void on_command_of_module(const Call& call);
  void note_write_of_module(const Command& command, const Arguments& arguments, ClientState* client);
  KeyLookup lookup_for(ClientState& client) const;
  bool refuses_unconfirmable(const Command& command, const Arguments& arguments);
  void on_trusted_call(const Arguments& arguments);
  void on_own_name(const Arguments& arguments, ClientState* client);
  // ---- filter_in_set.cpp ----
  void in_set(const Call& call);
  void on_data_in_set(const Call& call);
  void stop_in_set(const Call& call, const Verdict& verdict);
  void let_into_set(const Call& call, Instant now);

  void drop_order_word(ClientState& client) const;
  void translate_slot_flush(std::uint64_t id, const Arguments& arguments);
  void on_nobodys_command(std::uint64_t id, const Command* command, const Arguments& arguments);
  bool is_stream(std::uint64_t id);
  void end_command_before_timers();
  bool passes_at_once(const Call& call);
  bool refuses_old_copy(const Call& call);
  bool is_treated(const Call& call);  // true: nothing is left to do
  void on_keys(const Call& call);
  void on_watch(const Call& call, bool is_held);
  void on_keyless(const Call& call);
  void stop(const Call& call, const Verdict& verdict);  // it waits, or it is an error
  bool awaits_replicas(const Call& call, std::int32_t slot);
  bool puts_off(const Call& call, std::int32_t slot);
  bool is_refused_now(const Call& call);
  bool on_blocking(const Call& call, std::int32_t slot, bool held);
  void on_publish(const Call& call);
  void note_subscription(const Call& call);

  const CommandTable& commands_;
  SpecialCommands specials_;
  ClientTable& clients_;
  int calls_ = 0;  // this module's Calls under way that the filter has to look into
  std::uint64_t stream_ = 0;
  bool has_timer_ = false;
  std::span<String*> let_go_;
  bool call_expected_ = false;  // the next command of nobody's is the call itself
  std::vector<String*> words_;  // reused
};

}  // namespace vswim::module
