// The shards of the source cluster, as its own servers describe them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.hpp"
#include "core/source/ports.hpp"
#include "core/source/server_state.hpp"

namespace vswim::core::source {

struct Shard {
  ServerAddress primary;
  std::string id;  // of the primary
  std::string ip;  // of the primary, which may be known by a host name
  SlotSet slots;
  // The following comes from the primary itself, and is empty unless it has answered.
  bool answers = false;
  std::string history, former_history;
  std::uint64_t offset = 0, keys = 0, uptime_s = 0;
  std::uint64_t former_end = 0;         // the first offset of the former history that it does not have
  std::vector<ServerAddress> replicas;  // that are connected, with or without the module
  std::string unsupported_redis;        // its version, if Valkey does not know all of its commands and dumps
  std::string valkey_version;
  std::string run_id;  // It changes when the primary restarts.
  bool has_append_only_file = false;
  // It runs the module and does not serve. After a restart, a replica may still replace it.
  bool is_resuming = false;
  bool is_migrating = false;  // An atomic slot migration is under way.

  bool continues(std::string_view other) const {
    return !other.empty() && (history == other || former_history == other);
  }
  bool includes(std::string_view other, std::uint64_t other_offset) const {
    return continues(other) && (history == other || other_offset < former_end);
  }
};

// A server of the source that does not run the module.
struct NativeServer {
  ServerAddress address;
  std::optional<ServerAddress> primary;  // There is none if it is a primary itself.
  std::string run_id, history;
  std::uint64_t offset = 0, keys = 0;
};

struct Topology {
  std::vector<Shard> shards;
  std::vector<NodeLine> nodes;  // A standalone source has none.
  std::string nodes_text;       // the reply to CLUSTER NODES
  Reply shards_reply;           // the reply to CLUSTER SHARDS
  OutsidePorts ports{};
  bool runs_module = false, has_atomic_migrations = false;
  // It runs the module with the same swim.follow and swim.cluster-name, so this server belongs to it.
  bool is_configured_alike = false;
  std::vector<ServerAddress> native_replicas{};  // of a standalone primary
  std::uint64_t sentinels = 0;
  std::uint64_t generation = 0;  // the highest that a primary has told
  Instant read_at{};             // Nothing in this topology is older.

  const Shard* with_id(std::string_view id) const;
  const Shard* with_primary(const ServerAddress& primary) const;
};

// Parses the reply to CLUSTER SLOTS. A server that does not know its own address gets the host of `asked`.
std::optional<std::vector<Shard>> parse_shards(const Reply& slots, const ServerAddress& asked);
// Adds what its primary says in INFO replication keyspace server persistence.
void add_primary_info(Shard& shard, std::string_view info);
// Parses the same sections. There is no result for a Sentinel, or for a server with the module.
std::optional<NativeServer> parse_native_server(const ServerAddress& address, std::string_view info);

}  // namespace vswim::core::source
