// Whether this server follows a source at all, and the order in which the parts of the cutover take their turns.
#include <algorithm>
#include <utility>

#include "core/cutover/state.hpp"
#include "core/protocol/reply.hpp"

namespace vswim::core::cutover {

namespace {

// The log has the slots a moment before their old primary is closed.
bool shard_may_serve(const Machine& m) {
  const auto* record = cutover_record(m);
  return m.log.slots().owns_any() &&
         (record == nullptr || record->is_complete || m.cutover->takeover.machine.record().is_complete);
}

bool is_active(const Machine& m) { return !source_servers(m).empty() && !m.cutover->was_ended; }

// When all servers of a set have lost their disks after the migration, swim.follow serves as their seeds.
bool has_to_form_anew(const Machine& m) {
  return !m.settings.slots && m.cutover->monitor.source_is_gone() && m.only_member() &&
         !cluster_has_slots(m) && m.view.members().size() >= m.settings.follow.size();
}

// A server that joins with swim.follow after the cutover, when the source is gone, is an ordinary empty primary.
bool has_nothing_to_follow(const Machine& m) {
  const auto& s = *m.cutover;
  return s.is_complete && m.settings.slots && s.monitor.has_lost_source() && topology(m) == nullptr &&
         m.only_member() && source_record(m) == nullptr && m.engine.known && !m.engine.report.loading &&
         m.engine.report.keys == 0 && every_slot_has_owner(m);
}

void begin_again_if_demoted(Machine& m) {
  auto& s = *m.cutover;
  const auto* record = source_record(m);
  if (record == nullptr || record->servers.empty()) return;
  const bool has_served = s.shard_has_had_slots && cutover_record(m) == nullptr && !m.log.slots().owns_any();
  if (record->servers == s.demoted_to && !has_served) return;
  static_cast<Following&>(s) = {};
  s.demoted_to = record->servers;
  m.dirty = true;
}

void update_progress(Machine& m) {
  auto& s = *m.cutover;
  const auto before = std::pair(s.shard_has_had_slots, s.is_complete);
  // Without a lease the log may be old.
  s.shard_has_had_slots =
      s.shard_has_had_slots || (m.leased() && (shard_may_serve(m) || has_nothing_to_follow(m)));
  if (!s.is_complete && has_to_form_anew(m)) {
    m.note(NoteLevel::notice,
           "all servers of swim.follow run this module and have no keys: forming a new set");
    s.shard_has_had_slots = s.is_complete = true;
  }
  // Slots that only the log has are in the routing table for as long as the cutover goes on.
  const bool awaits_promotion =
      m.table.outside && m.log.slots().owns_any() && !m.primary_here && !m.is_replica_role();
  s.is_complete =
      s.is_complete || (every_slot_has_owner(m) && !awaits_promotion && !may_list_former_slots(m));
  // After a restart, saved gossip may still list slots that another cluster has taken over.
  if (s.is_complete && !s.shard_has_had_slots && m.settings.slots && unserved_slots(m).all())
    s.is_complete = false;
  if (before != std::pair(s.shard_has_had_slots, s.is_complete)) m.dirty = true;
}

void step_monitor(Machine& m) {
  auto& s = *m.cutover;
  const source::Monitor::Settings settings{source_servers(m), m.view.self(), m.settings.cluster_name};
  for (auto& request : s.monitor.step(m.now, settings, s.last_request_id))
    m.out.requests.push_back(std::move(request));
  m.wake_at(s.monitor.next_deadline());
  if (std::exchange(s.rounds_seen, s.monitor.completed_rounds()) == s.monitor.completed_rounds()) return;
  m.dirty = true;
  s.place.next_check = m.now;
}

void step_lag_meter(Machine& m) {
  auto& s = *m.cutover;
  const auto& engine = m.engine.report;
  if (engine.sync_in_progress || s.place.is_reassigned) s.lag = {};
  const auto primary = primary_to_follow(m);
  if (!primary || !engine.link_up) return;
  s.lag.on_progress(source::stream_position(engine.history, engine.offset));
  if (!s.takeover.machine.is_idle() || !is_due(m, s.lag_probe, source::LagMeter::interval)) return;
  send(m, s.lag_probe,
       {.to = *primary, .commands = {{"INFO", "replication"}}, .lane = ServerRequest::Lane::probe},
       [asked_at = m.now](Machine& machine, const ServerResponse& response) {
         const auto position = response.is_complete(1)
                                   ? source::primary_position(reply_text(response.replies[0]))
                                   : std::nullopt;
         if (position) machine.cutover->lag.on_sample(asked_at, *position);
       });
}

// The topology may still have the history from before the sync, because a primary gets a new one with its first replica.
bool replicates(const Machine& m, const source::Shard& shard) {
  const auto* order = std::get_if<Follow>(&m.engine.last_role);
  const bool has_synced =
      order != nullptr && ServerAddress{order->host, order->port} == shard.primary && m.copy.is_current();
  return m.engine.report.link_up && (has_synced || shard.continues(m.engine.report.history));
}

// With this record the shard can be promoted after a restart, even if the source is gone by then.
void record_source(Machine& m) {
  auto& s = *m.cutover;
  const auto* shard = followed_shard(m);
  const auto* logged = source_record(m);
  if (!is_follower(m) || !leads_shard(m) || !s.takeover.machine.is_idle() || source_is_this_cluster(m))
    return;
  if (shard == nullptr) return;
  const bool is_in_step = replicates(m, *shard);
  if (!is_in_step && why_source_is_refused(m).empty()) return;
  SourceRecord wanted{FollowedShard{shard->primary, shard->slots}, s.demoted_to, has_rejected_writes(m),
                      refused_history(m)};
  wanted.has_served = !is_in_step && logged != nullptr && logged->has_served;
  wanted.generation = std::max(generation(m), topology(m)->generation);
  if ((logged == nullptr || *logged != wanted) && next_may_go(m, s.record_write))
    s.record_write = write_log(m, {record_write(m, SourceRecord::key, record_text(wanted))});
}

}  // namespace

void step(Machine& m) {
  auto& s = *m.cutover;
  if (m.view.members().empty()) return;
  publish_record_copy(m);
  if (s.was_ended) end_fence(m);
  if (source_servers(m).empty()) {
    // The fence of a forced cutover is also kept up by a server that has joined later, without swim.follow.
    if (!s.was_ended && source_record(m) != nullptr && !source_record(m)->unfenced.empty()) step_fence(m);
    return;
  }
  begin_again_if_demoted(m);
  if (!s.was_ended) {
    update_progress(m);
    if (!s.is_complete || is_follower(m) || awaits_first_topology(m)) {
      step_monitor(m);
      step_placing(m);
    }
    step_safeguards(m);
    step_lag_meter(m);
    step_configuration(m);
    record_source(m);
    step_fence(m);
    do {
      step_takeover(m);
    } while (step_coordinator(m));
  }
  publish_place(m);
}

void on_response(Machine& m, const ServerResponse& response) {
  const auto handler = m.cutover->handlers.extract(response.id);
  if (!handler.empty()) return handler.mapped()(m, response);
  m.cutover->monitor.on_response(response);
}

void send(Machine& m, Requester& requester, ServerRequest request, ResponseHandler handler) {
  requester.request = request.id = ++m.cutover->last_request_id;
  m.cutover->handlers[request.id] = [&requester, then = std::move(handler)](Machine& machine,
                                                                            const ServerResponse& response) {
    if (requester.request != response.id) return;
    requester.request = 0;
    then(machine, response);
  };
  m.out.requests.push_back(std::move(request));
}

bool is_due(const Machine& m, Requester& requester, Duration interval) {
  return requester.request == 0 && m.every(interval, requester.next);
}

bool demote(Machine& m, const std::vector<ServerAddress>& servers) {
  auto& s = *m.cutover;
  const auto* logged = source_record(m);
  const auto* cutover = cutover_record(m);
  s.was_ended = false;
  if (logged != nullptr && logged->servers == servers && !logged->has_served && cutover == nullptr)
    return true;
  if (!m.log.slots().owns_any()) cut_lingering_short(m);
  const bool has_slots = m.log.slots().owns_any() || !unserved_slots(m).all();
  if (has_slots || !leads_shard(m) || !s.takeover.machine.is_idle() || !next_may_go(m, s.record_write))
    return false;
  m.note(NoteLevel::warning, "SWIM.FOLLOW DEMOTE: this shard follows the cluster at " +
                                 addresses_text(servers) + ", whose data will replace its own");
  contract::Batch batch{record_write(
      m, SourceRecord::key, record_text(SourceRecord{.servers = servers, .generation = generation(m)}))};
  if (cutover != nullptr) batch.push_back(record_write(m, CutoverRecord::key, std::nullopt));
  s.record_write = write_log(m, std::move(batch), [](Machine& machine, const contract::Completed& done) {
    if (done.outcome == contract::Outcome::ok) machine.cutover->safeguards = {};
  });
  return false;
}

const std::vector<ServerAddress>& source_servers(const Machine& m) {
  if (const auto* record = source_record(m); record != nullptr && !record->servers.empty())
    return record->servers;
  return m.cutover->demoted_to.empty() ? m.settings.follow : m.cutover->demoted_to;
}

const CutoverRecord* cutover_record(const Machine& m) {
  const auto& logged = m.log.cutover();
  return logged ? &logged->value : nullptr;
}

const SourceRecord* source_record(const Machine& m) {
  const auto& logged = m.log.source();
  return logged ? &logged->value : nullptr;
}

std::uint64_t generation(const Machine& m) {
  return source_record(m) == nullptr ? 0 : source_record(m)->generation;
}

contract::Write record_write(const Machine& m, std::string_view key, std::optional<std::string> text) {
  return {std::string(key), std::move(text), m.log.revision(std::string(key))};
}

bool leads_shard(const Machine& m) {
  const auto& named = m.log.primaryship();
  return named && named->node == m.view.self() && m.log.primary_right() && m.leased() && m.restart.open;
}

SlotSet unserved_slots(const Machine& m) {
  SlotSet slots;
  for (std::size_t slot = 0; slot < slot_count; ++slot)
    slots[slot] = m.table.owner[slot] == RoutingTable::unowned;
  return slots;
}

// A demoted server that has restarted withdraws the slots in its saved gossip once it leads its shard again.
bool may_list_former_slots(const Machine& m) {
  constexpr Duration time_to_withdraw = seconds(10);
  return !m.cutover->demoted_to.empty() && !m.cutover->shard_has_had_slots &&
         m.now < m.started + time_to_withdraw && !unserved_slots(m).all();
}

bool source_is_this_cluster(const Machine& m) {
  const auto* source = topology(m);
  const auto is_member = [&](const source::Shard& shard) {
    const auto id = NodeId::parse(shard.id);
    return id && m.view.member(*id) != nullptr;
  };
  return source != nullptr && source->runs_module &&
         ((source->is_configured_alike && m.cutover->demoted_to.empty()) ||
          std::ranges::any_of(source->shards, is_member));
}

std::optional<FollowedShard> last_followed(const Machine& m) {
  if (const auto* shard = followed_shard(m)) return FollowedShard{shard->primary, shard->slots};
  const auto* record = source_record(m);
  if (record != nullptr) return record->followed;
  return topology(m) == nullptr && m.engine.report.keys > 0 ? published_source(m) : std::nullopt;
}

const source::Topology* topology(const Machine& m) {
  const auto& known = m.cutover->monitor.topology();
  return known ? &*known : nullptr;
}

const source::Shard* followed_shard(const Machine& m) {
  return topology(m) == nullptr ? nullptr : topology(m)->with_id(m.cutover->place.source_id);
}

bool is_follower(const Machine& m) {
  if (!is_active(m) || m.settings.arbiter || m.cutover->shard_has_had_slots) return false;
  const auto& named = m.log.primaryship();
  return named && named->node == m.view.self() && !shard_may_serve(m);
}

std::optional<ServerAddress> primary_to_follow(const Machine& m) {
  if (!is_follower(m) || has_final_copy(m)) return std::nullopt;
  if (const auto* record = cutover_record(m); record != nullptr && !record->is_complete)
    return record->source.primary;
  const auto* shard = followed_shard(m);
  if (shard == nullptr || source_is_this_cluster(m) || m.cutover->place.joins_group) return std::nullopt;
  return shard->primary;
}

bool is_settled_without_slots(const Machine& m) {
  return is_follower(m) && leads_shard(m) && !m.log.slots().owns_any();
}

bool has_final_copy(const Machine& m) { return m.cutover->takeover.machine.has_final_copy(); }

bool awaits_slots(const Machine& m) { return !source_servers(m).empty() && !m.cutover->is_complete; }

bool is_starting(const Machine& m) {
  constexpr Duration first_topology = seconds(5);
  return is_active(m) && awaits_slots(m) && topology(m) == nullptr && !cluster_has_slots(m) &&
         m.now < m.started + first_topology;
}

std::string followed_text(const Machine& m) {
  if (!is_active(m) || (m.cutover->is_complete && !is_follower(m))) return "";
  // The other cluster ends its fence when it reads an address here, so it must be certain that this shard has no slots.
  const auto followed = m.leased() && !shard_may_serve(m) ? last_followed(m) : std::nullopt;
  return followed ? followed->primary.text() : "nobody-yet";
}

std::optional<Duration> lag(const Machine& m, Instant now) {
  const auto measured = is_follower(m) ? m.cutover->lag.lag(now) : std::nullopt;
  // A primary that has given its slots to another standby still answers, but the writes go there.
  if (!measured || !m.cutover->monitor.has_lost_source() || topology(m) == nullptr) return measured;
  return std::max(*measured, now - topology(m)->read_at);
}

std::optional<Standby> standby(const Machine& m) {
  const auto* source = topology(m);
  if (followed_text(m).empty() || source_is_this_cluster(m) ||
      (source == nullptr && m.table.slotless && !last_followed(m)))
    return std::nullopt;
  if (source == nullptr) return Standby{};
  Standby result{
      !m.cutover->monitor.silence(m.now) && std::ranges::all_of(source->shards, &source::Shard::answers), {}};
  const auto followers = groups(m);
  for (const auto& shard : source->shards) {
    if (main_group(followers, shard.id) == nullptr) result.unfollowed |= shard.slots;
  }
  result.unfollowed &= unserved_slots(m);
  return result;
}

}  // namespace vswim::core::cutover
