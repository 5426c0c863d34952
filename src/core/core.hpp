// Core: the half of RFC 35 that serves clients, sans-IO and provider-agnostic. It turns a provider's events
// and the engine's reports into operations, engine actions, a routing table and replies to CLUSTER commands.
// Main thread only in a server.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/note.hpp"
#include "base/rng.hpp"
#include "base/time.hpp"
#include "contract/types.hpp"
#include "core/engine.hpp"
#include "core/protocol/reply.hpp"
#include "core/registers/named_keys.hpp"
#include "core/registers/shared_server.hpp"
#include "core/routing/routing_table.hpp"
#include "core/source/requests.hpp"

namespace vswim::core {

struct Settings {  // the server's own cluster-* settings and ports; may change at run time
  std::uint16_t port = 6379;
  std::uint16_t tls_port = 0;
  std::uint16_t bus_port = 16379;
  std::string announce_ip, announce_hostname, announce_human_name;
  std::uint16_t announce_port = 0, announce_tls_port = 0, announce_bus_port = 0;
  // What clients are told instead, by the family of their own address.
  std::string announce_client_ipv4, announce_client_ipv6;
  std::uint16_t announce_client_port = 0, announce_client_tls_port = 0;
  std::string preferred_endpoint_type = "ip";  // ip | hostname | unknown-endpoint
  std::string availability_zone, region;
  Duration replica_max_age{};  // If it is zero, a replica answers reads however old its copy is.
  bool knows_regions = false;  // as in NodeInfo
  std::string bind_address;    // the single bind address, if there is exactly one
  bool tls_replication = false;
  bool clear_bus = false;  // although tls-cluster is set, which only a cluster secret can make up for
  bool has_secret = false;
  bool ignores_managed_users = false;  // The host does not apply the users from SWIM.ALL.
  bool require_full_coverage = true;
  bool allow_reads_when_down = false;
  bool replica_no_failover = false;
  std::uint32_t priority = 100;           // replica-priority, in a set
  bool is_announced = true;               // replica-announced
  std::uint64_t replicas_needed = 0;      // With fewer, the primary refuses writes.
  std::uint64_t confirming_replicas = 0;  // So many of those must be able to take over.
  bool serve_without_majority = false;    // failover/substitution.hpp
  std::int64_t replica_validity_factor = 10;
  bool allow_replica_migration = true;      // this node may go to another shard by itself
  std::int64_t migration_barrier = 1;       // good replicas that a primary keeps when one leaves it by itself
  Duration node_timeout = seconds(15);      // only for replica-validity-factor's arithmetic
  Duration lease_ttl = seconds(1);          // informative: MEET limit and graceful end use their own
  Duration core_stall_limit = seconds(10);  // A main thread that is busy for longer loses its lease.
  Duration repl_ping_period = seconds(10);
  Duration migration_silence = seconds(60);  // of the other side, before a migration is ended (repl-timeout)
  Duration migration_key_delay{};            // per key of a copy (rdb-key-save-delay, for debugging)
  std::size_t migration_records_max = 1000;  // of those that are over (cluster-slot-migration-log-max-len)
  std::int64_t migration_bytes_per_second = 0;  // of slots that move; 0: as fast as the target takes them
  bool names_keys = false;                      // the engine can tell whether it has one (look_up_keys)
  bool tells_link = false;                      // the engine knows its end of the connection to its primary
  bool takes_strings = false;                   // the engine takes them as they are, beside dumps (MovedKey)
  // A cluster that forms itself: so many shards, each with so many replicas. 0 shards: it does not.
  std::int64_t shards = 0, replicas = 1;
  bool rebalance = false;             // and as many shards as its servers are enough for
  bool drain = false;                 // This server is to give up its data (placement/draining.hpp).
  std::vector<ServerAddress> follow;  // servers of another cluster, whose place this one is to take
  std::string cluster_name;           // Followers with another one belong to another standby.
  bool advises_witnesses = true;      // tells the provider who had better not be one
  bool slots = true;                  // false: clients know nothing of them (policy/policy.hpp)
  bool arbiter = false;               // it never takes data
  bool takes_wishes = false;          // for a planned failover, from other nodes
  std::size_t seeds = 0;  // so many servers are named; `unknown_seeds` until their names have been looked up
  bool is_no_seed = false;  // There are seeds, and this server is not known to be among them.
  static constexpr std::size_t unknown_seeds = SIZE_MAX;
  DataPolicy policy() const { return slots ? cluster_policy : set_policy; }  // unless CLUSTER ENABLE was run
  std::uint16_t sentinel_port = 0, announce_sentinel_port = 0;               // only told to the others
  std::vector<std::string> warnings;  // about the configuration, for SWIM.STATUS
  std::string migration_obstacle;     // If it is not empty, it says why no slots may migrate from here.
  std::vector<std::string> modules;   // the names of all loaded modules, including this one
  std::vector<std::string> modules_in_cluster;  // those of the others that find the cluster
  std::string server_version;
  Duration wall_offset{};  // wall time minus the machines' time; only printed (CLUSTER NODES)
};

struct Caller {
  bool can_block = true;  // false inside MULTI or a script
  bool loading = false;   // the server reads its data set: who waits now is answered after that
  bool tls = false;
  int resp = 2;
  bool ipv6 = false;  // its connection
};

struct Traffic {  // of the bus since the start or CONFIG RESETSTAT; only printed
  std::uint64_t packets_in = 0, packets_out = 0, bytes_in = 0, bytes_out = 0;
};

struct NodeSummary {  // what other modules are told about a node
  std::string ip;
  std::uint16_t port = 0;
  bool is_primary = true;
  std::optional<NodeId> primary;  // of a replica
  contract::Health health = contract::Health::ok;
  bool no_failover = false;
};

struct CommandReply {
  CommandTicket ticket = 0;
  Reply reply;
};

struct Output {
  std::vector<contract::Operation> operations;
  std::vector<EngineAction> actions;
  std::vector<CommandReply> replies;
  std::vector<Note> notes;
  std::vector<ServerRequest> requests;  // Each gets a response, by on_response.
  bool graceful_end_done = false;       // answer to begin_graceful_end
  // An EngineReport is wanted as soon as the actions above are carried out: a hand-over waits for it.
  bool report_wanted = false;
};

struct SavedPrimaryship {  // whose data is whole on a node's disk: the shard's, as of this word of its log
  ShardId shard;
  contract::Revision named;
  bool own = true;  // else it names another node, and whole is what was confirmed to clients
  friend bool operator==(const SavedPrimaryship&, const SavedPrimaryship&) = default;
};

class Core {
 public:
  Core(const Settings& settings, const SlotKeyCounts& counts, Instant now, Rng rng);
  ~Core();

