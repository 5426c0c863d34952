#include "core/status/readiness.hpp"

#include <algorithm>
#include <span>

#include "core/status/advice.hpp"

namespace vswim::core::status {

namespace {

bool is_present(const Node& node) { return node.health == contract::Health::ok; }

bool is_in_sync(const Node& node) { return node.facts && node.facts->in_sync; }

bool is_served(const Shard& shard) {
  const Node* primary = shard.primary();
  return shard.slots.any() && primary != nullptr && primary->facts && primary->facts->serves;
}

// After a restart, a server may still believe that it is the primary itself.
const Node* other_primary(const Shard& shard, const Node& self) {
  const auto serving = std::ranges::find_if(
      shard.nodes, [&](const Node& node) { return &node != &self && node.facts && node.facts->serves; });
  if (serving != shard.nodes.end()) return &*serving;
  const Node* known = shard.primary();
  return known != nullptr && known != &self && is_present(*known) && !known->facts ? known : nullptr;
}

std::string why_no_successor(const Node& primary, const Node& self) {
  if (!self.facts->in_sync) return "it is not in sync with its primary " + primary.address;
  const auto& heirs = primary.facts->heirs;
  const bool is_successor = self.never_takes_over() || std::ranges::find(heirs, self.id) != heirs.end();
  return is_successor ? "" : "its primary " + primary.address + " does not count it as a successor yet";
}

std::string why_unplaced(const Cluster& cluster, const Node& self, std::size_t wanted_replicas) {
  if (self.arbiter || self.draining || self.facts->keys > 0) return "";
  for (const Shard& shard : cluster.shards) {
    if (!is_served(shard)) continue;
    if (static_cast<std::size_t>(std::ranges::count_if(shard.nodes, is_present)) - 1 < wanted_replicas)
      return "it is about to become a replica, which " + shard_name(cluster, shard) + " lacks";
  }
  return "";
}

// Another server may have taken this one's place while it was away.
std::string why_shard_has_one_copy(const Cluster& cluster) {
  for (const Shard& shard : cluster.shards) {
    if (!is_served(shard)) continue;
    const auto replicas = std::span(shard.nodes).subspan(1);
    const auto answers = [](const Node& node) { return node.facts.has_value(); };
    if (std::ranges::any_of(replicas, answers) && std::ranges::none_of(replicas, is_in_sync))
      return "no replica of " + shard_name(cluster, shard) + " is in sync yet";
  }
  return "";
}

std::string why_isolated(const Cluster& cluster, const Node& self) {
  if (cluster.shards.size() == 1 && cluster.shards.front().nodes.size() == 1)
    return "it has not found any other server";
  return self.facts->majority ? "" : "its shard has no quorum";
}

// The next server that the rollout stops may be in any shard.
std::string why_copies_are_missing(const Cluster& cluster, std::size_t wanted_replicas) {
  for (const Shard& shard : cluster.shards) {
    if (shard.slots.none()) continue;
    if (!is_served(shard)) return shard_name(cluster, shard) + " is not served";
    const auto replicas = std::span(shard.nodes).subspan(1);
    if ((wanted_replicas > 0 || !replicas.empty()) && std::ranges::none_of(replicas, is_in_sync))
      return shard.primary()->address + " has the only copy of " + shard_name(cluster, shard);
    const auto is_copy_at_home = [](const Node& node) { return !node.is_remote && is_in_sync(node); };
    if (!std::ranges::all_of(replicas, &Node::is_remote) && std::ranges::none_of(replicas, is_copy_at_home))
      return "no replica of " + shard_name(cluster, shard) + " is in sync in its home region";
  }
  return "";
}

}  // namespace

std::string Readiness::why_behind(const Shard& shard, const Node& self) {
  const Node* primary = other_primary(shard, self);
  is_behind_ &= !self.facts->serves;
  if (primary == nullptr || self.facts->serves)
    return is_behind_ ? "it had not caught up when its primary fell silent" : "";
  if (!primary->facts) return "its primary " + primary->address + " has not answered";
  std::string reason = why_no_successor(*primary, self);
  is_behind_ = !reason.empty();
  return reason;
}

std::string Readiness::why_not(const Cluster& cluster, const Candidate& candidate) {
  std::string reason = find_reason(cluster, candidate);
  has_strict_probe_ |= candidate.is_strict;
  if (candidate.is_strict || !has_strict_probe_) has_been_ready_ |= reason.empty();
  return reason;
}

std::string Readiness::find_reason(const Cluster& cluster, const Candidate& candidate) {
  const Node* self = cluster.find(candidate.id);
  if (self == nullptr || !self->facts) return "it is starting";
  is_behind_ |= self->facts->syncing;
  if (self->facts->loading) return "it is loading its data";
  if (self->facts->syncing) return "it is receiving a full sync";
  const Shard& shard = *std::ranges::find_if(cluster.shards, [&](const Shard& one) {
    return std::ranges::find(one.nodes, candidate.id, &Node::id) != one.nodes.end();
  });
  std::string reason =
      shard.slots.any() ? why_behind(shard, *self) : why_unplaced(cluster, *self, candidate.wanted_replicas);
  if (reason.empty() && candidate.is_strict) reason = why_isolated(cluster, *self);
  if (reason.empty() && !has_been_ready_)
    reason = candidate.is_strict ? why_copies_are_missing(cluster, candidate.wanted_replicas)
                                 : why_shard_has_one_copy(cluster);
  if (!reason.empty() || !candidate.is_settling) return reason;
  const Verdict verdict = judge(cluster);
  return verdict.level >= Level::risk ? "it has just started, and the status is " + summary(cluster, verdict)
                                      : "";
}

}  // namespace vswim::core::status
