// Knows whether this node has every confirmed write (confirmer.hpp), and which other nodes may have them. Being listed is not
// enough. What a node loads from disk is older, and it has the rest only a moment after its link is up again.
#pragma once

#include "core/services/component.hpp"
#include "core/services/peer_offsets.hpp"

namespace vswim::core {

class ConfirmedCopy : Component {
 public:
  ConfirmedCopy(Services& services, PeerOffsets& offsets) : Component(services), offsets_(offsets) {}

  void step();
  void reset() { s_ = {}; }

  bool is_in_memory() const;
  // The same, or it has loaded what it saved when it shut down as such a replica. Nothing is confirmed without a listed node.
  bool is_complete() const;
  // The other listed nodes and the former ones that may have more than this one, unless they are known to have lost their data.
  std::set<NodeId> holders() const;
  bool awaits_holder() const;  // It may lack confirmed writes, and a node that has them may come back.
  bool is_left_out() const;    // The list has others, but not this node.
  bool may_have_data(const NodeId& node) const;
  // The holders that this node waits for although they were forgotten. Gossip asks them to return.
  const std::vector<NodeId>& removed_holders() const { return s_.removed_holders; }

 private:
  void watch_disks();
  void find_removed_holders();
  std::set<NodeId> listed_holders() const;
  bool list_protects_nothing() const;

  struct CatchUp {
    Instant linked_at;
    std::optional<std::uint64_t> target{};  // what the primary had then
    Instant next_report{};
  };
  PeerOffsets& offsets_;
  struct State {
    bool has_caught_up = false;
    std::optional<CatchUp> catch_up;
    std::set<NodeId> replaced;  // members that are lost with their disks
    std::vector<NodeId> removed_holders;
  } s_;
};

inline bool is_list_paused(const LocalNode& local) {
  return local.log.in_sync() && local.log.in_sync()->value.paused;
}

bool can_keep(const LocalNode& local, const NodeId& node);
bool may_be_listed(const LocalNode& local, const NodeId& node);
bool is_listed(const LocalNode& local);
std::set<NodeId> others_listed(const LocalNode& local);
contract::Batch list_batch(const LocalNode& local, const InSyncList& list);

}  // namespace vswim::core
