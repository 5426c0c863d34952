// The module as a whole, main thread only: owns Core and the node, wires the leaves together, and turns the
// server's callbacks into their inputs. Order of one turn of the event loop: the node's events reach Core and
// its answers leave (turn), commands pass the filter, and before the loop sleeps (before_sleep) the fence
// looks back and Core's actions on the server are carried out: never inside a command, a script or a load.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/core.hpp"
#include "module/clients/blocking.hpp"
#include "module/clients/confirmations.hpp"
#include "module/clients/detached_runs.hpp"
#include "module/clients/held_clients.hpp"
#include "module/clients/internal_client.hpp"
#include "module/clients/run_as.hpp"
#include "module/clients/sidecar.hpp"
#include "module/clients/transactions.hpp"
#include "module/clients/waiting_clients.hpp"
#include "module/commands/bus_security.hpp"
#include "module/commands/cluster_command.hpp"
#include "module/commands/cluster_scan.hpp"
#include "module/commands/command_context.hpp"
#include "module/commands/graceful_end.hpp"
#include "module/commands/info_command.hpp"
#include "module/commands/key_listings.hpp"
#include "module/commands/publications.hpp"
#include "module/commands/slot_usage.hpp"
#include "module/config/settings.hpp"
#include "module/filter/access.hpp"
#include "module/filter/client_table.hpp"
#include "module/filter/command_table.hpp"
#include "module/filter/fence.hpp"
#include "module/filter/filter.hpp"
#include "module/filter/orders.hpp"
#include "module/keyspace/keyspace.hpp"
#include "module/loader/guest_cluster.hpp"
#include "module/replication/engine.hpp"
#include "module/replication/orderly_end.hpp"
#include "module/server_api/api.hpp"
#include "module/server_api/databases.hpp"
#include "module/server_api/log.hpp"
#include "module/server_api/loop.hpp"
#include "runtime/keeper.hpp"
#include "runtime/node.hpp"
#include "runtime/server_client.hpp"

namespace vswim::module {

class Host {
 public:
  struct Callbacks {  // the plain functions the server calls, all of the module's entry
    LoopFunction turn;
    void (*signal)(int);
    WaitingClients::Callbacks waiting;
    UnblockedFunction call_unblocked, late_reply;
    TimerFunction run_due;
    EventFunction command_result;
    NotificationFunction notification;
    CommandFunction internal_reply;
  };

  // `ctx` lives as long as the server. On failure null and what to do about it.
  static std::unique_ptr<Host> start(const Api& api, Ctx* ctx, OwnSettings& own, const Callbacks& callbacks,
                                     std::string& error);
  Host(const Api& api, Ctx* ctx, OwnSettings& own, const Callbacks& callbacks, ServerSettings server,
       CommandTable commands, std::uint16_t bus_port);
  bool create_commands(Ctx* ctx, CommandFunction order);

  // ---- the server's callbacks ----
  void turn(const void* frame);
  void beat() { beat_ = true; }  // the server's own timer, ten times a second
  void before_sleep();
  int answer_waiting(Ctx* ctx) {
    fence_.look_behind(core_.routing());
    const ClientState* client = clients_.of(api_, ctx);
    const KeyLookupScope lookup(
        api_, client != nullptr && client->may_have_no_touch() ? KeyLookup::call : KeyLookup::open);
    return waiting_.answer(ctx);
  }
  void command_ran(const CommandResult& result) { usage_.on_result(result, engine_.replicas()); }
  void client_connected(std::uint64_t client) {
    access_.connected(clients_.connect(client));
    sidecar_.client_connected(client);
  }
  void client_gone(std::uint64_t client) {
    filter_.forget(client);
    usage_.forget(client);
    engine_.followers.gone(client);
    clients_.disconnect(client);
    sidecar_.client_gone(client);
  }
  void key_written(Ctx* ctx, String* key, bool evicted);
  void listen_to_keys();
  void emptied();
  void swapped();  // two databases
  void loading_changed(std::uint64_t what);
  void role_changed();
  void modules_changed();
  bool read_modules();  // Returns whether any other module is loaded.
  void settings_changed() {
    settings_wanted_ = true;
    engine_.mark_aof();       // appendonly may be on again by the next beat
    access_.users_changed();  // requirepass
    shared_.note_change(core::shared::Kind::setting);
    shared_.note_change(core::shared::Kind::user);
  }
  void forked() { engine_.note_uncounted_writes(); }
  void saving(std::uint64_t what) {
    orderly_end_.on_saving(what);
    engine_.on_saving(what, settings_.dump_path());
  }
  void shutting_down();
  bool has_ended() const { return ended_; }

