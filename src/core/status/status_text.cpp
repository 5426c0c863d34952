// SWIM.STATUS for a terminal: the verdict, what to do, then every shard.
#include <algorithm>
#include <array>
#include <cstdio>
#include <set>

#include "core/status/advice.hpp"
#include "core/status/cluster_status.hpp"

namespace vswim::core::status {

namespace {

std::string bytes_text(std::uint64_t bytes) {
  constexpr std::array units = {"bytes", "KB", "MB", "GB", "TB"};
  constexpr double step = 1'024;
  auto value = static_cast<double>(bytes);
  std::size_t unit = 0;
  for (; value >= step && unit + 1 < units.size(); ++unit) value /= step;
  std::array<char, 32> text{};
  std::snprintf(text.data(), text.size(), "%.*f %s", unit == 0 || value >= 10 ? 0 : 1, value, units[unit]);
  return text.data();
}

std::string lease_text(std::uint64_t ms) {
  std::array<char, 32> text{};
  std::snprintf(text.data(), text.size(), "lease for %.1f s", static_cast<double>(ms) / 1'000);
  return text.data();
}

std::string state_of(const Shard& shard, const Node& node) {
  if (node.failed()) return "DOWN OR CUT OFF";
  if (!node.facts)
    return node.health == contract::Health::ok ? "no answer" : "no answer, suspected to be down";
  const auto& facts = *node.facts;
  if (facts.loading) return "loading its data";
  if (&node == shard.primary()) return facts.serves ? lease_text(facts.lease_ms) : "NOT SERVING";
  if (facts.syncing) return "full sync";
  if (!facts.in_sync) return "NO LINK to its primary";
  const auto* primary = shard.primary();
  if (primary == nullptr || !primary->facts) return "in sync";
  const auto lag = lag_of(shard, node);
  return lag == 0 ? "in sync" : bytes_text(*lag) + " behind";
}

std::string voters_text(const Cluster& cluster, const Facts& word) {
  std::string text;
  for (const auto& voter : word.voters) {
    if (voter.role == VoterRole::learner) continue;
    const auto* node = cluster.find(voter.node);
    text += (text.empty() ? "" : ", ") + (node == nullptr ? "a forgotten server" : node->address);
    if (voter.role == VoterRole::witness) text += " (witness)";
    if (!voter.answers) text += " (MISSING)";
  }
  if (word.stalled && !word.majority && !word.leads)
    text += "; the missing ones may have changed this list since";
  return text;
}

void add_nodes(std::string& text, const Shard& shard, std::size_t width) {
  for (const auto& node : shard.nodes) {
    text += "  " + node.address + std::string(width - std::min(width, node.address.size()), ' ');
    text += node.arbiter ? "  arbiter  " : &node == shard.primary() ? "  primary  " : "  replica  ";
    text += state_of(shard, node);
    std::string more = node.name;
    if (!node.region.empty()) more += (more.empty() ? "region " : ", region ") + node.region;
    if (!node.zone.empty()) more += (more.empty() ? "" : ", ") + node.zone;
    if (node.draining) more += more.empty() ? "draining" : ", draining";
    text += more.empty() ? "\n" : "  (" + more + ")\n";
  }
}

void add_shard(std::string& text, const Cluster& cluster, const Shard& shard, std::size_t width) {
  text += "\n" + shard_name(cluster, shard) + "\n";
  add_nodes(text, shard, width);
  if (const auto* word = shard.word()) {
    if (!word->voters.empty()) text += "  votes: " + voters_text(cluster, *word) + "\n";
    for (const auto& move : word->moves) {
      const auto* to = cluster.find(move.to);
      text += "  slots " + move.slots + " move to " +
              (to == nullptr || to->primary() == nullptr ? "another shard" : to->primary()->address) + ": " +
              move.state + (move.bytes_left == 0 ? "" : ", " + bytes_text(move.bytes_left) + " left") + "\n";
    }
  }
  if (shard.failover)
    text += "  last failover " + time_text(shard.failover->at_ms) + ": " + event_text(*shard.failover) + "\n";
  if (shard.dropped) text += "  last dropped: " + event_text(*shard.dropped) + "\n";
}

void add_finding(std::string& text, const Cluster& cluster, const Finding& finding) {
  text += "\n- " + what(cluster, finding) + ".\n  " + remedy(cluster, finding) + "\n";
  const auto waiting = waiting_of(cluster, finding);
  if (!waiting) return;
  text += "  what that costs: " + cost_text(*waiting) + ".\n";
  for (const auto& awaited : waiting->awaited)
    text += "  waits for " + awaited_text(cluster, *waiting, awaited) + "\n";
}

std::string others_may_fail(const Cluster& cluster, const Verdict& verdict) {
  std::set<const Node*> needed;
  for (const auto& finding : verdict.findings) {
    if (finding.level == Level::risk) needed.insert(finding.nodes.begin(), finding.nodes.end());
  }
  for (const auto& shard : cluster.shards) {
    for (const auto& node : shard.nodes) {
      if (!node.failed() && !needed.contains(&node)) return "Any other server may fail.";
    }
  }
  return "No server may fail.";
}

}  // namespace

std::optional<std::uint64_t> lag_of(const Shard& shard, const Node& node) {
  const auto* primary = shard.primary();
  if (primary == nullptr || &node == primary || !primary->facts || !node.facts || !node.facts->in_sync)
    return std::nullopt;
  return primary->facts->offset - std::min(primary->facts->offset, node.facts->offset);
}

std::string status_text(const Cluster& cluster) {
  const auto verdict = judge(cluster);
  auto text = summary(cluster, verdict) + "\n";
  if (!cluster.asked)
    text +=
        "No other server was queried, because this command cannot wait in a transaction, in a script or "
        "while "
        "the server is loading. This report is based on gossip.\n";
  for (const auto& finding : verdict.findings) add_finding(text, cluster, finding);
  if (cluster.clear_bus)
    text +=
        "\n- the cluster bus is in clear text, although tls-cluster is yes.\n  give every node the same "
        "swim.secret-file\n";
  for (const auto& warning : cluster.warnings) text += "\n- warning: " + warning + ".\n";
  if (verdict.level == Level::risk && cluster.asked && cluster.source == Cluster::Source::none)
    text += "\n" + others_may_fail(cluster, verdict) + "\n";
  std::size_t width = 0;
  for (const auto& shard : cluster.shards) {
    for (const auto& node : shard.nodes) width = std::max(width, node.address.size());
  }
  bool empty = false;
  for (const auto& shard : cluster.shards) {
    if (shard.slots.any()) {
      add_shard(text, cluster, shard, width);
    } else {
      if (!std::exchange(empty, true))
        text += cluster.policy.has_one_shard ? "\nwithout its data\n" : "\nwithout slots\n";
      add_nodes(text, shard, width);
    }
  }
  return text;
}

}  // namespace vswim::core::status
