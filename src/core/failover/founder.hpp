// Founds shards, and joins one that has replaced this node's.
//
// For CLUSTER FAILOVER TAKEOVER or as a substitute, this node leaves a shard that has no majority, and founds a new one with its
// data. The new log claims the slots above every claim that the node has seen. Servers of the old shard that hear of this by gossip
// stop serving, become replicas in the new shard, and report what they drop. Those that do not hear of it serve until they do.
#pragma once

#include "core/data/discarded_writes.hpp"
#include "core/failover/kinship.hpp"
#include "core/failover/restart.hpp"
#include "core/policy/policy.hpp"
#include "core/services/relocation.hpp"

namespace vswim::core {

class Founder : Component {
 public:
  struct Uses {
    Rights& rights;
    Relocation& relocation;
    Policy& policy;
    DiscardedWrites& discarded;
    Proposer& proposer;
    Restart& restart;
    const Kinship& kinship;
  };
  Founder(Services& services, Uses uses) : Component(services), uses_(uses) {}

  // Without a `promotion`, the new shard gets the slots that this node knows the old one to have.
  void found(bool by_user, const std::optional<PromotionRequest>& promotion = {});
  void name_first_primary();  // of a new shard, whether it replaces another or not
  void join_winner();
  void on_facts(const NodeId& from, const status::Facts& facts);

 private:
  std::optional<status::Event> loss_by_joining(const ShardId& winner) const;
  void record(const Founding& founding);
  void repeat_missing_record();
  void resume_after_restart();
  bool await_lost_successor();
  bool has_just_answered(const ShardId& shard);

  Uses uses_;
  bool has_founded_ = false;  // by this process
  bool has_resumed_ = false;
  ShardId heard_from_;
  Instant heard_at_ = Instant::long_ago(), next_request_{};
};

}  // namespace vswim::core
