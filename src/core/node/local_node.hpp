// What this node knows about itself, its server and the cluster. It is the common input of Core's components, which can only read
// it. It has no state of a protocol: each component keeps that for itself.
#pragma once

#include "core/core.hpp"
#include "core/node/clock.hpp"
#include "core/node/data_copy.hpp"
#include "core/node/lag_meter.hpp"
#include "core/views/cluster_view.hpp"
#include "core/views/lineage.hpp"
#include "core/views/log_view.hpp"

namespace vswim::core {

struct EngineState {
  EngineReport report;
  std::uint64_t reports = 0;  // how many have arrived
  Instant reported_at{}, offset_changed_at{};
  std::optional<Instant> link_lost_at;  // of a replica, to its primary
  // Since this time, a replica has received nothing, although its primary has more.
  Instant stuck_since = Instant::never();
  LagMeter lag;  // Its samples are the offsets that the primary has gossiped.
  std::optional<KnowHistory> told;
  using Role = std::variant<std::monostate, Follow, Promote, Detach>;
  Role last_role;  // that the engine was given
  Instant last_role_at{};
  bool is_known() const { return reports != 0; }
};

struct LeaseState {
  Instant until = Instant::long_ago();  // as of this input; long_ago() if there is no lease
  LeaseDeadline deadline;               // It also sees renewals that have arrived since.
  std::uint64_t lapses = 0;
  LeaseDeadline current() const { return until == Instant::long_ago() ? LeaseDeadline(until) : deadline; }
};

// See role/shutdown.hpp.
enum class ShutdownPhase : std::uint8_t {
  none,
  awaiting_promotion,
  choosing,
  awaiting_sync,
  naming,
  emptying,
  releasing,
  done
};

struct LocalNode {
  LocalNode(Settings initial, const SlotKeyCounts& key_counts, Instant start);
  ~LocalNode();

  // Core writes these as its inputs arrive.
  const Instant started;
  Clock clock;
  Settings settings;
  const SlotKeyCounts& counts;
  std::function<bool(std::string_view)> has_key;
  const SlotUsageTable* slot_usage = nullptr;
  const ConfirmationFigures* confirmations = nullptr;
  Traffic traffic;
  std::uint64_t refused_values = 0, refused_messages = 0;  // bad input from peers
  std::map<std::string, std::string> provider_status;
  NodeId introduced_node;  // These two come from the state file, and count until there is a view.
  ShardId introduced_shard;
  std::optional<SavedPrimaryship>
      saved;  // by the previous run of the server, which ended with all its data on disk
  ClusterView view;
  LogView log;
  Lineage lineage;
  RoutingTable table;
  std::map<NodeId, Instant> linked_since;  // other members that are not FAIL
  std::set<NodeId> moved;  // members that this process has seen moving to the address of another one
  bool copy_left = false;  // It has left a shard as a replica, so CLUSTER RESET drops its keys.

  EngineState engine;  // Role writes these three.
  DataCopy copy;
  bool follower_here = false;  // It has the rights of its shard's primary, but still copies another cluster.
  LeaseState lease;            // Rights writes these two.
  bool primary_here = false;
  ShutdownPhase shutdown = ShutdownPhase::none;  // Shutdown writes this.

  bool set_membership(
      const contract::MembershipChanged& membership);  // Returns true if that concerns routing.

  // ---- this node ----
  const NodeId& self() const { return view.self(); }
  const ShardId& shard() const { return view.own_shard(); }
  bool leased() const { return clock.now < lease.until; }
  bool is_named() const { return log.primaryship() && log.primaryship()->node == self(); }  // as the primary
  bool is_replica_role() const { return log.primaryship() && !is_named(); }
  bool is_stopping() const { return shutdown != ShutdownPhase::none; }
  bool heads_shard() const { return primary_here || follower_here; }
  bool holds_writes_to_stop() const {
    return shutdown == ShutdownPhase::choosing || shutdown == ShutdownPhase::naming;
  }
  bool lacks_data() const;  // Readers would find nothing of its shard here yet.
  bool lacks_room() const;
  bool lacks_link() const;  // This replica has had no link to a primary for two leases.
  bool has_history(const std::string& history) const;  // Its offsets can be compared with this server's.
  std::string provider_field(const std::string& name) const;
  bool is_deaf() const { return provider_field("swim_not_reached_by_udp") == self().hex(); }
  std::int64_t unix_ms(Instant at) const { return (at + settings.wall_offset).ns / 1'000'000; }

  // ---- other nodes ----
  bool alone() const { return view.members().size() <= 1; }
  bool only_member() const;  // of its shard
  const std::vector<NodeId>& shard_members() const { return view.members_of(shard()); }
  std::vector<NodeId> reachable_peers() const;  // the other members of this shard that are not FAIL
  bool is_gone(const NodeId& node) const { return !view.is_peer(node) || !view.is_alive(node); }
  bool has_live_member(const ShardId& of) const;
  // These check the shard that a message names against its sender.
  bool speaks_for(const NodeId& from, const ShardId& of) const;
  bool speaks_for_own(const NodeId& from, const ShardId& of) const {
    return of == shard() && speaks_for(from, of);
  }
  bool speaks_for_another(const NodeId& from, const ShardId& of) const {
    return of != shard() && speaks_for(from, of);
  }
  bool says(const NodeId& node, bool NodeInfo::*flag) const {
    return view.info(node) != nullptr && view.info(node)->*flag;
  }
  bool is_draining(const NodeId& node) const {
    return node == self() ? settings.drain : says(node, &NodeInfo::draining);
  }
  std::string name_of(const NodeId& id) const;   // "ip:port (id)", for the server log
  std::string name_of(const ShardId& of) const;  // "the shard of ip:port (id)"

  // ---- regions; a name is empty if there is none, or if it is not known ----
  std::string_view region_of(const NodeId& node) const;
  std::string_view home_of(const ShardId& of) const;  // the region of its primary
  bool is_remote(const NodeId& node) const;           // It is in another region than its shard's home.
  // It becomes the primary only if a user asks for that.
  bool never_takes_over(const NodeId& node) const {
    return says(node, &NodeInfo::no_failover) || is_remote(node);
  }

  // ---- slots ----
  std::optional<ShardId> owner_of(Slot slot) const;  // These five go by the routing table.
  SlotSet slots_of(const ShardId& of) const;
  SlotsByShard slots_by_shard() const;
  std::set<ShardId> shards_with_slots() const;
  bool every_slot_has_owner() const;
  bool cluster_has_slots() const;  // This is also true when they have only been dealt.
  bool has_open_import() const;
  // A new claim has to be higher than this, because the loser of a comparison drops its keys.
  ClaimNumber claim_seen(Slot slot) const { return std::max(view.claim_seen(slot), log.claim_seen(slot)); }

  // These writes expect the revision that is known now. Without a value they delete the register.
  contract::Write log_write(std::string_view key, std::optional<std::string> value) const;
  contract::Write gossip_write(const std::string& key, std::optional<std::string> value) const;
  void add_if_changed(contract::Batch& gossip, const std::string& key,
                      std::optional<std::string> value) const;
};

}  // namespace vswim::core
