// Fetches the entries that other nodes have and this one lacks. Gossip carries only each node's digest, so equal copies cost no
// traffic. After a start, a join or a long time without a lease, this node asks the others directly, and clients wait for that.
// Changes do not wait for a node whose lease has ended. So it also asks after each lapse. A primary then holds its clients only
// if it was frozen, so that a failover is not delayed.
#pragma once

#include "core/shared/store.hpp"

namespace vswim::core::shared {

class Reconciler : Component {
 public:
  Reconciler(Services& services, Store& store) : Component(services), store_(store) {}

  void catch_up();
  void fetch_from(const NodeId& node, Digest digest);
  void on_message(const NodeId& from, const Probe& request);
  void on_message(const NodeId& from, const Head& response);
  void on_message(const NodeId& from, const Fetch& request);
  void on_message(const NodeId& from, const Missing& response);
  void step();
  void tick();

  bool holds_clients() const {
    return s_.is_catching_up && is_in_use() && !local_.alone() && (s_.holds_primary || is_running_replica());
  }
  // A replica that has no lease to lose notices a freeze by the time between its steps.
  Instant holds_clients_from() const {
    if (!store_.is_enabled() || !is_in_use() || !is_running_replica()) return Instant::never();
    return local_.leased() ? Instant::long_ago() : now_ + settings_.lease_ttl;
  }
  // This node has managed entries, and has not compared them with a majority of the members since it came back.
  bool is_unconfirmed() const {
    return !s_.is_confirmed && is_in_use() && !local_.alone() && store_.is_enabled();
  }

 private:
  bool is_in_use() const { return store_.head().digest != 0 || !sources_.empty() || is_used_by_others_; }
  bool is_running_replica() const { return local_.is_replica_role() && !local_.is_stopping(); }
  void read_gossip();
  void fetch();
  void ask_for_heads();

  Store& store_;
  std::map<NodeId, Digest> sources_;  // They may have entries that this node lacks.
  std::map<NodeId, Digest> asked_;    // These sources have been sent a Fetch when they had this digest.
  Instant next_fetch_ = Instant::long_ago(), leased_at_ = Instant::never();
  bool is_used_by_others_ = false;
  std::uint64_t lapses_ = 0, round_ = 0;
  struct State {
    Instant began = Instant::never(), next_probe = Instant::long_ago();
    std::map<NodeId, Digest> heads;
    bool is_catching_up = false, is_confirmed = false, holds_primary = true;
  } s_;
};

}  // namespace vswim::core::shared
