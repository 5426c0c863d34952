// Core's one state, shared by its procedures. A part with files beside it is written in these only
// (tests/house/check_house.py watches that); everybody else has it changed by the functions declared here.
// Nothing outside this folder includes this file.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "base/rng.hpp"
#include "core/core.hpp"
#include "core/core_messages.hpp"
#include "core/cutover/cutover.hpp"
#include "core/data/data_copy.hpp"
#include "core/failover/failover_state.hpp"
#include "core/failover/in_sync.hpp"
#include "core/failover/missed_writes.hpp"
#include "core/formation/formation.hpp"
#include "core/migration/migrations.hpp"
#include "core/replica_links.hpp"
#include "core/routing/routing.hpp"
#include "core/services/offsets.hpp"
#include "core/services/orders.hpp"
#include "core/services/waits.hpp"
#include "core/set/set_state.hpp"
#include "core/slots/moving_keys.hpp"
#include "core/slots/slot_changes.hpp"
#include "core/slots/slot_place.hpp"
#include "core/status/status.hpp"
#include "core/views/cluster_view.hpp"
#include "core/views/log_view.hpp"

namespace vswim::core {

// ---- parts ----
struct LeaseState {
  Instant until = Instant::long_ago();  // as of this input; long ago: there is none
  LeaseDeadline deadline;               // the same at any moment
  const contract::LeaseWord* word = nullptr;
  std::uint64_t lapses = 0;
};
struct EpochState {
  std::uint64_t own = 0;
  std::uint64_t bumped = 0;        // by BUMPEPOCH: with it SETSLOT NODE takes slots with keys, as natively
  std::uint64_t before_reset = 0;  // RESET SOFT keeps the current one
};
struct EngineState {
  EngineReport report;
  Instant reported_at{};
  std::optional<Instant> link_lost_at;  // of a replica, to its primary
  Instant stuck_since =
      Instant::never();  // of a replica that receives nothing, although its primary has more
  bool known = false;
  std::uint64_t reports = 0;  // so many came
  std::optional<KnowHistory> told;
  bool leaving = false;         // a Detach waits for a client's answer: REPLICAOF would cut it off
  std::optional<NodeId> named;  // by the log, when this node last looked
  std::variant<std::monostate, Follow, Promote, Detach> last_role;
  Instant last_role_at{};
};

struct MoveConsents {  // who was told last that it may come, or go
  NodeId node;
  ShardId origin;  // The shard that it belonged to then.
  Instant until = Instant::long_ago();
};
struct ReplicaMoveState {
  std::uint64_t question = 0;  // 0: none is open
  ShardId to;
  Instant asked{};
  bool wanted = false;           // by the orphan; its own primary was asked since
  MoveConsents leaving, coming;  // as a primary
};
struct OrphanState {
  std::map<ShardId, Instant> without_slots, orphaned;  // since when
  std::set<ShardId> gained_slots;  // their first, while other shards had replicas: are owed one, too
};
struct OwnMoveState {
  Instant next_try = Instant::long_ago();
  std::optional<ShardId> home;  // a move that came to nothing left this node alone: where it came from
};
struct WitnessAdvice {
  std::vector<contract::WitnessCost> costs;  // last told
  std::uint64_t builds = 0;                  // of the routing table that was looked at then
};

struct Heritage {  // of a primary: whom it followed before, and what it had when it took over
  std::optional<NodeId> from{};
  std::uint64_t offset = 0;
};

// What this node is and does as a member of its shard: begun anew with every log that it gets.
struct ShardLife {
  bool primary_here = false;    // proc_engine.cpp
  bool was_elsewhere = false;   // proc_engine.cpp: the log named another primary since this node last was it
  Ticket aside;                 // proc_engine.cpp: this node asked to leave
  Ticket proposal;              // machine.cpp: of a primary
  Ticket offset_write;          // publish.cpp
  Offsets offsets;              // offsets.cpp
  FailoverState failover;       // proc_failover.cpp
  LastWritesState last_writes;  // proc_last_writes.cpp
  RestartState restart;         // proc_restart.cpp
  HandOverState hand_over;      // proc_hand_over.cpp
  ManualState manual;           // proc_manual_failover.cpp
  SubstituteState substitute;   // proc_substitute.cpp
  FailingDiskState failing_disk;    // proc_failing_disk.cpp
  MissedWritesState missed_writes;  // missed_writes.cpp
  InSyncState in_sync;              // proc_in_sync.cpp, replica_links.cpp
  KeptState kept;                   // the same
  ReplicaLinks links;               // replica_links.cpp
  Heritage heritage;                // proc_engine.cpp
  ReplicaMoveState replica_move;    // proc_replica_migration.cpp
  bool left_behind = false;         // proc_own_move.cpp: it could not follow its primary elsewhere
  Instant emptied_since = Instant::long_ago();  // proc_emptied_shard.cpp: long ago: it has slots
  FormationState formation;                     // formation/
  SetState set;                                 // set/
};

struct Machine : ShardLife {
  Rng rng;
  const Instant started;
  Instant now;
  Output out;
  bool dirty = true;                        // something the routing table is made of changed
  bool unpublished = true;                  // something that is projected into gossip may have changed
  std::set<CommandTicket> clients;          // whose commands are not answered yet
  mutable Instant wake = Instant::never();  // when to look again, if nothing else happens

