// A cluster that forms itself: fresh servers look for others at their seeds, agree on one of them, which deals
// out the slots (proc_dealing.cpp: never two), and become replicas where one is missing. So do those of
// a set (set/set.hpp).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/address.hpp"
#include "base/ids.hpp"
#include "base/time.hpp"
#include "contract/types.hpp"
#include "core/core_messages.hpp"
#include "core/formation/places.hpp"

namespace vswim::core {

struct Machine;

struct FormationState {
  // In the shard's log everything that must last; this only helps to get there.
  Ticket write;                               // of the log's register
  Ticket look;                                // for others, at the seeds
  std::optional<Instant> enough_since;        // as many servers are here as have to agree
  std::uint64_t number = 0;                   // under which this server asks for grants, and
  std::set<NodeId> grants;                    // who has given one to it
  std::optional<Instant> agreed_since;        // and since when they are enough
  std::size_t told_of = 0;                    // servers that were here when it was last noted
  bool told_of_settings = false;              // that another server has other ones
  std::uint64_t question = 0;                 // as a free server: may I come? 0: none is open
  std::optional<ShardId> place;               // where it is missing, and
  Instant place_since = Instant::long_ago();  // since when
  Instant unplaced_since = Instant::never();  // replicas are missing, and others seem to be meant
  std::set<ShardId> sharers;                  // who is to have slots,
  Instant sharers_since{};                    // since when
  Ticket gifts;                               // slots that this primary gave away last,
  Instant gave_at = Instant::long_ago();
  // Before this server ends: how many slots there were when it last gave some away, and that nobody took them.
  std::size_t given_from = 0;
  bool keeps_slots = false;
  std::map<NodeId, Instant> gone_since;  // servers that are FAIL
};

// Once a second.
void step_formation(Machine& m);

// ---- proc_dealing.cpp: one dealer, and what it deals ----
void step_dealing(Machine& m);
void take_dealt_slots(Machine& m);
void finish_dealing(Machine& m);
bool has_enough_grants(const Machine& m);
void on_deal_question(Machine& m, const NodeId& from, const DealQuestion& question);
void on_deal_grant(Machine& m, const NodeId& from, const DealGrant& grant);
void on_withdrawn_question(Machine& m, const NodeId& from, const WithdrawnQuestion& question);
void on_withdrawn(Machine& m, const NodeId& from, const Withdrawn& answer);
// What this shard tells the others by gossip; absent: nothing.
std::optional<std::string> dealt_text(const Machine& m);

std::vector<PlacedServer> servers_here(const Machine& m);

// ---- proc_vacancies.cpp: a free server becomes a replica where one is missing ----
void fill_vacancy(Machine& m);
void on_vacancy_consent(Machine& m, const NodeId& from, const MoveConsent& consent);

// ---- proc_rebalance.cpp: as many shards as the servers are enough for ----
void step_rebalance(Machine& m);
// Of a primary that is to end and has no heir, to the other shards. True: some are on their way.
bool give_slots_away(Machine& m);

// ---- proc_replaced.cpp: servers whose place another one has ----
void forget_replaced(Machine& m);
// A set whose servers have all lost their disks begins anew with those that have taken their places.
void renew_lost_set(Machine& m);
// Another server that has the place of one that is lost for good.
std::optional<NodeId> successor_of(const Machine& m, const contract::Member& gone);

// ---- proc_formation.cpp ----
// To join one of these, by their bus addresses; none: the seeds.
void look_at(Machine& m, std::vector<Address> servers);
bool acts_for_cluster(const Machine& m);  // The primary of the first slot does what one does for all.
bool forms_itself(const Machine& m);
// Alone in its shard, without slots and keys: can be anything yet. A set may begin with keys.
bool is_free(const Machine& m);
bool cluster_has_slots(const Machine& m);  // or they are dealt
bool every_slot_has_owner(const Machine& m);
bool may_join(const Machine& m, const contract::JoinReview& review);

}  // namespace vswim::core
