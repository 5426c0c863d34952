// Keeps the events that SWIM.EVENTS shows. It derives them from what this node hears anyway.
#pragma once

#include "contract/types.hpp"
#include "core/services/component.hpp"

namespace vswim::core {

class EventLog : Component {
 public:
  using Component::Component;

  // These three have to be called before the LocalNode takes the change in.
  void on_membership(const contract::MembershipChanged& next);
  void on_provider_status(const contract::ProviderStatus& next);
  void on_register(const contract::Register& reg);
  void on_new_routing();
  void step();

  // Returns an event that happens now.
  status::Event make(status::EventKind kind, std::vector<std::string> nodes, std::string from = "",
                     std::string cause = "") const;
  void add(status::Event event) { events_.add(std::move(event)); }
  const status::EventRing& events() const { return events_; }
  std::string address_of(const NodeId& node) const;  // as clients reach it, or did before it was forgotten
  std::optional<Instant> failed_since(const NodeId& node) const;
  bool is_learning() const {
    return now_ < settled_at_;
  }  // Servers have just met, and their slots are still arriving.

 private:
  std::string primary_address(const ShardId& shard) const;
  void remember_address(const NodeId& node);
  std::uint16_t number_of(const ShardId& shard);

  status::EventRing events_;
  std::vector<NodeId> arrived_;
  Instant settled_at_ = Instant::never();
  std::vector<ShardId> shards_;             // all that ever owned a slot
  std::vector<std::uint16_t> slot_owners_;  // indices into shards_
  bool slot_owners_lag_ = false;            // They may differ within a stretch of the routing table.
  Instant majority_lost_at_ = Instant::never();
  bool has_reported_majority_loss_ = false;
  std::map<NodeId, Instant> failed_since_;
  std::map<NodeId, std::string> former_addresses_;  // of nodes that publish nothing any more
};

}  // namespace vswim::core
