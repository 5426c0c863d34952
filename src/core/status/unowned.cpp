#include "core/status/unowned.hpp"

#include <algorithm>

#include "core/status/advice.hpp"
#include "core/status/lost_successor.hpp"

namespace vswim::core::status {

namespace {

std::string add_slots(const Node& to, const SlotSet& slots) {
  constexpr std::size_t ranges_max = 32;  // of a command that can be pasted
  std::string command = "CLUSTER ADDSLOTSRANGE";
  const auto ranges = runs(slots);
  for (std::size_t i = 0; i < std::min(ranges.size(), ranges_max); ++i)
    command += " " + std::to_string(ranges[i].first) + " " + std::to_string(ranges[i].last);
  return at(to, command) + (ranges.size() > ranges_max ? " (and look again)" : "");
}

const Node& founder(const Cluster& cluster) {
  for (const auto& shard : cluster.shards) {
    if (shard.has_primary && shard.primary()->facts && !shard.primary()->arbiter) return *shard.primary();
  }
  return contact(cluster);
}

// A server that is alone may be new, or was forgotten.
std::string remedy_of_none(const Cluster& cluster) {
  const auto& node = contact(cluster);
  const auto give = add_slots(founder(cluster), cluster.unowned());
  if (cluster.forms_with > 0)
    return "the slots are assigned as soon as " + std::to_string(cluster.forms_with) +
           " servers see each other: start those that are missing" +
           (cluster.silent().empty() ? "" : "; only if those are lost for good with their data: " + give);
  if (cluster.shards.size() > 1) return "assign them to a server: " + give;
  const bool keys = node.facts && node.facts->keeps.any();
  return (keys ? "this server is alone, and has keys; if they are not needed: " + at(node, "CLUSTER RESET") +
                     "; then "
               : "this server is alone: ") +
         "create a cluster (valkey-cli --cluster create " + node.address +
         " <host:port of each other server>), or add it to an existing one (valkey-cli --cluster add-node " +
         node.address + " <host:port of one of its servers>)";
}

bool keeps_keys(const Shard& shard) {
  const auto* primary = shard.primary();
  return primary != nullptr && primary->facts && primary->facts->keeps.any();
}

// After a takeover, other shards may still list their slots for some seconds, or for as long as they are down.
bool keeps_only_keys(const Shard& shard) { return shard.slots.none() && keeps_keys(shard); }

// Where their keys are; the others to the shard that has least.
std::string way_to_assign(const Cluster& cluster) {
  if (cluster.policy.has_one_shard) {
    if (cluster.set_waits.empty()) {
      return "look again in 10 s; with swim.follow, SWIM.FOLLOW shows what is missing; if this server was "
             "removed from a set that still runs, add a server of that set to swim.seeds and restart it; "
             "only if the set is lost with all of its servers, create a new set: " +
             add_slots(founder(cluster), cluster.unowned());
    }
    if (cluster.shards.size() == 1 && !contact(cluster).arbiter)
      return cluster.set_waits + ". To form the set now with only this server's data: " +
             add_slots(founder(cluster), cluster.unowned());
    return cluster.set_waits +
           ". To form the set now with the data of one server, run CLUSTER ADDSLOTSRANGE 0 16383 on it";
  }
  if (cluster.learning)
    return "the servers have just met and are still learning who owns each slot: look again in 10 s";
  auto left = cluster.unowned();
  const bool keys_decide = cluster.shards.size() > 1 && std::ranges::any_of(cluster.shards, keeps_keys);
  if (left.all() && !keys_decide) return remedy_of_none(cluster);
  std::string commands;
  const auto add = [&](const Node& to, const SlotSet& slots) {
    commands += (commands.empty() ? "" : "; ") + add_slots(to, slots);
    left &= ~slots;
  };
  const Shard* least = nullptr;
  for (const auto& shard : cluster.shards) {
    const auto* primary = shard.primary();
    if (primary == nullptr || !primary->facts) continue;
    if (const auto keeps = primary->facts->keeps & left; keeps.any()) add(*primary, keeps);
    const bool less = least == nullptr || shard.slots.count() < least->slots.count();
    if ((shard.slots.any() || keeps_keys(shard)) && less) least = &shard;
  }
  if (left.any() && least != nullptr) add(*least->primary(), left);
  if (commands.empty()) return "look again when a primary answers";
  const bool alone = cluster.shards.size() == 1 && cluster.shards.front().nodes.size() == 1;
  return (alone ? "wait while valkey-cli --cluster create runs, or use CLUSTER MEET to join the servers that "
                  "own these slots; if no server owns them: "
                : "assign them to a primary: ") +
         commands;
}

}  // namespace

std::string remedy_of_unowned(const Cluster& cluster) {
  for (const auto& shard : cluster.shards) {
    if (!shard.successor || cluster.find(*shard.successor) != nullptr) continue;
    if (auto remedy = remedy_of_lost_successor(cluster, shard)) return std::move(*remedy);
  }
  // The only voter of a shard starts a new one when it learns that it has been forgotten.
  const bool is_alone_with_keys =
      cluster.shards.size() == 1 && contact(cluster).facts && contact(cluster).facts->keys > 0;
  if (is_alone_with_keys && (cluster.forms_with > 0 || !cluster.set_waits.empty()))
    return "if the other servers have forgotten this one, start it with an empty folder; otherwise: " +
           way_to_assign(cluster);
  // A cluster that forms itself does not do so a second time after it has given up its slots.
  std::size_t servers = 0;
  for (const auto& shard : cluster.shards) servers += shard.nodes.size();
  const bool could_have_formed =
      cluster.forms_with > 0 && servers >= cluster.forms_with && cluster.silent().empty();
  const bool may_be_replaced = cluster.policy.can_be_demoted &&
                               (could_have_formed || std::ranges::any_of(cluster.shards, keeps_only_keys));
  return (may_be_replaced ? "if a standby has taken over, assign no slots here, and make this cluster follow "
                            "it with SWIM.FOLLOW DEMOTE. Otherwise "
                          : "") +
         way_to_assign(cluster);
}

}  // namespace vswim::core::status
