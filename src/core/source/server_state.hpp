// Parses what one server says about itself in INFO and CLUSTER NODES.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.hpp"
#include "core/engine.hpp"
#include "core/protocol/reply.hpp"
#include "core/registers/data_version.hpp"
#include "core/registers/slot_ranges.hpp"

namespace vswim::core::source {

std::uint64_t key_count(std::string_view info);
bool is_plain(const Reply& reply);  // The reply to a CLUSTER command says that the server has no cluster.
bool runs_module(std::string_view info);
std::optional<NodeId> module_node_id(std::string_view info);

// A place in a replication stream. It has no term, because the terms of two clusters cannot be compared.
DataVersion stream_position(std::string_view history, std::uint64_t offset);
std::optional<DataVersion> primary_position(
    std::string_view info);  // There is none unless the server is a primary.

struct NodeLine {  // of CLUSTER NODES
  std::string id, address, primary_id;
  SlotSet slots;
  bool is_self = false, is_replica = false, is_alive = false;
  bool has_open_slots = false;  // Some are being migrated key by key.
};
std::vector<NodeLine> parse_nodes(std::string_view text);
// Rewrites the reply to CLUSTER NODES as if it came from a replica with this id and address.
std::string nodes_as_seen_by(std::string_view text, const std::string& id, const ServerAddress& address,
                             const std::string& primary_id);

// A standalone primary counts as the owner of all slots.
struct ServerState {
  bool is_standalone = false, runs_module = false, has_open_slots = false;
  std::optional<DataVersion> position;  // Only a primary has one.
  // A server with the module lists slots from gossip, which may be out of date, unless it is a primary with a lease.
  bool knows_own_slots = true;
  SlotSet slots, slots_of_others;
  std::vector<NodeLine> nodes;
};
// The arguments are the replies to INFO replication swim and to CLUSTER NODES.
std::optional<ServerState> parse_server_state(const Reply& info, const Reply& nodes);
std::vector<ServerAddress> other_servers_of_shard(const ServerState& state);
// The number of takeovers that have led to the slots of a server with the module, or 0 if it does not tell.
std::uint64_t generation_in(const Reply& cluster_info);
// A primary with the module has handed these to another shard, although CLUSTER NODES may list them as its own.
SlotSet former_slots_in(std::string_view cluster_info);
bool lists_open_migration(
    const Reply& reply);  // of CLUSTER GETSLOTMIGRATIONS, which older servers do not have

}  // namespace vswim::core::source