  // What the provider says of the lease now, for who is busy while its heartbeats wait; it outlives this
  // Core. Without it a lease ends where the last heartbeat said.
  void watch_lease(const contract::LeaseWord& word);
  void on_event(Instant now, const contract::Event& event);
  void on_engine(Instant now, const EngineReport& report);
  // Only where clients want to know that no failover loses their writes, and then after every turn with new ones or
  // new answers of replicas.
  void on_feed(Instant now, const FeedReport& feed);
  // Up to which offset that is so; none: this node is no primary, and what it was asked may be lost.
  std::optional<std::uint64_t> confirmed() const;
  // How many replicas have all that is confirmed; none: the shard's log does not say yet.
  std::optional<std::size_t> in_sync_replicas() const;
  std::size_t outside_followers(std::uint64_t offset) const;
  bool keeps_confirmed() const;  // all of it is here, so that this node may become primary
  void on_response(Instant now, const ServerResponse& response);
  std::string awaited_replicas() const;  // whose word is missing, by address
  // What CLUSTER INFO shows of those who wait for that.
  void show_confirmations(const ConfirmationFigures* figures);
  // MIGRATE of these keys, of a slot in RoutingTable::named_keys (slots/leaving_keys.hpp). Answered OK when it may run;
  // that is asked once more right before, and told after, whether all of them went.
  void look_up_keys(std::function<bool(std::string_view)> has_key);
  void move_keys(Instant now, CommandTicket ticket, MovingKeys keys, Duration patience);
  bool keys_may_go(CommandTicket ticket) const;
  void keys_went(Instant now, bool all);
  // Of the target: a key that comes into such a slot.
  bool takes_key(std::string_view name);
  // What CLUSTER SLOT-STATS shows beside keys; null: nothing.
  void show_slot_usage(const SlotUsageTable* usage);
  // DEBUG SLOTMIGRATION: what is given is changed.
  void hold_migrations(Instant now, std::optional<bool> pause, std::optional<bool> failover);
  // Answers to PullExport, and to EmptySlots and ImportKeys (after a fresh report: the offset counts).
  // `over`: the pass; `error`: why a key cannot be read.
  void on_exported(Instant now, TransferId transfer, const std::vector<MovedKey>& keys, bool over,
                   const std::string& error = "");
  void on_imported(Instant now, TransferId transfer, const std::string& error = "");
  // The data set was emptied or replaced: what an export knows of it is void.
  void on_emptied(Instant now);
  // Keys may have vanished from this replica for a reason that its log does not show: it has been emptied, or has applied a write of
  // its primary without a lease. It answers no bounded read until the primary has vouched for its copy again.
  void distrust_copy(Instant now);
  void on_timer(Instant now);
  Instant next_deadline() const;
  // In the place of on_timer, for a host that is awake anyway: what is periodic may come a little early.
  // That saves a wake-up, also for a lease that was renewed. False: nothing is due soon.
  bool on_turn(Instant now);
  void configure(Instant now, const Settings& settings);
  // A CLUSTER command; arguments[0] is the subcommand. Exactly one CommandReply with this ticket follows, at
  // once or later (MEET, ADDSLOTS, REPLICATE, FORGET, RESET wait for the provider when the caller can block).
  void command(Instant now, CommandTicket ticket, const std::vector<std::string>& arguments,
               const Caller& caller);
  // SWIM.ALL. The host saves and applies shared_document() whenever shared_revision() has risen, and reports its progress.
  void share_configuration(shared::Server server, shared::Document saved);
  void shared_command(Instant now, CommandTicket ticket, const std::vector<std::string>& arguments,
                      const Caller& caller, shared::MayChange may_change);
  const shared::Document& shared_document() const;
  std::uint64_t shared_revision() const;
  void on_shared_progress(Instant now, const shared::Progress& progress);
  void command_gone(CommandTicket ticket);  // the client disconnected; its reply is dropped
  // SHUTDOWN, SIGTERM: hand primaryship to the best replica, release; ends with Output::graceful_end_done.
  // `failover_asked`: a replica with cluster-replica-no-failover may be named, too, if no other one can.
  void begin_graceful_end(Instant now, bool failover_asked = false);
  static constexpr Duration graceful_end_limit =
      seconds(2);  // for an heir; then the server begins its own end
  // It keeps serving until its slots have moved away, or until a replica has finished its sync.
  bool postpones_end() const;
  void cancel_graceful_end(Instant now);  // the server did not end after all: serve, or follow, again
  Output take_output();
  std::vector<contract::Operation> take_operations();  // The rest of the output keeps waiting.

