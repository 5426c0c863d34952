#include "core/status/region_advice.hpp"

#include <algorithm>
#include <map>

#include "base/joined.hpp"
#include "base/mutation.hpp"
#include "core/registers/metadata.hpp"
#include "core/status/advice.hpp"
#include "core/status/module_warnings.hpp"
#include "core/status/refusal_text.hpp"
#include "core/status/waiting.hpp"

namespace vswim::core::status {

namespace {

bool answers_from(const Cluster& cluster, const std::string& region) {
  return std::ranges::any_of(cluster.shards, [&](const Shard& shard) {
    return std::ranges::any_of(shard.nodes,
                               [&](const Node& node) { return node.region == region && node.facts; });
  });
}

const Node* best_remote_copy(const Shard& shard) {
  return newest_copy(shard, [](const Node& node) { return node.is_remote && node.facts->has_copy; });
}

// Returns a remote replica that does not answer, although its region does.
const Node* stopped_copy(const Cluster& cluster, const Shard& shard) {
  const auto copy = std::ranges::find_if(shard.nodes, [&](const Node& node) {
    return node.is_remote && !node.facts && answers_from(cluster, node.region);
  });
  return copy == shard.nodes.end() ? nullptr : &*copy;
}

// Each of the shard's servers at home is silent, and a new server answers at its address.
bool is_home_rebuilt(const Cluster& cluster, const Shard& shard) {
  const auto is_replaced = [&](const Node& node) { return !node.facts && cluster.has_replacement(node); };
  return std::ranges::any_of(shard.nodes, is_replaced) &&
         std::ranges::all_of(shard.nodes,
                             [&](const Node& node) { return node.is_remote || is_replaced(node); });
}

std::optional<Advice> advice_on_lost_home(const Cluster& cluster, const Shard& shard) {
  const Node* copy = best_remote_copy(shard);
  if (copy == nullptr || shard.slots.none()) return std::nullopt;
  if (is_home_rebuilt(cluster, shard))
    return Advice{shard_name(cluster, shard) +
                      " is down: new servers have replaced those in its home region " + shard.home,
                  "start them with their old folders; only if those are lost for good: " +
                      at(*copy, "SWIM.REGION PROMOTE FROM " + shard.home)};
  if (answers_from(cluster, shard.home)) return std::nullopt;
  if (const auto sign = sign_of_life(shard); !sign.empty())
    return Advice{
        shard_name(cluster, shard) + " is not served here: no server of its home region " + shard.home +
            " answers on the cluster bus",
        "do not promote, because the primary " + shard.primary()->address + " seems to be running (" + sign +
            "); check the link to that region, and that its cluster bus ports are open for TCP and UDP"};
  const Node* stopped = stopped_copy(cluster, shard);
  const std::string preparation =
      stopped == nullptr ? ""
                         : ", start " + stopped->address + " again (if you cannot, add FORCE), and then run";
  return Advice{
      shard_name(cluster, shard) + " is not served here: no server of its home region " + shard.home +
          " answers",
      "wait for that region, which keeps serving if it is only cut off; only if you know that it is lost" +
          preparation + ": " + at(*copy, "SWIM.REGION PROMOTE FROM " + shard.home)};
}

// A promotion with FORCE leaves out a shard whose remote replicas are down or have no usable copy.
std::optional<Advice> advice_on_missing_copy(const Cluster& cluster, const Shard& shard) {
  if (shard.slots.none() || shard.home.empty() || shard.successor || answers_from(cluster, shard.home))
    return std::nullopt;
  const std::string problem = shard_name(cluster, shard) + " is not served here: ";
  const std::string wait = "wait for region " + shard.home +
                           ", which keeps serving if it is only cut off; only if you know that it is lost";
  if (const Node* copy = stopped_copy(cluster, shard))
    return Advice{
        problem + "neither its home region " + shard.home + " nor its copy in " + copy->region + " answers",
        wait + ", start " + copy->address +
            " again, and then run: " + at(*copy, "SWIM.REGION PROMOTE FROM " + shard.home)};
  const auto may_have_copy = [](const Node& node) {
    return node.is_remote && (!node.facts || node.facts->loading);
  };
  if (std::ranges::any_of(shard.nodes, may_have_copy)) return std::nullopt;
  const Node* survivor = best_survivor(shard, true);
  const Node& lost = shard.nodes.front();
  return Advice{
      problem + "its home region " + shard.home + " does not answer, and no other region has a usable copy",
      wait + " for good, continue without the shard's data" +
          (survivor != nullptr ? ": " + at(*survivor, "CLUSTER FAILOVER TAKEOVER")
                               : " by forgetting each of its servers: " +
                                     at(contact(cluster), "CLUSTER FORGET " + lost.id.hex()))};
}

// A home waits for a silent remote replica if it has restarted with a snapshot, or has already learned of a newer copy.
std::optional<Advice> advice_on_silent_copy(const Cluster& cluster, const Shard& shard) {
  const auto silent =
      std::ranges::find_if(shard.nodes, [](const Node& node) { return node.is_remote && !node.facts; });
  const Node* survivor = best_survivor(shard, true);
  const auto waiting = std::ranges::find_if(shard.nodes, awaits_remote_copy);
  if (survivor != nullptr && survivor->is_remote && waiting != shard.nodes.end()) survivor = &*waiting;
  if (survivor == nullptr || !survivor->facts->awaits.empty()) return std::nullopt;
  // The copy may be in the shard that this one has replaced, or its region may be unknown since the restart.
  if (silent == shard.nodes.end() && waiting == shard.nodes.end()) return std::nullopt;
  const auto region = silent == shard.nodes.end() ? "another region" : "region " + silent->region;
  return Advice{shard_name(cluster, shard) + " is down, and its copy in " + region +
                    " cannot be reached and may be newer",
                "start its servers that are down, restore the link, and look again in 10 s; to continue "
                "without any newer copy: " +
                    at(*survivor, "CLUSTER FAILOVER FORCE")};
}

std::optional<Advice> advice_on_older_home(const Cluster& cluster, const Shard& shard) {
  const Node* copy = best_remote_copy(shard);
  const auto has_as_much = [&](const Node& node) {
    if (!node.facts || node.is_remote) return false;
    // A primary that has resumed without data has a later term, so its version looks newer.
    if (node.facts->keys == 0 && copy->facts->keys > 0) return false;
    const Age age = compare(node.facts->version, copy->facts->version);
    return age == Age::equal || age == Age::newer;
  };
  if (copy == nullptr) return advice_on_silent_copy(cluster, shard);
  const Node* restarted =
      shard.has_primary && shard.primary()->facts && !shard.primary()->is_remote ? shard.primary() : nullptr;
  // A restarted primary gives way to a replica at home that has even more than the remote one.
  const auto rivals_copy = [&](const Node& node) {
    if (!has_as_much(node)) return false;
    return restarted == nullptr || &node == restarted ||
           (!node.no_failover && supersedes(node.facts->version, copy->facts->version));
  };
  if (std::ranges::any_of(shard.nodes, rivals_copy))
    return std::ranges::any_of(shard.nodes, awaits_remote_copy) ? advice_on_silent_copy(cluster, shard)
                                                                : std::nullopt;
  return Advice{shard_name(cluster, shard) + " is down: its newest available copy is in region " +
                    copy->region + ", and a failover never leaves the home region " + shard.home +
                    " by itself",
                "start its servers in " + shard.home +
                    " and let them load their data; if it stays down, move its home: " +
                    at(*copy, "CLUSTER FAILOVER FORCE")};
}

void warn_of_stuck_former_primary(const Cluster& cluster, const Shard& shard,
                                  std::vector<std::string>& warnings) {
  const Shard* successor = shard.successor ? cluster.find(*shard.successor) : nullptr;
  const Node* primary = shard.primary();
  if (successor == nullptr || !is_serving(*successor) || !primary_runs_script(shard)) return;
  warnings.push_back(
      primary->address +
      " has been replaced as a primary, but cannot become a replica while it runs a script. Stop it with " +
      at(*primary, "SHUTDOWN NOSAVE NOW") + ", and start it again");
}

void warn_of_draining(const Cluster& cluster, const Shard& shard, std::vector<std::string>& warnings) {
  const auto stays_at_home = [](const Node& node) { return !node.is_remote && !node.draining; };
  const auto staying = std::ranges::count_if(shard.nodes, stays_at_home);
  if (is_serving(shard) && staying == 0 &&
      std::ranges::any_of(shard.nodes, [](const Node& node) { return !node.draining; }))
    warnings.push_back("draining does not move the home of " + shard_name(cluster, shard) +
                       "; add servers in " + shard.home +
                       ", or run SWIM.REGION SWITCHOVER in another region");
  for (const auto& copy : shard.nodes) {
    const auto stays_near = [&](const Node& node) {
      return node.region == copy.region && !node.draining && !node.arbiter;
    };
    const auto replaces_it = [&](const Node& node) { return stays_near(node) && node.facts; };
    const auto keeps_region = [&](const Shard& other) {
      return std::ranges::any_of(other.nodes, stays_near);
    };
    if (copy.draining && copy.is_remote && copy.facts && std::ranges::none_of(shard.nodes, replaces_it) &&
        std::ranges::any_of(cluster.shards, keeps_region))
      warnings.push_back(copy.address + " does not finish draining until " + shard_name(cluster, shard) +
                         " has another copy in region " + copy.region +
                         ", or all servers of that region are draining");
    if (copy.draining && !copy.is_remote && cluster.policy.has_one_shard && staying > 0 &&
        staying <= cluster.replicas)
      warnings.push_back(copy.address + " does not finish draining until " + shard_name(cluster, shard) +
                         " has " + std::to_string(cluster.replicas + 1) +
                         " other copies in its home region " + shard.home);
  }
}

// If a whole region is lost, replication stops together with the cluster bus, and a short silence is enough. If the bus has failed
// first, the primary may just be idle. By default, it then sends a ping every 10 s.
bool is_still_replicating(const Facts& replica) {
  constexpr std::uint64_t short_silence_ms = 1'000, missed_ping_ms = 11'000;
  return replica.in_sync &&
         replica.unchanged_ms < (replica.outlasted_bus ? missed_ping_ms : short_silence_ms);
}

}  // namespace

bool awaits_remote_copy(const Node& node) {
  return !node.is_remote && node.facts && node.facts->awaits_remote_copy;
}

std::set<std::string> data_regions(const Cluster& cluster) {
  std::set<std::string> regions;
  for (const auto& shard : cluster.shards) {
    for (const auto& node : shard.nodes) {
      if (!node.arbiter && !(node.draining && shard.slots.none()) && !node.region.empty())
        regions.insert(node.region);
    }
  }
  return regions;
}

const Node* best_copy(const Shard& shard, const std::string& region) {
  return newest_copy(shard, [&](const Node& node) { return node.region == region && node.facts->has_copy; });
}

std::string remark_on_barred_replicas(const Shard& shard, const std::string& region) {
  const auto is_barred = [&](const Node& node) {
    return node.region == region && node.no_failover && node.facts;
  };
  return std::ranges::any_of(shard.nodes, is_barred)
             ? " (replicas with replica-priority 0 or cluster-replica-no-failover do not confirm writes)"
             : "";
}

std::string sign_of_life(const Shard& shard) {
  if (!shard.has_primary || shard.primary()->facts || !VSWIM_RULE(region_busy_primary)) return "";
  // If a replica leads the log, its leases say nothing about a primary that is suspected to be down.
  const auto leads = [](const Node& node) { return node.facts && node.facts->leads; };
  const bool may_lead = !shard.primary()->failed() &&
                        (shard.primary()->health == contract::Health::ok ||
                         std::ranges::none_of(shard.nodes, leads) || !VSWIM_RULE(region_replica_leads));
  for (const auto& node : shard.nodes) {
    if (!node.facts) continue;
    if (is_still_replicating(*node.facts) && VSWIM_RULE(region_blocked_bus))
      return node.address + " is still replicating from it";
    if (node.facts->lease_ms > 0 && may_lead)
      return node.address + " is still in contact with the shard's quorum";
  }
  return "";
}

bool primary_runs_script(const Shard& shard) {
  const Node* primary = shard.primary();
  return primary != nullptr && primary->facts && primary->facts->refusal == "BUSY";
}

bool is_serving(const Shard& shard) {
  const Node* primary = shard.primary();
  return primary != nullptr && primary->facts && primary->facts->serves;
}

bool votes_at_home(const Cluster& cluster, const Shard& shard) {
  return is_serving(shard) && std::ranges::none_of(shard.primary()->facts->voters, [&](const Voter& voter) {
           const Node* node = voter.role == VoterRole::learner ? nullptr : cluster.find(voter.node);
           return node != nullptr && regions_differ(node->region, shard.home);
         });
}

std::optional<Advice> region_advice(const Cluster& cluster, const Finding& finding) {
  // Advice on an outage depends on which servers answer.
  if (!cluster.asked && finding.level == Level::down) return std::nullopt;
  if (finding.cause == Cause::cut_off) {
    for (const auto& shard : cluster.shards) {
      const bool waits = !is_serving(shard) && std::ranges::any_of(shard.nodes, awaits_remote_copy) &&
                         shard.word() != nullptr && shard.word()->majority;
      if (auto advice = waits ? advice_on_silent_copy(cluster, shard) : std::nullopt) return advice;
    }
    for (const auto& shard : cluster.shards) {
      if (const auto advice = advice_on_lost_home(cluster, shard))
        return Advice{"this server is cut off from region " + shard.home, advice->remedy};
    }
    for (const auto& shard : cluster.shards) {
      if (auto advice = advice_on_missing_copy(cluster, shard)) return advice;
    }
  }
  const auto is_elsewhere = [&](const Shard& other) {
    return std::ranges::any_of(other.nodes, [&](const Node& node) {
      return regions_differ(node.region, finding.shards.front()->home) || awaits_remote_copy(node);
    });
  };
  if (finding.shards.empty() || finding.shards.front()->home.empty() ||
      std::ranges::none_of(cluster.shards, is_elsewhere))
    return std::nullopt;
  const Shard& shard = *finding.shards.front();
  if (finding.cause == Cause::writes_refused && shard.primary()->facts->refusal.empty())
    return Advice{
        shard_name(cluster, shard) +
            " refuses writes: fewer replicas than swim.min-sync-replicas are in sync in its home region " +
            shard.home + remark_on_barred_replicas(shard, shard.home),
        "start or add replicas there, or continue without them: " +
            at(*shard.primary(), "CONFIG SET swim.sync-shortage-refuses no")};
  if (finding.level == Level::down) {
    if (auto advice = advice_on_lost_home(cluster, shard)) return advice;
    if (auto advice = advice_on_missing_copy(cluster, shard)) return advice;
    constexpr Cause with_quorum[] = {Cause::no_failover, Cause::no_recent_copy, Cause::not_serving,
                                     Cause::failing_over};
    const bool has_quorum = std::ranges::count(with_quorum, finding.cause) > 0 && shard.word() != nullptr &&
                            shard.word()->majority;
    return has_quorum && !shard.successor ? advice_on_older_home(cluster, shard) : std::nullopt;
  }
  if (finding.cause != Cause::no_failover && finding.cause != Cause::no_witness) return std::nullopt;
  const char* missing =
      finding.cause == Cause::no_failover
          ? "a replica that may take over (one without replica-priority 0 or cluster-replica-no-failover)"
          : "a third voter";
  return Advice{shard_name(cluster, shard) + " would not survive the loss of its primary: its home region " +
                    shard.home + " lacks " + missing,
                "start the servers of that region that are down, or add an empty one there" +
                    (finding.cause == Cause::no_failover && !cluster.policy.has_one_shard
                         ? " and send it CLUSTER REPLICATE " + shard.primary()->id.hex()
                         : "")};
}

std::vector<std::string> region_warnings(const Cluster& cluster) {
  const auto regions = data_regions(cluster);
  if (regions.empty() || !cluster.asked) return {};
  std::vector<std::string> warnings, without_region, problems;
  std::set<std::string> homes;
  std::map<std::string, std::vector<std::string>> not_copied;
  for (const auto& shard : cluster.shards) {
    for (const auto& node : shard.nodes) {
      if (node.region.empty() && !node.failed()) without_region.push_back(node.address);
    }
    warn_of_stuck_former_primary(cluster, shard, warnings);
    if (shard.slots.none() || shard.home.empty()) continue;
    homes.insert(shard.home);
    const auto unfit = std::ranges::find_if(
        shard.nodes, [](const Node& node) { return node.is_remote && !problem_as_primary(node).empty(); });
    if (unfit != shard.nodes.end())
      problems.push_back("if region " + unfit->region + " became its home, " + shard_name(cluster, shard) +
                         " " + problem_as_primary(*unfit));
    warn_of_draining(cluster, shard, warnings);
    for (const auto& region : regions) {
      const auto is_in_sync = [&](const Node& node) {
        return node.region == region && node.facts && node.facts->in_sync;
      };
      if (region != shard.home && std::ranges::none_of(shard.nodes, is_in_sync))
        not_copied[region].push_back(shard_name(cluster, shard));
    }
  }
  if (!problems.empty()) warnings.push_back(joined_briefly(problems, 3, "; "));
  if (!without_region.empty())
    warnings.push_back("swim.region is not set on " + some_of(without_region) +
                       ", so votes and failovers may go there from any region");
  if (homes.size() > 1 && cluster.full_coverage)
    warnings.emplace_back(
        "a partition between the regions would stop all of them; set cluster-require-full-coverage no on "
        "every server");
  for (const auto& [region, shards] : not_copied)
    warnings.push_back("no replica in region " + region + " is in sync for " +
                       joined_briefly(shards, 3, ", "));
  return warnings;
}

}  // namespace vswim::core::status
