// Where this server belongs while the cluster lives elsewhere: whose data it has, with whom it forms this cluster, and what
// clients are told of slots that nobody has here.
#include "core/outside/outside.hpp"

#include <algorithm>
#include <tuple>

#include "core/failover/standing.hpp"
#include "core/formation/formation.hpp"
#include "core/machine.hpp"
#include "core/routing/endpoints.hpp"
#include "core/slots/slot_batch.hpp"

namespace vswim::core {

namespace {

constexpr std::uint16_t bus_offset = 10'000;
constexpr Duration place_interval = milliseconds(300);  // clients wait for its answers
constexpr Duration first_look = seconds(5);

// They are configured alike: their bus is as far from their port as this one's.
std::optional<Address> bus_of(const Machine& m, const ServerAddress& server) {
  const auto own = m.settings.tls_replication ? m.settings.tls_port : m.settings.port;
  const bool usual = own == 0 || m.settings.bus_port <= own;
  const int port = server.port + (usual ? bus_offset : m.settings.bus_port - own);
  return port > 65'535 ? std::nullopt : Address::parse(server.host, static_cast<std::uint16_t>(port));
}

// Returns false if no shard has a slot with keys on this server.
bool choose_by_keys(Machine& m) {
  const auto slots_with_keys = [&](const OutsideShard& shard) { return with_keys(m, shard.slots).count(); };
  const auto& shards = m.outside.watch.picture()->shards;
  const auto most = std::ranges::max_element(shards, {}, slots_with_keys);
  if (most == shards.end() || slots_with_keys(*most) == 0) return false;
  m.outside.chosen = most->id;
  return true;
}

// A dump and the stream tell whose data this is. After loading an append-only file only the keys do. An empty server takes the
// shard that has the fewest followers.
void choose(Machine& m) {
  auto& s = m.outside;
  const auto& shards = s.watch.picture()->shards;
  const auto& history = m.engine.report.history;
  const auto same = std::ranges::find_if(shards, [&](const auto& shard) { return shard.has(history); });
  const auto& record = m.log.outside();
  const auto noted =
      record ? std::ranges::find(shards, record->value.primary, &OutsideShard::primary) : shards.end();
  if (same != shards.end() || noted != shards.end()) {
    s.chosen = (same != shards.end() ? same : noted)->id;
  } else if (shard_outside(m) == nullptr && follows_outside(m) && !choose_by_keys(m)) {
    // These keys may be the last copy of a primary that does not answer: another shard's would replace them.
    const auto is_silent = [](const auto& shard) { return !shard.answers; };
    if (m.engine.report.keys > 0 && std::ranges::any_of(shards, is_silent)) return;
    std::vector<const OutsideShard*> fewest;
    for (const auto& shard : shards) {
      if (!shard.answers) continue;
      const auto least = fewest.empty() ? shard.followers.size() : fewest.front()->followers.size();
      if (shard.followers.size() < least) fewest.clear();
      if (shard.followers.size() <= least) fewest.push_back(&shard);
    }
    if (fewest.empty()) return;
    s.chosen = fewest[m.rng.below(fewest.size())]->id;
  }
}

// Members of the cluster that this server belongs in, and are not of its present one.
std::vector<Address> strangers(const Machine& m) {
  std::map<NodeId, ServerAddress> wanted;
  const auto& picture = m.outside.watch.picture();
  if (picture && picture->home) {
    for (const auto& shard : picture->shards) {
      const auto& at = shard.primary;
      if (const auto id = NodeId::parse(shard.id))
        wanted[*id] = {shard.ip.empty() ? at.host : shard.ip, at.port};
    }
  } else {
    wanted = m.outside.watch.companions();
  }
  std::vector<Address> found;
  for (const auto& [id, at] : wanted) {
    const auto bus = bus_of(m, at);
    if (m.view.member(id) == nullptr && bus) found.push_back(*bus);
  }
  return found;
}

// Of those that follow one primary there all but one become replicas of that one here.
std::optional<ShardId> better_place(const Machine& m) {
  if (!m.settings.slots && m.owner_of(0)) return m.owner_of(0);
  const auto* followed = shard_outside(m);
  if (followed == nullptr) return std::nullopt;
  const auto shard_of = [&](const NodeId& id) {
    const auto* member = m.view.member(id);
    return member == nullptr || id == m.view.self() ? std::nullopt : std::optional(member->shard);
  };
  if (is_home(m)) {
    const auto id = NodeId::parse(followed->id);
    return id ? shard_of(*id) : std::nullopt;
  }
  std::vector<NodeId> beside{m.view.self()};
  for (const auto& companion : m.outside.watch.companions()) {
    const auto& id = companion.first;
    const auto is_it = [&](const OutsideFollower& one) { return m.outside.watch.is_at(id, one.at); };
    if (std::ranges::none_of(followed->followers, is_it)) continue;
    if (id != m.view.self() && m.view.info(id) == nullptr)
      return std::nullopt;  // Its priority is not known yet.
    beside.push_back(id);
  }
  const bool by_id = std::ranges::any_of(beside, [&](const NodeId& id) { return priority_of(m, id) == 0; });
  // A follower that already has replicas stays where it is, so newcomers have to join it.
  return shard_of(std::ranges::min(beside, {}, [&](const NodeId& id) {
    const auto shard = shard_of(id);
    const bool is_alone = !shard || m.view.members_of(*shard).size() < 2;
    return std::tuple(is_alone, preference_of(m, by_id ? m.view.self() : id), id);
  }));
}

void find_place(Machine& m) {
  if (!m.only_member()) return;
  if (auto others = strangers(m); !others.empty() && (m.alone() || !m.outside.over))
    return look_at(m, std::move(others));
  // Another follower may have copied the source that this one refuses.
  if (m.settings.arbiter || (!cluster_has_slots(m) && !why_source_is_refused(m).empty())) return;
  const auto place = better_place(m);
  if (!place || *place == m.view.own_shard() || !may_move(m) || keeps_newer_copy(m, *place)) return;
  m.note(NoteLevel::notice, "this server has the data of " + m.name_of(*place) + ": becoming its replica");
  move_by_itself(m, *place);
}

void look_around(Machine& m) {
  auto& s = m.outside;
  if (s.over && !follows_outside(m) && !awaits_first_look(m)) return;
  for (auto& question : s.watch.step(m.now, m.settings.follow, m.view.self(), s.last_number))
    m.out.questions.push_back(std::move(question));
  m.wake_at(s.watch.next());
  if (s.rounds != s.watch.rounds()) {
    s.rounds = s.watch.rounds();
    m.dirty = true;
    s.next_place = m.now;
  }
  // Whose data this server has is known when it has loaded it.
  if (!m.engine.known || m.engine.report.loading) return;
  if (!s.watch.picture() && m.settings.slots) return;  // a set that is home shows none
  if (!m.every(place_interval, s.next_place)) return;
  if (s.watch.picture() && !m.settings.arbiter) choose(m);
  if ((follows_outside(m) || m.settings.arbiter) && s.taking.idle()) find_place(m);
}

// For this node's sentinel port, which knows gossip only.
void publish_followed(Machine& m) {
  auto& s = m.outside;
  if (m.settings.slots || !next_may_go(m, s.published)) return;
  std::optional<std::string> wanted;
  if (const auto& picture = s.watch.picture(); picture && !s.ended && !(s.over && cluster_has_slots(m))) {
    const auto& primary = picture->shards.front().primary;
    wanted = primary.host + " " + std::to_string(primary.port);
  }
  const auto key = "node:" + m.view.self().hex() + ":outside";
  const auto* present = m.view.global().value(key);
  if (present == nullptr ? !wanted : *present == wanted) return;
  s.published = write_gossip(m, contract::Scope::global, {{key, wanted, m.view.global().revision(key)}});
}

// When all servers of a set have lost their disks after the migration, swim.follow serves as their seeds.
bool has_to_form_anew(const Machine& m) {
  return !m.settings.slots && m.outside.watch.source_is_gone() && m.only_member() && !cluster_has_slots(m) &&
         m.view.members().size() >= m.settings.follow.size();
}

// The log has them a moment before their former primary is closed.
bool has_its_slots(const Machine& m) {
  const auto& record = m.log.outside();
  return m.log.slots().owns_any() && (!record || record->value.taken || m.outside.taking.has_closed());
}

}  // namespace

bool follows_outside(const Machine& m) {
  const auto& s = m.outside;
  if (m.settings.follow.empty() || m.settings.arbiter || s.ended || s.settled) return false;
  const auto& named = m.log.primaryship();
  return named && named->node == m.view.self() && !has_its_slots(m);
}

bool has_come(const Machine& m, const OutsideShard& shard) {
  for (auto slot = shard.slots._Find_first(); slot < slot_count; slot = shard.slots._Find_next(slot)) {
    if (m.table.owner[slot] == RoutingTable::unowned) return false;
  }
  return true;
}

bool is_home(const Machine& m) {
  const auto& picture = m.outside.watch.picture();
  const auto is_member = [&](const OutsideShard& shard) {  // somebody has said CLUSTER MEET
    const auto id = NodeId::parse(shard.id);
    return id && m.view.member(*id) != nullptr;
  };
  return picture && picture->of_module && (picture->home || std::ranges::any_of(picture->shards, is_member));
}

const OutsideShard* shard_outside(const Machine& m) {
  const auto& picture = m.outside.watch.picture();
  if (!picture) return nullptr;
  const auto found = std::ranges::find(picture->shards, m.outside.chosen, &OutsideShard::id);
  return found == picture->shards.end() ? nullptr : &*found;
}

std::optional<ServerAddress> outside_primary(const Machine& m) {
  if (!follows_outside(m) || m.outside.taking.has_all()) return std::nullopt;
  if (const auto& record = m.log.outside(); record && !record->value.taken) return record->value.primary;
  const auto* shard = shard_outside(m);
  return shard == nullptr || is_home(m) ? std::nullopt : std::optional(shard->primary);
}

bool looks_for_its_place(const Machine& m) {
  const auto& s = m.outside;
  const bool asks = !m.settings.follow.empty() && !s.ended && !s.over && !s.watch.picture();
  return asks && !cluster_has_slots(m) && m.now < m.started + first_look;
}

std::string follows_text(const Machine& m) {
  if (m.settings.follow.empty() || m.outside.ended || (m.outside.over && !follows_outside(m))) return "";
  const auto* shard = shard_outside(m);
  return shard == nullptr ? "nobody-yet" : shard->primary.text();
}

std::shared_ptr<const OutsideRoutes> outside_routes(const Machine& m) {
  const auto& s = m.outside;
  const auto& picture = s.watch.picture();
  if (m.settings.follow.empty() || s.ended || s.over || !picture || is_home(m)) return nullptr;
  auto routes = std::make_shared<OutsideRoutes>();
  routes->owner.fill(RoutingTable::unowned);
  const bool has_data =
      m.engine.report.is_replica && !m.engine.report.loading && !m.engine.report.sync_in_progress;
  for (const auto& shard : picture->shards) {
    const auto index = static_cast<std::uint16_t>(routes->routes.size());
    if (index == RoutingTable::unowned) break;
    if (has_data && shard.id == s.chosen) routes->copied = index;
    for (auto slot = shard.slots._Find_first(); slot < slot_count; slot = shard.slots._Find_next(slot))
      routes->owner[slot] = index;
    Route route;
    route.primary = NodeId::parse(shard.id).value_or(NodeId{});
    const auto told = [&](bool tls) {
      return ServerAddress{shard.primary.host, port_for(picture->ports, shard.id, tls, shard.primary.port)}
          .text();
    };
    route.endpoint = route.endpoint_ipv6 = told(false);
    route.tls_endpoint = route.tls_endpoint_ipv6 = told(true);
    route.host = shard.primary.host;
    route.port = shard.primary.port;
    route.known = true;
    routes->routes.push_back(std::move(route));
  }
  return routes;
}

void on_outside_answer(Machine& m, const OutsideAnswer& answer) {
  if (!m.outside.watch.on_answer(m.now, answer) && !on_setup_answer(m, answer)) on_taking_answer(m, answer);
}

void step_outside(Machine& m) {
  auto& s = m.outside;
  if (m.settings.follow.empty() || m.view.members().empty()) return;
  publish_followed(m);
  if (s.ended) return;
  if (!s.settled && has_its_slots(m)) {
    s.settled = true;
    m.dirty = true;
  }
  if (!s.over && has_to_form_anew(m)) {
    m.note(NoteLevel::notice,
           "all servers of swim.follow run this module and have no keys: forming a new set");
    s.settled = s.over = true;
    m.dirty = true;
  }
  if (!s.over && every_slot_has_owner(m)) {
    s.over = true;
    m.dirty = true;
  }
  look_around(m);
  step_setup(m);
  step_taking(m);
  step_takeover(m);
}

}  // namespace vswim::core
