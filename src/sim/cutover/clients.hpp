// Clients that write to whichever server of either cluster accepts a key, and the checkers that judge what becomes of those writes.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "sim/cluster.hpp"
#include "sim/cutover/source_cluster.hpp"

namespace vswim::sim {

bool is_follower(Node& node);  // of a primary of the source

class CutoverClients {
 public:
  using Values = std::map<std::string, std::uint64_t>;  // Each write has a higher value than all before it.

  CutoverClients(Cluster& cluster, SourceCluster& source);
  CutoverClients(const CutoverClients&) = delete;
  CutoverClients& operator=(const CutoverClients&) = delete;

  const std::vector<std::string>& keys() const { return keys_; }  // Each has a slot of its own.
  void allow_two_writers(bool allowed) { allows_two_writers_ = allowed; }
  const Values& acknowledged() const { return acknowledged_; }  // by the source
  Values newest_at_followers();
  // I31: the servers that have the slots now have at least these values.
  void expect(const Values& values);

 private:
  void write_next();
  void check_lags();
  std::optional<NodeIndex> member_that_serves(core::Slot slot);

  Cluster* cluster_;
  SourceCluster* source_;
  std::vector<std::string> keys_;
  std::map<std::string, std::map<std::uint64_t, WorldTime>> written_at_;  // by key and value
  Values acknowledged_;
  std::uint64_t last_value_ = 0;
  bool allows_two_writers_ = false;
};

}  // namespace vswim::sim