  const RoutingTable& routing() const;
  // Who this node is by its state file: told to whom asks (MYID, MYSHARDID) before the provider's first
  // event.
  void introduce(const NodeId& node, const ShardId& shard);
  NodeId own_id() const;
  std::vector<NodeId> known_nodes() const;  // including this one
  // Without `client_uses_ipv6`, the address is the one that servers use.
  std::optional<NodeSummary> summary_of(const NodeId& node, bool tls,
                                        std::optional<bool> client_uses_ipv6) const;
  // If a live replica of this shard lacks one of these modules, a sentence that says so.
  std::string module_missing_at_replica(const std::vector<std::string>& modules) const;
  // What a node that ends with everything on its disk tells its next life; none: it is no primary, and no replica in sync.
  std::optional<SavedPrimaryship> primaryship() const;
  // The shard and the term of what a full sync brings now, without a history. There is none unless this node follows a primary.
  std::optional<KnowHistory> source_of_sync() const;
  void loads_all_of(const SavedPrimaryship& saved);
  void on_traffic(const Traffic& traffic);
  // The wall clock may be set at any time; what is printed follows it, nothing else looks at it.
  void on_wall_clock(Duration offset);
  // While a slow script runs, Core gets no events. This answers one that asks for this node's status, and changes nothing.
  static bool asks_for_status(const contract::Event& event);
  std::optional<contract::SendToCore> answer_while_busy(Instant now, const contract::Event& event) const;
  // CLUSTER INFO's text, also for INFO's own section.
  std::string info_text(Instant now) const;
  // A server asks to replicate from us (PSYNC, SYNC): only the leased, settled primary may answer (I22).
  bool may_feed(Instant now, const ServerAddress& asker) const;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

// Core's reaction to these events depends on the current replication offset, so a host reports the engine's state first.
inline bool needs_fresh_report(const contract::Event& event) {
  return std::holds_alternative<contract::ReceivedFromCore>(event) ||
         std::holds_alternative<contract::Completed>(event) ||
         std::holds_alternative<contract::MembershipChanged>(event);
}

}  // namespace vswim::core
