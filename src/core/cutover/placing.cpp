#include "core/cutover/placing.hpp"

#include <iterator>

#include "core/node/peers.hpp"
#include "core/node/slot_batch.hpp"
#include "core/node/source_records.hpp"
#include "core/routing/endpoints.hpp"

namespace vswim::core::cutover {

namespace {

constexpr Duration check_interval = milliseconds(300);
constexpr Duration time_to_meet = seconds(5);
constexpr Duration vacancy_timeout =
    seconds(3);  // After a failover at the source, its follower needs a moment to say so.
constexpr std::string_view no_copy_suffix = " new";

std::string follower_key(const NodeId& node) { return "node:" + node.hex() + ":follows"; }

bool has_data(const EngineReport& engine) { return engine.keys > 0 || engine.link_up; }

}  // namespace

// ---- the other followers ----

// A follower of release 95ba3dd publishes nothing, but its primary lists it.
const source::Shard* Placing::shard_that_lists(const NodeId& node) const {
  const auto endpoint = endpoint_of(view_, settings_, node);
  for (const auto& shard : following_.topology()->shards) {
    if (std::ranges::any_of(shard.replicas,
                            [&](const auto& replica) { return endpoint.is_at(replica.text()); }))
      return &shard;
  }
  return nullptr;
}

std::optional<Group> Placing::group_of(const contract::Member& member) const {
  if (member.health == contract::Health::fail || view_.info(member.id) == nullptr) return std::nullopt;
  const auto* published = view_.global().value(follower_key(member.id));
  const auto primary =
      published == nullptr ? std::nullopt : parse_address(published->substr(0, published->find(' ')));
  const auto* shard = primary                                ? following_.topology()->with_primary(*primary)
                      : !accepts_versions(local_, member.id) ? shard_that_lists(member.id)
                                                             : nullptr;
  if (shard == nullptr) return std::nullopt;
  Group group{member.shard, member.id, shard->id, !primary || !published->ends_with(no_copy_suffix),
              preference_of(local_, member.id)};
  std::ranges::copy_if(view_.members_of(member.shard), std::back_inserter(group.replicas),
                       [&](const NodeId& node) { return node != member.id && view_.is_alive(node); });
  return group;
}

// The servers are configured alike, so their bus ports are as far from their client ports as this server's_.
std::optional<Address> Placing::bus_address(const ServerAddress& server) const {
  constexpr int usual_distance = 10'000, highest_port = 65'535;
  const auto own = settings_.tls_replication ? settings_.tls_port : settings_.port;
  const int port =
      server.port + (own == 0 || settings_.bus_port <= own ? usual_distance : settings_.bus_port - own);
  return port > highest_port ? std::nullopt : Address::parse(server.host, static_cast<std::uint16_t>(port));
}

// Returns servers that belong in one cluster with this one, and are not its members yet.
std::vector<Address> Placing::servers_to_meet() const {
  std::vector<Address> found;
  const auto add = [&](const std::optional<NodeId>& id, const ServerAddress& server) {
    const auto bus = bus_address(server);
    if (id && bus && view_.member(*id) == nullptr) found.push_back(*bus);
  };
  if (!following_.demoted_to().empty()) return found;
  if (const auto* source = following_.topology(); source != nullptr && source->is_configured_alike) {
    for (const auto& shard : source->shards)
      add(NodeId::parse(shard.id), {shard.ip.empty() ? shard.primary.host : shard.ip, shard.primary.port});
  } else {
    for (const auto& [id, peer] : following_.monitor().peers()) {
      add(id, peer.address);
      // A member that answers clients long after it has failed may have joined another group of servers without this one.
      const auto* member = view_.member(id);
      const bool has_left = member != nullptr && !member->answers_probes &&
                            member->health == contract::Health::fail &&
                            peer.seen_at > member->suspected_at + time_to_meet;
      if (const auto bus = has_left ? bus_address(peer.address) : std::nullopt) found.push_back(*bus);
    }
  }
  return found;
}

// In a migration in place, the source still lists the restarted servers as its own nodes.
const source::NodeLine* Placing::line_in_source(const NodeId& node) const {
  const auto endpoint = endpoint_of(view_, settings_, node);
  const auto& lines = following_.topology()->nodes;
  const auto found =
      std::ranges::find_if(lines, [&](const auto& line) { return endpoint.is_at(line.address); });
  return found == lines.end() || following_.source_is_this_cluster() ? nullptr : &*found;
}

// ---- which shard of the source this server follows ----

// A dump and the stream tell whose data this is. After a restart with an append-only file, the log or the keys do.
const source::Shard* Placing::shard_of_data() const {
  const auto& source = *following_.topology();
  const auto same = std::ranges::find_if(source.shards,
                                         [&](const auto& shard) { return shard.continues(engine_.history); });
  if (same != source.shards.end() && (has_data(engine_) || copy_.is_as_loaded())) return &*same;
  if (const auto* record = open_cutover(local_)) return source.with_primary(record->source.primary);
  if (const auto* current = following_.followed_shard()) return current;
  // The keys may be in slots that have moved since, so they count only if the file is not known to be this shard's.
  const auto recorded =
      source_record(local_) != nullptr ? following_.last_followed() : published_source(local_);
  const bool is_recorded = recorded && engine_.loaded_of == local_.shard() && engine_.keys > 0;
  const SlotSet slots = is_recorded ? recorded->slots : with_keys(local_, SlotSet().set());
  const auto shared_slots = [&](const source::Shard& shard) { return (shard.slots & slots).count(); };
  const auto most = std::ranges::max_element(source.shards, {}, shared_slots);
  if (shared_slots(*most) > 0) return &*most;
  const auto followed = following_.last_followed();
  return followed ? source.with_primary(followed->primary) : nullptr;
}

const source::Shard* Placing::shard_for_newcomer(std::vector<Group> others) {
  const auto& source = *following_.topology();
  const auto* line = line_in_source(local_.self());
  if (const auto* former = line == nullptr ? nullptr : source.with_id(line->primary_id)) return former;
  std::erase_if(others, [&](const Group& group) { return group.follower == local_.self(); });
  const auto neediest = neediest_shards(others, source);
  if (std::ranges::count(neediest, following_.followed_shard()) > 0) return following_.followed_shard();
  return neediest.empty() ? nullptr : neediest[rng_.below(neediest.size())];
}

// An empty server first meets the other followers, so that a shard's data crosses the link to the source only once.
bool Placing::is_meeting() const {
  const auto is_unknown = [&](const auto& member) { return view_.info(member.first) == nullptr; };
  return now_ < local_.started + time_to_meet &&
         (!servers_to_meet().empty() || std::ranges::any_of(view_.members(), is_unknown));
}

void Placing::choose_shard(const std::vector<Group>& followers) {
  auto place = following_.place();
  if (place.is_reassigned) return;
  const auto* shard = shard_of_data();
  const auto is_followed_by_others = [&] {
    const auto* main = shard == nullptr ? nullptr : main_group(followers, shard->id);
    return main != nullptr && main->shard != local_.shard();
  };
  const bool is_newcomer =
      following_.is_follower() && local_.only_member() && !has_data(engine_) && !engine_.sync_in_progress;
  // Keys that fit no shard may be the last copy of a primary that does not answer, or that has given up its slots in a cutover.
  const bool may_drop_keys =
      engine_.keys == 0 || (local_.leased() && open_cutover(local_) == nullptr &&
                            std::ranges::all_of(following_.topology()->shards, &source::Shard::answers));
  if (is_newcomer && shard == nullptr && is_meeting()) return;
  if (following_.is_follower() && (shard == nullptr ? may_drop_keys : is_newcomer && is_followed_by_others()))
    shard = shard_for_newcomer(followers);
  place.joins_group = is_newcomer && is_followed_by_others();
  if (shard != nullptr) place.source_id = shard->id;
  following_.set_place(std::move(place));
}

// ---- which shard of this cluster it belongs to ----

// Returns true while this server is needed for a shard that nobody follows.
bool Placing::serve_as_spare(const std::vector<Group>& followers) {
  const auto is_listed = [&](const auto& member) { return line_in_source(member.first) != nullptr; };
  const auto assignments = assign_spares(followers, *following_.topology());
  const auto own = assignments.find(local_.self());
  if (own == assignments.end() || following_.monitor().silence(now_) || !unserved_slots(local_).all() ||
      std::ranges::any_of(view_.members(), is_listed)) {
    s_.offered.clear();
    return false;
  }
  if (std::exchange(s_.offered, own->second) != own->second) s_.offered_since = now_;
  if (now_ < s_.offered_since + vacancy_timeout || !changes_.may_move() || cutover_record(local_) != nullptr)
    return true;
  out_.notice("nobody follows " + following_.topology()->with_id(own->second)->primary.text() +
              ", and another server has a copy of this one's data: following that primary instead");
  if (following_.is_follower()) {
    following_.set_place({own->second, following_.place().joins_group, true});
  } else {
    changes_.relocation.leave();  // It is a newcomer then.
  }
  return true;
}

std::optional<ShardId> Placing::shard_to_join(const std::vector<Group>& followers) const {
  if (settings_.policy().has_one_shard && local_.owner_of(0)) return local_.owner_of(0);
  const auto followed = following_.last_followed();
  if (followed && (followed->slots & unserved_slots(local_)).none())
    return local_.owner_of(runs(followed->slots).front().first);
  // Without the source, the copies are kept apart until a forced cutover has chosen the newest.
  const auto* shard = following_.followed_shard();
  if (shard == nullptr || !shard->answers || following_.monitor().silence(now_)) return std::nullopt;
  const auto own = std::ranges::find(followers, local_.self(), &Group::follower);
  const bool is_ready = following_.place().joins_group ||
                        (own != followers.end() && own->has_copy && own->source_id == shard->id);
  const auto* main = main_group(followers, shard->id);
  return is_ready && main != nullptr ? std::optional(main->shard) : std::nullopt;
}

void Placing::join_shard(const std::vector<Group>& followers) {
  // Another follower may have copied the source that this one refuses.
  if (!local_.cluster_has_slots() && !safeguards_.why_source_is_refused().empty()) return;
  const auto shard = shard_to_join(followers);
  if (!shard || *shard == local_.shard() || !changes_.may_move() || safeguards_.keeps_newer_copy(*shard))
    return;
  out_.notice("this server has the data of " + local_.name_of(*shard) + ": becoming its replica");
  changes_.relocation.join(*shard);
}

// Two followers may join each other's shard at the same moment, which leaves one of them behind without a primary.
void Placing::leave_abandoned_shard() {
  const auto& named = log_.primaryship();
  const bool is_abandoned =
      local_.is_replica_role() && view_.has_left(named->node) && !log_.slots().owns_any();
  if (!is_abandoned || copy_.grade() != CopyGrade::none || following_.monitor().silence(now_) ||
      !changes_.may_move())
    return;
  out_.notice("the follower of this shard has left it: looking for another place");
  changes_.relocation.leave();
}

std::vector<Group> Placing::groups() const {
  std::vector<Group> found;
  if (following_.topology() == nullptr) return found;
  for (const auto& [id, member] : view_.members()) {
    if (auto group = group_of(member)) found.push_back(std::move(*group));
  }
  // Release 95ba3dd knows no priorities, and all members have to make the same choice.
  if (std::ranges::any_of(found,
                          [&](const Group& group) { return !accepts_versions(local_, group.follower); })) {
    for (auto& group : found) group.preference = {};
  }
  return found;
}

void Placing::step(bool has_new_topology) {
  if (has_new_topology) s_.next_check = now_;
  if (!local_.engine.is_known() || engine_.loading || !clock_.every(check_interval, s_.next_check)) return;
  const auto followers = groups();
  if (following_.topology() != nullptr && !settings_.arbiter) choose_shard(followers);
  if (!machine_.is_idle()) return;
  // A replica loses its lease if its follower and it have ended up in different clusters. If it has restarted since, it does not
  // even know its role.
  const bool is_stranded = !local_.leased() && !local_.is_named() && !local_.cluster_has_slots();
  const bool may_meet = (following_.is_follower() || settings_.arbiter || is_stranded) &&
                        (local_.alone() || !following_.is_complete());
  if (auto others = may_meet ? servers_to_meet() : std::vector<Address>{}; !others.empty()) {
    newcomer_.look_at(std::move(others));
    if (local_.alone()) return;
  }
  if (following_.topology() != nullptr && serve_as_spare(followers)) return;
  if (following_.is_follower() && open_cutover(local_) == nullptr) return join_shard(followers);
  if (following_.topology() != nullptr) leave_abandoned_shard();
}

void Placing::publish() {
  if (!operations_.may_follow(s_.gossip)) return;
  contract::Batch batch;
  // Only a recent copy counts, so that no follower becomes the replica of one with older data.
  constexpr Duration longest_lag = seconds(5);
  const auto age = following_.lag(now_);
  const bool has_copy = age && *age < longest_lag && !following_.place().is_reassigned;
  const auto primary =
      machine_.is_idle() ? following_.primary_to_follow() : std::optional(machine_.record().source.primary);
  // Nobody should join a follower that is leaving its shard.
  local_.add_if_changed(batch, follower_key(local_.self()),
                        primary && !operations_.is_moving_node()
                            ? std::optional(primary->text().append(has_copy ? "" : no_copy_suffix))
                            : std::nullopt);
  if (!settings_.policy().presents_cluster) {  // The Sentinel port knows only gossip.
    const auto may_be_replaced = [&](const source::Shard& shard) {
      return following_.has_to_choose_primary() ||
             (following_.has_followed_another_than(shard) && !following_.has_copy_of(shard));
    };
    const bool follows = following_.topology() != nullptr && !following_.was_ended() &&
                         !(following_.is_complete() && local_.cluster_has_slots()) &&
                         !may_be_replaced(following_.topology()->shards.front());
    const auto* source = follows ? &following_.topology()->shards.front().primary : nullptr;
    local_.add_if_changed(
        batch, "node:" + local_.self().hex() + ":outside",
        follows ? std::optional(source->host + " " + std::to_string(source->port)) : std::nullopt);
  }
  if (!batch.empty()) s_.gossip = operations_.write_gossip(std::move(batch));
}

}  // namespace vswim::core::cutover
