// The primary's side of confirmed writes, which no failover can lose. The shard log lists the replicas that are in sync. A write is
// confirmed when all of them have it, and a replica that is not listed does not become the primary by itself. Every change of the
// list also renews `primaryship`, so the log accepts either that change or a successor that did not know of it.
#pragma once

#include "core/failover/proposer.hpp"
#include "core/failover/replica_links.hpp"
#include "core/services/component.hpp"

namespace vswim::core {

class Confirmer : Component {
 public:
  Confirmer(Services& services, Proposer& proposer, ReplicaLinks& links)
      : Component(services), proposer_(proposer), links_(links) {}

  void on_feed(const FeedReport& feed);
  void step();
  void reset() { s_ = {}; }

  // Returns whether this offset is confirmed. If not, replicas that do not reach it soon are taken off the list.
  bool demand(std::uint64_t offset);
  std::uint64_t confirmed() const { return s_.term.confirmed; }
  std::uint64_t produced() const { return s_.term.offset; }
  std::optional<std::size_t> in_sync_replicas() const;  // There is none if the log does not say yet.
  std::vector<NodeId> awaited_replicas() const;

 private:
  std::set<NodeId> wanted_list();
  void let_join(const std::set<NodeId>& wanted);
  bool may_begin_list(const std::set<NodeId>& wanted, bool is_paused);
  void confirm();
  InSyncList next_list(const std::set<NodeId>& wanted) const;
  bool propose(const InSyncList& list);

  struct Term {                             // This exists only while the node is the primary.
    std::uint64_t offset = 0, awaited = 0;  // what it has produced, and what clients are waiting for
    std::uint64_t demanded = 0, confirmed = 0;
    bool alone_counts = true;  // Without a replica in sync, everything is confirmed.
    bool needs_no_list = false;
    std::map<NodeId, Instant> behind_since;
    std::set<NodeId> joining;  // Clients wait for these too, because the log may list them at any moment.
    Instant joining_until = Instant::long_ago();
    std::uint64_t recent = 0, sampled = 0;      // earlier values of `offset`
    std::optional<std::uint64_t> first_offset;  // A replica needs at least this to be listed.
    Instant began{}, sampled_at{}, wanted_at{}, next_feed{}, next_report{};
  };
  Proposer& proposer_;
  ReplicaLinks& links_;
  struct State {
    Term term;
    contract::Revision list_revision;
    bool is_in_doubt = false;  // A change of the list may still be committed.
  } s_;
};

}  // namespace vswim::core
