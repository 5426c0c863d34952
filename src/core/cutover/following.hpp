// Knows whether this server follows a source at all, what that source looks like, and which of its shards this server copies.
#pragma once

#include "core/cutover/shard_cutover.hpp"
#include "core/cutover/source_client.hpp"
#include "core/failover/restart.hpp"
#include "core/node/lag_meter.hpp"
#include "core/source/monitor.hpp"

namespace vswim::core::cutover {

struct Place {
  std::string source_id;       // of the followed shard
  bool joins_group = false;    // This empty server gets its copy from another follower.
  bool is_reassigned = false;  // It still has the data of the shard that it followed before.
};

class Following : Component {
 public:
  Following(Services& services, SourceClient& client, const Restart& restart, const ShardCutover& machine)
      : Component(services), client_(client), restart_(restart), machine_(machine) {}

  bool is_newly_demoted() const;
  void begin_again();  // as the log says, after a demotion
  void update_progress();
  bool step_monitor();  // Returns true if it has read the topology again.
  void read_again_after(Instant time);
  void step_lag_meter();
  void on_response(const ServerResponse& response) { s_.monitor.on_response(response); }
  void set_ended(bool has_ended) { s_.was_ended = has_ended; }  // by SWIM.FOLLOW END
  void set_place(Place place) { s_.place = std::move(place); }

  // ---- the source ----
  const std::vector<ServerAddress>& source_servers() const;  // as configured, or named by SWIM.FOLLOW DEMOTE
  std::vector<ServerAddress> servers_of_source() const;      // all that are known
  const std::vector<ServerAddress>& demoted_to() const { return s_.demoted_to; }
  const source::Monitor& monitor() const { return s_.monitor; }
  const source::Topology* topology() const;     // It is null until a server of the source has answered.
  const source::Shard* followed_shard() const;  // the one whose data this server has, or null
  std::optional<FollowedShard> last_followed() const;  // from the topology, or else from the log
  bool source_is_this_cluster() const;
  // Servers without the module whose data does not come from a primary that answers.
  std::vector<source::NativeServer> unfollowed_servers() const;
  std::string unmet_server_text() const;  // It is empty if all known servers of this standby are members.
  std::optional<ServerAddress> rival_primary() const;  // of a standalone source

  // ---- this server ----
  const Place& place() const { return s_.place; }
  bool was_ended() const { return s_.was_ended; }
  bool is_follower() const;
  bool leads_shard() const;
  bool has_copy_of(const source::Shard& shard) const;
  bool has_followed_another_than(const source::Shard& shard) const;
  // The source has two primaries, and nothing shows that the one in the topology is this server's.
  bool has_to_choose_primary() const;
  std::optional<ServerAddress> primary_to_follow() const;
  bool has_final_copy() const {
    return machine_.has_final_copy();
  }                                       // It may be promoted, but must not serve yet.
  bool is_settled_without_slots() const;  // It is a follower, and may withdraw slots that gossip still lists.
  bool has_given_up_slots() const;        // The same, and its shard has served since its last takeover.
  bool may_list_former_slots() const;
  bool is_starting()
      const;  // It knows neither the source nor its own place yet, so it has no slot map for clients.
  std::optional<Duration> lag(Instant now) const;
  std::string followed_text() const;  // for CLUSTER INFO; it is empty if this server follows nothing

  // ---- this cluster ----
  bool shard_has_had_slots() const { return s_.shard_has_had_slots; }
  bool is_complete() const { return s_.is_complete; }  // Every slot has had an owner here.
  bool awaits_slots() const;
  std::shared_ptr<const OutsideRoutes> routes() const;  // for slots that have no owner here; it may be null

 private:
  bool shard_may_serve() const;
  bool is_active() const;
  bool has_to_form_anew() const;
  bool has_nothing_to_follow() const;

  SourceClient& client_;
  const Restart& restart_;
  const ShardCutover& machine_;
  struct State {
    std::vector<ServerAddress> demoted_to;  // It outlasts the record in the log.
    bool was_ended = false, shard_has_had_slots = false, is_complete = false;
    source::Monitor monitor;
    std::uint64_t rounds_seen = 0;
    LagMeter lag;
    Requester lag_probe;
    Place place;
  } s_;
};

bool has_lost_its_slots(const LocalNode& local);  // Another cluster may have taken over from this one.

}  // namespace vswim::core::cutover
