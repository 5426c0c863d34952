// The CLUSTER commands that only read. They render what Core has cached.
#pragma once

#include "core/assembly/components.hpp"

namespace vswim::core {

// The direction of a slot that CLUSTER SETSLOT has opened. It has none once everybody knows its new owner, although this shard's
// log, or a replica's copy of it, may still have to follow.
enum class OpenWay : std::uint8_t { none, out, in };

OpenWay open_way(const LocalNode& local, Slot slot);

NodeId own_id(const LocalNode& local);  // It is known before the provider's first event, too.
std::optional<NodeSummary> summary_of(const LocalNode& local, const NodeId& id, bool tls,
                                      std::optional<bool> client_uses_ipv6);
std::string node_line(const Components& c, const NodeId& id, const Caller& caller);  // without a newline
std::string cluster_nodes(const Components& c, const Caller& caller);
Reply cluster_slots(const Components& c, const Caller& caller);
Reply cluster_shards(const LocalNode& local, const Caller& caller);
Reply cluster_links(const LocalNode& local);
Reply cluster_slot_stats(const LocalNode& local, const std::vector<std::string>& arguments);
std::string cluster_info(const Components& c, Instant now);
std::string awaited_replicas(const Components& c);

inline void add(Reply::Map& map, const char* name, Reply value) {
  map.entries.emplace_back(Reply::bulk(name), std::move(value));
}
inline void add(Reply::Map& map, const char* name, std::string text) {
  add(map, name, Reply::bulk(std::move(text)));
}
inline void add(Reply::Map& map, const char* name, std::int64_t number) {
  add(map, name, Reply::integer(number));
}

// Some replies differ between releases of the server.
bool server_at_least(const LocalNode& local, int major, int minor);
std::vector<NodeId> replicas_of(const LocalNode& local, const NodeId& primary);
std::uint64_t offset_of(const LocalNode& local, const NodeId& id);

}  // namespace vswim::core
