// One simulated server: Provider on a node lane, Core and engine on a main lane, a state file, a clock of its
// own, and the glue between them as the module and the runtime have it: two queues, one timer per lane, a
// routing table that clients are judged by. Restarting keeps what a disk keeps.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/rng.hpp"
#include "core/core.hpp"
#include "core/registers/in_sync_list.hpp"
#include "provider/provider.hpp"
#include "sim/clock.hpp"
#include "sim/disk.hpp"
#include "sim/engine.hpp"
#include "sim/lane.hpp"
#include "sim/network.hpp"
#include "sim/oracle.hpp"
#include "sim/shared_server.hpp"

namespace vswim::sim {

constexpr Duration timer_resolution =
    microseconds(1);  // what comes due at once still takes the loop a moment

struct NodeConfig {
  NodeIndex index = 0;
  Address bus;  // ip and bus port; clients connect to the same ip
  std::uint16_t client_port = 6379;
  std::vector<Address> seeds;
  Duration lease_ttl = seconds(1);
  bool adaptive_lease = false;
  bool replica_no_failover = false;
  bool serve_without_majority = false;
  bool advises_witnesses = false;
  std::uint32_t tolerated_losses = 1;
  std::int64_t shards = 0, replicas = 1;  // of a cluster that forms itself
  bool rebalance = false;
  bool drain = false;
  bool confirms = false;                // its clients want to know that no failover loses their writes
  bool has_stopped_confirming = false;  // They did so earlier, but no longer ask.
  bool needs_replica = false;
  Persistence persistence = Persistence::dump;
  bool slots = true;                  // If not, the server belongs to one data set.
  bool shares_configuration = false;  // It has a cluster secret, and knows SWIM.ALL.
  std::vector<core::ServerAddress> follow;
  std::string region;
  Duration replica_max_age;
  std::uint64_t confirming_replicas = 0;  // Placement provides for this many.
};

core::Settings core_settings(const NodeConfig& config);

struct Traps {                               // faults that wait for their moment
  std::uint32_t pause_before_shown_ppm = 0;  // the main thread stops when a committed revision waits for it
  Duration pause_max = seconds(1);
  std::uint32_t crash_after_ack_ppm =
      0;                             // the process dies within a millisecond after it acknowledged a write
  bool crash_at_writes = false;      // and at every stage of a write to its disk (persistence_points.hpp)
  std::uint32_t notice_ppm = 0;      // the others are told of its death, at once or far too late
  std::uint32_t stand_in_ppm = 0;    // and then its keeper votes in its place
  std::uint32_t slow_write_ppm = 0;  // the main thread is busy with a client's write for a while
  Duration slow_write_max = seconds(1);
  Duration queue_latency_max = microseconds(50);
};

// What a node needs of the world it lives in.
struct Surroundings {
  Scheduler* scheduler = nullptr;
  Network* network = nullptr;
  Oracle* oracle = nullptr;
  std::function<void(NodeIndex to, NodeIndex from, const EngineMessage&)> deliver_engine;
  std::function<std::optional<NodeIndex>(const std::string& host, std::uint16_t port)> client_host;
  std::function<void(NodeIndex, const core::ServerRequest&)> request;
  std::function<void(NodeIndex)> crash;             // a sprung trap
  std::function<void(NodeIndex)> seals;             // a leader has begun a change of voters
  std::function<void(NodeIndex)> serves_by_others;  // a primary's lease is in another node's book
  std::function<void(NodeIndex, const ShardId&, Epoch)> installs;  // somebody else was installed by it
  std::function<void(NodeIndex, const core::AdoptSlots&)> adopts;  // slots that it has copied
  std::function<void(NodeIndex, std::string_view)> trace;          // may be empty
};

struct StartOptions {
  bool with_data = true;            // the engine loads what its dump file holds
  bool exact_data = true;           // up to the last write (otherwise to the last periodic save)
  bool damaged = false;             // a record of the state file has rotted: the start has to be refused
  std::optional<Duration> loading;  // how long the engine loads its file; drawn if it is absent
  std::int64_t rate_error_ppm = 0;
  std::optional<EngineImage> dump{};  // It has been put in the place of the server's own file.
};

class Node {
 public:
  using Replied = std::function<void(const core::Reply&)>;
  using Completed = std::function<void(const contract::Completed&)>;
  using Routed = std::function<void(core::Decision)>;

