#include "core/status/advice.hpp"

#include <algorithm>
#include <tuple>

#include "base/joined.hpp"
#include "core/status/lost_successor.hpp"
#include "core/status/places.hpp"
#include "core/status/refusal_text.hpp"
#include "core/status/region_advice.hpp"
#include "core/status/unowned.hpp"

namespace vswim::core::status {

namespace {

template <class Nodes>
std::string list(const Nodes& nodes, const char* last = " and ") {
  std::string text;
  for (std::size_t i = 0; i < nodes.size(); ++i)
    text += (i == 0 ? "" : i + 1 == nodes.size() ? last : ", ") + nodes[i]->address;
  return text;
}

std::vector<const Node*> replicas(const Shard& shard, bool there) {
  std::vector<const Node*> found;
  for (const auto& node : shard.nodes) {
    // The primary may know of a death before the server that is asked does.
    if (&node != shard.primary() && (!node.failed() && node.facts) == there) found.push_back(&node);
  }
  return found;
}

std::string cluster_command(const Cluster& cluster, const std::string& subcommand) {
  return (cluster.policy.presents_cluster ? "CLUSTER " : "SWIM.CLUSTER ") + subcommand;
}

// Slots that lose their last server belong to nobody, and the status then says how to give them away.
std::string or_forget(const Cluster& cluster, const Node& lost) {
  return "; only if " + lost.address + " is lost for good with its data: " +
         at(contact(cluster), cluster_command(cluster, "FORGET ") + lost.id.hex());
}

std::string why_no_failover(const Cluster& cluster) {
  return std::string(!cluster.policy.presents_cluster ? "replica-priority 0 or " : "") +
         "cluster-replica-no-failover keeps its replica from taking over";
}

std::string why_down(const Cluster& cluster, const Finding& finding) {
  const auto& shard = *finding.shards.front();
  const auto gone =
      finding.nodes.empty()
          ? "it has no primary"
          : list(finding.nodes) + (finding.nodes.size() > 1 ? " are" : " is") + " down or cut off";
  switch (finding.cause) {
    case Cause::no_majority:
    case Cause::no_witness:
    case Cause::too_few_voters: {
      const auto missing = list(missing_voters(cluster, shard));
      return "most of its voters do not answer" + (missing.empty() ? "" : " (" + missing + ")");
    }
    case Cause::no_replica: return gone + " and has no replica";
    case Cause::no_failover: return gone + ", and " + why_no_failover(cluster);
    case Cause::no_recent_copy:
      return gone + ", and no replica has a copy that is recent enough to take over";
    case Cause::no_primary: return gone;
    case Cause::failing_over: return gone + ", and a replica is about to take over";
    case Cause::not_serving: return shard.primary()->address + " is alive and does not serve";
    default:
      return finding.nodes.empty() ? "no primary is known" : gone + ", and no server of the shard answers";
  }
}

std::string why_at_risk(const Cluster& cluster, const Finding& finding) {
  const auto& shard = *finding.shards.front();
  switch (finding.cause) {
    case Cause::no_replica: return "it has no replica";
    case Cause::replicas_failed: {
      const auto down = replicas(shard, false);
      return down.size() == 1 ? "its replica " + list(down) + " is down or cut off"
                              : "its replicas " + list(down) + " are down or cut off";
    }
    case Cause::no_failover: return why_no_failover(cluster);
    case Cause::no_recent_copy: return "no replica has a copy that is recent enough";
    case Cause::no_witness:
      return cluster.policy.has_one_shard ? "no third server has a vote"
                                          : "no server of another shard votes as a witness";
    default: {
      const auto missing = list(missing_voters(cluster, shard));
      return missing.empty() ? "too few voters would be left for a quorum"
                             : "the vote of " + missing + " is already missing";
    }
  }
}

std::string add_replica(const Cluster& cluster, const Shard& shard) {
  if (cluster.policy.has_one_shard)
    return "start another empty server with this configuration, which becomes a replica";
  const auto* primary = shard.primary();
  return "add a replica: valkey-cli --cluster add-node <host:port of an empty server> " + primary->address +
         " --cluster-replica --cluster-primary-id " + primary->id.hex();
}

bool has_no_room(const Finding& finding) {
  return finding.cause == Cause::writes_refused &&
         finding.shards.front()->primary()->facts->refusal == no_room;
}

std::string remedy_of_script(const Cluster& cluster, const Shard& shard, const Node& busy) {
  const auto kill = at(busy, "SCRIPT KILL") + " (FUNCTION KILL for a function)";
  if (&busy != shard.primary())
    return "stop its script: " + kill +
           "; if that is refused, stop the server and start it again: " + at(busy, "SHUTDOWN NOSAVE NOW");
  const auto first = "wait for the script, or stop it: " + kill + "; if it has already written, ";
  const auto others = replicas(shard, true);
  if (others.empty())
    return first + "only a shutdown stops it, and unsaved data is lost: " + at(busy, "SHUTDOWN NOSAVE");
  const auto* best = std::ranges::max(others, {}, [](const Node* node) {
    return std::tuple(node->facts->in_sync, node->facts->offset, !node->no_failover);
  });
  return first + "force a failover, which loses the script's writes" +
         (best->facts->in_sync ? "" : " and all others that this replica lacks") + ": " +
         at(*best, cluster_command(cluster, "FAILOVER FORCE"));
}

std::string remedy_of_refusal(const Cluster& cluster, const Finding& finding, const Node& primary) {
  const auto& code = primary.facts->refusal;
  if (code == "OOM")
    return "raise its memory limit: " + at(primary, "CONFIG SET maxmemory <bytes>") +
           "; or delete keys, or move slots away";
  if (code == "MISCONF") return "make room on its disk, then: " + at(primary, "BGSAVE");
  if (code == "NOSPACE") return "make room on the disk of " + primary.address;
  if (code == "NOAUTH")
    return "give it the current password: " + at(primary, "CONFIG SET masterauth <password>") +
           ", and do the same on the other servers";
  if (code == "BUSY") return remedy_of_script(cluster, *finding.shards.front(), primary);
  if (code == no_room)
    return "close its unneeded connections, or restart it with a higher limit of file descriptors (ulimit "
           "-n) and a higher maxclients; a primary hands over to a replica before it shuts down";
  if (!code.empty() && code != "NOREPLICAS") return "its log says why";
  const char* setting =
      code.empty() ? "CONFIG SET swim.sync-shortage-refuses no" : "CONFIG SET min-replicas-to-write 0";
  return (finding.nodes.empty() ? "wait for its replicas" : start_again(list(finding.nodes, " or "))) +
         ", or accept writes with fewer replicas: " + at(primary, setting);
}

std::string remedy_of_idle_primary(const Shard& shard) {
  const auto* best =
      newest_copy(shard, [&](const Node& node) { return &node != shard.primary() && node.facts->keys > 0; });
  if (shard.primary()->facts->keys > 0 || best == nullptr || !best->no_failover)
    return "wait if it has just started; its log says what it waits for";
  return "it restarted without data, and the replica with the newest copy may not take over automatically, "
         "so promote it: " +
         at(*best, "CLUSTER FAILOVER FORCE");
}

std::string remedy_of_stranded(const Cluster& cluster, const Shard& shard) {
  const auto& move = *stranded_slots(shard);
  const auto first = move.slots.substr(0, move.slots.find_first_of("-,"));
  const auto setslot = [&](const Node& node, const std::string& state) {
    return at(node, "CLUSTER SETSLOT " + first + " " + state) +
           (first == move.slots ? "" : " (and likewise for the other slots)");
  };
  const Shard* target = cluster.find(move.to);
  if (target == nullptr)
    return "that shard is gone, so cancel the move: " + setslot(*shard.primary(), "STABLE");
  const auto& taker = target->nodes.front();
  if (!taker.facts) return start_again(taker.address) + or_forget(cluster, taker);
  return "complete the move, which transfers no keys: " + setslot(taker, "NODE " + taker.id.hex());
}

std::string remedy_of_down(const Cluster& cluster, const Finding& finding) {
  const auto& shard = *finding.shards.front();
  if (finding.cause == Cause::stranded) return remedy_of_stranded(cluster, shard);
  for (const auto* replica : replicas(shard, true)) {
    const bool could_take_over =
        finding.cause == Cause::failing_over || finding.cause == Cause::no_recent_copy;
    if (could_take_over && replica->facts->refusal == "BUSY")
      return remedy_of_refusal(cluster, finding, *replica);
  }
  if (const auto waiting = waiting_of(cluster, finding)) {
    if (waiting->awaited.empty() && finding.cause == Cause::not_serving)
      return "it waits for a forgotten server, which may have had confirmed writes; to serve without them: " +
             command_of(*waiting);
    if (waiting->awaited.empty())
      return std::string(
                 "if this server's log says that the cluster has forgotten it, use the remaining servers "
                 "instead; "
                 "otherwise look again in 10 s; if nothing has changed, its ") +
             (waiting->two_primaries ? "voters have" : "primary has") +
             " been forgotten: " + command_of(*waiting);
    std::vector<const Node*> awaited;
    for (const auto& one : waiting->awaited) awaited.push_back(one.node);
    return start_again(list(awaited, finding.cause == Cause::not_serving ? " and " : " or ")) +
           (waiting->two_primaries ? "; only if you know that they are lost for good: "
            : finding.cause == Cause::not_serving
                ? "; or serve without the confirmed writes that only they may have: "
                : "; if it is lost for good, promote the replica with the data that it has: ") +
           command_of(*waiting);
  }
  if (auto remedy = remedy_of_lost_successor(cluster, shard)) return std::move(*remedy);
  switch (finding.cause) {
    case Cause::failing_over: return "the failover takes about a second, so look again shortly";
    case Cause::writes_refused: return remedy_of_refusal(cluster, finding, *shard.primary());
    case Cause::not_serving: return remedy_of_idle_primary(shard);
    default: break;
  }
  if (finding.nodes.empty()) return "look at the logs of its servers";
  const auto* primary = shard.primary();
  const bool all_failed = finding.nodes.size() == shard.nodes.size();
  const auto replaced = [&](const Node* node) { return cluster.has_replacement(*node); };
  if (all_failed && std::ranges::all_of(finding.nodes, replaced)) {
    return std::string("they have lost their state files, and other servers run in their places") +
           (cluster.policy.has_one_shard ? ". After 30 s, the new servers form the set again"
                                         : or_forget(cluster, *finding.nodes.back()));
  }
  const auto last_resort = all_failed ? or_forget(cluster, *finding.nodes.back()) : "";
  if (finding.nodes.size() == 1 || primary == nullptr || !primary->failed())
    return start_again(list(finding.nodes, " or ")) + ", because no other server of the shard has this data" +
           last_resort;
  return start_again(primary->address) + ", which has the newest data, and then the others" + last_resort;
}

std::string remedy_of_forgotten(const Cluster& cluster) {
  const Node& node = contact(cluster);
  const std::string reuse =
      "the cluster has forgotten this server, so use the remaining servers; to reuse it";
  if (node.facts && node.facts->keys == 0) return reuse + ": " + at(node, cluster_command(cluster, "RESET"));
  return reuse +
         " without its data, start it with an empty folder; only if no other server has taken its place: " +
         at(node, cluster_command(cluster, "MEET <host> <port>"));
}

constexpr const char* vote_moves =
    "another server gets that vote within seconds: look again, or start the one that is down";

bool others_are_there(const Cluster& cluster, const Shard& shard) {
  return std::ranges::any_of(cluster.shards, [&](const Shard& other) {
    return &other != &shard &&
           std::ranges::any_of(other.nodes, [](const Node& node) { return node.facts.has_value(); });
  });
}

std::string remedy_of_lost_replicas(const Cluster& cluster, const Shard& shard) {
  auto lost = replicas(shard, false);
  const bool only_home_helps =
      !shard.home.empty() && is_serving(shard) && shard.primary()->facts->confirming_replicas > 0;
  std::erase_if(lost, [&](const Node* node) {
    return cluster.has_replacement(*node) || (only_home_helps && node->is_remote);
  });
  return (lost.empty() ? "" : start_again(list(lost, " or ")) + ", or ") +
         (only_home_helps ? "in region " + shard.home + ", " : "") + add_replica(cluster, shard);
}

// A witness that is silent is replaced. A server of the shard keeps its vote until it has failed, which one that hears nothing
// and is heard may never do. Its closed port is named after two tries by TCP (provider/paths.hpp).
std::string remedy_of_missing_vote(const Cluster& cluster, const Shard& shard) {
  auto keep = missing_voters(cluster, shard);
  std::erase_if(keep, [&](const Node* node) {
    return node->failed() || std::ranges::find(shard.nodes, node->id, &Node::id) == shard.nodes.end();
  });
  return keep.empty() ? vote_moves : "look again in 30 s; if nothing has changed, " + start_again(list(keep));
}

// The replicas may not have been asked, as in a transaction, or may not have answered.
std::string remedy_of_barred_replicas(const Cluster& cluster, const Shard& shard) {
  const auto barred = std::ranges::find_if(shard.nodes, [&](const Node& node) {
    return &node != shard.primary() && node.no_failover && !node.is_remote && !node.failed();
  });
  if (barred == shard.nodes.end()) return remedy_of_lost_replicas(cluster, shard);
  return at(*barred, std::string("CONFIG SET ") +
                         (!cluster.policy.presents_cluster ? "replica-priority 100 " : "") +
                         "cluster-replica-no-failover no");
}

std::string remedy_of_risk(const Cluster& cluster, const Finding& finding) {
  const auto& shard = *finding.shards.front();
  switch (finding.cause) {
    case Cause::no_replica: return add_replica(cluster, shard);
    case Cause::no_spare_replica:
      return remedy_of_lost_replicas(cluster, shard) +
             "; or accept writes with fewer replicas: set swim.sync-shortage-refuses no and "
             "min-replicas-to-write 0 on all of its servers";
    case Cause::replicas_failed: return remedy_of_lost_replicas(cluster, shard);
    case Cause::no_failover: return remedy_of_barred_replicas(cluster, shard);
    case Cause::replica_refuses: return remedy_of_refusal(cluster, finding, *finding.nodes.front());
    case Cause::no_recent_copy: {
      auto at_home = replicas(shard, true);
      std::erase_if(at_home, [](const Node* node) { return node->is_remote; });
      if (at_home.empty()) return remedy_of_lost_replicas(cluster, shard);
      return "wait for the sync of " + list(at_home) +
             "; if the sync keeps restarting, lift the primary's output buffer limit: " +
             at(*shard.primary(), "CONFIG SET client-output-buffer-limit \"replica 0 0 0\"") +
             "; otherwise the log of the replica says what is wrong";
    }
    case Cause::no_witness:
      if (others_are_there(cluster, shard)) return vote_moves;
      if (cluster.policy.has_one_shard)
        return (replicas(shard, false).empty()
                    ? ""
                    : start_again(list(replicas(shard, false), " or ")) + ", or ") +
               "start a third server with this configuration, and add swim.arbiter yes if it should only "
               "vote";
      return "add an empty server, which then votes: valkey-cli --cluster add-node <host:port> " +
             contact(cluster).address;
    case Cause::silent: return "it is busy, cut off, or runs an older version of the module";
    default: return remedy_of_missing_vote(cluster, shard);
  }
}

std::string open_ports(const Finding& finding) {
  const auto ports = joined(finding.nodes, ", ", [](auto* node) {
    return std::to_string(node->bus_port) + " at " + node->machine;
  });
  return std::string("open this ") + (finding.cause == Cause::no_tcp ? "TCP" : "UDP") +
         " port to all other servers: " + ports;
}

std::string age_of_copy(const Cluster& cluster) {
  if (cluster.unfollowed.any()) return "No server here copies slots " + slots_shown(cluster.unfollowed);
  std::optional<std::uint64_t> oldest;
  for (const auto& shard : cluster.shards) {
    for (const auto& node : shard.nodes) {
      if (node.facts && node.facts->follows)
        oldest = std::max(oldest.value_or(0),
                          node.facts->follow_lag_ms == 0 ? UINT64_MAX : node.facts->follow_lag_ms);
    }
  }
  if (oldest.value_or(UINT64_MAX) == UINT64_MAX) return "It is not known how old the copy here is";
  return "The copy here is at most " + std::to_string(*oldest) + " ms old";
}

// A server without a majority cannot forget anybody, and a replica cannot forget its primary.
std::string last_resort_when_cut_off(const Cluster& cluster, const Finding& finding) {
  const auto& asked = contact(cluster);
  const auto& shard = *std::ranges::find_if(cluster.shards, [&](const Shard& one) {
    return std::ranges::find(one.nodes, asked.id, &Node::id) != one.nodes.end();
  });
  const bool lost_primary = shard.has_primary && !shard.primary()->facts;
  if (!asked.facts || (asked.facts->majority && !lost_primary))
    return or_forget(cluster, *finding.nodes.front());
  const auto* survivor = best_survivor(shard, true);
  return "; only if you know that they are all lost for good: " +
         at(survivor == nullptr ? asked : *survivor, "CLUSTER FAILOVER TAKEOVER");
}

}  // namespace

const Node& contact(const Cluster& cluster) {
  for (const auto& shard : cluster.shards) {
    for (const auto& node : shard.nodes) {
      if (node.facts) return node;
    }
  }
  return cluster.shards.front().nodes.front();
}

std::string at(const Node& node, const std::string& command) {
  const auto colon = node.address.rfind(':');
  return "valkey-cli -h " + node.address.substr(0, colon) + " -p " + node.address.substr(colon + 1) + " " +
         command;
}

std::string command_of(const Waiting& waiting) { return at(*waiting.survivor, waiting.command); }

std::string slots_shown(const SlotSet& slots) {
  constexpr std::size_t ranges_max = 4;
  const auto text = slots_text(slots, ranges_max);
  const bool all = text.find("...") == std::string::npos;
  return all ? text : text + " (" + std::to_string(slots.count()) + ")";
}

// This node cannot tell whether their processes are running.
std::string start_again(const std::string& nodes) {
  return "start " + nodes +
         " again (if it is running, its log says why it cannot rejoin; if it hangs, kill it first)";
}

std::string shard_name(const Cluster& cluster, const Shard& shard) {
  if (cluster.policy.has_one_shard) return "the data set";
  if (shard.slots.none()) return "a shard whose slots are not known";
  return "shard " + std::to_string(&shard - cluster.shards.data() + 1) + " (slots " +
         slots_shown(shard.slots) + ")";
}

std::string summary(const Cluster& cluster, const Verdict& verdict) {
  if (verdict.level == Level::risk && cluster.source == Cluster::Source::answers)
    return "STANDBY: the cluster that this one follows serves the slots. " + age_of_copy(cluster) + ".";
  switch (verdict.level) {
    case Level::fine: return "OK: any one server may fail without an outage.";
    case Level::hint:
      return "OK: any one server may fail without an outage, but losing a machine or zone may cause one.";
    case Level::risk: return "AT RISK: everything is served, but the next failure may cause an outage.";
    case Level::down: break;
  }
  if (!verdict.findings.empty() && verdict.findings.front().cause == Cause::cut_off)
    return "DOWN: this server cannot reach most of the others. It may itself be cut off.";
  if (cluster.unowned().all() && std::ranges::count(verdict.findings, Cause::unowned, &Finding::cause) > 0)
    return cluster.policy.has_one_shard ? "DOWN: the set has not formed yet."
                                        : "DOWN: no server has slots yet.";
  const auto only_refused = [](const Finding& finding) {
    return finding.level != Level::down || finding.cause == Cause::writes_refused;
  };
  if (std::ranges::all_of(verdict.findings, only_refused)) {
    return std::ranges::any_of(verdict.findings, has_no_room) ? "DOWN: new clients are refused."
                                                              : "DOWN: writes are refused.";
  }
  if (cluster.policy.has_one_shard) return "DOWN: no primary serves.";
  const auto stops_others = [](const Finding& finding) {
    return finding.level == Level::down && finding.cause != Cause::stranded;
  };
  return cluster.full_coverage && std::ranges::any_of(verdict.findings, stops_others)
             ? "DOWN: slots are not served, so the other shards refuse requests too "
               "(cluster-require-full-coverage)."
             : "DOWN: slots are not served.";
}

std::string what(const Cluster& cluster, const Finding& finding) {
  if (auto advice = region_advice(cluster, finding)) return std::move(advice->problem);
  if (finding.cause == Cause::following)
    return finding.level == Level::down
               ? "a primary that this cluster follows does not answer. " + age_of_copy(cluster)
               : "this cluster does not take over automatically if the cluster that it follows fails";
  if (finding.cause == Cause::unowned && cluster.policy.has_one_shard) return "there is no primary yet";
  if (finding.cause == Cause::unowned)
    return "slots " + slots_shown(cluster.unowned()) + " are not assigned to any shard";
  if (finding.cause == Cause::cut_off) {
    constexpr std::size_t named_max = 8;
    const auto named = std::min(finding.nodes.size(), named_max);
    return std::to_string(finding.nodes.size()) + " servers do not answer: " +
           list(std::vector(finding.nodes.begin(),
                            finding.nodes.begin() + static_cast<std::ptrdiff_t>(named))) +
           (named < finding.nodes.size() ? ", ..." : "");
  }
  if (finding.cause == Cause::no_tcp)
    return "the cluster bus reaches " + list(finding.nodes) + " by UDP and not by TCP";
  if (finding.cause == Cause::no_udp)
    return "the cluster bus reaches " + list(finding.nodes) + " by TCP and not by UDP";
  const auto& shard = *finding.shards.front();
  if (finding.cause == Cause::stranded)
    return "slots " + stranded_slots(shard)->slots + " are not served: " + list(finding.nodes) +
           " has handed them over, but the other shard has not taken them";
  if (finding.cause == Cause::writes_refused)
    return shard_name(cluster, shard) +
           (has_no_room(finding) ? " refuses new clients: " : " refuses writes: ") +
           why_refused(*shard.primary());
  if (finding.level == Level::down)
    return shard_name(cluster, shard) + " is down: " + why_down(cluster, finding);
  if (finding.cause == Cause::all_together) {
    const auto shards = joined(finding.shards, ", ", [&](auto* one) { return shard_name(cluster, *one); });
    return "losing all servers at " + finding.place + " would take down " + shards;
  }
  if (finding.cause == Cause::silent)
    return list(finding.nodes) + " did not answer, so it is unknown whether " + shard_name(cluster, shard) +
           " would survive a failure";
  if (finding.cause == Cause::replica_refuses && finding.nodes.front()->facts->refusal == "NOAUTH")
    return shard_name(cluster, shard) + " " + problem_as_primary(*finding.nodes.front());
  if (finding.cause == Cause::replica_refuses)
    return shard_name(cluster, shard) + " may refuse writes after a failover: its replica " +
           why_refused(*finding.nodes.front());
  const auto risk = list(finding.nodes, " or ") + " must not fail, or " + shard_name(cluster, shard);
  if (finding.cause == Cause::no_spare_replica)
    return risk +
           " refuses writes: it needs every replica that is in sync, and only those that may take over "
           "confirm writes";
  return risk + " is down: " + why_at_risk(cluster, finding);
}

std::string remedy(const Cluster& cluster, const Finding& finding) {
  if (cluster.is_forgotten) return remedy_of_forgotten(cluster);
  if (auto advice = region_advice(cluster, finding)) return std::move(advice->remedy);
  if (finding.cause == Cause::unowned) return remedy_of_unowned(cluster);
  if (finding.cause == Cause::following)
    return "see what a takeover still needs: " + at(contact(cluster), "SWIM.FOLLOW");
  if (finding.cause == Cause::cut_off)
    return "ask another server: " + at(*finding.nodes.front(), "SWIM.STATUS") +
           "; if that server is healthy, the log of this one says why it is cut off; if that server is down, "
           "start it again" +
           last_resort_when_cut_off(cluster, finding);
  if (finding.cause == Cause::no_tcp || finding.cause == Cause::no_udp) return open_ports(finding);
  if (finding.level == Level::down) return remedy_of_down(cluster, finding);
  if (finding.cause == Cause::all_together) return remedy_of_place(cluster, finding);
  return remedy_of_risk(cluster, finding);
}

}  // namespace vswim::core::status
