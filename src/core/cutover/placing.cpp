// Finds this server's place: the shard of the source that it follows, the cluster of the other followers, and its shard there.
// Followers tell each other by gossip whom they follow, and placement.hpp draws the conclusions.
#include <algorithm>

#include "core/cutover/state.hpp"
#include "core/failover/standing.hpp"
#include "core/routing/endpoints.hpp"
#include "core/slots/slot_batch.hpp"

namespace vswim::core::cutover {

namespace {

constexpr Duration check_interval = milliseconds(300);
constexpr Duration time_to_meet = seconds(5);
constexpr Duration vacancy_timeout =
    seconds(3);  // After a failover at the source, its follower needs a moment to say so.
constexpr std::string_view no_copy_suffix = " new";

std::string follower_key(const NodeId& node) { return "node:" + node.hex() + ":follows"; }

bool has_data(const EngineReport& engine) { return engine.keys > 0 || engine.link_up; }

// ---- the other followers ----

// A follower of release 95ba3dd publishes nothing, but its primary lists it.
const source::Shard* shard_that_lists(const Machine& m, const NodeId& node) {
  const auto endpoint = endpoint_of(m.view, m.settings, node);
  for (const auto& shard : topology(m)->shards) {
    if (std::ranges::any_of(shard.replicas,
                            [&](const auto& replica) { return endpoint.is_at(replica.text()); }))
      return &shard;
  }
  return nullptr;
}

std::optional<Group> group_of(const Machine& m, const contract::Member& member) {
  if (member.health == contract::Health::fail || m.view.info(member.id) == nullptr) return std::nullopt;
  const auto* published = m.view.global().value(follower_key(member.id));
  const auto primary =
      published == nullptr ? std::nullopt : parse_address(published->substr(0, published->find(' ')));
  const auto* shard = primary                           ? topology(m)->with_primary(*primary)
                      : !accepts_versions(m, member.id) ? shard_that_lists(m, member.id)
                                                        : nullptr;
  if (shard == nullptr) return std::nullopt;
  Group group{member.shard, member.id, shard->id, !primary || !published->ends_with(no_copy_suffix),
              preference_of(m, member.id)};
  std::ranges::copy_if(m.view.members_of(member.shard), std::back_inserter(group.replicas),
                       [&](const NodeId& node) { return node != member.id && m.view.is_alive(node); });
  return group;
}

// The servers are configured alike, so their bus ports are as far from their client ports as this server's.
std::optional<Address> bus_address(const Machine& m, const ServerAddress& server) {
  constexpr int usual_distance = 10'000, highest_port = 65'535;
  const auto own = m.settings.tls_replication ? m.settings.tls_port : m.settings.port;
  const int port =
      server.port + (own == 0 || m.settings.bus_port <= own ? usual_distance : m.settings.bus_port - own);
  return port > highest_port ? std::nullopt : Address::parse(server.host, static_cast<std::uint16_t>(port));
}

// Returns servers that belong in one cluster with this one, and are not its members yet.
std::vector<Address> servers_to_meet(const Machine& m) {
  std::vector<Address> found;
  const auto add = [&](const std::optional<NodeId>& id, const ServerAddress& server) {
    const auto bus = bus_address(m, server);
    if (id && bus && m.view.member(*id) == nullptr) found.push_back(*bus);
  };
  if (!m.cutover->demoted_to.empty()) return found;
  if (const auto* source = topology(m); source != nullptr && source->is_configured_alike) {
    for (const auto& shard : source->shards)
      add(NodeId::parse(shard.id), {shard.ip.empty() ? shard.primary.host : shard.ip, shard.primary.port});
  } else {
    for (const auto& [id, peer] : m.cutover->monitor.peers()) add(id, peer.address);
  }
  return found;
}

// In a migration in place, the source still lists the restarted servers as its own nodes.
const source::NodeLine* line_in_source(const Machine& m, const NodeId& node) {
  const auto endpoint = endpoint_of(m.view, m.settings, node);
  const auto& lines = topology(m)->nodes;
  const auto found =
      std::ranges::find_if(lines, [&](const auto& line) { return endpoint.is_at(line.address); });
  return found == lines.end() || source_is_this_cluster(m) ? nullptr : &*found;
}

// ---- which shard of the source this server follows ----

// A dump and the stream tell whose data this is. After a restart with an append-only file, the log or the keys do.
const source::Shard* shard_of_data(const Machine& m) {
  const auto& source = *topology(m);
  const auto& engine = m.engine.report;
  const auto same =
      std::ranges::find_if(source.shards, [&](const auto& shard) { return shard.continues(engine.history); });
  if (same != source.shards.end() && (has_data(engine) || m.copy.is_as_loaded())) return &*same;
  if (const auto* record = cutover_record(m); record != nullptr && !record->is_complete)
    return source.with_primary(record->source.primary);
  if (const auto* current = followed_shard(m)) return current;
  const auto slots_with_keys = [&](const source::Shard& shard) { return with_keys(m, shard.slots).count(); };
  const auto most = std::ranges::max_element(source.shards, {}, slots_with_keys);
  if (slots_with_keys(*most) > 0) return &*most;
  const auto followed = last_followed(m);
  return followed ? source.with_primary(followed->primary) : nullptr;
}

const source::Shard* shard_for_newcomer(Machine& m, std::vector<Group> others) {
  const auto& source = *topology(m);
  const auto* line = line_in_source(m, m.view.self());
  if (const auto* former = line == nullptr ? nullptr : source.with_id(line->primary_id)) return former;
  std::erase_if(others, [&](const Group& group) { return group.follower == m.view.self(); });
  const auto neediest = neediest_shards(others, source);
  if (std::ranges::count(neediest, followed_shard(m)) > 0) return followed_shard(m);
  return neediest.empty() ? nullptr : neediest[m.rng.below(neediest.size())];
}

// An empty server first meets the other followers, so that a shard's data crosses the link to the source only once.
bool is_meeting(const Machine& m) {
  const auto is_unknown = [&](const auto& member) { return m.view.info(member.first) == nullptr; };
  return m.now < m.started + time_to_meet &&
         (!servers_to_meet(m).empty() || std::ranges::any_of(m.view.members(), is_unknown));
}

void choose_shard(Machine& m, const std::vector<Group>& followers) {
  auto& place = m.cutover->place;
  const auto& engine = m.engine.report;
  const auto* shard = followed_shard(m);
  place.is_reassigned = place.is_reassigned && shard != nullptr && !shard->continues(engine.history);
  if (place.is_reassigned) return;
  shard = shard_of_data(m);
  const auto is_followed_by_others = [&] {
    const auto* main = shard == nullptr ? nullptr : main_group(followers, shard->id);
    return main != nullptr && main->shard != m.view.own_shard();
  };
  const bool is_newcomer = is_follower(m) && m.only_member() && !has_data(engine) && !engine.sync_in_progress;
  // Keys that fit no shard may be the last copy of a primary that does not answer.
  const bool may_drop_keys =
      engine.keys == 0 || std::ranges::all_of(topology(m)->shards, &source::Shard::answers);
  if (is_newcomer && shard == nullptr && is_meeting(m)) return;
  if (is_follower(m) && (shard == nullptr ? may_drop_keys : is_newcomer && is_followed_by_others()))
    shard = shard_for_newcomer(m, followers);
  place.joins_group = is_newcomer && is_followed_by_others();
  if (shard != nullptr) place.source_id = shard->id;
}

// ---- which shard of this cluster it belongs to ----

// Returns true while this server is needed for a shard that nobody follows.
bool serve_as_spare(Machine& m, const std::vector<Group>& followers) {
  auto& place = m.cutover->place;
  const auto is_listed = [&](const auto& member) { return line_in_source(m, member.first) != nullptr; };
  const auto assignments = assign_spares(followers, *topology(m));
  const auto own = assignments.find(m.view.self());
  if (own == assignments.end() || m.cutover->monitor.silence(m.now) || !unserved_slots(m).all() ||
      std::ranges::any_of(m.view.members(), is_listed)) {
    place.offered.clear();
    return false;
  }
  if (std::exchange(place.offered, own->second) != own->second) place.offered_since = m.now;
  if (m.now < place.offered_since + vacancy_timeout || !may_move(m) || cutover_record(m) != nullptr)
    return true;
  m.note(NoteLevel::notice,
         "nobody follows " + topology(m)->with_id(own->second)->primary.text() +
             ", and another server has a copy of this one's data: following that primary instead");
  if (is_follower(m)) {
    place.source_id = own->second;
    place.is_reassigned = true;
  } else {
    leave_by_itself(m);  // It is a newcomer then.
  }
  return true;
}

std::optional<ShardId> shard_to_join(const Machine& m, const std::vector<Group>& followers) {
  if (!m.settings.slots && m.owner_of(0)) return m.owner_of(0);
  const auto followed = last_followed(m);
  if (followed && (followed->slots & unserved_slots(m)).none())
    return m.owner_of(runs(followed->slots).front().first);
  // Without the source, the copies are kept apart until a forced cutover has chosen the newest.
  const auto* shard = followed_shard(m);
  if (shard == nullptr || !shard->answers || m.cutover->monitor.silence(m.now)) return std::nullopt;
  const auto own = std::ranges::find(followers, m.view.self(), &Group::follower);
  const bool is_ready = m.cutover->place.joins_group ||
                        (own != followers.end() && own->has_copy && own->source_id == shard->id);
  const auto* main = main_group(followers, shard->id);
  return is_ready && main != nullptr ? std::optional(main->shard) : std::nullopt;
}

void join_shard(Machine& m, const std::vector<Group>& followers) {
  // Another follower may have copied the source that this one refuses.
  if (!cluster_has_slots(m) && !why_source_is_refused(m).empty()) return;
  const auto shard = shard_to_join(m, followers);
  if (!shard || *shard == m.view.own_shard() || !may_move(m) || keeps_newer_copy(m, *shard)) return;
  m.note(NoteLevel::notice, "this server has the data of " + m.name_of(*shard) + ": becoming its replica");
  move_by_itself(m, *shard);
}

// Two followers may join each other's shard at the same moment, which leaves one of them behind without a primary.
void leave_abandoned_shard(Machine& m) {
  const auto& named = m.log.primaryship();
  const bool is_abandoned = m.is_replica_role() && m.view.has_left(named->node) && !m.log.slots().owns_any();
  if (!is_abandoned || m.copy.grade() != CopyGrade::none || m.cutover->monitor.silence(m.now) || !may_move(m))
    return;
  m.note(NoteLevel::notice, "the follower of this shard has left it: looking for another place");
  leave_by_itself(m);
}

void add_if_changed(const Machine& m, contract::Batch& batch, const std::string& key,
                    std::optional<std::string> wanted) {
  const auto* present = m.view.global().value(key);
  if (present == nullptr ? wanted.has_value() : *present != wanted)
    batch.push_back({key, std::move(wanted), m.view.global().revision(key)});
}

}  // namespace

std::vector<Group> groups(const Machine& m) {
  std::vector<Group> found;
  if (topology(m) == nullptr) return found;
  for (const auto& [id, member] : m.view.members()) {
    if (auto group = group_of(m, member)) found.push_back(std::move(*group));
  }
  // Release 95ba3dd knows no priorities, and all members have to make the same choice.
  if (std::ranges::any_of(found, [&](const Group& group) { return !accepts_versions(m, group.follower); })) {
    for (auto& group : found) group.preference = {};
  }
  return found;
}

void step_placing(Machine& m) {
  auto& s = *m.cutover;
  if (!m.engine.known || m.engine.report.loading || !m.every(check_interval, s.place.next_check)) return;
  const auto followers = groups(m);
  if (topology(m) != nullptr && !m.settings.arbiter) choose_shard(m, followers);
  if (!s.takeover.machine.is_idle()) return;
  // A replica loses its lease if its follower and it have ended up in different clusters.
  const bool is_stranded = !m.leased() && m.is_replica_role() && !cluster_has_slots(m);
  const bool may_meet =
      (is_follower(m) || m.settings.arbiter || is_stranded) && (m.alone() || !s.is_complete);
  if (auto others = may_meet ? servers_to_meet(m) : std::vector<Address>{}; !others.empty()) {
    look_at(m, std::move(others));
    if (m.alone()) return;
  }
  if (topology(m) != nullptr && serve_as_spare(m, followers)) return;
  if (is_follower(m)) return join_shard(m, followers);
  if (topology(m) != nullptr) leave_abandoned_shard(m);
}

void publish_place(Machine& m) {
  auto& s = *m.cutover;
  if (!next_may_go(m, s.place.gossip)) return;
  contract::Batch batch;
  // Only a recent copy counts, so that no follower becomes the replica of one with older data.
  constexpr Duration longest_lag = seconds(5);
  const auto age = lag(m, m.now);
  const bool has_copy = age && *age < longest_lag && !s.place.is_reassigned;
  const auto primary = s.takeover.machine.is_idle()
                           ? primary_to_follow(m)
                           : std::optional(s.takeover.machine.record().source.primary);
  // Nobody should join a follower that is leaving its shard.
  add_if_changed(m, batch, follower_key(m.view.self()),
                 primary && !a_node_moves(m)
                     ? std::optional(primary->text().append(has_copy ? "" : no_copy_suffix))
                     : std::nullopt);
  if (!m.settings.slots) {  // The Sentinel port knows only gossip.
    const bool follows = topology(m) != nullptr && !s.was_ended && !(s.is_complete && cluster_has_slots(m));
    const auto* source = follows ? &topology(m)->shards.front().primary : nullptr;
    add_if_changed(m, batch, "node:" + m.view.self().hex() + ":outside",
                   follows ? std::optional(source->host + " " + std::to_string(source->port)) : std::nullopt);
  }
  if (!batch.empty()) s.place.gossip = write_gossip(m, contract::Scope::global, std::move(batch));
}

}  // namespace vswim::core::cutover
