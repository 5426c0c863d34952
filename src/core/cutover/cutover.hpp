// Follows a source cluster (swim.follow) and takes its slots over; see docs/switching.md. This is what the rest of Core may use.
//
// The server that a shard's log names as its primary is not promoted while the shard has no slots. It becomes the *follower* of a
// source primary instead, and feeds the replicas of its own shard. The decisions are made by machines that know nothing of Core:
//
//   source/monitor.hpp   reads the source's topology      shard_cutover.hpp  moves one shard's slots
//   source/lag_meter.hpp measures the lag                 coordinator.hpp    keeps the shards in step
//   placement.hpp        says who follows which shard     successors.hpp     chooses among copies
//   fence.hpp            keeps the source from serving    reservation.hpp    keeps other standbys out
//
// The files that include state.hpp connect them to Core.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/time.hpp"
#include "contract/types.hpp"
#include "core/registers/slot_ranges.hpp"
#include "core/source/requests.hpp"

namespace vswim::core {

struct Machine;
struct OutsideRoutes;
namespace source {
struct Shard;
struct Topology;
}  // namespace source

namespace cutover {

struct State;

void step(Machine& m);
void on_response(Machine& m, const ServerResponse& response);
bool on_message(Machine& m,
                const contract::ReceivedFromCore& received);  // Returns false for a message of another kind.

// ---- for the role of the server ----
bool is_follower(const Machine& m);
std::optional<ServerAddress> primary_to_follow(const Machine& m);
bool may_connect_to_source(Machine& m);
bool client_waits_for_demotion(const Machine& m);
bool has_final_copy(const Machine& m);     // The follower may be promoted, although it must not serve yet.
bool has_stale_state_file(Machine& m);     // This is also true while it cannot be ruled out.
bool resumed_from_file(const Machine& m);  // It is a primary that may lack what it took over, for NodeInfo.
bool is_settled_without_slots(
    const Machine& m);  // It is a follower, and may withdraw slots that gossip still lists.
bool awaits_slots(
    const Machine& m);  // This cluster is to get its slots from a source, and does not have all of them.

// ---- for a shard that is founded in place of one without a majority ----
bool was_demoted(const Machine& m);
contract::Batch inherited_records(const Machine& m, const SlotSet& slots);

// ---- for clients and operators ----
const source::Topology* topology(const Machine& m);  // It is null until a server of the source has answered.
const source::Shard* followed_shard(const Machine& m);  // the one whose data this server has, or null
std::shared_ptr<const OutsideRoutes> routes(
    const Machine& m);  // for slots that have no owner here; it may be null
bool is_starting(
    const Machine&
        m);  // It knows neither the source nor its own place yet, so it has no slot map for clients.
std::uint64_t generation(const Machine& m);   // as in SourceRecord
std::string followed_text(const Machine& m);  // for CLUSTER INFO; it is empty if this server follows nothing
std::optional<Duration> lag(const Machine& m, Instant now);  // of a follower, if it is known

// One for each server of the source that does not let the fence log in.
std::vector<std::string> fence_warnings(const Machine& m);

struct Standby {
  bool source_answers = false;
  SlotSet unfollowed;  // No server here copies these slots.
};
std::optional<Standby> standby(const Machine& m);  // There is none unless this cluster follows another one.

}  // namespace cutover
}  // namespace vswim::core
