// The inside of a seat, shared by the files of src/shard_log only. One struct, because every rule reads what
// another one writes; one file per idea, because nobody should have to read them all. The rules (L1, S1 ...)
// are those of docs/safety.md:
//
//   shard_log.cpp       the face, the dispatch of messages, the timer
//   birth.cpp           bootstrap, recover, whole_state and compaction
//   voter.cpp           answers to leaders and candidates: promises, support, acceptance (L1, L7, L9)
//   election.cpp        pre-vote, prepare, adoption (the no-op, S1)
//   replication.cpp     the leader's entries, heartbeats, commit (L2)
//   lease_length.cpp    leases shorter than T where members are punctual
//   settlement.cpp      the leader's book of leases: grants, settled, ended (L3, L4, L10)
//   transfer.cpp        how a leader hands over to another voter (L9)
//   member.cpp          this node's Core: lease, notifications, proposals (L4b, L5, L8)
//   seal.cpp            seal, copy, start (S1 to S5)
//   member_changes.cpp  requests to add and remove members, and the change of voters that follows
//   placement.cpp       which members and witnesses should vote
//   witnesses.cpp       who is asked for a seat, and which witnesses the shard gets
//   absence.cpp         who is there, and whose vote goes to others (attendance.hpp)
//   death.cpp           what the end of a process proves (L11)
//   stand_in.cpp        the vote of a node whose process has ended, at both ends (L12)
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "base/assert.hpp"
#include "base/mutation.hpp"
#include "base/overloaded.hpp"
#include "shard_log/attendance.hpp"
#include "shard_log/lease.hpp"
#include "shard_log/log.hpp"
#include "shard_log/outbox.hpp"
#include "shard_log/promise.hpp"
#include "shard_log/punctuality.hpp"
#include "shard_log/quorum.hpp"
#include "shard_log/reconfiguration.hpp"
#include "shard_log/register_state.hpp"
#include "shard_log/roles.hpp"
#include "shard_log/shard_log.hpp"
#include "shard_log/sync_timer.hpp"
#include "shard_log/voter_choice.hpp"

namespace vswim::shard_log {

struct Pending {  // a proposal of this node's Core
  ProposalSequence sequence;
  Batch batch;
  std::size_t bytes = 0;
  Instant since;
  std::vector<NodeId> unaffected;
  bool sent = false;
  std::optional<ProposalResult> result{};  // matched and committed, waits to be settled
};

struct Leaving {  // this node ends; told so once its vote is gone
  Ticket ticket;
  Instant limit;
};

struct Request {  // a voter change asked through this seat
  bool add = true;
  NodeId node;
  VoterUuid uuid;
  bool may_close = false;  // also if nobody is left then
  Instant since;
  Instant send_at;
};

struct SeatSearch {  // the leader's view of nodes that were asked for a seat
  struct Offer {
    VoterUuid uuid;
    Instant at;
  };
  std::map<NodeId, Offer> offers;
  std::map<NodeId, Instant> asked_since;
  std::map<NodeId, Instant> useless_until;
  std::set<NodeId> spare;  // asked for the seats of spare witnesses, or of better ones
  Instant ask_at = Instant::long_ago();
};

struct ShardLog::State {
  State(const Settings& settings_in, const Seat& seat_in, Instant now, Rng rng_in);

  Settings settings;
  Seat seat;
  Rng rng;
  LeaseTerms terms;
  Outbox out;
  Instant clock;  // the latest instant handed in

  // durable
  Configuration configuration;  // epoch 0: vacant
  Ballot installed_by;
  Promise promise;
  Log log;
  bool ended = false;   // `configuration` is the epoch that went on without us
  PersistSequence vow;  // promise and T are durable from here on

  // the log's leadership as this seat sees it
  std::variant<Follower, Candidate, Leader> role;
  RegisterState registers;       // its revision is the newest one known as committed
  bool committed_known = false;  // a leader (or being the lone voter) told what is committed
  Revision settled = 0;
  std::optional<NodeId> leader;
  Ballot leader_ballot;
  Instant heard_at = Instant::long_ago();
  std::uint64_t seen_round = 0;
  Ballot fallen;                             // L11: the newest whose leader is known to have died in it
  Instant not_before = Instant::long_ago();  // courtesy after a lost election
  Duration stand_jitter;
  std::uint32_t rank = 0;
  bool rank_advised = false;
  Epoch told_epoch;  // of the last ConfigurationChanged
  Epoch waited_for;  // an Install of this epoch was waited for

  // These adapt elections to slow disks.
  SyncTimer sync_timer;
  Ballot latest_transfer;              // the released ballot that a successor has last named
  std::uint32_t failed_transfers = 0;  // in a row

