// What the files that connect the cutover to Core share. Nothing outside this folder looks into it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "core/cutover/coordinator.hpp"
#include "core/cutover/cutover.hpp"
#include "core/cutover/fence.hpp"
#include "core/cutover/placement.hpp"
#include "core/cutover/shard_cutover.hpp"
#include "core/machine.hpp"
#include "core/source/configuration.hpp"
#include "core/source/lag_meter.hpp"
#include "core/source/monitor.hpp"

namespace vswim::core::cutover {

// It knows whether one of its requests is in flight. If it is replaced meanwhile, the response is dropped.
struct Requester {
  std::uint64_t request = 0;
  Instant next{};  // for a request that is repeated
};

// All of this begins anew when the cluster is demoted.
struct Following {
  std::vector<ServerAddress> demoted_to;  // It outlasts the record in the log.
  bool was_ended = false;                 // by SWIM.FOLLOW END
  bool shard_has_had_slots = false;
  bool is_complete = false;  // Every slot has had an owner here.
  source::Monitor monitor;
  std::uint64_t rounds_seen = 0;
  source::LagMeter lag;
  Requester lag_probe;

  struct Place {                 // placing.cpp
    std::string source_id;       // of the followed shard
    bool joins_group = false;    // This empty server gets its copy from another follower.
    bool is_reassigned = false;  // It still has the data of the shard that it followed before.
    std::string offered;         // a shard that nobody follows, for which this server is the spare,
    Instant offered_since{};     // and since when
    Instant next_check{};
    Ticket gossip;
  } place;

  struct Safeguards {                         // safeguards.cpp
    Instant linked_at = Instant::long_ago();  // when the link to the source was last seen up
    bool accepts_source = false;              // after SWIM.FOLLOW RESYNC
    bool is_detached = false;                 // until the source has been examined
    bool has_copied_anew = false;             // since the server last rejected a write
    std::string refused_history;              // of a source primary that has come back without its data
    std::string last_warning;
  } safeguards;

  struct Configuration {  // configuration_sync.cpp
    Requester requester;
    std::optional<source::ConfigurationDifference> difference;
    std::string source_run_id;
    std::set<std::string> unsaved_users;
  } configuration;

  struct Takeover {  // takeover.cpp
    ShardCutover machine;
    Requester requester;
    Ticket write;
    Instant next_own_attempt{};
    std::string loss;  // a sentence about what may be missing since the cutover
    struct Subscriber {
      NodeId node;
      std::uint64_t request_id = 0;
      Stage told = Stage::none;
    };
    std::optional<Subscriber> coordinator;
  } takeover;

  std::optional<Fence> fence;  // fencing.cpp
  Requester fence_probe;
  Ticket record_write;  // of any record, unless the cutover itself writes it
};

using ResponseHandler = std::function<void(Machine&, const ServerResponse&)>;

struct State : Following {
  std::uint64_t last_request_id = 0;
  std::map<std::uint64_t, ResponseHandler> handlers;
  std::optional<Coordinator> coordinator;  // follow_command.cpp
  std::map<std::uint64_t, Reports> polls;  // follow_command.cpp
  std::optional<CommandTicket> demoting_client;
  struct RecordCopy {                                        // record_copy.cpp
    std::pair<std::uint64_t, contract::Revision> log_state;  // at which the copy was last found to be current
    Ticket write;
  } record_copy;
};

// ---- following.cpp ----
const std::vector<ServerAddress>& source_servers(const Machine& m);
bool may_list_former_slots(const Machine& m);
bool source_is_this_cluster(const Machine& m);
std::optional<FollowedShard> last_followed(const Machine& m);  // from the topology, or else from the log
SlotSet unserved_slots(const Machine& m);                      // They have no owner in this cluster.
bool leads_shard(const Machine& m);
const CutoverRecord* cutover_record(const Machine& m);
const SourceRecord* source_record(const Machine& m);
contract::Write record_write(const Machine& m, std::string_view key, std::optional<std::string> text);
// `requester` has to be a part of the state.
void send(Machine& m, Requester& requester, ServerRequest request, ResponseHandler handler);
bool is_due(const Machine& m, Requester& requester, Duration interval);
bool demote(Machine& m,
            const std::vector<ServerAddress>& servers);  // Returns true once the shard's log says so.

// ---- placing.cpp ----
void step_placing(Machine& m);
void publish_place(Machine& m);
std::vector<Group> groups(const Machine& m);

// ---- record_copy.cpp ----
void publish_record_copy(Machine& m);
std::optional<FollowedShard> published_source(const Machine& m);

// ---- safeguards.cpp ----
std::string why_source_is_refused(const Machine& m);  // It is empty if the source is not refused.
std::string why_source_is_unreadable(const Machine& m,
                                     const source::Shard& shard);  // It is empty if it can be read.
std::string refused_history(const Machine& m);
bool keeps_newer_copy(Machine& m, const ShardId& place);
bool awaits_first_topology(const Machine& m);
void step_safeguards(Machine& m);
bool has_rejected_writes(const Machine& m);

// ---- configuration_sync.cpp ----
void step_configuration(Machine& m);
std::vector<std::string> configuration_remarks(const Machine& m);
std::string configuration_obstacle(const Machine& m);

// ---- takeover.cpp ----
void step_takeover(Machine& m);
void on_request(Machine& m, const NodeId& from, const Request& request);

// ---- fencing.cpp ----
void step_fence(Machine& m);
void end_fence(Machine& m);  // for the whole shard, if this is its primary
std::vector<ServerAddress> servers_of_source(const Machine& m);

// ---- follow_command.cpp ----
bool step_coordinator(Machine& m);  // Returns true if it has sent a request to this server itself.
void send_message(Machine& m, const NodeId& to, const Message& message);

}  // namespace vswim::core::cutover
