// Administrators who grant and revoke passwords with SWIM.ALL at any node, often at the same moment, and the checks of what they
// were promised (I33, I34).
#pragma once

#include <list>

#include "sim/cluster.hpp"

namespace vswim::sim {

class Administrators {
 public:
  Administrators(Cluster& cluster, Rng rng) : cluster_(cluster), rng_(rng) {}

  void start();
  void stop() { is_running_ = false; }
  void check_at_rest();  // The faults have ended, and the cluster is whole.

 private:
  struct Password {
    std::string user, text;
    bool is_granted = false, may_be_revoked = false, is_revoked = false;
  };
  void act();
  void grant(NodeIndex at);
  void revoke(NodeIndex at, Password& password, bool with_its_user);
  void send(NodeIndex at, const std::vector<std::string>& command, const std::function<void()>& on_success);
  void check(NodeIndex node, const std::list<Password>& promised, const std::string& user);
  void check_return(bool is_frozen);
  bool is_member(NodeIndex node) {
    return cluster_.node(node).alive() && cluster_.node(node).membership().members.size() > 1;
  }
  NodeIndex any() { return static_cast<NodeIndex>(rng_.below(cluster_.size())); }

  Cluster& cluster_;
  Rng rng_;
  std::list<Password> passwords_;
  std::map<std::string, int>
      pending_deletions_;  // by user; one that is never answered may take effect at any time
  bool is_running_ = false;
};

}  // namespace vswim::sim