  // leases shorter than T
  Punctuality punctuality;
  struct ShortLease {
    NodeId leader;
    Duration lease;
    Instant told_at;
  };
  std::optional<ShortLease> last_short;  // the last leader that had any, and its last heartbeat

  // stand-ins
  std::set<NodeId> stand_ins;               // members whose newest word came from theirs
  Instant called_at = Instant::long_ago();  // of a stand-in: since when a living member looks for a leader

  // this node's Core
  LeaseHolder holder;
  bool lease_told = false;  // LeaseUntil without LeaseLost since
  bool lease_released = false;
  bool node_ends = false;  // released because of that
  std::optional<Leaving> leaving;
  Instant pulse_at;
  Instant request_at = Instant::never();
  Instant relay_at;  // when a member that missed a change may be told its state next
  Instant poke_at;   // a seat that cannot stand asks whether the shard moved on
  Revision shown = 0;
  Revision notified = 0;
  Revision last_write = 0;  // The newest notified revision that may have changed a register.
  Revision settled_told = 0;
  std::deque<Pending> pending;
  Instant pending_retry_at = Instant::never();

  // voter changes
  std::map<Ticket, Request> requests;
  WitnessCandidates witness_candidates;
  ChoiceInput chosen_from;
  VoterChoice chosen;
  std::map<NodeId, Instant> dead_since, elsewhere_since;
  std::set<NodeId> alive_to_others;      // of the dead: only this node does not hear from them
  std::map<NodeId, StartNonce> stopped;  // members whose Cores have stopped, witnesses that end: they said so
  std::set<NodeId> remote;               // in other regions
  Duration replace_jitter;
  SeatSearch search;
  bool told_no_witness = false;
  std::optional<ReleasedBallot> last_release;

  // ---- shard_log.cpp
  void step(Instant now, const NodeId& from, const Message& message, StartNonce start, bool by_stand_in);
  void tick(Instant now);
  void after_input(Instant now);
  Instant next_deadline() const;
  Duration interval() const { return settings.lease_ttl / settings.heartbeats_per_lease; }
  // Who answers is asked every second time only, so that a leader finds out within T/8 that an answer is
  // missing, and an idle shard costs half of that.
  Duration idle_pace() const { return interval() * 2; }
  Duration beat(const Leader& office) const { return office.lease / settings.heartbeats_per_lease; }
  // After so long the next heartbeat is the one that is `beats` away.
  Duration rest(const Leader& office, std::int64_t beats) const {
    return beat(office) * beats - beat(office) / 2;
  }
  Duration fraction(std::int64_t part) const { return settings.lease_ttl / part; }
  Leader* leading() { return std::get_if<Leader>(&role); }
  const Leader* leading() const { return std::get_if<Leader>(&role); }
  Candidate* standing() { return std::get_if<Candidate>(&role); }
  const Candidate* standing() const { return std::get_if<Candidate>(&role); }
  bool vacant() const { return configuration.epoch.value == 0; }
  const Voter* self_voter() const {
    return ended ? nullptr : find_voter(configuration, seat.node, seat.uuid);
  }
  bool is_voter() const {
    const auto* self = self_voter();
    return self != nullptr && counts(*self);
  }
  bool may_lead() const {
    const auto* self = self_voter();
    return self != nullptr && self->role == Role::data;
  }
  bool may_lead(const NodeId& node) const;
  bool lone_voter() const { return is_voter() && voter_count(configuration) == 1; }
  bool is_member() const {
    const auto* self = self_voter();
    return self != nullptr && self->role != Role::witness;
  }
  bool is_witness() const {
    const auto* self = self_voter();
    return self != nullptr && self->role == Role::witness;
  }
  // Whether there is something to ask of a leader, or to tell it (request_lease).
  bool needs_leader() const { return (seat.has_core && is_member()) || leaving; }
  template <class Record_>
  void vow_record(Record_ record) {
    vow = out.record(std::move(record));
    promise.mark(vow);
  }
  template <class Record_>
  void log_record(Record_ record) {
    vow_record(std::move(record));
    log.mark(vow);
  }

  // ---- birth.cpp
  void found(Instant now);
  bool replay(std::span<const Record> records);
  StateRecord state_record() const;
  void compact_if_long();

  // ---- voter.cpp
  void on(Instant now, const NodeId& from, const Append& message);
  void on(Instant now, const NodeId& from, const PreVote& message);
  void on(Instant now, const NodeId& from, const Prepare& message);
  void on(Instant now, const NodeId& from, const ReleaseBallot& message);
  void on(Instant now, const NodeId& from, const StandNow& message);
  void accept(const Append& message);
  bool agrees_with_committed(Revision base, const std::vector<Entry>& entries) const;
  void answer_append(const NodeId& from, const Append& message, bool supports, bool wrote);
  void answer_moved(const NodeId& to) { out.send(to, Moved{configuration}); }
  void follow(Instant now, const NodeId& node, const Ballot& ballot);
  void step_down(Instant now);
  void note_lead(Instant now);  // L1: the leader's own deadline and grants bind its vote
  Promised promised_for(Instant now, const Prepare& message) const;

