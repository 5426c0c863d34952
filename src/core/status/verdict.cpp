#include "core/status/verdict.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <set>

#include "base/mutation.hpp"

namespace vswim::core::status {

namespace {

constexpr std::array causes = {"none",         "no-majority",    "no-replica",       "replicas-failed",
                               "no-failover",  "no-recent-copy", "no-witness",       "too-few-voters",
                               "all-together", "failing-over",   "no-primary",       "not-serving",
                               "silent",       "unowned",        "writes-refused",   "cut-off",
                               "no-tcp",       "no-udp",         "no-spare-replica", "replica-refuses",
                               "stranded",     "following"};  // Cause

struct Votes {
  std::size_t all = 0, left = 0;  // of the shard's log
  std::size_t with_data = 0;
  bool leader_left = false;  // somebody who can lead the log: a witness cannot
  bool majority() const { return all == 0 || left >= all / 2 + 1; }  // 0: the provider does not tell
};

Votes votes_without(const Facts& word, const std::function<bool(const NodeId&)>& lost) {
  Votes votes;
  votes.leader_left = word.voters.empty();
  for (const auto& voter : word.voters) {
    if (voter.role == VoterRole::learner) continue;
    const bool data = voter.role == VoterRole::data, left = voter.answers && !lost(voter.node);
    ++votes.all;
    votes.with_data += data ? 1 : 0;
    votes.left += left ? 1 : 0;
    votes.leader_left |= data && left;
  }
  return votes;
}

bool contains(const std::vector<NodeId>& nodes, const NodeId& id) {
  return std::ranges::find(nodes, id) != nodes.end();
}

// Members and voters: whose loss the shard could notice.
std::vector<const Node*> concerned(const Cluster& cluster, const Shard& shard) {
  std::vector<const Node*> nodes;
  for (const auto& node : shard.nodes) nodes.push_back(&node);
  const auto* word = shard.word();
  for (const auto& voter : word == nullptr ? std::vector<Voter>{} : word->voters) {
    const auto* node = cluster.find(voter.node);
    if (node != nullptr && std::ranges::find(nodes, node) == nodes.end()) nodes.push_back(node);
  }
  std::erase_if(nodes, [](const Node* node) { return node->failed(); });
  return nodes;
}

Cause why_no_primary(const Shard& shard) {
  const auto* word = shard.word();
  const bool all_failed = std::ranges::all_of(shard.nodes, &Node::failed);
  if (word == nullptr || all_failed) return all_failed ? Cause::no_primary : Cause::silent;
  const auto cause = outage_without(shard, [&](const NodeId& id) {
    return std::ranges::any_of(shard.nodes, [&](const Node& node) { return node.id == id && node.failed(); });
  });
  return cause == Cause::none ? Cause::failing_over : cause;
}

std::vector<const Node*> failed_nodes(const Shard& shard) {
  std::vector<const Node*> nodes;
  for (const auto& node : shard.nodes) {
    if (node.failed()) nodes.push_back(&node);
  }
  return nodes;
}

// Absent: it serves, as far as anybody says.
std::optional<Finding> why_down(const Cluster& cluster, const Shard& shard) {
  const auto* primary = shard.primary();
  const auto* word = shard.word();
  const auto hears_quorum = [&] {
    return votes_without(*word, [&](const NodeId& id) { return !cluster.hears(id); }).majority();
  };
  Finding finding{Level::down, Cause::none, {&shard}, {}, {}};
  if (primary == nullptr || primary->failed()) {
    finding.cause = why_no_primary(shard);
  } else if (word != nullptr && !word->majority) {
    // Who does not lead has no majority as soon as it hears no leader: another one is elected then, by those who answer.
    finding.cause = hears_quorum() && !word->leads ? Cause::failing_over : Cause::no_majority;
  } else if (primary->facts && !primary->facts->serves && primary->facts->refusal != "BUSY") {
    finding.cause = Cause::not_serving;
  } else if (primary->facts && (primary->facts->refuses_writes || !primary->facts->refusal.empty())) {
    finding.cause = Cause::writes_refused;
  } else if (stranded_slots(shard) != nullptr) {
    return Finding{Level::down, Cause::stranded, {&shard}, {primary}, {}};
  } else {
    return std::nullopt;
  }
  // Its list of voters may be one that the others have replaced since.
  const bool may_fail_over = finding.cause == Cause::failing_over || finding.cause == Cause::no_recent_copy ||
                             finding.cause == Cause::no_failover;
  if (may_fail_over && word != nullptr && !word->majority &&
      (word->stalled || (finding.cause != Cause::failing_over && !hears_quorum())))
    finding.cause = Cause::no_majority;
  finding.nodes = failed_nodes(shard);
  return finding;
}

// Whichever of them is lost, one replica fewer is left. A replica that never takes over does not confirm writes.
std::vector<const Node*> needed_for_writes(const Shard& shard, bool to_confirm) {
  const auto* primary = shard.primary();
  std::vector<const Node*> nodes;
  std::uint64_t needed = 0;  // by the primary, or by a successor
  for (const auto& node : shard.nodes) {
    if (!node.facts || (&node != primary && (node.failed() || !node.facts->in_sync))) continue;
    const bool may_be_primary = &node == primary || !node.never_takes_over();
    if (may_be_primary || !to_confirm) nodes.push_back(&node);
    if (may_be_primary)
      needed = std::max(needed, to_confirm ? node.facts->confirming_replicas : node.facts->replicas_needed);
  }
  if (needed == 0 || !primary->facts || nodes.size() - 1 > needed) nodes.clear();
  return nodes;
}

// Replicas that have not answered, if no other one could take over. One that hangs keeps its lease for a while.
std::vector<const Node*> silent_successors(const Shard& shard) {
  const auto* primary = shard.primary();
  std::vector<const Node*> silent;
  for (const auto& node : shard.nodes) {
    if (&node == primary) continue;
    if (node.facts && node.facts->in_sync && !node.never_takes_over()) return {};
    if (!node.facts && !node.failed()) silent.push_back(&node);
  }
  return silent;
}

void add_risks(const Cluster& cluster, const Shard& shard, std::vector<Finding>& findings) {
  const auto* primary = shard.primary();
  if (shard.word() == nullptr || !primary->facts) {
    if (cluster.asked) findings.push_back({Level::risk, Cause::silent, {&shard}, {primary}, {}});
    if (shard.word() == nullptr) return;
  }
  std::map<Cause, std::vector<const Node*>> by_cause;
  for (const auto* node : concerned(cluster, shard)) {
    const auto cause = outage_without(shard, [&](const NodeId& id) { return id == node->id; });
    if (cause != Cause::none) by_cause[cause].push_back(node);
  }
  if (auto silent = silent_successors(shard); cluster.asked && by_cause.empty() && !silent.empty())
    by_cause[Cause::silent] = std::move(silent);
  for (const bool to_confirm : {true, false}) {
    if (auto needed = needed_for_writes(shard, to_confirm); cluster.asked && !needed.empty())
      by_cause[Cause::no_spare_replica] = std::move(needed);
  }
  for (auto& [cause, nodes] : by_cause)
    findings.push_back({Level::risk, cause, {&shard}, std::move(nodes), {}});
  for (const auto& node : shard.nodes) {
    if (&node != primary && !node.never_takes_over() && node.facts && !node.facts->refusal.empty())
      findings.push_back({Level::risk, Cause::replica_refuses, {&shard}, {&node}, {}});
  }
}

// Servers that fail together. A shard that cannot lose any one of its nodes is not told of once more.
void add_places(const Cluster& cluster, const std::set<const Shard*>& told, std::string Node::*place,
                std::vector<Finding>& findings) {
  std::set<std::string> places;
  for (const auto& shard : cluster.shards) {
    for (const auto& node : shard.nodes) places.insert(node.*place);
  }
  places.erase("");
  if (places.size() < 2) return;
  std::map<std::string, Finding> found;
  for (const auto& shard : cluster.shards) {
    if (told.count(&shard) != 0 || shard.slots.none() || shard.word() == nullptr) continue;
    std::map<std::string, std::vector<const Node*>> there;
    for (const auto* node : concerned(cluster, shard)) there[node->*place].push_back(node);
    there.erase("");
    for (const auto& [name, together] : there) {
      const auto& nodes = together;  // which the lambda can name
      const auto cause = outage_without(shard, [&](const NodeId& id) {
        return std::ranges::any_of(nodes, [&](const Node* node) { return node->id == id; });
      });
      if (cause == Cause::none) continue;
      auto& finding = found[name];
      finding.level = Level::hint;
      finding.cause = Cause::all_together;
      finding.shards.push_back(&shard);
      finding.place = name;
      finding.nodes.insert(finding.nodes.end(), nodes.begin(), nodes.end());
    }
  }
  for (auto& [name, finding] : found) findings.push_back(std::move(finding));
}

// A firewall, or a port map that was made for one of the two. Anybody may have noticed.
void add_closed_ports(const Cluster& cluster, std::vector<Finding>& findings) {
  std::set<NodeId> tcp, udp;
  for (const auto& shard : cluster.shards) {
    for (const auto& node : shard.nodes) {
      if (node.deaf) udp.insert(node.id);
      if (!node.facts) continue;
      tcp.insert(node.facts->lacks_tcp.begin(), node.facts->lacks_tcp.end());
      udp.insert(node.facts->lacks_udp.begin(), node.facts->lacks_udp.end());
    }
  }
  for (const auto& [cause, lacking] : {std::pair(Cause::no_tcp, tcp), std::pair(Cause::no_udp, udp)}) {
    Finding finding{Level::risk, cause, {}, {}, {}};
    for (const auto& id : lacking) {
      if (const auto* node = cluster.find(id)) finding.nodes.push_back(node);
    }
    if (!finding.nodes.empty()) findings.push_back(std::move(finding));
  }
}

// Gossip is saved only every few seconds, so after restarts a shard may own slots that nobody has heard of. Its log has
// them, but cannot be read without a majority.
bool may_own_unknown_slots(const Cluster& cluster, const Shard& shard) {
  const auto* word = shard.word();
  const auto has_data = [](const Node& node) { return node.facts && !node.arbiter; };
  return shard.slots.none() && word != nullptr && word->stalled && !word->majority &&
         std::ranges::any_of(shard.nodes, has_data) && cluster.unowned().any();
}

// Giving the slots away is no remedy while a shard may still have them, with their keys.
void add_unowned(const Cluster& cluster, std::vector<Finding>& findings) {
  const auto before = findings.size();
  for (const auto& shard : cluster.shards) {
    if (!may_own_unknown_slots(cluster, shard)) continue;
    findings.push_back({Level::down, Cause::no_majority, {&shard}, failed_nodes(shard), {}});
  }
  if (findings.size() != before || cluster.unowned().none()) return;
  const auto level = cluster.source == Cluster::Source::answers ? Level::risk : Level::down;
  const auto cause = cluster.source == Cluster::Source::none ? Cause::unowned : Cause::following;
  findings.push_back({level, cause, {}, {}, {}});
}

// Whether the server that was asked may be the one that is in trouble: few answer it, and it does not see every slot served.
bool is_cut_off(const Cluster& cluster) {
  std::size_t all = 0;
  for (const auto& shard : cluster.shards) all += shard.nodes.size();
  const auto serves = [](const Shard& shard) {
    const auto* primary = shard.primary();
    return shard.slots.none() || (primary != nullptr && primary->facts && primary->facts->serves);
  };
  return 2 * cluster.silent().size() > all &&
         (cluster.unowned().any() || !std::ranges::all_of(cluster.shards, serves));
}

}  // namespace

const char* name_of(Cause cause) { return causes[static_cast<std::size_t>(cause)]; }

Cause cause_of(std::string_view name) {
  const auto found = std::ranges::find(causes, name);
  return found == causes.end() ? Cause::none : static_cast<Cause>(found - causes.begin());
}

const Move* stranded_slots(const Shard& shard) {
  const auto* primary = shard.primary();
  if (primary == nullptr || !primary->facts) return nullptr;
  const auto& moves = primary->facts->moves;
  const auto found = std::ranges::find(moves, Move::stranded, &Move::state);
  return found == moves.end() ? nullptr : &*found;
}

const Facts* Shard::word() const {
  const auto* best = has_primary && nodes.front().facts ? &*nodes.front().facts : nullptr;
  for (const auto& node : nodes) {
    if (node.facts && !node.failed() && (best == nullptr || (node.facts->leads && !best->leads)))
      best = &*node.facts;
  }
  return best;
}

const Shard* Cluster::find(const ShardId& id) const {
  const auto found = std::ranges::find(shards, id, &Shard::id);
  return found == shards.end() ? nullptr : &*found;
}

const Node* Cluster::find(const NodeId& id) const {
  for (const auto& shard : shards) {
    for (const auto& node : shard.nodes) {
      if (node.id == id) return &node;
    }
  }
  return nullptr;
}

std::vector<const Node*> Cluster::silent() const {
  std::vector<const Node*> nodes;
  for (const auto& shard : shards) {
    for (const auto& node : shard.nodes) {
      if (asked && !node.facts) nodes.push_back(&node);
    }
  }
  return nodes;
}

bool Cluster::hears(const NodeId& id) const {
  const auto* node = find(id);
  return !asked || (node != nullptr && node->facts);
}

bool Cluster::has_replacement(const Node& node) const {
  const auto is_in_its_place = [&](const Node& other) {
    return &other != &node && other.facts && (other.address == node.address || other.id == node.replacement);
  };
  return std::ranges::any_of(
      shards, [&](const Shard& shard) { return std::ranges::any_of(shard.nodes, is_in_its_place); });
}

void Cluster::sort_shards() {
  std::ranges::stable_sort(shards, {}, [](const Shard& shard) { return shard.slots._Find_first(); });
}

SlotSet Cluster::unowned() const {
  SlotSet slots;
  for (const auto& shard : shards) slots |= shard.slots;
  return ~slots;
}

Cause why_no_heir(std::vector<Heir> replicas) {
  const auto nobody_left = [&](const auto& bad) {
    std::erase_if(replicas, bad);
    return replicas.empty();
  };
  if (replicas.empty()) return Cause::no_replica;
  if (nobody_left([](const Heir& heir) { return heir.failed; })) return Cause::replicas_failed;
  if (nobody_left([](const Heir& heir) { return heir.lost; })) return Cause::all_together;
  if (nobody_left([](const Heir& heir) { return heir.no_failover; })) return Cause::no_failover;
  if (nobody_left([](const Heir& heir) { return !heir.recent; })) return Cause::no_recent_copy;
  return Cause::none;
}

Cause outage_without(const Shard& shard, const std::function<bool(const NodeId&)>& lost) {
  if (shard.slots.none()) return Cause::none;
  const auto* word = shard.word();
  if (word == nullptr) return Cause::silent;
  const auto votes = votes_without(*word, lost);
  const auto* primary = shard.primary();
  if (primary != nullptr && !lost(primary->id)) return votes.majority() ? Cause::none : Cause::too_few_voters;
  const bool serves = primary != nullptr && primary->facts && primary->facts->serves;
  std::vector<Heir> replicas;
  for (const auto& node : shard.nodes) {
    if (&node == primary) continue;
    // A replica that has no link to a serving primary would take over without the latest writes.
    const bool misses_writes = serves && node.facts && !node.facts->in_sync;
    const bool recent = contains(word->heirs, node.id) && !misses_writes;
    const bool is_down = node.failed() || (!node.facts && node.health != contract::Health::ok);
    replicas.push_back({is_down, lost(node.id), node.never_takes_over(), recent});
  }
  if (const auto cause = why_no_heir(std::move(replicas)); cause != Cause::none) return cause;
  if (votes.majority() && votes.leader_left)
    return primary != nullptr && primary->facts ? cause_of(primary->facts->outage) : Cause::none;
  return votes.with_data == 1 ? Cause::no_witness : Cause::too_few_voters;
}

Verdict judge(const Cluster& cluster) {
  Verdict verdict;
  auto& findings = verdict.findings;
  std::set<const Shard*> told;
  const bool cut_off = is_cut_off(cluster);
  add_closed_ports(cluster, findings);  // before what comes of them
  if (cut_off) findings.push_back({Level::down, Cause::cut_off, {}, cluster.silent(), {}});
  for (const auto& shard : cluster.shards) {
    if (shard.slots.none() || (cut_off && !shard.slots.all())) continue;  // others may serve it by now
    const auto before = findings.size();
    if (auto down = why_down(cluster, shard)) {
      findings.push_back(std::move(*down));
    } else if (!cut_off && VSWIM_RULE(risks)) {
      add_risks(cluster, shard, findings);
    }
    if (findings.size() != before) told.insert(&shard);
  }
  if (!cut_off) {
    add_unowned(cluster, findings);
    add_places(cluster, told, &Node::machine, findings);
    add_places(cluster, told, &Node::zone, findings);
  }
  std::ranges::stable_sort(findings, std::greater<>(), &Finding::level);
  if (!findings.empty()) verdict.level = findings.front().level;
  return verdict;
}

}  // namespace vswim::core::status
