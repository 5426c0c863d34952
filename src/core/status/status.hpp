// CLUSTER STATUS and CLUSTER EVENTS inside of Core: what is kept while nobody asks (events), and what is under
// way while somebody does. The functions belong to Machine's procedures.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/time.hpp"
#include "contract/types.hpp"
#include "core/engine.hpp"
#include "core/status/cluster_status.hpp"
#include "core/status/events.hpp"
#include "core/status/status_messages.hpp"

namespace vswim::core {

struct Machine;
struct Invocation;

namespace status {

struct Asker {
  CommandTicket ticket = 0;
  bool json = false;
  bool plain = false;                         // its protocol has no text that a terminal prints as it is
  std::size_t count = EventRing::events_max;  // of events
};

// One question to the others at a time, however many clients ask: who comes meanwhile gets the next answer.
struct Asking {
  std::vector<Asker> waiting, served;
  std::uint64_t number = 0;  // of the question that is open; 0: none
  std::set<NodeId> lacking;  // have not answered it
  std::map<NodeId, Facts> facts;
  EventRing events;
  Instant limit{}, next_ask{};
};

struct Deposed {  // a primary that this node takes over from
  NodeId node;
  std::string address, cause;
  Instant since;  // it has not served
};

struct State {  // watch.cpp
  EventRing events;
  std::vector<NodeId> arrived;
  Instant settled_at = Instant::never();  // before, what is new to this node is no news
  std::vector<ShardId> shards;            // that ever owned a slot; slot_owners points in here
  std::vector<std::uint16_t> slot_owners;
  bool slot_owners_lag = false;  // behind the routing table: they may differ within one of its stretches
  Instant majority_lost_at = Instant::never();  // each failover takes a moment without a leader
  bool majority_loss_told = false;
  NodeId named;  // by the shard's log, as primary
  Instant fenced_at{};
  std::map<NodeId, Instant> gone_since;  // those that are FAIL
  std::map<NodeId, std::string>
      was_reached;  // those that tell nothing of themselves any more, at which address
  std::optional<Deposed> deposed;
  std::optional<Event> failover;  // this node's own, to be published
  Asking facts_asked, events_asked;
};

// ---- watch.cpp: events, from what changes anyway
void note_members(Machine& m, const contract::MembershipChanged& next);  // before it is taken in
void note_provider(Machine& m, const contract::ProviderStatus& next);    // likewise
void note_register(Machine& m, const contract::Register& reg);
void note_slots(Machine& m);  // of a routing table that was built anew
void note_event(Machine& m, Event event);
void note_lapse(Machine& m, const std::string& reason);
void watch_primary(Machine& m);  // when rights are up to date
// A gossip register of each shard, beside those that publish.cpp knows: how it last got its primary.
std::int64_t unix_ms(const Machine& m, Instant at);
std::string failover_key(const ShardId& shard);
std::optional<std::string> failover_value(const Machine& m);
std::string dropped_key(const ShardId& shard);  // another one, of Shard::dropped

// ---- gather.cpp
std::string address_of(const Machine& m, const NodeId& node);  // as clients reach it
Facts own_facts(const Machine& m);
bool is_deaf(const Machine& m);  // no datagrams come to this node
Cluster gather(const Machine& m, const std::map<NodeId, Facts>& facts, bool asked);

// ---- proc_status.cpp
void status_command(Machine& m, const Invocation& call);
void events_command(Machine& m, const Invocation& call);
void on_message(Machine& m, const NodeId& from, const Message& message);
void step_asking(Machine& m);
void ask_for_facts(Machine& m, const NodeId& node);  // for this server's own use
// The answer of a node that runs a slow script, if this is a question for its status.
std::optional<contract::SendToCore> busy_answer(const Machine& m, Instant now,
                                                const contract::ReceivedFromCore& received);

// ---- status_text.cpp, status_json.cpp
std::string status_text(const Cluster& cluster);
std::optional<std::uint64_t> lag_of(const Shard& shard, const Node& node);  // bytes; of a replica in sync
std::string status_json(const Cluster& cluster);
std::string events_json(const std::vector<Event>& events);

}  // namespace status
}  // namespace vswim::core