  // ---- death.cpp
  void on_death(Instant now, const Death& death);
  Ballot dying_ballot() const;
  // Nobody was promised anything since.
  bool leader_fell() const { return fallen.round != 0 && promise.promised() == fallen; }

  // ---- stand_in.cpp
  void note_speaker(Instant now, const NodeId& from, const Message& message, bool by_stand_in);
  void hear(Instant now, Peer& peer) const;  // a sign of life, unless a stand-in gave it
  void on_stand_in_answer(Instant now, const NodeId& node, StartNonce start);
  void call_stand_ins();
  Instant stand_in_stands_at() const;
  void hand_to(Instant now, const NodeId& member);

  // ---- election.cpp
  Instant stand_at() const;
  void stand(Instant now);
  void prepare(Instant now, const Ballot& released);
  Duration sync_time(Instant now) const;
  Duration time_to_win(Instant now, Duration usual) const;
  Ballot next_ballot() const;
  void ask_again(Instant now);
  void send_prepare(const NodeId& to);
  void abandon(Instant now, Duration pause);
  void on(Instant now, const NodeId& from, const PreVoted& message);
  void on(Instant now, const NodeId& from, const Promised& message);
  void on(Instant now, const NodeId& from, const Refused& message);
  bool sound(const Promised& message) const;
  void try_win(Instant now);
  void adopt(const Promised& best, AcceptRecord& record);
  void lead(Instant now);
  void take_office(Instant now, Leader& leader_in);

  // ---- replication.cpp
  void on(Instant now, const NodeId& from, const Appended& message);
  void append_entry(Leader& office, Entry entry);
  void advance(Instant now);
  void advance_commit(Instant now, Revision upto);
  void activate(Instant now);
  void step_aside(Instant now);
  void heartbeat(Instant now);
  bool waits_its_turn(const Leader& office, const Peer& peer, Instant now) const;
  void flush(Instant now);
  void flush_peer(Instant now, Leader& office, Peer& peer);
  void send_entries(Instant now, Leader& office, Peer& peer);
  void send_whole(Instant now, Leader& office, Peer& peer);
  Append blank_append(Instant now, const Leader& office) const;
  void note_told(Instant now, Peer& peer) const;
  Instant deadline(Instant now) const;  // D of rule L2
  void take_proposals(Instant now, const NodeId& proposer, StartNonce start, ProposalSequence after,
                      const std::vector<Proposal>& proposals);
  void on(Instant now, const NodeId& from, const Propose& message);

  // ---- lease_length.cpp
  Duration shortest_lease() const;
  Duration wanted_lease(Instant now) const;
  bool adapt_lease(Instant now);  // true: it has changed
  bool ready_to_seal(Instant now);
  Instant as_of_full_length(const Leader& office, Instant sent) const;
  void note_lease(Instant now, const NodeId& from, Duration lease);
  Duration followed_lease() const;  // of the heartbeat that was heard last

  // ---- settlement.cpp
  void on(Instant now, const NodeId& from, const LeaseRequest& message);
  void on(Instant now, const NodeId& from, const LeaseRelease& message);
  std::optional<Duration> grant(Instant now, const NodeId& node, const LeaseRequest& request);
  bool kept_waiting(Instant now, const Leader& office, Revision shown, bool primary) const;
  Revision settled_without_unaffected(Instant now, Revision reached) const;
  void settle(Instant now);
  void serve_own_core(Instant now);
  void report_peers(Instant now);
  void judge_absent(Instant now, const NodeId& node);
  void report(const NodeId& node, bool ended_lease);

  // ---- transfer.cpp
  void follow_primary(Instant now);
  void leave_to_a_living_core(Instant now);
  void tick_transfer(Instant now);
  bool may_release_ballot(Instant now) const;
  void give_way(Instant now);
  Duration head_start(Instant now) const;
  void adapt_head_start(const Ballot& released);
  void repeat_release(Instant now, const NodeId& to);
  void give_up_ballot(Instant now, const std::optional<NodeId>& to);

