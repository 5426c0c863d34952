// Another cluster that this one follows until it takes that one's place (swim.follow): where it is, whose data each shard here
// has, and how its slots come here. docs/switching.md.
//
// Every server looks at the other cluster itself. The one that its shard's log names primary follows a primary there instead of
// being promoted, and feeds its own replicas. A takeover is each shard's own affair (taking.hpp); who is told to begin one only
// keeps all of them in step until nothing can be lost by going on. Once one shard has its slots the others follow by themselves.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "contract/types.hpp"
#include "core/outside/messages.hpp"
#include "core/outside/questions.hpp"
#include "core/outside/setup.hpp"
#include "core/outside/taking.hpp"
#include "core/outside/watch.hpp"

namespace vswim::core {

struct Machine;
struct OutsideRoutes;

using OutsideWords = std::map<NodeId, OutsideWord>;

struct Takeover {            // that a client of this node asked for
  std::uint64_t number = 0;  // 0: none is under way
  Taking::Step to = Taking::Step::none;
  bool force = false;
  Instant limit{}, next_ask{};
  OutsideWords words;
  std::string outcome;  // of the last one: an error, or empty,
  std::string lacking;  // and what may be missing
};

struct SetupState {                               // what replication does not bring along, as compared last
  std::uint64_t there = 0, here = 0, making = 0;  // questions that are open
  std::vector<Reply> told;                        // by the server that is followed
  bool known = false;                             // whether it could be asked
  SetupDifference found;
  std::vector<std::string> in_memory;  // users that came from there and are in no file
  Instant next{};
};

struct OutsideState {
  OutsideWatch watch;
  std::uint64_t rounds = 0;  // of the watch that were looked at
  Instant next_place{};
  std::uint64_t last_number = 0;  // of a question
  std::string chosen;             // the primary there whose shard is followed, by id
  bool ended = false;             // a user says so
  bool settled = false;           // this shard has had slots of its own
  bool over = false;              // every slot has had an owner here
  Ticket published;               // whom a set follows
  // ---- safeguards.cpp ----
  Instant linked_at = Instant::long_ago();  // when the link to the source was last seen up
  bool resync = false;                      // A user accepts whatever the source has.
  bool detached = false;                    // The server waits for the source to be examined.
  std::string warned;
  // ---- proc_taking.cpp ----
  Taking taking;
  std::string lacking;         // a sentence: what may be missing here since the takeover
  std::uint64_t question = 0;  // of the taking
  Ticket write;                // of the log
  Instant next_try{};
  std::optional<NodeId> asker;  // who wants to know how far it is, by this number
  std::uint64_t asked = 0;
  Taking::Step told = Taking::Step::none;
  std::uint64_t guard_question = 0;  // whether the former primary has come back as one
  Instant next_guard{};
  SetupState setup;  // proc_setup.cpp
  // ---- proc_takeover.cpp ----
  Takeover takeover;
  std::map<std::uint64_t, OutsideWords> questions;  // of clients that ask how far everybody is
};

// ---- proc_outside.cpp ----
void step_outside(Machine& m);
void on_outside_answer(Machine& m, const OutsideAnswer& answer);
// The log names this node, and it has to follow a primary outside instead of being one.
bool follows_outside(const Machine& m);
std::optional<ServerAddress> outside_primary(const Machine& m);  // that one, once it is known
const OutsideShard* shard_outside(const Machine& m);             // whose data is here; null: not known
bool has_come(const Machine& m, const OutsideShard& shard);      // its slots have owners here
bool is_home(const Machine& m);  // what swim.follow names is this very cluster
// It has just started, and knows neither that cluster nor its place here: clients would take what it could tell for all.
bool looks_for_its_place(const Machine& m);
std::string follows_text(const Machine& m);  // for CLUSTER INFO; empty: nobody
// Where clients of the slots are sent that nobody has here; null: nowhere.
std::shared_ptr<const OutsideRoutes> outside_routes(const Machine& m);

// ---- safeguards.cpp ----
bool may_connect_to_source(Machine& m);
std::string why_source_is_refused(const Machine& m);  // It is empty if the source is not refused.
bool resumed_from_file(const Machine& m);             // for NodeInfo
bool keeps_newer_copy(Machine& m, const ShardId& place);
bool awaits_first_look(const Machine& m);
bool has_stale_state_file(Machine& m);  // This is also true while it cannot be ruled out.

// ---- proc_taking.cpp ----
void step_taking(Machine& m);
bool on_taking_answer(Machine& m, const OutsideAnswer& answer);
void on_outside_order(Machine& m, const NodeId& from, const OutsideOrder& order);
OutsideWord outside_word(const Machine& m, std::uint64_t number);

// ---- proc_setup.cpp ----
void step_setup(Machine& m);
bool on_setup_answer(Machine& m, const OutsideAnswer& answer);
std::vector<std::string> setup_remarks(const Machine& m);  // sentences about this server
std::string setup_obstacle(const Machine& m);              // what a takeover would lose; empty: nothing

// ---- proc_takeover.cpp ----
void step_takeover(Machine& m);
void on_outside_word(Machine& m, const NodeId& from, const OutsideWord& word);
void on_outside_message(Machine& m, const NodeId& from, const OutsideMessage& message);

// ---- follow_report.cpp ----
struct FollowedShard {
  std::string slots, primary, follower;  // empty: nobody
  bool linked = false;
  std::uint64_t behind = 0, seconds = 0;
};
struct FollowReport {
  std::vector<std::string> missing;  // sentences; none: a takeover would go through
  std::vector<std::string> notes;    // what will be different behind it
  std::vector<FollowedShard> shards;
};
FollowReport follow_report(const Machine& m, const OutsideWords& words);
std::string follow_text(const Machine& m, const FollowReport& report);
std::string follow_json(const Machine& m, const FollowReport& report);

}  // namespace vswim::core
