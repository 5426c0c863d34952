// Decides whether this is a cluster or a set, and has the rules by which each of them forms.
// A set (swim.slots no) is a cluster of one shard whose
// clients know nothing of slots. That shard's log owns all slots as usual, so leases, witnesses and failover are the same for both.
// See docs/one-data-set.md.
#pragma once

#include "core/services/component.hpp"
#include "core/views/placed_server.hpp"

namespace vswim::core {

class Policy : Component {
 public:
  using Component::Component;

  // ---- mode.cpp: which of the two this is. CLUSTER ENABLE turns a set into a cluster, whatever the settings say. ----
  bool qualifies_as_set() const;  // This chooses the DataPolicy of the routing table.
  bool is_enabled_as_cluster() const;
  void keep_enabled(bool keeps) { keeps_enabled_ = keeps; }  // until the log of a new shard has recorded it
  void enable(const Invocation& call, bool is_enabled);

  void describe(NodeInfo& info) const;
  void describe_shard(std::map<std::string, std::string>& registers) const;

  // ---- members.cpp: how it forms, and which servers get its data ----
  bool forms_itself() const { return is_set() ? !table_.awaits_cutover : settings_.shards != 0; }
  std::size_t initial_shards() const { return is_set() ? 1 : static_cast<std::size_t>(settings_.shards); }
  // Returns the servers that may become the first primaries. If there are none, the server log says what is missing.
  std::vector<PlacedServer> founders(std::vector<PlacedServer> servers, std::size_t grants_needed);
  const std::string& formation_obstacle() const { return s_.obstacle; }
  Duration delay_before_dealing() const;
  bool is_finding_place() const;  // It has just started, and should tick more often.
  bool may_bring_keys() const { return is_set(); }
  bool may_begin_anew() const { return is_set(); }  // when all its servers have lost their disks
  bool rebalances() const { return !is_set() && settings_.rebalance; }
  // `in_cluster` decides for a cluster. A set has one shard, with room for every server.
  std::optional<ShardId> shard_for_free_server(const std::function<std::optional<ShardId>()>& in_cluster);
  bool accepts_replica(const NodeId& node, bool in_cluster) const;
  bool withholds_data_from(const ServerAddress& server) const;
  SlotSet slots_to_carry() const;  // into a shard that this node founds in place of its own
  void tick();
  void reset() { s_ = {}; }

 private:
  bool is_set() const { return table_.policy == set_policy; }
  std::vector<PlacedServer> founders_of_set(std::vector<PlacedServer> servers);
  void report_obstacle(NoteLevel level, const std::string& text);

  bool keeps_enabled_ = false;
  struct State {
    Ticket enabling;  // Clients already have to respect slots while this write is in flight.
    std::string obstacle;
    std::size_t servers_reported = 0;
    NoteOnce arbiter_warning;
  } s_;
};

constexpr std::string_view arbiter_with_data =
    "has swim.arbiter yes, but is still a member with data from before: stop it, empty its folder and start "
    "it again";

}  // namespace vswim::core