  // ---- member.cpp
  void on(Instant now, const NodeId& from, const LeaseGrant& message);
  void notify(Instant now);
  void notify_entry(const Entry& entry, const RegisterState::Applied& applied);
  void notify_settled(bool again);
  void take_lease(Instant now, RequestNumber number, Duration duration);
  void lose_lease(const std::string& reason);
  void request_lease(Instant now);
  Instant lost_at() const;
  void poke(Instant now);
  void tick_member(Instant now);
  Revision applied_by_core(Instant now) const;
  bool vote_can_go() const;
  void end_leaving();
  bool core_alive(Instant now) const {
    return !VSWIM_RULE(l8) || now - pulse_at <= settings.core_stall_limit;
  }
  void propose(Instant now, const Pending& proposal);
  void send_proposals(Instant now, std::size_t first);
  void resolve(const ProposalResult& result);
  void resolve_from_state();
  void answer_settled();
  void expire_pending(Instant now);
  void fail_pending(const std::string& why);
  void done(const Pending& proposal, contract::Outcome outcome, Revision revision, std::string text);

  // ---- seal.cpp
  void seal(Instant now, Configuration next);
  void begin_install(Instant now);
  void send_installs(Instant now);
  bool can_be_led(const InstallRound& round) const;
  Snapshot unsealed_state() const;
  void install_peer(Instant now, const NodeId& node, const Ballot& ballot);
  void relay_install(Instant now, const NodeId& node, Epoch epoch, const VoterUuid& uuid);
  void take_state(Instant now, const Configuration& next, const Snapshot& snapshot, const Ballot& by);
  void try_start(Instant now);
  void end_seat(Instant now, const Configuration& next, const std::string& reason);
  void on(Instant now, const NodeId& from, const Install& message);
  void on(Instant now, const NodeId& from, const Installed& message);
  void on(Instant now, const NodeId& from, const Moved& message);
  void told_configuration();

  // ---- member_changes.cpp
  void on(Instant now, const NodeId& from, const ChangeRequest& message);
  void on(Instant now, const NodeId& from, const ChangeAnswer& message);
  void request_member(Instant now, Ticket request, bool add, const NodeId& node, const VoterUuid& uuid,
                      bool may_close);
  bool may_close(const Change& change) const;
  void refuse_closing(const Change& change);
  void tick_requests(Instant now);
  void tick_changes(Instant now);
  void answer_changes(Instant now);
  void answer_change(const Change& change, contract::Outcome outcome, const std::string& text);
  void request_done(Ticket request, contract::Outcome outcome, const std::string& text, Epoch epoch);
  bool satisfied(const Change& change) const;
  bool lives_elsewhere(Instant now, const Voter& voter) const;
  std::vector<Voter> wanted_data(Instant now);
  bool add_wanted(Instant now, const Change& change, std::vector<Voter>& data);
  std::optional<NodeId> successor(Instant now) const;
  bool enough_alive(Instant now, const std::vector<Voter>& voters) const;
  void close_shard(Instant now);

  // ---- placement.cpp
  bool is_remote_data_voter(const Voter& voter) const;
  bool remote_voter_awaits_lease(Instant now) const;
  bool is_too_far_to_vote(const NodeId& node) const;
  bool is_to_leave(const NodeId& node) const;
  void choose(Instant now, std::vector<Voter> data, const std::vector<NodeId>& gone);
  std::vector<NodeId> chosen_members() const;
  bool is_whole(Instant now, const std::vector<Voter>& data, const std::vector<NodeId>& gone) const;
  bool chosen_have_offered(Instant now);

  // ---- witnesses.cpp
  void on(Instant now, const NodeId& from, const SeatRequest& message);
  void on(Instant now, const NodeId& from, const SeatOffer& message);
  bool offers_dropped_seat(const NodeId& from, const SeatOffer& message) const;
  const SeatSearch::Offer* fresh_offer(Instant now, const NodeId& node) const;
  const SeatSearch::Offer* offered(Instant now, const NodeId& node, Role seat_role);
  bool may_be_asked(Instant now, const NodeId& node) const;
  std::span<const NodeId> better_than(const NodeId& witness) const;
  std::vector<NodeId> candidates_in_order() const;
  void forget_spare();
  void leave_alone(Instant now, const NodeId& node);
  void forget_candidates(const std::optional<NodeId>& but);
  struct WitnessChoice {
    std::optional<Voter> voter;
    bool waiting = false;  // somebody was asked and may still answer
  };
  WitnessChoice wanted_witness(Instant now, const std::vector<Voter>& data, std::size_t there);
  std::vector<Voter> spare_witnesses(Instant now, const std::vector<Voter>& data,
                                     const std::optional<Voter>& witness, std::size_t wanted);

  // ---- absence.cpp
  bool heard_lately(Instant now, const NodeId& node) const;
  bool is_primary() const;
  bool is_long_dead(Instant now, const NodeId& node) const;
  bool witness_is_bad(Instant now, const Voter& witness) const;
  WitnessState witness_state(Instant now, const std::optional<Voter>& wanted) const;
  std::vector<NodeId> absent(Instant now, const std::vector<Voter>& data, WitnessState witness) const;
};

}  // namespace vswim::shard_log
