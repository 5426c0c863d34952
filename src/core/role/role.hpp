// Gives the engine its role. It takes up what the settled log and a live lease allow, and gives up at once what the log takes away.
// Nothing else makes this node a serving primary, or orders Follow, Promote and Detach.
#pragma once

#include "core/cutover/cutover.hpp"
#include "core/migration/migration_records.hpp"
#include "core/role/config_epoch.hpp"

namespace vswim::core {

class Role : Component {
 public:
  struct Uses {
    PrimaryChanges& changes;
    ConfigEpoch& epoch;
    Lingering& lingering;
    MigrationRecords& records;
    cutover::Cutover& cutover;
  };
  Role(Services& services, LocalNode& node, Uses uses) : Component(services), node_(node), uses_(uses) {}

  void on_report(const EngineReport& report);
  void on_new_log(const ShardId& shard);  // It has to be called before the view has that shard.
  void update_rights();
  void step();
  void tick();

  bool may_feed(Instant now, const ServerAddress& server) const;
  std::optional<std::uint64_t> confirmed() const;
  std::optional<KnowHistory> source_of_sync() const;

 private:
  struct Inheritance {
    NodeId predecessor;
    std::uint64_t offset = 0;  // at which this node took over
  };
  void order(EngineState::Role role);
  void promote();
  void detach(const std::string& reason);
  bool is_following(const Follow& wanted) const;
  void follow(const NodeId& primary);
  void follow_source(const ServerAddress& primary);
  void tell_copy_of_primary();
  void track_progress(const EngineReport& report);
  void tell_copy_of_ancestry(const ShardId& shard);
  void begin_to_serve();

  LocalNode& node_;
  Uses uses_;
  bool is_leaving_ =
      false;  // A Detach waits for a client's reply, because REPLICAOF would disconnect that client.
  std::optional<NodeId> last_named_;
  ShardId shard_of_log_;
  struct State {
    bool had_other_primary = false;
    bool had_slots = false;  // when this replica last looked at its primary
    std::optional<Inheritance> inheritance;
  } s_;
};

}  // namespace vswim::core
