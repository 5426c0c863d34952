#include "core/cutover/placement.hpp"

#include <algorithm>
#include <tuple>

#include "base/mutation.hpp"

namespace vswim::core::cutover {

namespace {

// The last one is the first to go. A follower whose group has replicas becomes a spare once they have left.
std::vector<NodeId> spares_of(const std::vector<Group>& groups, const source::Shard& shard) {
  const auto* main = main_group(groups, shard.id);
  if (main == nullptr || !shard.answers) return {};
  auto spares = main->has_copy ? main->replicas : std::vector<NodeId>{};
  std::ranges::sort(spares);
  for (const auto& group : groups) {
    if (&group != main && group.source_id == shard.id && group.replicas.empty())
      spares.push_back(group.follower);
  }
  return spares;
}

}  // namespace

const Group* main_group(const std::vector<Group>& groups, const std::string& source_id) {
  const auto rank = [](const Group& group) {
    return std::tuple(!group.has_copy, group.replicas.empty(), group.preference, group.follower);
  };
  const Group* best = nullptr;
  for (const auto& group : groups) {
    if (group.source_id == source_id && (best == nullptr || rank(group) < rank(*best))) best = &group;
  }
  return best;
}

std::vector<const source::Shard*> neediest_shards(const std::vector<Group>& groups,
                                                  const source::Topology& topology) {
  std::map<std::pair<std::size_t, std::size_t>, std::vector<const source::Shard*>> by_servers;
  for (const auto& shard : topology.shards) {
    std::size_t here = 0;
    for (const auto& group : groups) here += group.source_id == shard.id ? 1 + group.replicas.size() : 0;
    if (shard.answers) by_servers[{here, shard.replicas.size()}].push_back(&shard);
  }
  return by_servers.empty() ? std::vector<const source::Shard*>{} : by_servers.begin()->second;
}

std::map<NodeId, std::string> assign_spares(const std::vector<Group>& groups,
                                            const source::Topology& topology) {
  std::vector<std::vector<NodeId>> spares;
  for (const auto& shard : topology.shards) spares.push_back(spares_of(groups, shard));
  std::map<NodeId, std::string> assignments;
  for (const auto& shard : topology.shards) {
    if (!shard.answers || main_group(groups, shard.id) != nullptr || !VSWIM_RULE(cutover_spares)) continue;
    auto& most = *std::ranges::max_element(spares, {}, &std::vector<NodeId>::size);
    if (most.empty()) break;
    assignments[most.back()] = shard.id;
    most.pop_back();
  }
  return assignments;
}

}  // namespace vswim::core::cutover
