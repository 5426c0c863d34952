#include "sim/availability.hpp"

#include <algorithm>
#include <string>
#include <vector>

namespace vswim::sim {

namespace {

constexpr int losses_max = 4;
constexpr int questions_max = 8;  // before each loss, half a lease apart

NodeIndex any_live_node(Cluster& cluster, Rng& rng) {
  const auto alive = live_nodes(cluster);
  return alive[rng.below(alive.size())];
}

bool says_ok_soon(Cluster& cluster, Rng& rng) {
  for (int question = 0; question < questions_max; ++question) {
    const auto status = cluster.call(any_live_node(cluster, rng), {"STATUS", "JSON"});
    if (status && status->find(R"("verdict":"ok")") != std::string::npos) return true;
    cluster.run_for(cluster.longest_ttl() / 2);
  }
  return false;
}

}  // namespace

std::vector<NodeIndex> live_nodes(Cluster& cluster) {
  std::vector<NodeIndex> alive;
  for (NodeIndex index = 0; index < cluster.size(); ++index) {
    if (cluster.node(index).alive()) alive.push_back(index);
  }
  return alive;
}

void check_availability(Cluster& cluster, const Formed& formed, Rng rng) {
  const auto all_serve = [&] {
    return std::ranges::all_of(formed.ids,
                               [&](const ShardId& shard) { return cluster.primary_of(shard).has_value(); });
  };
  for (NodeIndex index = 0; index < cluster.size(); ++index) cluster.node(index).report_replicas();
  std::string story;
  for (int loss = 0; loss < losses_max && says_ok_soon(cluster, rng); ++loss) {
    const NodeIndex lost = any_live_node(cluster, rng);
    ++cluster.oracle().coverage.losses_after_ok;
    const bool stops = rng.below(2) == 0;
    story += (story.empty() ? "" : ", then ") + node_name(lost) + (stops ? " was stopped" : " was killed");
    if (stops) {
      cluster.node(lost).shut_down();
      cluster.wait_until([&] { return cluster.node(lost).may_end(); }, seconds(10));
    }
    cluster.crash(lost);
    cluster.run_for(cluster.longest_ttl() * 2);  // The leases of before have ended.
    if (cluster.wait_until(all_serve, seconds(10) + cluster.longest_ttl() * 10)) continue;
    cluster.oracle().violations.add("I28", "all", cluster.now(),
                                    "a shard is down, although the status said OK before " + story);
    return;
  }
}

}  // namespace vswim::sim