  Node(const NodeConfig& config, const Surroundings& surroundings, Rng rng);
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  // False: the state file was refused; recorded as a violation unless it was damaged on purpose.
  bool start(const StartOptions& options);
  void crash();     // kill -9: both threads are gone, unsynced writes with them
  void save_all();  // as a server that is about to end
  // By who outlives the process: what it has left to say is sent to everybody it is meant for.
  void say_last_words(Duration after);
  // And then it votes from the node's file, until nobody needs that or the node starts again.
  void stand_in(Duration after);
  void end_stand_in();  // also one that is yet to begin
  bool stands_in() const { return provider_ != nullptr && !alive(); }
  bool doomed() const { return doomed_; }  // a trap has sprung: it dies once the moment has come
  bool alive() const { return engine_ != nullptr; }
  std::uint64_t life() const { return life_; }

  // ---- from the world
  void on_parcel(const Parcel& parcel);
  void on_stream_failed(std::uint64_t sender_life, const Address& to);
  void on_engine_message(NodeIndex from, const EngineMessage& message);
  void on_response(const core::ServerResponse& response);
  void pause_main(Duration duration);
  void pause_node_thread(Duration duration);
  void resume();
  void slew(std::int64_t ppm);  // by a time daemon: the clocks of its kernel run at another rate from now on

  // ---- clients; what is asked while the node is dead is never answered
  void command(std::vector<std::string> arguments, Replied replied);
  void shared_command(std::vector<std::string> arguments, Replied replied);  // SWIM.ALL
  // `lasts`: the main thread is busy with it for so long.
  void write_key(const std::string& key, const std::string& value, Routed routed, Duration lasts = {});
  // As in the module, the server keeps its lease during the script, and answers requests for its status.
  void run_script(Duration lasts);
  void set_over_maxmemory(bool is_over) { engine_->set_over_maxmemory(is_over); }
  void propose(contract::Batch batch, const std::string& unique_value, Completed completed);
  void gossip(contract::Scope scope, contract::Batch batch, Completed completed);
  void flush_data();  // FLUSHALL; a replica refuses
  void shut_down();   // hands over, as a server that was asked to end, and runs on until it is crashed
  void set_wall_offset(
      Duration offset);  // Until the next start, Unix time is this far ahead of the node's clock.
  void reconfigure();    // Applies changes of config(), as CONFIG SET does.
  void go_on();          // it did not end after all
  // The status is never OK for a primary that reports no replicas.
  void report_replicas() { reports_replicas_ = true; }
  bool may_end() const { return may_end_; }  // as far as Core is concerned

  // ---- to look at
  NodeConfig& config() { return config_; }
  const NodeConfig& config() const { return config_; }
  Traps& traps() { return traps_; }
  Disk& disk() { return disk_; }
  const NodeClock& clock() const;  // that leases are counted on
  Instant clock_now() const { return clock().read(around_.scheduler->now()); }
  const provider::Provider& provider() const { return *provider_; }
  const core::Core& core() const { return *core_; }
  const Engine& engine() const { return *engine_; }
  SharedServer& shared_server() { return shared_; }
  const CoreSeen& seen() const { return seen_; }
  bool leads(const ShardId& shard) const;  // that shard's log
  const NodeId& id() const { return id_; }
  // What Core was told, as a client of the contract sees it: the newest value of every register.
  const std::map<std::string, contract::Register>& shard_registers() const { return shard_registers_; }
  // Which replicas have what was confirmed to clients, by the shard's log; none: it names nobody yet.
  core::InSyncList in_sync() const;
  const std::map<std::string, contract::Register>& global_registers() const { return global_registers_; }
  const contract::MembershipChanged& membership() const { return membership_; }

