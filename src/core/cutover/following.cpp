#include "core/cutover/following.hpp"

#include "core/node/slot_batch.hpp"
#include "core/node/source_records.hpp"

namespace vswim::core::cutover {

namespace {

std::optional<ServerAddress> recorded_primary(const LocalNode& local) {
  const auto* record = source_record(local);
  return record != nullptr && record->followed ? std::optional(record->followed->primary) : std::nullopt;
}

// A follower that changes to another shard of the source may stop after the sync, before it has recorded that shard.
bool has_data_of_another_shard(const LocalNode& local, const FollowedShard& recorded) {
  const auto keys = local.engine.report.keys;
  return keys > 0 && count_keys(local, ~recorded.slots) == keys;
}

}  // namespace

// The log has the slots a moment before their old primary is closed.
bool Following::shard_may_serve() const {
  const auto* record = cutover_record(local_);
  return log_.slots().owns_any() &&
         (record == nullptr || record->is_complete || machine_.record().is_complete);
}

bool Following::is_active() const { return !source_servers().empty() && !s_.was_ended; }

// When all servers of a set have lost their disks after the migration, swim.follow serves as their seeds.
bool Following::has_to_form_anew() const {
  return settings_.policy().has_one_shard && s_.monitor.source_is_gone() && local_.only_member() &&
         !local_.cluster_has_slots() && view_.members().size() >= settings_.follow.size();
}

// A server that joins with swim.follow after the cutover, when the source is gone, is an ordinary empty primary.
bool Following::has_nothing_to_follow() const {
  return s_.is_complete && !settings_.policy().has_one_shard && s_.monitor.has_lost_source() &&
         topology() == nullptr && local_.only_member() && source_record(local_) == nullptr &&
         local_.engine.is_known() && !engine_.loading && engine_.keys == 0 && local_.every_slot_has_owner();
}

bool Following::is_newly_demoted() const {
  const auto* record = source_record(local_);
  const bool has_served =
      s_.shard_has_had_slots && cutover_record(local_) == nullptr && !log_.slots().owns_any();
  return record != nullptr && !record->servers.empty() && (record->servers != s_.demoted_to || has_served);
}

void Following::begin_again() {
  s_ = {};
  s_.demoted_to = source_record(local_)->servers;
  out_.invalidate_routing();
}

// The topology may still have the history from before the sync, because a primary gets a new one with its first replica.
bool Following::has_copy_of(const source::Shard& shard) const {
  const auto* order = std::get_if<Follow>(&local_.engine.last_role);
  const bool has_synced =
      order != nullptr && ServerAddress{order->host, order->port} == shard.primary && copy_.is_current();
  return has_synced || shard.continues(engine_.history);
}

void Following::update_progress() {
  if (const auto* shard = followed_shard(); shard == nullptr || has_copy_of(*shard))
    s_.place.is_reassigned = false;
  const auto before = std::pair(s_.shard_has_had_slots, s_.is_complete);
  // Without a lease the log may be old.
  s_.shard_has_had_slots =
      s_.shard_has_had_slots || (local_.leased() && (shard_may_serve() || has_nothing_to_follow()));
  if (!s_.is_complete && has_to_form_anew()) {
    out_.notice("all servers of swim.follow run this module and have no keys: forming a new set");
    s_.shard_has_had_slots = s_.is_complete = true;
  }
  // Slots that only the log has are in the routing table for as long as the cutover goes on.
  const bool awaits_promotion =
      table_.outside && log_.slots().owns_any() && !local_.primary_here && !local_.is_replica_role();
  s_.is_complete =
      s_.is_complete || (local_.every_slot_has_owner() && !awaits_promotion && !may_list_former_slots());
  // After a restart, saved gossip may still list slots that another cluster has taken over.
  if (s_.is_complete && !s_.shard_has_had_slots && settings_.policy().can_be_demoted &&
      unserved_slots(local_).all())
    s_.is_complete = false;
  if (before != std::pair(s_.shard_has_had_slots, s_.is_complete)) out_.invalidate_routing();
}

bool Following::step_monitor() {
  const source::Monitor::Settings settings{source_servers(), local_.self(), settings_.cluster_name,
                                           recorded_primary(local_)};
  for (auto& request : s_.monitor.step(now_, settings, client_.last_id())) out_.request(std::move(request));
  clock_.wake_at(s_.monitor.next_deadline());
  const bool has_news =
      std::exchange(s_.rounds_seen, s_.monitor.completed_rounds()) != s_.monitor.completed_rounds();
  out_.invalidate_routing(has_news);
  return has_news;
}

void Following::read_again_after(Instant time) {
  s_.monitor.read_again_after(time);
  clock_.wake_at(s_.monitor.next_deadline());
}

void Following::step_lag_meter() {
  if (engine_.sync_in_progress || s_.place.is_reassigned) s_.lag = {};
  const auto primary = primary_to_follow();
  if (!primary || !engine_.link_up) return;
  s_.lag.on_progress(source::stream_position(engine_.history, engine_.offset));
  if (!machine_.is_idle() || !client_.is_due(s_.lag_probe, LagMeter::interval)) return;
  client_.send(s_.lag_probe,
               {.to = *primary, .commands = {{"INFO", "replication"}}, .lane = ServerRequest::Lane::probe},
               [asked_at = now_, this](const ServerResponse& response) {
                 const auto position = response.is_complete(1)
                                           ? source::primary_position(reply_text(response.replies[0]))
                                           : std::nullopt;
                 if (position) s_.lag.on_sample(asked_at, *position);
               });
}

const std::vector<ServerAddress>& Following::source_servers() const {
  if (const auto* record = source_record(local_); record != nullptr && !record->servers.empty())
    return record->servers;
  return s_.demoted_to.empty() ? settings_.follow : s_.demoted_to;
}

bool Following::leads_shard() const {
  return local_.is_named() && log_.primary_right() && local_.leased() && restart_.may_serve();
}

// Gossip lists deleted slots for some more seconds. The log of this shard shows at once that it has none.
bool has_lost_its_slots(const LocalNode& local) {
  const SlotSet unserved = unserved_slots(local);
  const bool is_emptied =
      local.leased() && !local.log.slots().owns_any() && (unserved | local.slots_of(local.shard())).any();
  return local.settings.policy().can_be_demoted && (unserved.all() || is_emptied);
}

// A demoted server that has restarted withdraws the slots in its saved gossip once it leads its shard again.
bool Following::may_list_former_slots() const {
  constexpr Duration time_to_withdraw = seconds(10);
  return !s_.demoted_to.empty() && !s_.shard_has_had_slots && now_ < local_.started + time_to_withdraw &&
         !unserved_slots(local_).all();
}

std::vector<ServerAddress> Following::servers_of_source() const {
  std::set<ServerAddress> servers(source_servers().begin(), source_servers().end());
  if (topology() != nullptr && !source_is_this_cluster()) {
    for (const auto& node : topology()->nodes) {
      if (const auto address = parse_address(node.address)) servers.insert(*address);
    }
  }
  return {servers.begin(), servers.end()};
}

bool Following::source_is_this_cluster() const {
  const auto* source = topology();
  const auto is_member = [&](const source::Shard& shard) {
    const auto id = NodeId::parse(shard.id);
    return id && view_.member(*id) != nullptr;
  };
  return source != nullptr && source->runs_module &&
         ((source->is_configured_alike && s_.demoted_to.empty()) ||
          std::ranges::any_of(source->shards, is_member));
}

std::vector<source::NativeServer> Following::unfollowed_servers() const {
  auto servers = s_.monitor.native_servers();
  const SlotSet unserved = unserved_slots(local_);
  std::erase_if(servers, [&](const source::NativeServer& server) {
    const auto takes_care_of_it = [&](const source::Shard& shard) {
      const bool answers = shard.answers && !s_.monitor.has_lost_source();
      return (answers && shard.includes(server.history, server.offset)) ||
             (shard.primary == server.primary && (answers || (shard.slots & unserved).none()));
    };
    return topology() != nullptr && std::ranges::any_of(topology()->shards, takes_care_of_it);
  });
  return servers;
}

// Such a server may have the newest copy. And after the cutover, the source would no longer lead it to this cluster.
std::string Following::unmet_server_text() const {
  for (const auto& [id, peer] : s_.monitor.peers()) {
    if (view_.member(id) == nullptr && s_.demoted_to.empty())
      return peer.address.text() + " has not joined this cluster yet: wait for that, or stop that server";
  }
  return "";
}

// Without cluster mode or Sentinels, nothing demotes a primary that returns after a failover.
std::optional<ServerAddress> Following::rival_primary() const {
  if (topology() == nullptr || !topology()->nodes.empty()) return std::nullopt;
  const auto& shard = topology()->shards.front();
  for (const auto& server : s_.monitor.native_servers()) {
    if (!server.primary && server.address != shard.primary && server.run_id != shard.run_id)
      return server.address;
  }
  return std::nullopt;
}

bool Following::has_followed_another_than(const source::Shard& shard) const {
  return recorded_primary(local_).value_or(shard.primary) != shard.primary;
}

bool Following::has_to_choose_primary() const {
  if (!rival_primary()) return false;
  const auto& shard = topology()->shards.front();
  return !has_copy_of(shard) && recorded_primary(local_) != shard.primary;
}

std::optional<FollowedShard> Following::last_followed() const {
  if (const auto* shard = followed_shard()) return FollowedShard{shard->primary, shard->slots};
  const auto* record = source_record(local_);
  if (record == nullptr && (topology() != nullptr || engine_.keys == 0)) return std::nullopt;
  const auto recorded = record != nullptr ? record->followed : published_source(local_);
  return recorded && has_data_of_another_shard(local_, *recorded) ? std::nullopt : recorded;
}

const source::Topology* Following::topology() const {
  const auto& known = s_.monitor.topology();
  return known ? &*known : nullptr;
}

const source::Shard* Following::followed_shard() const {
  return topology() == nullptr ? nullptr : topology()->with_id(s_.place.source_id);
}

bool Following::is_follower() const {
  if (!is_active() || settings_.arbiter || s_.shard_has_had_slots) return false;
  return local_.is_named() && !shard_may_serve();
}

std::optional<ServerAddress> Following::primary_to_follow() const {
  if (!is_follower() || machine_.has_final_copy()) return std::nullopt;
  if (const auto* record = open_cutover(local_)) return record->source.primary;
  const auto* shard = followed_shard();
  if (shard == nullptr || source_is_this_cluster() || s_.place.joins_group) return std::nullopt;
  return shard->primary;
}

bool Following::is_settled_without_slots() const {
  return is_follower() && leads_shard() && !log_.slots().owns_any();
}

bool Following::has_given_up_slots() const {
  return is_settled_without_slots() && source_record(local_) != nullptr && source_record(local_)->has_served;
}

bool Following::awaits_slots() const { return !source_servers().empty() && !s_.is_complete; }

bool Following::is_starting() const {
  constexpr Duration first_topology = seconds(5);
  return is_active() && awaits_slots() && topology() == nullptr && !local_.cluster_has_slots() &&
         now_ < local_.started + first_topology;
}

std::string Following::followed_text() const {
  if (!is_active() || (s_.is_complete && !is_follower())) return "";
  // The other cluster ends its fence when it reads an address here, so it must be certain that this shard has no slots.
  const auto followed = local_.leased() && !shard_may_serve() ? last_followed() : std::nullopt;
  return followed ? followed->primary.text() : "nobody-yet";
}

std::optional<Duration> Following::lag(Instant now) const {
  const auto measured = is_follower() ? s_.lag.lag(now) : std::nullopt;
  // A primary that has given its slots to another standby still answers, but the writes go there.
  if (!measured || !s_.monitor.has_lost_source() || topology() == nullptr) return measured;
  return std::max(*measured, now - topology()->read_at);
}

}  // namespace vswim::core::cutover
