#include "core/status/waiting.hpp"

#include <algorithm>
#include <tuple>

#include "base/mutation.hpp"
#include "core/status/module_warnings.hpp"

namespace vswim::core::status {

namespace {

// The newest that any member of the shard knows.
Awaited last_seen(const Shard& shard, const Node& node) {
  const bool member = std::ranges::find(shard.nodes, node.id, &Node::id) != shard.nodes.end();
  Awaited awaited{&node, !member || node.arbiter, {}, {}};
  for (const auto& teller : shard.nodes) {
    if (!teller.facts) continue;
    const auto seen = std::ranges::find(teller.facts->seen, node.id, &Seen::node);
    if (seen == teller.facts->seen.end()) continue;
    if (seen->silent_ms && (!awaited.silent_ms || seen->silent_ms < awaited.silent_ms))
      awaited.silent_ms = seen->silent_ms;
    awaited.offset = std::max(awaited.offset, seen->offset);
  }
  return awaited;
}

// A server that has loaded an append-only file may have keys and no offset. Without a version, the offset may be another shard's.
bool can_compare(const Waiting& waiting, const Awaited& awaited) {
  const auto& facts = *waiting.survivor->facts;
  return awaited.offset && ((facts.offset > 0 && facts.version.known()) || facts.keys == 0);
}

std::uint64_t lead_of(const Waiting& waiting, const Awaited& awaited) {
  return *awaited.offset - std::min(*awaited.offset, waiting.survivor->facts->offset);
}

}  // namespace

const Node* newest_copy(const Shard& shard, const std::function<bool(const Node&)>& is_candidate) {
  // A copy from before a takeover has no version in this shard, and its offset belongs to another history.
  const auto rank = [&](const Node& node) {
    const Facts& facts = *node.facts;
    return std::tuple(facts.keys > 0 || facts.age_ms != 0, &node == shard.primary(),
                      facts.version.known() && VSWIM_RULE(region_older_copy), facts.offset, !node.no_failover,
                      facts.age_ms != 0);
  };
  const Node* best = nullptr;
  for (const auto& node : shard.nodes) {
    if (!node.facts || !is_candidate(node)) continue;
    const Age age = best == nullptr ? Age::newer : compare(node.facts->version, best->facts->version);
    if (age == Age::newer || (age != Age::older && rank(node) > rank(*best))) best = &node;
  }
  return best;
}

const Node* best_survivor(const Shard& shard, bool primary_too) {
  return newest_copy(
      shard, [&](const Node& node) { return !node.arbiter && (primary_too || &node != shard.primary()); });
}

std::vector<const Node*> missing_voters(const Cluster& cluster, const Shard& shard) {
  std::vector<const Node*> nodes;
  const auto* word = shard.word();
  for (const auto& voter : word == nullptr ? std::vector<Voter>{} : word->voters) {
    const auto* node = voter.role == VoterRole::learner ? nullptr : cluster.find(voter.node);
    // Of those who answer the leader knows; without one that has a majority, whoever was asked.
    const bool answers = voter.answers && ((word->leads && word->majority) || cluster.hears(voter.node));
    if (node != nullptr && !answers) nodes.push_back(node);
  }
  return nodes;
}

std::optional<Waiting> waiting_of(const Cluster& cluster, const Finding& finding) {
  if (finding.level != Level::down || finding.shards.empty() || cluster.is_forgotten) return std::nullopt;
  const auto& shard = *finding.shards.front();
  Waiting waiting;
  waiting.command = "CLUSTER FAILOVER FORCE";
  waiting.replaced = shard.replaced_servers;
  std::vector<const Node*> nodes;
  bool awaits_somebody = false;  // also if `nodes` is empty, because forgotten servers still count
  switch (finding.cause) {
    case Cause::no_majority:
    case Cause::no_witness:
    case Cause::too_few_voters:
      nodes = missing_voters(cluster, shard);
      waiting.survivor = best_survivor(shard, true);
      waiting.command = "CLUSTER FAILOVER TAKEOVER";
      waiting.two_primaries = awaits_somebody = true;
      for (const auto& node : shard.nodes) {
        if (!node.facts && !node.arbiter && !node.replacement &&
            std::ranges::count(nodes, node.id, &Node::id) == 0)
          waiting.missing_copies.push_back(node.address);
      }
      break;
    case Cause::no_failover:
    case Cause::no_recent_copy:
      nodes = finding.nodes;
      waiting.survivor = best_survivor(shard, false);
      awaits_somebody = waiting.survivor != nullptr && waiting.survivor->facts->is_orphan;
      break;
    case Cause::not_serving:
      waiting.survivor = best_survivor(shard, true);
      awaits_somebody = !shard.primary()->facts->awaits.empty();
      for (const auto& id : shard.primary()->facts->awaits) {
        if (const auto* node = cluster.find(id)) nodes.push_back(node);
      }
      break;
    default: break;
  }
  if ((nodes.empty() && !awaits_somebody) || waiting.survivor == nullptr) return std::nullopt;
  // FORCE is refused at a replica that has never had the data, even if it still has the keys of its former shard.
  if (finding.cause != Cause::not_serving && !waiting.survivor->facts->version.known())
    waiting.command = "CLUSTER FAILOVER TAKEOVER";
  // Nobody knows what a forgotten primary had.
  if (!nodes.empty() && !waiting.survivor->facts->is_orphan && waiting.missing_copies.empty())
    waiting.lost_bytes = 0;
  for (const auto* node : nodes) {
    const auto& awaited = waiting.awaited.emplace_back(last_seen(shard, *node));
    if (awaited.only_votes || !waiting.lost_bytes) continue;
    waiting.lost_bytes = can_compare(waiting, awaited)
                             ? std::optional(std::max(*waiting.lost_bytes, lead_of(waiting, awaited)))
                             : std::nullopt;
  }
  return waiting;
}

std::string awaited_text(const Cluster& cluster, const Waiting& waiting, const Awaited& awaited) {
  auto text = awaited.node->address;
  if (awaited.silent_ms) {
    text += ", last seen " + time_text(cluster.at_ms - static_cast<std::int64_t>(*awaited.silent_ms)) + " (" +
            std::to_string(*awaited.silent_ms / 1'000) + " s ago)";
  } else {
    text += ", not seen since the others started";
  }
  if (awaited.only_votes) return text + ": it only votes";
  if (!awaited.offset) return text + ": it is unknown how much data it has";
  text += ", at offset " + std::to_string(*awaited.offset);
  if (!can_compare(waiting, awaited)) return text;
  const auto lead = lead_of(waiting, awaited);
  return text + ": " + (lead == 0 ? "no" : std::to_string(lead) + " bytes") + " more than " +
         waiting.survivor->address;
}

std::string cost_text(const Waiting& waiting) {
  const auto& facts = *waiting.survivor->facts;
  auto text = waiting.survivor->address + " continues with its " + std::to_string(facts.keys) +
              (facts.keys == 1 ? " key" : " keys") + ", at offset " + std::to_string(facts.offset) + ". ";
  if (!waiting.replaced.empty())
    text += "Writes that only the shard of " + some_of(waiting.replaced) + " has are lost. ";
  if (!waiting.missing_copies.empty())
    text += "Newer data may also be on " + some_of(waiting.missing_copies) +
            ", which this shard does not need for its quorum. ";
  if (waiting.lost_bytes && std::ranges::all_of(waiting.awaited, &Awaited::only_votes))
    return text + "The missing servers hold no data";
  text += "Data that only the missing servers have is lost: ";
  text += !waiting.lost_bytes        ? "the amount is unknown"
          : *waiting.lost_bytes == 0 ? "any writes that they accepted after they last reported their offset"
                                     : std::to_string(*waiting.lost_bytes) +
                                           " bytes of writes, and any that they have accepted since";
  if (waiting.two_primaries)
    text +=
        ". If they are only cut off, the result is split brain: both sides accept writes until they "
        "reconnect, and the writes of the missing servers are then dropped";
  return text;
}

}  // namespace vswim::core::status
