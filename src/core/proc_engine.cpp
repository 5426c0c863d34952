// Rights and the engine's role: what the settled log and a live lease give is exercised, what the shown log
// takes away is given up at once. The only place that decides `primary_here` and that orders Follow, Promote
// and Detach.
#include <algorithm>
#include <utility>

#include "base/mutation.hpp"
#include "core/commands/views.hpp"
#include "core/failover/takeover.hpp"
#include "core/machine.hpp"
#include "core/migration/migration_steps.hpp"
#include "core/routing/endpoints.hpp"

namespace vswim::core {

namespace {

constexpr Duration repeat_after = seconds(1);  // a role the engine reports not to have is ordered again

void lapse(Machine& m, const std::string& reason) {
  ++m.lease.lapses;
  m.log.lapse();
  if (m.primary_here) {
    m.note(NoteLevel::warning, "lease lost (" + reason + "): not serving until it is renewed");
    m.act(CutOff{});
    status::note_lapse(m, reason);
  }
}

void take_up_primaryship(Machine& m) {
  if (m.heritage.from && m.heritage.offset == 0) m.heritage.offset = m.engine.report.offset;
  take_up_epoch(m, std::exchange(m.was_elsewhere, false));
  linger_published(m);
  tell_ended_meanwhile(m);
  constexpr std::size_t ranges_named_max = 8;
  const auto slots = slots_of(m, m.view.own_shard());
  m.note(NoteLevel::notice, "primary of shard " + m.view.own_shard().hex().substr(0, 8) + ", " +
                                (slots.none() ? "no slots" : "slots " + slots_text(slots, ranges_named_max)) +
                                ", config epoch " + std::to_string(m.epochs.own));
}

bool is_behind_primary(const Machine& m, const EngineReport& report) {
  const auto told = m.is_replica_role() ? m.view.offset(m.log.primaryship()->node) : std::nullopt;
  return told && told->history == report.history && told->offset > report.offset;
}

// The link to a primary may still be up when the log names the next one.
std::uint64_t reign_of_data(const Machine& m) {
  const auto& named = m.log.primaryship();
  const auto* followed = std::get_if<Follow>(&m.engine.last_role);
  if (named && (named->node == m.view.self() || (followed != nullptr && followed->primary == named->node)))
    return named->revision.minor;
  return m.engine.told ? m.engine.told->reign : 0;
}

// Whose data the engine has just reported, and how new.
void weigh_data(Machine& m) {
  auto& e = m.engine;
  // Ordered in this shard: right after a move the link to the former primary is still up.
  const bool follows = e.report.is_replica && std::holds_alternative<Follow>(e.last_role);
  const bool in_sync = follows && e.report.link_up;
  if (in_sync) m.copy.on_in_sync();
  const bool serves = m.primary_here && !e.report.is_replica;
  const KnowHistory known{e.report.history, m.view.own_shard(), reign_of_data(m)};
  if ((!serves && !in_sync) || known.history.empty() || e.told == known) return;
  e.told = known;
  m.act(KnowHistory{known});
}

// Who holds a lease has seen the newest word of the log, and knows at once of a new primary. Who had none for longer
// than an election takes may have been away while that one served.
void note_absence(Machine& m) {
  auto& e = m.engine;
  const auto& named = m.log.primaryship();
  if (!named) return;
  const auto* followed = std::get_if<Follow>(&e.last_role);
  const bool follows = (followed != nullptr && followed->primary == named->node) || cutover::is_follower(m);
  if (e.named != named->node) m.copy.on_primary_named(m.now);
  e.named = named->node;
  if (m.primary_here || (m.copy.is_current() && follows))
    m.copy.on_up_to_date(m.leased() ? m.lease.until : Instant::long_ago());
}

template <class Role>
void order(Machine& m, Role role) {
  if (std::exchange(m.engine.leaving, false)) m.act(std::get<Detach>(m.engine.last_role));
  m.engine.last_role = role;
  m.engine.last_role_at = m.now;
  m.act(std::move(role));
}

void promote(Machine& m) {
  const bool ordered = std::holds_alternative<Promote>(m.engine.last_role);
  if (ordered && m.now < m.engine.last_role_at + repeat_after) return;
  m.note(NoteLevel::notice, "promoted: the settled log and a live lease make this node primary");
  const auto* followed = std::get_if<Follow>(&m.engine.last_role);
  if (followed != nullptr) {  // whoever was followed outside is none of those that could take over
    const bool of_member = m.copy.is_current() && !followed->primary.is_nil();
    m.heritage = {of_member ? std::optional(followed->primary) : std::nullopt};
  }
  order(m, Promote{});
}

void detach(Machine& m, const std::string& reason) {
  const auto* last = std::get_if<Detach>(&m.engine.last_role);
  if (last != nullptr && last->reason == reason) return;
  order(m, Detach{reason});
}

void follow(Machine& m, const NodeId& primary) {
  const auto endpoint = endpoint_of(m.view, m.settings, primary);
  const auto port = m.settings.tls_replication ? endpoint.tls_port : endpoint.port;
  if (m.view.info(primary) == nullptr || endpoint.ip.empty() || port == 0) {
    if (!std::holds_alternative<Follow>(m.engine.last_role)) {
      detach(m, "the primary's address is not known yet");
    }
    return;
  }
  const auto* last = std::get_if<Follow>(&m.engine.last_role);
  const bool same =
      last != nullptr && last->primary == primary && last->host == endpoint.ip && last->port == port;
  const bool holds = m.engine.report.is_replica || m.now < m.engine.last_role_at + repeat_after;
  if (same && holds) return;
  m.note(NoteLevel::notice, "following " + m.name_of(primary) + " as its replica");
  on_new_primary(m);
  tell_that_another_has_them(m);
  if (last == nullptr || last->primary != primary)
    m.copy.on_new_primary(m.log.primaryship()->handed_over_by == m.view.self() || keeps_confirmed(m));
  order(m, Follow{primary, endpoint.ip, port});
}

void tell_ancestry(Machine& m, const ShardId& shard) {
  const auto& owner = m.copy.owner();
  m.copy.on_ancestry(owner && m.takeovers.lineage.descends_from(shard, *owner));
}

// A primary of another cluster, until that one's slots are here.
void follow_source(Machine& m, const ServerAddress& primary) {
  const auto* last = std::get_if<Follow>(&m.engine.last_role);
  const bool same =
      last != nullptr && last->primary.is_nil() && last->host == primary.host && last->port == primary.port;
  if (same && (m.engine.report.is_replica || m.now < m.engine.last_role_at + repeat_after)) return;
  m.note(NoteLevel::notice, "following " + primary.text() + " of the other cluster");
  if (!same) m.copy.on_new_primary(false);
  order(m, Follow{{}, primary.host, primary.port});
}

}  // namespace

std::optional<KnowHistory> source_of_sync(const Machine& m) {
  if (!std::holds_alternative<Follow>(m.engine.last_role)) return std::nullopt;
  return KnowHistory{"", m.view.own_shard(), reign_of_data(m)};
}

void stand_aside(Machine& m, Ticket until) {
  m.aside = until;
  on_lease_lost(m, "this node leaves its shard");
}

void on_lease(Machine& m, const contract::Heartbeat& heartbeat) {
  if ((m.stands_aside() && VSWIM_RULE(l9)) || heir_of_own_shard(m)) return;
  const LeaseDeadline lease(heartbeat, m.lease.word);
  if (m.now >= lease) return;  // it has ended since: the word of that waits behind this one
  // A renewal after a lapse is a lapse, also when nobody noticed it in between.
  const bool held = m.lease.until != Instant::long_ago();
  if (held && (m.now >= m.lease.until || !m.lease.deadline.renewed_by(heartbeat)))
    on_lease_lost(m, "renewed too late");
  if (m.lease.until == Instant::long_ago()) m.dirty = true;
  m.lease.deadline = lease;
  m.lease.until = std::max<Instant>(m.lease.until, lease);
  if (m.end.phase != EndState::Phase::done) m.table.lease_until = lease;
}

void on_lease_lost(Machine& m, const std::string& reason) {
  if (m.lease.until == Instant::long_ago()) return;
  forget_lease(m);
  lapse(m, reason);
}

void forget_lease(Machine& m) {
  m.lease.until = Instant::long_ago();
  m.dirty = true;
}

void stop_serving(Machine& m) {
  m.primary_here = false;
  m.dirty = true;
}

void update_rights(Machine& m) {
  note_absence(m);
  if (m.is_replica_role()) m.was_elsewhere = true;
  // The provider's word tells of an end before its event does, and not why.
  if (m.lease.until != Instant::long_ago() && !m.leased())
    on_lease_lost(m, m.lease.until == Instant{} ? "ran out or was given up" : "ran out");
  const bool ending = m.end.phase == EndState::Phase::releasing || m.end.phase == EndState::Phase::done;
  bool may_serve = false;
  if (m.leased() && m.end.phase != EndState::Phase::done) {
    if (m.log.take_up(m.view.self())) m.dirty = true;
    may_serve = m.log.primary_right() && m.restart.open && !ending && !cutover::has_stale_state_file(m);
    m.wake_at(m.lease.until);
  }
  const bool follows = may_serve && cutover::is_follower(m);
  if (may_serve && m.engine.report.is_replica && (!follows || cutover::has_final_copy(m))) promote(m);
  const bool now_primary = may_serve && !m.engine.report.is_replica && !follows;
  if (now_primary && !m.primary_here) take_up_primaryship(m);
  const bool changed = now_primary != m.primary_here;
  m.primary_here = now_primary;
  if (changed) {
    m.dirty = true;
    advise_rank(m);  // leadership of the log follows the primary
  }
  if (now_primary) m.copy.on_serving();
}

// A replica that was in sync with both may take over, too, and lack what this node alone got.
std::uint64_t inherited(const Machine& m) {
  if (!m.heritage.from || !m.log.in_sync()) return 0;
  const auto lacks_some = [&](const NodeId& node) {
    return node != m.view.self() && node != m.heritage.from && VSWIM_UNIT_RULE(in_sync_heritage);
  };
  return std::ranges::any_of(m.log.in_sync()->value.nodes, lacks_some) ? 0 : m.heritage.offset;
}

void on_report(Machine& m, const EngineReport& report) {
  auto& e = m.engine;
  const bool lacked = m.lacks_data();
  if (!e.known || e.report.is_replica != report.is_replica) m.dirty = true;
  if (e.report.loading != report.loading) m.dirty = true;
  if (e.report.origin != report.origin || e.report.refusal != report.refusal) m.unpublished = true;
  const bool is_stuck = report.offset == e.report.offset && is_behind_primary(m, report);
  e.stuck_since = is_stuck ? std::min(e.stuck_since, m.now) : Instant::never();
  e.report = report;
  m.copy.on_report(report);
  tell_ancestry(m, m.view.own_shard());
  const bool lacked_link = lacks_link(m);
  e.reported_at = m.now;
  ++e.reports;
  e.known = true;
  const bool link_lost = report.is_replica && !report.link_up;
  e.link_lost_at = link_lost ? std::optional(e.link_lost_at.value_or(m.now)) : std::nullopt;
  m.unpublished |= lacks_link(m) != lacked_link;
  // Who has just stepped down never had a link that it could have lost: the server does not count its time.
  if (m.copy.is_behind() && link_lost && report.down_since_ms == 0)
    e.report.down_since_ms = static_cast<std::uint64_t>((m.now - e.last_role_at).ms());
  weigh_data(m);
  if (m.lacks_data() != lacked) m.dirty = true;
  advise_rank(m);  // who may stand since a moment ago need not wait behind all others
}

bool lacks_link(const Machine& m) {
  const auto& lost_at = m.engine.link_lost_at;
  return lost_at && m.engine.reported_at > *lost_at + m.settings.lease_ttl * 2;
}

// What there is is the former shard's from now on.
void leave_shard(Machine& m, const ShardId& next) {
  auto& e = m.engine;
  m.copy.on_shard(next);
  tell_ancestry(m, next);
  if (next == m.view.own_shard()) return;
  e.told.reset();
  if (!std::holds_alternative<Follow>(e.last_role)) return;
  e.last_role = Detach{"this node moves to another shard"};
  e.last_role_at = m.now;
  e.leaving = true;
}

void forget_previous_copy(Machine& m) { m.copy.forget_previous(); }

void finish_leaving(Machine& m) {
  if (!m.engine.leaving || client_waits_for_move(m)) return;
  m.engine.leaving = false;
  m.act(std::get<Detach>(m.engine.last_role));
}

void enforce_role(Machine& m) {
  if (m.end.phase != EndState::Phase::idle) return;
  // The server would cut off who waits for REPLICATE's answer as soon as it becomes a replica.
  if (!m.engine.report.is_replica && (client_waits_for_move(m) || cutover::client_waits_for_demotion(m)))
    return;
  if (m.is_replica_role()) return follow(m, m.log.primaryship()->node);
  const auto primary = cutover::primary_to_follow(m);
  if (!primary) return;
  if (cutover::may_connect_to_source(m)) return follow_source(m, *primary);
  detach(m, "the source has to be examined before this server syncs with it");
}

}  // namespace vswim::core
