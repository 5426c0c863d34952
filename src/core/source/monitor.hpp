// Reads the topology of the source cluster once a second, and finds the other servers that follow it. It does no I/O.
//
// A round has three stages: it asks known servers until one describes the cluster, then each primary, and then the other
// servers that are not known to be followers.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "core/source/requests.hpp"
#include "core/source/topology.hpp"

namespace vswim::core::source {

class Monitor {
 public:
  struct Settings {
    std::vector<ServerAddress> servers;  // of the source
    NodeId self;
    std::string cluster_name;
    std::optional<ServerAddress> last_followed{};  // It is preferred to another standalone primary.
  };

  struct Peer {
    ServerAddress address;
    Instant seen_at;
  };

  // Returns the requests to send now. Their ids follow `last_id`, which is advanced.
  std::vector<ServerRequest> step(Instant now, const Settings& settings, std::uint64_t& last_id);
  bool on_response(const ServerResponse& response);  // Returns false if the request was not the monitor's.
  void read_again_after(
      Instant change);  // The next round begins early if the last one began before this time.
  Instant next_deadline() const { return round_ ? Instant::never() : next_round_; }

  const std::optional<Topology>& topology() const { return topology_; }
  std::optional<Duration> silence(Instant now) const;  // the age of the topology, if that is out of date
  bool has_lost_source() const {
    return has_lost_source_;
  }  // The last round has found no cluster with slots.
  const std::string& last_error() const { return last_error_; }
  std::uint64_t completed_rounds() const { return completed_rounds_; }
  // These have answered in the last round. The primaries of the topology may be missing.
  const std::vector<NativeServer>& native_servers() const { return native_servers_; }
  // These were running a script in the last round. Known primaries and the servers of a source with the module are left out.
  const std::set<ServerAddress>& busy_servers() const { return busy_servers_; }
  bool has_read_since(Instant time) const { return completed_round_began_ > time; }
  // Other servers with the module that follow the same source, or wait for a place. They belong in one cluster with this one.
  const std::map<NodeId, Peer>& peers() const { return peers_; }
  // Every server of the settings runs the module and has no keys, so there is nothing to follow or to lose.
  bool source_is_gone() const { return source_is_gone_; }

 private:
  enum class Stage : std::uint8_t { cluster, primaries, others };
  struct Round {
    Settings settings;
    Stage stage = Stage::cluster;
    std::deque<ServerAddress> candidates{};     // for describing the cluster
    std::set<ServerAddress> tried_primaries{};  // that replicas and standbys have named
    std::string sought_run_id{};  // of a standalone primary whose name in the settings is being looked for
    std::set<ServerAddress> empty_peers{};
    SlotSet listed_slots{};    // for any node of the topology
    bool is_outdated = false;  // The topology lists slots at a primary that has handed them to another one.
    std::set<ServerAddress> former_owners{};  // primaries whose slots only other servers still list
    std::vector<NativeServer> native_servers{};
    std::set<ServerAddress> busy_servers{};
    std::map<std::uint64_t, ServerAddress> in_flight{};
    std::optional<Topology> topology{};
  };

  void begin_round(Instant now, const Settings& settings);
  void ignore_former_owners();
  void finish_round(Instant now);
  void on_cluster(const ServerAddress& server, const ServerResponse& response);
  void on_standalone(const ServerAddress& server, std::string_view info);
  bool begins_to_seek_listed_name(const ServerAddress& server, std::string_view run_id);
  void on_primary(const ServerAddress& server, const ServerResponse& response);
  std::set<ServerAddress> other_servers() const;
  void on_other_server(const ServerAddress& server, const ServerResponse& response);
  void note_if_native(const ServerAddress& server, std::string_view info);
  bool note_if_peer(const ServerAddress& server, const ServerResponse& response);
  std::optional<ServerAddress> successor_of_demoted(const Reply& cluster_info, const Reply& settings) const;
  bool has_same_name(const Reply& settings) const;
  bool is_configured_alike(const Reply& settings) const;
  void keep_vanished_shards(Topology& next) const;

  std::optional<Round> round_;
  std::optional<Topology> topology_;
  std::map<NodeId, Peer> peers_;
  std::vector<NativeServer> native_servers_;
  std::set<ServerAddress> busy_servers_;
  std::set<ServerAddress> silent_;  // Their last request has timed out.
  std::optional<ServerAddress> last_informant_;
  std::string last_error_;
  Instant round_began_{}, next_round_{}, completed_round_began_ = Instant::long_ago();
  std::uint64_t completed_rounds_ = 0;
  bool source_is_gone_ = false, has_lost_source_ = false;
};

}  // namespace vswim::core::source
