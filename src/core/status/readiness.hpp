// Whether a rollout may move on from a server to the next one. A server is unready only while waiting can help. Only a strict check
// waits without a limit for servers that are absent, because in a cold start they may be started only after this one is ready.
#pragma once

#include <cstddef>
#include <string>

#include "base/time.hpp"
#include "core/status/cluster_status.hpp"

namespace vswim::core::status {

// For so long after it has started or loaded data, a server also waits for the cluster to be able to lose another server. It needs
// that time to find the others, and they need it to give it the votes of the server that it replaces.
constexpr Duration settling_time = seconds(20);

struct Candidate {
  NodeId id;
  bool is_settling = false;
  std::size_t wanted_replicas = 0;  // A server without data is made a replica of a shard that has fewer.
  bool is_strict = false;
};

class Readiness {
 public:
  // Returns nothing if it is ready.
  std::string why_not(const Cluster& cluster, const Candidate& candidate);
  // Until it has been ready, it also needs the facts of other shards.
  bool has_been_ready() const { return has_been_ready_; }

 private:
  std::string find_reason(const Cluster& cluster, const Candidate& candidate);
  std::string why_behind(const Shard& shard, const Node& self);

  // It has seen its primary serve, and had not caught up. If that primary falls silent, this is no cold start.
  bool is_behind_ = false;
  bool has_been_ready_ = false;
  bool has_strict_probe_ = false;  // If so, an OK for a plain check must not release the rollout.
};

}  // namespace vswim::core::status