  // ---- what this node knows ----
  Settings settings;  // core.cpp
  const SlotKeyCounts& counts;
  std::function<bool(std::string_view)> has_key;       // core.cpp: whether the data set has it
  const SlotUsageTable* slot_usage = nullptr;          // core.cpp
  const ConfirmationFigures* confirmations = nullptr;  // core.cpp
  Traffic traffic;                                     // core.cpp
  std::map<std::string, std::string> provider_status;  // core.cpp
  NodeId introduced_node;                              // core.cpp: until there is a view
  ShardId introduced_shard;                            // core.cpp
  std::optional<SavedPrimaryship> saved;               // core.cpp: by its last life, with all that it had
  ClusterView view;                                    // core.cpp
  LogView log;                                         // core.cpp, proc_engine.cpp
  RoutingTable table;                                  // core.cpp, proc_engine.cpp
  bool full_coverage_was_ok = false;                   // core.cpp
  Instant next_loss = Instant::never();                // core.cpp
  EngineState engine;                                  // proc_engine.cpp
  DataCopy copy;                                       // proc_engine.cpp
  LeaseState lease;                                    // proc_engine.cpp
  EpochState epochs;                                   // config_epoch.cpp
  std::map<NodeId, Instant> linked_since;              // cluster_links.cpp: peers that are known and not FAIL
  OrphanState orphans;                                 // proc_replica_migration.cpp

  // ---- what it does ----
  Instant next_second{};                                   // core.cpp
  std::uint64_t refused_values = 0, refused_messages = 0;  // core.cpp, received.cpp: bad input from peers
  Orders orders;                                           // orders.cpp
  std::vector<Wait> waits;                                 // waits.cpp
  Ticket published;                                        // publish.cpp
  EndState end;                                            // graceful_end.cpp
  Instant bootstrap_at{};                                  // proc_failover.cpp
  OwnMoveState own_move;                                   // proc_own_move.cpp
  const std::unique_ptr<cutover::State> cutover;           // cutover/
  Takeovers takeovers;                                     // proc_takeover.cpp, proc_substitute.cpp
  std::uint64_t dropped_bytes = 0;                         // discarded_writes.cpp
  bool copy_left = false;        // core.cpp: of the shard whose replica it was: RESET drops the keys
  WitnessAdvice witness_advice;  // witness_advice.cpp

  // ---- slots on their way ----
  SlotJobs slot_jobs;              // slot_jobs.cpp
  bool has_checked_files = false;  // slot_jobs.cpp: for keys of slots that have moved away
  bool in_transaction = false;     // core.cpp: of a client: its next command may still take slot changes back
  TakeState takes;                 // proc_take_slot.cpp
  GiveState gives;                 // proc_give_slot.cpp
  ClaimState claims;               // proc_claims.cpp
  LingeringSlots lingering;        // lingering_slots.cpp
  MovingKeysState moving;          // proc_moving_keys.cpp
  Migrations migrations;           // migration/, commands_migrations.cpp
  MigrationHolds holds;            // core.cpp

  status::State status;  // status/: events, and who asks how the cluster is

  // Out of line, as what follows: every source that includes this would compile the whole state's anew.
  Machine(const Settings& s, const SlotKeyCounts& c, Instant start, Rng r);
  ~Machine();

