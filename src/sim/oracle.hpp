// The oracle of one run: it sees every node in true time, hands what it sees to the checkers, counts coverage
// and folds everything that happens into one hash. It is told; it never touches the code under test.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "contract/types.hpp"
#include "core/engine.hpp"
#include "core/registers/in_sync_list.hpp"
#include "core/routing/routing_table.hpp"
#include "sim/checkers/answers.hpp"
#include "sim/checkers/commits.hpp"
#include "sim/checkers/coverage.hpp"
#include "sim/checkers/moved_slots.hpp"
#include "sim/checkers/observations.hpp"
#include "sim/checkers/violations.hpp"
#include "sim/clock.hpp"

namespace vswim::sim {

class Oracle {
 public:
  Oracle();
  ~Oracle();
  Oracle(const Oracle&) = delete;
  Oracle& operator=(const Oracle&) = delete;

  // Whether two nodes reach each other both ways.
  void connect(const std::function<bool(NodeIndex, NodeIndex)>& connected);

  // ---- told by the node's own thread, in this order within one turn of its loop
  void on_start(WorldTime now, NodeIndex node, std::uint64_t life, Instant reading, Duration ttl,
                std::string_view file);
  void on_turn(WorldTime now, NodeIndex node, Instant reading);
  void on_operation(NodeIndex node, const contract::Operation& operation);
  void on_durable(WorldTime now, NodeIndex node, std::uint64_t sequence);
  void on_disk_write(WorldTime now, NodeIndex node, std::uint64_t sequence, bool rewrite,
                     std::string_view bytes);
  // An event leaves the provider; `shard` is the provider's own at this moment.
  void on_provider_event(WorldTime now, NodeIndex node, const ShardId& shard, const contract::Event& event);
  void on_sent(WorldTime now, NodeIndex node, std::string_view bytes);
  void on_seats(WorldTime now, NodeIndex node, const NodeId& id, std::uint64_t life, const NodeClock& clock,
                std::vector<shard_log::Status> statuses);
  void on_crash(WorldTime now, NodeIndex node);
  void on_stand_in(WorldTime now, NodeIndex node, std::string_view file);
  void on_seats_gone(NodeIndex node);  // with the node's process, or its stand-in

  // ---- told by the main thread
  // The event, as it left the provider, reaches Core.
  void on_handed(WorldTime now, NodeIndex node, const contract::Event& event);
  void on_namespace_shown(NodeIndex node);
  void on_shown(WorldTime now, NodeIndex node, const ShardId& shard, const contract::ShardLogUpdated& update);
  // Core has worked; `core.shown` and `core.shard` are what it was told.
  void on_core(WorldTime now, const CoreSeen& core, const core::RoutingTable& routing,
               const core::EngineReport& report);
  // Core writes a register of global gossip, which it knows as `before`.
  void on_published(WorldTime now, NodeIndex node, const contract::Write& write,
                    const std::optional<std::string>& before, const core::RoutingTable& routing);
  void on_term_told(WorldTime now, NodeIndex node, const ShardId& shard, std::uint64_t term);
  void on_sync_given(WorldTime now, const CoreSeen& source, NodeIndex to);
  void on_adopt(WorldTime now, NodeIndex node, const std::vector<core::Slot>& slots, const DataSet& data,
                const std::vector<SourceSeen>& sources);
  void on_drop(WorldTime now, NodeIndex node, const ShardId& shard, core::Slot slot, std::uint64_t keys);
  bool lost(const ShardId& shard, core::Slot slot) const;
  // ---- and by the engine and its clients
  void on_acknowledged_write(NodeIndex node, const std::string& key, const std::string& value);
  void on_late_write(const std::string& key, const std::string& value);  // carried out, and never answered
  // By the log of a shard, told by its primary, these have what was confirmed.
  void on_named_in_sync(const ShardId& shard, const std::set<NodeId>& named);
  std::set<NodeId> named_in_sync(const ShardId& shard) const;
  // Its client is told that no failover loses it. `holders`: who has it, by the shard's log.
  void on_confirmed_write(const ShardId& shard, const std::string& key, const std::string& value,
                          std::set<NodeId> holders);
  // A client's command that lasts, and its answer or the end of its connection.
  void on_slow_write(NodeIndex node, const ShardId& shard);
  void on_slow_write_over(WorldTime now, NodeIndex node, bool answered);
  void on_failover_asked(NodeIndex node, bool forced);
  void on_taken(NodeIndex node, core::Slot slot);  // by ADDSLOTS
  void on_emptied(NodeIndex node);
  void on_primary_proposed(NodeIndex node, const ShardId& shard, const NodeId* over_the_fence_of);
  // It proposes itself in the place of one that it holds for no member of its shard.
  void on_held_for_gone(WorldTime now, NodeIndex node, const NodeId& primary, std::uint64_t named_at);
  // `in_sync`: the nodes that have what was confirmed, by the shard's log.
  void on_promoted(WorldTime now, const CoreSeen& core, const core::RoutingTable& routing,
                   const DataSet& data, const core::InSyncList& in_sync);
  void on_gossip(WorldTime now, NodeIndex node, std::size_t registers);

  // ---- told by proposers
  void on_proposed(WorldTime now, NodeIndex node, std::uint64_t ticket, const ShardId& shard,
                   const std::string& unique_value, const contract::Batch& batch);
  void on_completed(WorldTime now, NodeIndex node, const ShardId& shard, const std::string& unique_value,
                    const contract::Batch& batch, const contract::Completed& completed);

  void mix(std::uint64_t value);

  Violations violations;
  Coverage coverage;
  Commits commits{violations};
  Answers answers{violations};

  const CoresSeen& cores() const { return cores_; }
  // Without a lease for a while after its shard's present primary began: it may not have heard of that in time.
  bool was_away(NodeIndex node, const ShardId& shard) const;
  std::uint64_t hash() const { return hash_; }

 private:
  struct ConfigurationSeen {
    std::uint64_t epoch = 0;
    std::set<NodeId> witnesses, members;
  };
  void count_configuration(const ShardId& shard, const shard_log::Configuration& configuration);

  struct Checkers;
  std::unique_ptr<Checkers> checkers_;
  CoresSeen cores_;
  std::vector<Duration> ttls_;  // T of every node, which an administrator may change
  Duration longest_ttl_;        // that any node ever had
  std::map<ShardId, ConfigurationSeen> configurations_;
  struct PrimarySeen {
    NodeId id;
    WorldTime since;
  };
  std::map<ShardId, PrimarySeen> primaries_;
  std::map<std::pair<NodeIndex, ShardId>, WorldTime> leads_until_;  // D of rule L2
  std::uint64_t hash_ = 0x9e3779b97f4a7c15ULL;
};

}  // namespace vswim::sim