  // ---- the parts to which entry.cpp passes other callbacks ----
  const CommandContext& command_context() const { return command_context_; }
  const Log& log() const { return log_; }
  const Loop& loop() const { return loop_; }
  const core::RoutingTable& routing() const { return core_.routing(); }
  Keyspace& keyspace() { return keys_; }
  Filter& filter() { return filter_; }
  RunAs& run_as() { return run_as_; }
  DetachedRuns& detached() { return detached_; }
  BlockingCommands& blocking() { return blocking_; }
  Confirmations& confirmations() { return confirmations_; }
  WaitingClients& waiting() { return waiting_; }
  GuestCluster& guest_cluster() { return guest_cluster_; }
  InternalClient& internal_client() { return internal_client_; }
  HeldClients& held() { return held_; }
  ClientTable& clients() { return clients_; }
  InfoCommand& info() { return info_; }
  GracefulEnd& graceful_end() { return graceful_; }
  // The deadline of the right to serve as primary; the beginning of time without that right.
  Instant lease_until() const {
    return core_.routing().primary_here ? Instant(core_.routing().lease_until) : Instant{};
  }

 private:
  // ---- host_commands.cpp: what commands ask for (commands/command_context.hpp) ----
  CommandContext make_command_context();
  void bring_up_to_date(std::string_view cluster_command);
  void run_named_migrate(Ctx* ctx, core::CommandTicket ticket, std::vector<String*>& words);
  void stop_serving(bool failover_asked);
  bool abort_shutdown();

  void ask_outside(std::vector<core::ServerRequest> questions);
  void refuse_slot_imports(const std::string& dump);
  bool start_node(std::string& error);
  void work(Instant now);
  void shut_down_on_signal(Instant now, int signal);
  void after_beat();
  bool pulse(Instant now);
  void script_is_slow(Instant now);
  void give_vote_away();
  void tend_sidecar(Instant now);
  void feed_core(Instant now);
  void deliver(Instant now, const contract::Event& event);
  void report_engine(Instant now);
  void pump();
  void perform(core::EngineAction& action);
  void work_on_keys(Instant now);
  void move_slots(Instant now);
  void import_keys(Instant now);
  void recheck_waiting();
  bool spares_waiting(Instant now);
  void apply_settings(Instant now);
  void apply_to_commands();
  void tend_shared_configuration();
  void on_shared_applied();
  void review_modules();
  void slots_changed();
  void announce_script();
  void count_anew();
  bool has_unservable_keys() const;
  void arm(Instant now);

  const Api& api_;
  Ctx* ctx_;
  Callbacks callbacks_;
  Log log_;
  Settings settings_;
  CommandTable commands_;
  ClientTable clients_;
  OrderNames names_;
  Access access_;
  WaitingClients waiting_;
  InternalClient internal_client_{api_, ctx_, names_, callbacks_.internal_reply};
  Keyspace keys_;
  contract::LeaseWord lease_;
  core::Core core_;
  Situation situation_;
  Engine engine_;
  Fence fence_;
  Filter filter_;
  RunAs run_as_;
  DetachedRuns detached_;
  Transactions transactions_;
  Confirmations confirmations_;
  HeldClients held_;
  BlockingCommands blocking_;
  ClusterCommands cluster_;
  KeyListings listings_;
  ClusterScan scan_;
  SlotUsage usage_;
  GracefulEnd graceful_;
  SharedHost shared_{api_,      ctx_,  log_,
                     settings_, core_, {[this] { loop_.wake(); }, [this] { on_shared_applied(); }}};
  OrderlyEnd orderly_end_;
  std::string loaded_from_;  // Settings::dump_path() at the start
  runtime::ServerClient outside_{[this] { loop_.wake(); }};
  Loop loop_;
  Sidecar sidecar_{api_, ctx_, log_};
  runtime::Keeper keeper_;
  std::unique_ptr<runtime::Node> node_;
  BusSecurity security_;
  Publications publications_;
  GuestCluster guest_cluster_;
  InfoCommand info_;
  const CommandContext command_context_ = make_command_context();

  std::vector<core::EngineAction> actions_;  // wait for before_sleep
  Instant spared_until_ = Instant::never();  // a change of role among them waits for who waits in CLUSTER
  std::uint64_t waiting_builds_ = 0,
                waiting_lapses_ = 0;  // of the routing that those who wait were judged by
  // The server propagates what is written in before_sleep() only after it: until the next turn the
  // replication offset does not show it.
  bool wrote_before_sleep_ = false;
  std::vector<SlotImport::Answer> imported_;  // of keys written there
  bool report_wanted_ = true, settings_wanted_ = true, modules_wanted_ = true;
  bool starting_load_ = false, warned_of_search_ = false, replica_fields_known_ = false;
  Instant next_pulse_{}, next_beat_{}, next_busy_answers_{};
  core::EngineReport reported_;
  bool beat_ = false, ended_ = false;
  int listens_to_ = 0;                              // kinds of notifications
  core::DataPolicy policy_ = core::cluster_policy;  // that the keys and clients have been adapted to
  bool counted_behind_ = false;  // as a replica, which may have got commands over several slots after that
};

}  // namespace vswim::module