  // ---- helpers ----
  void begin(Instant at) {  // an input
    now = at;
    if (lease.until != Instant::long_ago()) lease.until = lease.deadline;
  }
  bool leased() const { return now < lease.until; }
  std::optional<ShardId> owner_of(Slot slot) const;  // by the routing table
  // Whoever compares a moment with the clock is woken for it. One that is set later in the same input is made by `in`.
  Instant wake_at(Instant at) const {
    wake = std::min(wake, at);
    return at;
  }
  Instant in(Duration time) const { return wake_at(now + time); }
  bool due(Instant at) const {
    if (now < at) wake_at(at);
    return now >= at;
  }
  bool every(Duration interval, Instant& next) const {  // what is repeated is to be done now
    if (!due(next)) return false;
    next = in(interval);
    return true;
  }
  LeaseDeadline lease_now() const {
    return lease.until == Instant::long_ago() ? LeaseDeadline(lease.until) : lease.deadline;
  }
  // Until that is decided it serves nothing (rule L9).
  bool stands_aside() const { return in_flight(*this, aside); }
  bool alone() const { return view.members().size() <= 1; }
  // No claim of a later day may be lower than one of before: who loses a comparison drops its keys.
  ClaimNumber claim_seen(Slot slot) const { return std::max(view.claim_seen(slot), log.claim_seen(slot)); }
  bool is_peer(const NodeId& node) const { return view.is_peer(node); }
  bool is_gone(const NodeId& node) const { return !is_peer(node) || !view.is_alive(node); }
  bool only_member() const;      // of its shard, this node
  bool is_replica_role() const;  // the own log names another primary
  // Out of line and by reference: g++ 12 warns falsely about inlined moves of these variants.
  void operate(contract::Operation&& operation);
  void act(EngineAction&& action);
  void note(NoteLevel level, std::string text);
  void reply(CommandTicket ticket, Reply reply);  // dropped when nobody waits for it any more
  void reply(const std::optional<CommandTicket>& ticket, Reply reply);
  void send(const NodeId& to, const CoreMessage& message);
  void send(const NodeId& to, const MigrationMessage& message);
  bool speaks_for_another(const NodeId& from, const ShardId& shard) const;  // a member of it, and not of ours
  bool lacks_data() const;                      // readers would find nothing of its shard here yet
  std::vector<NodeId> reachable_peers() const;  // other members of this shard that are not FAIL
  // One at a time, also of this node's fence; false: another one is in the log's hands.
  bool propose(contract::Batch batch, Then then);
  bool propose_primaryship(const NodeId& node, Then then, bool fenced = false);
  // By the primary, and its own name with it.
  bool propose_in_sync(const std::optional<std::string>& replicas, Then then);
  bool proposes() const { return in_flight(*this, proposal); }
  std::string name_of(const NodeId& id) const;      // for notes: "ip:port (id...)"
  std::string name_of(const ShardId& shard) const;  // "the shard of ip:port (id...)": of its primary
};

// ---- publish.cpp: gossip registers as a projection of the log and the settings ----
void publish_registers(Machine& m);
void reply_when_published(Machine& m, CommandTicket client);
void publish_offset(Machine& m);
void forget_published(Machine& m);  // this node is in another cluster
void delete_shard_registers(Machine& m, const ShardId& shard);
void delete_node_register(Machine& m, const NodeId& node);

// ---- config_epoch.cpp ----
std::uint64_t current_epoch(const Machine& m);
void take_up_epoch(Machine& m, bool was_elsewhere);  // this node has become primary
void leave_epoch(Machine& m);                        // of the former shard
void reset_epoch(Machine& m, std::uint64_t before,
                 bool hard);  // `before`: the cluster's, that RESET SOFT keeps
void resolve_epoch_ties(Machine& m);

// ---- slot_jobs.cpp ----
// In its turn, and not when that takes longer than `patience`.
void change_slots(Machine& m, SlotJob job, Duration patience);
SlotSet being_given_up(const Machine& m);           // by what is queued
void keep_slots(Machine& m, const SlotSet& slots);  // DELSLOTS and ADDSLOTS of one transaction
void run_slot_jobs(Machine& m);
void drop_lost_keys(Machine& m);  // from time to time: a primary may die before it has dropped them
void end_slot_jobs(Machine& m, const std::string& reason);
constexpr std::string_view being_migrated = " is being migrated by CLUSTER MIGRATESLOTS";  // behind "slot 5"

// ---- lingering_slots.cpp ----
void linger(Machine& m, const SlotSet& slots);
void linger_published(Machine& m);                                           // of a new primary
void linger_deleted(Machine& m, const SlotSet& slots);                       // by DELSLOTS
void linger_handed(Machine& m, const SlotSet& slots, const ShardId& taker);  // whom clients are sent to
void forget_handed(Machine& m);
void end_lingering(Machine& m);
void cut_lingering_short(Machine& m);  // No other shard is going to take the slots.

// ---- proc_take_slot.cpp: on the side that takes ----
void take_slot(Machine& m, Take take);
void disown(Machine& m, const SlotSet& slots);
void take_disowned(Machine& m, Take take);
// A client was told of another owner than is known here. `taken_back`: this shard wants the slot back then.
void wait_for_owner(Machine& m, CommandTicket client, Slot slot, const ShardId& owner, Duration patience,
                    std::optional<KeysLeft> taken_back = {});
void step_takes(Machine& m);
void end_takes(Machine& m);
void on_take_offer(Machine& m, const NodeId& from, const TakeOffer& offer);
void on_take_answer(Machine& m, const NodeId& from, const TakeAnswer& answer);
// When a replica has all that this node has, if there is one.
void when_replicated(Machine& m, std::function<void(Machine&)> then);

// ---- proc_give_slot.cpp: on the side that gives ----
void note_handed_over(Machine& m);
std::string handed_over_text(const Machine& m, Slot slot, const ShardId& to);
void offer_handed_over(Machine& m);
void end_gives(Machine& m);
void on_take_question(Machine& m, const NodeId& from, const TakeQuestion& question);
// A slot was handed over in the log: grants it, or takes it back when keys slipped in before.
void on_handed_over(Machine& m, const SlotJob& job);

// ---- proc_moving_keys.cpp ----
void step_moving_keys(Machine& m);
void end_moving_keys(Machine& m);
const std::vector<std::string>* waiting_keys(const Machine& m);  // whose commands wait; null: none
void move_keys(Machine& m, MoveRequest request);
bool keys_may_go(const Machine& m, CommandTicket client);  // who was answered OK
void forget_move(Machine& m, CommandTicket client);        // it will not run
void on_keys_went(Machine& m, bool all);
void on_report_for_moving_keys(Machine& m);
void on_keys_question(Machine& m, const NodeId& from, const KeysQuestion& question);
void on_keys_answer(Machine& m, const NodeId& from, const KeysAnswer& answer);
void on_copies_dropped(Machine& m, TransferId transfer, const std::string& error);
bool takes_key(Machine& m, std::string_view name);

// ---- proc_claims.cpp ----
void check_claims(Machine& m, bool routing_changed);
void on_claim_question(Machine& m, const NodeId& from, const ClaimQuestion& question);
void on_claim_answer(Machine& m, const NodeId& from, const ClaimAnswer& answer);
void review_join(Machine& m, const contract::JoinReview& review);
void yield_after_join(Machine& m);
void end_yielding(Machine& m);  // the join came to nothing
void on_given_up(Machine& m, const SlotJob& job);

// ---- proc_failover.cpp ----
void bootstrap(Machine& m);
void check_failover(Machine& m);
void advise_rank(Machine& m);
void on_offset_question(Machine& m, const NodeId& from, const OffsetQuestion& question);
void on_new_primary(Machine& m);  // is followed from now on
void delay_bootstrap(Machine& m, Duration pause);
// This node is to be primary: nobody was, or it is the one that the log names already.
bool propose_itself(Machine& m, contract::Batch more = {});  // `more` is written in the same entry.

// ---- proc_last_writes.cpp ----
void take_in_last_writes(Machine& m);
bool last_writes_arrive(const Machine& m);  // still
void answer_after_last_writes(Machine& m, const NodeId& asker);

// ---- proc_hand_over.cpp ----
bool writes_held(const Machine& m);
// Somebody else may be named any moment, by a hand-over: writes are held until the log names that one, or
// this node anew.
void doubt_primaryship(Machine& m);
void on_hand_over_request(Machine& m, const NodeId& from, const HandOverRequest& request);
void on_report_while_handing_over(Machine& m);
void step_hand_over(Machine& m);

// ---- proc_failing_disk.cpp ----
bool lacks_room(const Machine& m);
bool lacks_link(const Machine& m);  // This replica has had none to a primary for two leases.
void step_failing_disk(Machine& m);

// ---- proc_manual_failover.cpp ----
Reply start_manual_failover(Machine& m, bool force, bool takeover);
void on_hand_over_offer(Machine& m, const NodeId& from, const HandOverOffer& offer);
void on_busy_primary(Machine& m, const NodeId& primary);
void on_failover_wish(Machine& m, const NodeId& from, const FailoverWish& wish);
void step_manual_failover(Machine& m);
void expect_promotion(Machine& m);
bool arriving(const Machine& m);

// ---- proc_replica_migration.cpp ----
void check_replica_migration(Machine& m);
void on_move_question(Machine& m, const NodeId& from, const MoveQuestion& question);
void on_move_consent(Machine& m, const NodeId& from, const MoveConsent& consent);

// ---- proc_emptied_shard.cpp ----
void check_emptied_shard(Machine& m);
// The shard's primary has left it empty for another shard, and this replica goes there as well.
bool follows_elsewhere(const Machine& m);

// ---- proc_own_move.cpp: to another shard without having been told ----
bool may_move(const Machine& m);
void move_by_itself(Machine& m, const ShardId& shard, std::function<void(Machine&)> when_there = {});
void leave_by_itself(Machine& m);  // a replica, for a shard of its own
void check_way_home(Machine& m);

// ---- witness_advice.cpp
void advise_witnesses(Machine& m);

// ---- proc_restart.cpp ----
void check_restart(Machine& m);
void named_in_this_life(Machine& m);  // by the log, as this node has proposed
void on_named_anew(Machine& m);       // somebody is, by the log: who was to be replaced before that is not
bool resume_by_force(Machine& m);     // a user says so; false: this is no primary that waits for others
void on_restart_notice(Machine& m, const NodeId& from, const RestartNotice& notice);
void on_restart_answer(Machine& m, const NodeId& from, const RestartAnswer& answer);
// This primary has nothing, and the server that asks it for a sync may have data.
bool would_wipe(const Machine& m, const ServerAddress& asker);

// ---- proc_engine.cpp: rights and the engine's role ----
void on_lease(Machine& m, const contract::Heartbeat& heartbeat);
void stand_aside(Machine& m, Ticket until);
void on_lease_lost(Machine& m, const std::string& reason);
void update_rights(Machine& m);
void enforce_role(Machine& m);
void on_report(Machine& m, const EngineReport& report);
std::optional<KnowHistory> source_of_sync(const Machine& m);
void leave_shard(Machine& m, const ShardId& next);
void finish_leaving(Machine& m);
void forget_previous_copy(Machine& m);
void stop_serving(Machine& m);
// Of this primary's stream, what no failover can lose because its predecessor has it, too.
std::uint64_t inherited(const Machine& m);
void forget_lease(Machine& m);  // given back: nobody was served any more, and nothing lapses

// ---- graceful_end.cpp ----
void start_graceful_end(Machine& m, bool failover_asked);
bool holds_writes_to_end(const Machine& m);
void cancel_graceful_end_of(Machine& m);
void step_graceful_end(Machine& m);
void on_courted(Machine& m, const NodeId& by);
bool postpones_end(const Machine& m);

// ---- proc_in_sync.cpp ----
void on_feed(Machine& m, const FeedReport& feed);
std::optional<std::uint64_t> confirmed(const Machine& m);
std::optional<std::size_t> in_sync_replicas(const Machine& m);
std::string awaited_replicas(const Machine& m);

// ---- received.cpp ----
void on_core_message(Machine& m, const contract::ReceivedFromCore& received);

// ---- replica_links.cpp ----
void on_link_question(Machine& m, const NodeId& from, const LinkQuestion& question);
void on_link_answer(Machine& m, const NodeId& from, const LinkAnswer& answer);
void step_replica_links(Machine& m);

// ---- cluster_links.cpp ----
void note_links(Machine& m);

}  // namespace vswim::core
