#include "core/placement/draining.hpp"

#include <utility>

#include "core/node/peers.hpp"
#include "core/placement/shard_count.hpp"

namespace vswim::core {

namespace {

bool joins_this_shard(const LocalNode& local, const std::map<NodeId, ShardId>& places, const NodeId& node) {
  const auto place = places.find(node);
  return place != places.end() && place->second == local.shard();
}

// A region keeps a copy unless all of it is drained, which includes its servers that are down. The home of a set also keeps
// swim.replicas replicas, because a set does not count its remote ones in that setting. In a cluster, the last replica at home
// waits for its replacement if there is one.
bool is_needed_in_its_region(const LocalNode& local, const std::vector<NodeId>& remaining) {
  if (local.settings.region.empty()) return false;
  const auto is_near = [&](const NodeId& node) {
    return !regions_differ(local.settings.region, local.region_of(node));
  };
  const auto stays_near = [&](const NodeId& node) {
    return is_near(node) && !local.is_draining(node) && !local.says(node, &NodeInfo::arbiter);
  };
  const auto& servers = local.view.members();
  const auto id = [](const auto& entry) { return entry.first; };
  const auto copies = std::ranges::count_if(remaining, is_near);
  const bool is_at_home = !local.is_remote(local.self());
  if (local.table.policy.has_one_shard && is_at_home) return copies <= local.settings.replicas;
  if (copies == 0) return std::ranges::any_of(servers, stays_near, id) && VSWIM_RULE(region_drain_last_copy);
  if (copies > 1 || !is_at_home || local.primary_here || local.settings.shards == 0 ||
      !VSWIM_RULE(region_drain_home_replica))
    return false;
  const auto places = places_of_free_servers(local);
  return std::ranges::any_of(
      servers,
      [&](const NodeId& node) {
        return stays_near(node) && std::ranges::count(remaining, node) == 0 &&
               (local.view.is_peer(node) || joins_this_shard(local, places, node));
      },
      id);
}

}  // namespace

std::vector<NodeId> Draining::remaining_copies() const {
  auto peers = steady_peers(local_);
  std::erase_if(peers, [&](const NodeId& peer) {
    const auto* info = view_.info(peer);
    if (info == nullptr || info->draining || info->health != "online" || info->lacks_link || info->lacks_file)
      return true;
    const bool is_primary = peer == log_.primaryship()->node;
    return !is_primary && !local_.never_takes_over(peer) &&
           !view_.offset(peer).value_or(OffsetRegister{}).may_stand;
  });
  return peers;
}

// The primary lists its new replicas a moment after they have caught up.
bool Draining::is_needed_for_confirmed_writes(const std::vector<NodeId>& remaining) const {
  const auto& list = log_.in_sync();
  return list && std::ranges::any_of(remaining, [&](const NodeId& node) {
           return !list->value.nodes.contains(node) && !local_.never_takes_over(node);
         });
}

// Slots that are on their way would have to be copied again after a handover.
void Draining::hand_over(const std::vector<NodeId>& remaining) {
  constexpr Duration retry_delay = seconds(15);  // An attempt that fails may hold writes for 5 s.
  if (now_ < s_.next_handover || !log_.exports().empty() || local_.has_open_import()) return;
  const auto successor = best_successor(local_, remaining, false);
  if (!successor) return;
  s_.next_handover = now_ + retry_delay;
  out_.notice("draining: asking " + local_.name_of(*successor) + " to take over");
  out_.send(*successor, FailoverWish{local_.shard()});
}

void Draining::tick() {
  constexpr Duration gossip_time = seconds(5);  // Outside of the shard, only gossip tells who its primary is.
  if (!settings_.drain || !log_.primaryship()) return;
  if (std::exchange(s_.primary, log_.primaryship()->node) != log_.primaryship()->node)
    s_.primary_since = now_;
  if (!changes_.may_move() || table_.awaits_cutover) return;
  const auto remaining = remaining_copies();
  const auto needed = 1 + std::max(settings_.replicas, static_cast<std::int64_t>(settings_.replicas_needed));
  if (std::ssize(remaining) < needed || is_needed_for_confirmed_writes(remaining)) return;
  if (is_needed_in_its_region(local_, remaining)) return;
  const auto may_succeed = [&](const NodeId& node) { return !local_.never_takes_over(node); };
  if (std::cmp_less_equal(std::ranges::count_if(remaining, may_succeed), settings_.confirming_replicas))
    return;
  if (local_.primary_here) return hand_over(remaining);
  if (std::ranges::count(remaining, s_.primary) == 0 || now_ < s_.primary_since + gossip_time) return;
  out_.notice("draining: the shard has enough other copies, so this server leaves it");
  changes_.relocation.leave();
}

}  // namespace vswim::core
