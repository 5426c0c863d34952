// What SWIM.STATUS says about regions.
#pragma once

#include <set>

#include "core/status/verdict.hpp"

namespace vswim::core::status {

struct Advice {
  std::string problem, remedy;
};
// There is none unless regions are the reason for this finding.
std::optional<Advice> region_advice(const Cluster& cluster, const Finding& finding);
std::vector<std::string> region_warnings(const Cluster& cluster);

std::set<std::string> data_regions(const Cluster& cluster);  // those with a server that is no arbiter
// The server of that region with the most recent usable copy of the shard, or null.
const Node* best_copy(const Shard& shard, const std::string& region);
// Returns a remark to append to a text about too few replicas, if a setting keeps some in that region from confirming writes.
std::string remark_on_barred_replicas(const Shard& shard, const std::string& region);
// A primary that has not answered may only be in a slow command, or the cluster bus may not reach it. This says what suggests that it
// is still running. The text is empty if nothing does.
std::string sign_of_life(const Shard& shard);
bool is_serving(const Shard& shard);
bool awaits_remote_copy(const Node& node);
bool primary_runs_script(const Shard& shard);
bool votes_at_home(const Cluster& cluster, const Shard& shard);

}  // namespace vswim::core::status