 private:
  void start_core();
  void begin_stand_in();
  void end_node_thread();
  void on_node_thread(const std::function<void(Instant)>& work);
  void drain_provider(Instant now);
  void arm_node_timer();
  WorldTime timer_rings(Instant deadline) const;  // one that is armed now
  void on_main_thread(const std::function<void(Instant)>& work);
  void drain_core(Instant now);
  void arm_main_timer();
  void main_tick();
  void on_event(Instant now, const contract::Event& event,
                Duration waited);  // in the queue between the threads
  void note_event(const contract::Event& event);
  bool completes_own(const contract::Completed& completed);
  void submit(contract::Operation operation);
  void apply(const core::EngineAction& action);
  void tell_proposal(const contract::Operation& operation);
  void tell_published(const contract::Operation& operation);
  struct ClientWrite {
    std::string key, value;
    Routed routed;
    Duration lasts;
  };
  bool run_write(Instant now, ClientWrite&& write);  // false: it is held
  void run_slowly(ClientWrite&& write);
  bool answers_from_script(Instant now, const contract::Event& event);
  void finish_write(const ClientWrite& write);
  void run_held_writes(Instant now);
  void confirm_writes(Instant now);
  void drain_engine();
  void drain_transfers();
  void tend_shared_server(Instant now);
  CoreSeen core_seen() const;
  void observe_core();
  void report_engine(Instant now, bool always);
  void spring_traps(bool acknowledged);
  void tell_seals(const std::vector<shard_log::Status>& statuses);
  void write_to_disk(provider::DiskWrite& write);
  void die_soon(Duration delay);
  Duration queue_latency();
  void violate(const char* invariant, const char* reason);
  void count_spins(std::uint32_t& spins, bool overdue, const char* reason);
  void trace(std::string_view text) const {
    if (around_.trace) around_.trace(config_.index, text);
  }

  NodeConfig config_;
  Surroundings around_;
  Rng rng_;
  Traps traps_;
  NodeClock clock_, kernel_clock_;  // timers run by the other one
  Disk disk_;
  Lane node_lane_, main_lane_;
  std::map<ShardId, Epoch> sealed_, installed_;  // newest epoch seen here: sealing as leader, as another
  bool doomed_ = false;
  bool mute_ = false;  // a trap has sprung: nothing leaves this node any more
  std::vector<provider::Transmit> last_words_;
  std::unique_ptr<provider::Provider> provider_;
  std::unique_ptr<Engine> engine_;
  std::unique_ptr<core::Core> core_;
  std::optional<contract::LeaseWord> lease_;     // what the node thread says of it to the other
  std::optional<EngineImage> saved_, at_death_;  // dump files: of the last periodic save, of the last write
  std::optional<core::SavedPrimaryship> saved_as_;  // by its last orderly end
  NodeId id_;
  ShardId told_shard_;  // of the shard namespaces that events leaving the provider speak of
  std::uint64_t life_ = 0;
  Instant last_reading_{};
  WorldTime node_timer_, main_timer_;  // when the armed timer rings; never() when none
  std::uint32_t node_spins_ = 0,
                main_spins_ = 0;  // timer turns in a row after which the machine was overdue still
  WorldTime last_report_, last_save_, script_ends_;
  core::EngineReport reported_;
  bool report_wanted_ = false;  // by Core, once its actions are carried out
  bool lease_given_back_ = false, shuts_down_ = false, may_end_ = false, reports_replicas_ = false;

  std::uint64_t next_ticket_ = 0, next_command_ = 0;
  struct Own {
    Completed completed;
    contract::Batch batch;
    std::string unique_value;
    bool log = false;
  };
  std::map<std::uint64_t, Own> own_;
  Replied watched(const std::vector<std::string>& arguments, Replied replied);

  std::map<core::CommandTicket, Replied> commands_;
  std::vector<ClientWrite> held_;  // in order of arrival
  struct Unconfirmed {
    std::uint64_t offset = 0;  // behind it
    std::string key, value;
  };
  std::deque<Unconfirmed> unconfirmed_;
  std::uint64_t asked_upto_ = 0;
  WorldTime asked_at_;
  std::set<NodeId> told_in_sync_;
  CoreSeen seen_;
  SharedServer shared_;
  contract::MembershipChanged membership_;
  std::uint64_t namespace_ = 0;
  std::map<std::string, contract::Register> shard_registers_, global_registers_;
};

}  // namespace vswim::sim
