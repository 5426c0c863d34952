// Finds this server's place: the shard of the source that it follows, the cluster of the other followers, and its shard there.
// Followers tell each other by gossip whom they follow, and placement.hpp draws the conclusions.
#pragma once

#include "core/cutover/placement.hpp"
#include "core/cutover/safeguards.hpp"
#include "core/formation/newcomer.hpp"

namespace vswim::core::cutover {

class Placing : Component {
 public:
  Placing(Services& services, const PrimaryChanges& changes, Newcomer& newcomer, Following& following,
          Safeguards& safeguards, const ShardCutover& machine)
      : Component(services),
        changes_(changes),
        newcomer_(newcomer),
        following_(following),
        safeguards_(safeguards),
        machine_(machine) {}

  void step(bool has_new_topology);
  void publish();
  void reset() { s_ = {}; }
  std::vector<Group> groups() const;

 private:
  const source::Shard* shard_that_lists(const NodeId& node) const;
  std::optional<Group> group_of(const contract::Member& member) const;
  std::optional<Address> bus_address(const ServerAddress& server) const;
  std::vector<Address> servers_to_meet() const;
  const source::NodeLine* line_in_source(const NodeId& node) const;
  const source::Shard* shard_of_data() const;
  const source::Shard* shard_for_newcomer(std::vector<Group> others);
  bool is_meeting() const;
  void choose_shard(const std::vector<Group>& followers);
  bool serve_as_spare(const std::vector<Group>& followers);
  std::optional<ShardId> shard_to_join(const std::vector<Group>& followers) const;
  void join_shard(const std::vector<Group>& followers);
  void leave_abandoned_shard();

  const PrimaryChanges& changes_;
  Newcomer& newcomer_;
  Following& following_;
  Safeguards& safeguards_;
  const ShardCutover& machine_;
  struct State {
    std::string offered;      // a shard that nobody follows, for which this server is the spare,
    Instant offered_since{};  // and since when
    Instant next_check{};
    Ticket gossip;
  } s_;
};

}  // namespace vswim::core::cutover
