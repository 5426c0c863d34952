// How the cluster is, as one value: made by gather.cpp from what this node knows and what the others answered,
// judged by verdict.cpp, told by status_text.cpp and status_json.cpp.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.hpp"
#include "contract/types.hpp"
#include "core/messages/status_messages.hpp"
#include "core/routing/data_policy.hpp"

namespace vswim::core::status {

struct Node {
  NodeId id;
  std::string address;  // where clients reach it
  std::string name, hostname, machine, zone, region;
  contract::Health health = contract::Health::ok;
  std::uint16_t bus_port = 0;
  bool no_failover = false, arbiter = false, draining = false;
  bool is_remote = false;             // It is outside of its shard's home region.
  bool deaf = false;                  // no datagrams come to it
  std::optional<NodeId> replacement;  // That server has taken the address or the name of this one.
  std::optional<Facts> facts;         // absent: it did not answer
  std::vector<std::string> modules, modules_in_cluster;  // as in Settings
  bool never_takes_over() const { return no_failover || is_remote; }
  bool failed() const { return health == contract::Health::fail; }
};

struct Shard {
  ShardId id;
  SlotSet slots;
  std::vector<Node> nodes;  // the primary first, if there is one
  bool has_primary = false;
  std::string home;
  std::optional<ShardId> successor;  // A takeover has created that shard in place of this one.
  bool is_replaced = false;          // A takeover of this shard has a live server.
  // One server with keys from each shard that this one has replaced. They lose their data when they join this shard.
  std::vector<std::string> replaced_servers;
  std::optional<Event> failover;  // the last one
  std::optional<Event> dropped;   // the last writes that a server lost when it gave way to this shard
  SlotSet taken_over{};  // It got these slots by a takeover, so it may lack keys that were written before.

  const Node* primary() const { return has_primary ? &nodes.front() : nullptr; }
  // The successor that this shard waits for, although none of its servers is alive.
  std::optional<ShardId> lost_successor() const { return is_replaced ? std::nullopt : successor; }
  // Who knows most of the shard's log: its leader, else its primary, else anybody who answered.
  const Facts* word() const;
};

struct Cluster {
  std::int64_t at_ms = 0;      // Unix time
  std::vector<Shard> shards;   // by their lowest slot; those without slots last
  bool full_coverage = true;   // cluster-require-full-coverage: one shard that is down stops all
  bool clear_bus = false;      // what nodes tell each other can be read, although tls-cluster is set
  bool asked = true;           // false: the client could not wait for the others' answers
  bool learning = false;       // servers have just met: who has which slots is still on its way
  bool is_forgotten = false;   // The cluster has forgotten the server that was asked.
  std::size_t forms_with = 0;  // servers that have to meet before a cluster forms itself; 0: it does not
  std::int64_t replicas = 1;   // swim.replicas
  DataPolicy policy = cluster_policy;
  std::string set_waits;  // what a set waits for before it forms
  // Another cluster has the slots until a takeover (swim.follow).
  enum class Source : std::uint8_t { none, answers, silent } source = Source::none;
  SlotSet unfollowed;  // No server of this cluster copies these slots of the source.

  std::vector<std::string> warnings;  // about the configuration; they do not change the verdict

  const Node* find(const NodeId& id) const;
  const Shard* find(const ShardId& id) const;
  void sort_shards();  // They are numbered in this order.
  SlotSet unowned() const;
  std::vector<const Node*> silent() const;       // did not answer the one that was asked
  bool hears(const NodeId& id) const;            // it did
  bool has_replacement(const Node& node) const;  // Another server answers in its place.
};

std::string status_text(const Cluster& cluster);
std::string status_json(const Cluster& cluster);
std::string events_json(const std::vector<Event>& events);
std::optional<std::uint64_t> lag_of(const Shard& shard, const Node& node);  // in bytes, of a replica in sync

}  // namespace vswim::core::status
