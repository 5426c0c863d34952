#include "core/formation/replacements.hpp"

#include "core/failover/kinship.hpp"
#include "core/node/peers.hpp"
#include "core/placement/picture.hpp"

namespace vswim::core {

namespace {

constexpr Duration usual_delay = seconds(30);  // A server that only has another address is back by then.

// The primary of the first slot does what one node has to do for all.
bool acts_for_cluster(const LocalNode& local) {
  return local.primary_here && local.owner_of(0) == local.shard();
}

// A shard without a quorum declares none of its members failed, so it cannot record the loss itself. A server with slots is no
// evidence of a lost disk, because it may only have taken the address.
void record_lost_disk(const LocalNode& local, Operations& operations, const NodeId& node) {
  const auto& member = *local.view.member(node);
  const auto other = replacement_of(local, member);
  if (other && is_without_slots(local, *other) && !is_without_slots(local, node))
    operations.save_gossip({local.gossip_write(lost_disk_key(member.shard, node), "1")});
}

}  // namespace

bool Replacements::is_replaced(const NodeId& node, Duration delay) const {
  return failed_since_.contains(node) && now_ >= failed_since_.at(node) + delay &&
         replacement_of(local_, *view_.member(node));
}

// The text is empty if the failed node may come back.
std::string Replacements::why_gone_for_good(const NodeId& node) const {
  constexpr std::ptrdiff_t most_failed_members = 16;
  const auto& shard = view_.member(node)->shard;
  const auto& members = view_.members_of(shard);
  // If it still shared a shard, it would lack a quorum when it came back after being forgotten.
  if (local_.is_draining(node) && local_.slots_of(shard).none() && members.size() == 1)
    return now_ >= failed_since_.at(node) + usual_delay ? " was drained, and has stopped" : "";
  // If no member of its shard is left, that may have given its slots away, and its servers may come back as they were. If they
  // were forgotten, they would begin anew, and a majority of them could form a second cluster. That does not
  // apply if a takeover has replaced the shard.
  const auto is_healthy = [&](const NodeId& one) {
    return view_.member(one)->health == contract::Health::ok;
  };
  if (!policy_.may_begin_anew() && !local_.says(node, &NodeInfo::arbiter) &&
      std::ranges::none_of(members, is_healthy) &&
      !(successor_of(local_, shard) && VSWIM_RULE(region_rebuilt_ids)))
    return "";
  // If servers are replaced faster than the usual delay, none lives long enough to forget another, and the shard would fill up.
  const auto failed = std::ranges::count_if(members, [&](const NodeId& one) { return !view_.is_alive(one); });
  return is_replaced(node, failed > most_failed_members ? Duration{} : usual_delay)
             ? " has lost its disk, and another server is in its place"
             : "";
}

void Replacements::forget_replaced() {
  auto before = std::exchange(failed_since_, {});
  for (const auto& [id, member] : view_.members()) {
    if (member.health == contract::Health::fail)
      failed_since_[id] = before.try_emplace(id, now_).first->second;
  }
  if (!acts_for_cluster(local_) || operations_.is_moving_node()) return;
  for (auto& [id, since] : failed_since_) {
    const std::string reason = why_gone_for_good(id);
    if (reason.empty()) continue;
    since = now_;  // This delays the next attempt.
    out_.notice(local_.name_of(id) + reason + ": forgotten");
    record_lost_disk(local_, operations_, id);
    operations_.move_node(contract::RemoveFromCluster{{}, id, false, false},
                          [this, node = id](const auto& done) {
                            if (succeeded(done)) gossip_.delete_register(key_text(NodeInfoKey{node}));
                          });
  }
}

void Replacements::begin_anew_if_all_are_lost() {
  const auto shard = policy_.may_begin_anew() ? local_.owner_of(0) : std::nullopt;
  if (!shard || !std::ranges::all_of(view_.members_of(*shard),
                                     [&](const NodeId& one) { return is_replaced(one, usual_delay); }))
    return;
  const auto founders = policy_.founders(healthy_servers(local_), 0);
  if (founders.empty() || std::ranges::min(founders, {}, &PlacedServer::id).id != local_.self()) return;
  out_.warn(
      "all servers of the set have lost their disks, so the set is formed again with this server's data");
  jobs_.add({.add = SlotSet().set()});
}

// A server that has lost its disk finds nobody if it is its own only seed, and would form another cluster with the next such one.
// If that loss has cost the majority, nobody acts for the cluster, and the remaining servers invite it. So does an arbiter, which
// has a lease of its own even when no server with data is left.
bool Replacements::should_invite_seeds() const {
  const auto shard = local_.owner_of(0);
  const auto primary = shard ? view_.primary_of(*shard) : std::nullopt;
  if (settings_.arbiter && local_.cluster_has_slots() && (!primary || !view_.is_alive(*primary))) return true;
  return local_.leased() ? acts_for_cluster(local_) && !failed_since_.empty()
                         : healthy_servers(local_).size() < view_.members().size();
}

}  // namespace vswim::core
