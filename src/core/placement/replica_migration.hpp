// Gives a replica to a primary that has slots and has lost all of its own, or lacks one in another region. Every replica computes
// the same plan (replica_places.hpp), and knows whether it is the one to go. Both primaries have to consent first, each to one node
// at a time. So a donor never keeps fewer replicas than the barrier, an orphan does not get two, and nobody joins a primary without
// a lease.
#pragma once

#include "core/failover/primary_changes.hpp"
#include "core/placement/replica_places.hpp"

namespace vswim::core {

class ReplicaMigration : Component {
 public:
  ReplicaMigration(Services& services, const Policy& policy, const PrimaryChanges& changes)
      : Component(services), policy_(policy), changes_(changes) {}

  void tick();
  void on_message(const NodeId& from, const MoveQuestion& request);
  void on_message(const NodeId& from, const MoveConsent& consent);
  void reset() { s_ = {}; }

 private:
  struct Request {
    std::uint64_t number = 0;
    ShardId to;
    Instant sent_at;
    bool is_wanted = false;  // The orphan has consented, and this node's own primary is asked now.
  };
  struct Consent {
    NodeId node;
    ShardId origin;
    Instant until = Instant::long_ago();
  };
  void note_gains(const Picture& picture);
  void find_orphans(Picture& picture);
  bool may_migrate() const;
  void request_move(const ShardId& to);
  bool binds(const Consent& consent, const NodeId& requester) const;
  bool may_leave(const NodeId& node) const;
  bool is_wanted(const NodeId& node) const;

  const Policy& policy_;
  const PrimaryChanges& changes_;
  std::map<ShardId, Instant> without_slots_, orphaned_;  // since when
  std::set<ShardId> gained_slots_;  // They got their first slots while other shards had replicas.
  struct State {
    std::optional<Request> request;
    Instant spare_since =
        Instant::never();     // Another shard has needed this node as its remote copy since then.
    Consent leaving, coming;  // the last ones that it has given as a primary
  } s_;
};

}  // namespace vswim::core
