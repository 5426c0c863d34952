// The other cluster as its own servers tell it: CLUSTER SLOTS, CLUSTER NODES and INFO as values. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "core/commands/reply.hpp"
#include "core/engine.hpp"
#include "core/outside/ports.hpp"
#include "core/slots/slot_ranges.hpp"

namespace vswim::core {

struct OutsideFollower {
  ServerAddress at;
  std::uint64_t offset = 0, seconds = 0;  // since it last said how far it is
};

struct OutsideShard {
  ServerAddress primary;
  std::string id;  // its primary's
  std::string ip;  // the same, if `primary` has a name
  SlotSet slots;
  // ---- in its primary's words; nothing while that does not answer ----
  bool answers = false;
  std::string history, former_history;
  std::uint64_t offset = 0, keys = 0;
  std::vector<OutsideFollower> followers;
  std::string newer_redis;  // Its version, if it is a Redis whose commands and dumps Valkey does not know.
  bool migrates = false;    // An atomic slot migration is under way.
  bool has(std::string_view other) const {
    return !other.empty() && (history == other || former_history == other);
  }
};

struct OutsidePicture {
  std::vector<OutsideShard> shards;
  std::string nodes;  // CLUSTER NODES
  Reply all;          // CLUSTER SHARDS
  OutsidePorts ports{};
  bool of_module = false;              // its servers run this module,
  bool has_atomic_migrations = false;  // They know CLUSTER MIGRATESLOTS.
  bool home = false;  // with the same swim.follow, and have all slots: a server belongs in it
  std::vector<std::string> replicas{};  // of a plain primary: those that are no companions
  std::uint64_t sentinels = 0;          // so many watch it
  Instant asked_at{};                   // Nothing in this picture is older.
};

// "name:value" in INFO or CLUSTER INFO; empty: it has none of that name.
std::string_view info_value(std::string_view text, std::string_view name);

// By INFO swim.
bool runs_module(std::string_view info);
std::optional<NodeId> node_in(std::string_view info);
// Whether this value of swim.follow names just these servers, in any order.
bool names_the_same(std::string_view setting, const std::vector<ServerAddress>& named);

// By CLUSTER SLOTS; a server that does not tell its own address is where it was `asked`. Absent: that is no such reply.
std::optional<std::vector<OutsideShard>> outside_shards(const Reply& slots, const ServerAddress& asked);
std::uint64_t keys_in(std::string_view info);  // by INFO keyspace
// What INFO replication keyspace server adds. False: it is no primary.
bool add_replication(OutsideShard& shard, std::string_view info);

// What a server says of its own slots in CLUSTER NODES. Absent: there is no such line.
struct OwnSlots {
  SlotSet slots;
  bool open = false;  // some are being moved key by key
};
std::optional<OwnSlots> own_slots(std::string_view nodes);
SlotSet slots_of_all(std::string_view nodes);  // that somebody has, for who tells it
// Replicas that are well for the others there: they still run without this module.
std::vector<std::string> live_replicas(std::string_view nodes);

struct Myself {  // who shows that cluster's nodes as its own view
  std::string id;
  ServerAddress at;
  std::string primary;  // whom it follows there, by id
};
// The nodes as `self` would tell them, had it been asked there.
std::string nodes_seen_by(std::string_view nodes, const Myself& self);

}  // namespace vswim::core
