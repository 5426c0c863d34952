#include "core/core.hpp"

#include <algorithm>

#include "base/mutation.hpp"
#include "base/overloaded.hpp"
#include "core/commands/commands.hpp"
#include "core/commands/views.hpp"
#include "core/data/destruction.hpp"
#include "core/data/discarded_writes.hpp"
#include "core/failover/takeover.hpp"
#include "core/machine.hpp"
#include "core/migration/migration_steps.hpp"
#include "core/set/set.hpp"

namespace vswim::core {

namespace {

constexpr Duration housekeeping_interval = seconds(1);
constexpr Duration early = milliseconds(150);  // a little more than between two beats of a server's own timer

std::string why_down(const Machine& m) {
  const auto& owner = m.table.owner;
  const auto nobodys = std::find(owner.begin(), owner.end(), RoutingTable::unowned);
  if (nobodys == owner.end()) return ", a shard with slots has no live primary";
  return ", nobody has slot " + std::to_string(nobodys - owner.begin());
}

// When a shard whose primary was lost a moment ago will be called down, if nobody has taken over.
Instant next_loss(const Machine& m) {
  auto next = Instant::never();
  for (const auto& route : m.table.routes) {
    const auto* primary = m.view.member(route.primary);
    if (primary == nullptr || primary->health != contract::Health::fail) continue;
    const auto at = primary->suspected_at + m.settings.lease_ttl;
    if (at > m.now) next = std::min(next, at);
  }
  return next;
}

void rebuild(Machine& m) {
  m.dirty = false;
  m.unpublished = true;
  m.copy_left = m.copy_left && !m.log.slots().owns_any();
  const bool replica = m.is_replica_role() && m.engine.report.is_replica;
  build_routing(m.table, m.view, m.log, m.settings,
                {m.primary_here, replica, m.is_replica_role(), m.claims.yielding, m.lingering.handed,
                 m.lingering.deleted, m.now - m.settings.lease_ttl, cutover::routes(m), m.takeovers.unheard});
  m.table.slotless = is_slotless(m);
  m.table.awaits_cutover = cutover::awaits_slots(m);
  m.table.lacks_data = m.lacks_data() && !m.engine.report.loading;
  m.table.hands_over = m.set.heir && !m.set.aborted;
  m.next_loss = m.wake_at(next_loss(m));
  forget_handed(m);
  // A graceful end takes primary_here, not the lease: what ran before it ran in time, and the fence must not
  // cut off the replicas that are to catch up.
  m.table.lease_until =
      m.end.phase == EndState::Phase::done ? LeaseDeadline(Instant::long_ago()) : m.lease_now();
  ++m.table.builds;
  m.table.lapses = m.lease.lapses;
  note_handed_over(m);
  m.table.waiting_keys.clear();
  if (const auto* keys = waiting_keys(m)) m.table.waiting_keys = {keys->begin(), keys->end()};
  m.table.writes_held = writes_held(m);
  m.table.admits_replicas = m.failing_disk.admits_replicas;
  m.table.flushes_wait = flushes_wait(m);
  m.table.arriving = arriving(m);
  m.table.handed_over = m.end.phase != EndState::Phase::idle && m.is_replica_role();
  if (m.table.cluster_ok != m.full_coverage_was_ok) {
    m.full_coverage_was_ok = m.table.cluster_ok;
    m.note(NoteLevel::notice, "cluster state changed: " + (m.table.cluster_ok ? "ok" : "fail" + why_down(m)));
  }
  status::note_slots(m);
}

void set_own_primary(Machine& m) {
  const auto& named = m.log.primaryship();
  m.view.set_own_primary(named ? std::optional(named->node) : std::nullopt);
}

// Rights first, so that nothing that was lost is used once more; then what follows from them.
void step(Machine& m) {
  set_own_primary(m);
  follow_heir(m);
  check_restart(m);
  update_rights(m);
  status::watch_primary(m);
  step_substitute(m);
  if (m.due(m.next_loss)) m.dirty = true;
  const bool changed = m.dirty;
  if (m.dirty) rebuild(m);
  bootstrap(m);
  check_failover(m);
  enforce_role(m);
  finish_leaving(m);
  check_claims(m, changed);
  end_lingering(m);
  step_exports(m);
  step_imports(m);
  status::step_asking(m);
  step_moving_keys(m);
  step_takes(m);
  offer_handed_over(m);
  run_slot_jobs(m);
  step_named_heir(m);
  step_failing_disk(m);
  step_hand_over(m);
  step_manual_failover(m);
  step_graceful_end(m);
  step_replica_links(m);
  step_in_sync(m);
  note_missed_writes(m);
  cutover::step(m);
  if (flushes_wait(m) != m.table.flushes_wait) m.dirty = true;
  if (m.dirty) rebuild(m);
  publish_registers(m);
}

// After every input.
void advance(Machine& m) {
  do {
    m.wake = Instant::never();
    step(m);
  } while (end_waits(m));
}

// ---- events ----

void on_completed(Machine& m, const contract::Completed& done) {
  const auto asked = m.orders.in_flight.find(done.ticket);
  if (asked == m.orders.in_flight.end()) return;
  // A committed write of the shard log is settled, too (rule L4b).
  const bool current = asked->second.log_namespace == m.log.namespace_number();
  if (done.outcome == contract::Outcome::ok && done.revision && current) {
    m.log.settle({m.log.namespace_number(), *done.revision});
  }
  advance(m);  // what the write gave is taken up before its consequences are drawn
  end_order(m, done);
}

void on_log_updated(Machine& m, const contract::ShardLogUpdated& update) {
  const auto before = m.log.primaryship();
  if (m.log.concerns_rights(update)) m.dirty = true;
  if (!m.log.apply(update)) ++m.refused_values;
  const auto& after = m.log.primaryship();
  if (after && (!before || before->node != after->node)) {
    m.note(NoteLevel::notice, "the shard's log names " +
                                  (after->node == m.view.self() ? "this node" : m.name_of(after->node)) +
                                  " primary (revision " + after->revision.text() + ")");
    if (after->node == m.view.self()) expect_promotion(m);
  }
  advance(m);  // applied and acted on: only now it is shown (rule L5)
  m.operate(contract::Shown{update.namespace_number, update.revision});
}

void reset_shard(Machine& m, const contract::Reset& reset) {
  const bool same_shard = reset.own_shard == m.view.own_shard();
  const bool named_here = same_shard && m.primary_here;
  const bool first = m.view.own_shard().is_nil();  // what clients asked for meanwhile waits for this
  m.copy_left = !same_shard && m.is_replica_role();
  leave_shard(m, reset.own_shard);
  on_lease_lost(m, "this node's shard changed");
  static_cast<ShardLife&>(m) = ShardLife{};
  if (named_here) named_in_this_life(m);
  if (!same_shard) leave_epoch(m);
  m.log.reset(reset.namespace_number);
  m.view.reset(contract::Namespace::shard);
  m.view.set_identity(reset.self, reset.own_shard);
  if (first) return;
  end_slot_jobs(m, "this node left its shard meanwhile");
  end_takes(m);
  end_gives(m);
  end_moving_keys(m);
}

void on_reset(Machine& m, const contract::Reset& reset) {
  if (reset.which == contract::Namespace::shard) {
    reset_shard(m, reset);
  } else {
    m.view.reset(contract::Namespace::global);
    m.view.set_identity(reset.self, reset.own_shard);
    forget_published(m);
    forget_foundings(m);
    yield_after_join(m);
  }
  m.dirty = true;
}

void dispatch(Machine& m, const contract::Event& event) {
  std::visit(Overloaded{[&](const contract::Completed& e) { on_completed(m, e); },
                        [&](const contract::MembershipChanged& e) {
                          status::note_members(m, e);
                          if (m.view.set_membership(e)) m.dirty = true;
                          note_links(m);
                        },
                        [&](const contract::GossipUpdated& e) {
                          for (const auto& reg : e.registers) {
                            status::note_register(m, reg);
                            if (e.scope == contract::Scope::global) note_founding(m, reg);
                            if (!m.view.apply(e.scope, reg)) ++m.refused_values;
                            if (e.scope == contract::Scope::global && is_core_key(reg.key)) m.dirty = true;
                          }
                        },
                        [&](const contract::ShardLogUpdated& e) { on_log_updated(m, e); },
                        [&](const contract::Settled& e) {
                          if (e.namespace_number != m.log.namespace_number()) m.dirty = true;
                          m.log.settle(e);  // what it gives is taken up, and marked, by update_rights
                        },
                        [&](const contract::Reset& e) { on_reset(m, e); },
                        [&](const contract::Heartbeat& e) { on_lease(m, e); },
                        [&](const contract::ClusterDown& e) { on_lease_lost(m, e.reason); },
                        [&](const contract::JoinReview& e) { review_join(m, e); },
                        [&](const contract::ReceivedFromCore& e) { on_core_message(m, e); },
                        [&](const contract::ProviderStatus& e) {
                          status::note_provider(m, e);
                          for (const auto& [name, value] : e.fields) m.provider_status[name] = value;
                        }},
             event);
}

void housekeeping(Machine& m) {
  m.next_second = m.now + housekeeping_interval / (is_finding_place(m) ? 3 : 1);
  m.operate(contract::Pulse{});
  publish_offset(m);
  resolve_epoch_ties(m);
  advise_rank(m);
  drop_lost_keys(m);
  check_diverged_writes(m);
  check_replica_migration(m);
  check_emptied_shard(m);
  check_way_home(m);
  advise_witnesses(m);
  warn_if_arbiter_has_data(m);
  step_formation(m);
}

}  // namespace

struct Core::State : Machine {
  using Machine::Machine;
};

Core::Core(const Settings& settings, const SlotKeyCounts& counts, Instant now, Rng rng)
    : state_(std::make_unique<State>(settings, counts, now, rng)) {
  rebuild(*state_);
}

Core::~Core() = default;

void Core::watch_lease(const contract::LeaseWord& word) { state_->lease.word = &word; }

void Core::on_event(Instant now, const contract::Event& event) {
  state_->begin(now);
  dispatch(*state_, event);
  advance(*state_);
}

void Core::on_engine(Instant now, const EngineReport& report) {
  auto& m = *state_;
  m.begin(now);
  on_report(m, report);
  on_report_while_handing_over(m);
  on_report_for_moving_keys(m);
  advance(m);
}

void Core::on_feed(Instant now, const FeedReport& feed) {
  state_->begin(now);
  core::on_feed(*state_, feed);
  advance(*state_);
}

void Core::on_response(Instant now, const ServerResponse& response) {
  state_->begin(now);
  cutover::on_response(*state_, response);
  advance(*state_);
}

bool Core::keeps_confirmed() const { return core::keeps_confirmed(*state_); }
std::string Core::awaited_replicas() const { return core::awaited_replicas(*state_); }
void Core::show_confirmations(const ConfirmationFigures* figures) { state_->confirmations = figures; }
std::optional<std::uint64_t> Core::confirmed() const {
  const auto confirmed = core::confirmed(*state_);
  return confirmed ? std::optional(std::max(*confirmed, inherited(*state_))) : std::nullopt;
}
std::optional<std::size_t> Core::in_sync_replicas() const { return core::in_sync_replicas(*state_); }
std::size_t Core::outside_followers(std::uint64_t offset) const {
  return core::outside_followers(*state_, offset);
}

void Core::on_exported(Instant now, TransferId transfer, const std::vector<MovedKey>& keys, bool over,
                       const std::string& error) {
  state_->begin(now);
  core::on_exported(*state_, transfer, keys, over, error);
  advance(*state_);
}

void Core::on_imported(Instant now, TransferId transfer, const std::string& error) {
  state_->begin(now);
  core::on_imported(*state_, transfer, error);
  on_copies_dropped(*state_, transfer, error);
  advance(*state_);
}

void Core::look_up_keys(std::function<bool(std::string_view)> has_key) {
  state_->has_key = std::move(has_key);
}

void Core::move_keys(Instant now, CommandTicket ticket, MovingKeys keys, Duration patience) {
  auto& m = *state_;
  m.begin(now);
  m.clients.insert(ticket);
  core::move_keys(m, {ticket, std::move(keys), now + patience});
  advance(m);
}

bool Core::keys_may_go(CommandTicket ticket) const { return core::keys_may_go(*state_, ticket); }

void Core::keys_went(Instant now, bool all) {
  state_->begin(now);
  on_keys_went(*state_, all);
  advance(*state_);
}

bool Core::takes_key(std::string_view name) { return core::takes_key(*state_, name); }

void Core::show_slot_usage(const SlotUsageTable* usage) { state_->slot_usage = usage; }

void Core::hold_migrations(Instant now, std::optional<bool> pause, std::optional<bool> failover) {
  state_->begin(now);
  auto& holds = state_->holds;
  holds.pause = pause.value_or(holds.pause);
  holds.failover = failover.value_or(holds.failover);
  advance(*state_);
}

void Core::on_emptied(Instant now) {
  state_->begin(now);
  on_export_flushed(*state_);
  on_import_flushed(*state_);
  advance(*state_);
}

void Core::on_timer(Instant now) {
  auto& m = *state_;
  m.begin(now);
  if (now >= m.next_second) housekeeping(m);
  advance(m);
}

bool Core::on_turn(Instant now) {
  auto& m = *state_;
  if (now + early < next_deadline()) return false;
  if (now + early >= m.next_second) m.next_second = std::min(m.next_second, now);
  on_timer(now);
  return true;
}

Instant Core::next_deadline() const { return std::min(state_->wake, state_->next_second); }

void Core::configure(Instant now, const Settings& settings) {
  state_->begin(now);
  state_->settings = settings;
  state_->dirty = true;
  advance(*state_);
}

void Core::command(Instant now, CommandTicket ticket, const std::vector<std::string>& arguments,
                   const Caller& caller) {
  auto& m = *state_;
  m.begin(now);
  m.clients.insert(ticket);
  const Invocation call{ticket, arguments, caller};
  if (!comes_early(m, call)) run_command(m, call);
  m.in_transaction = !caller.can_block;
  advance(m);
  m.in_transaction = false;
}

void Core::command_gone(CommandTicket ticket) {
  state_->clients.erase(ticket);
  forget_move(*state_, ticket);
}

void Core::begin_graceful_end(Instant now, bool failover_asked) {
  state_->begin(now);
  start_graceful_end(*state_, failover_asked);
  advance(*state_);
}

bool Core::postpones_end() const { return core::postpones_end(*state_); }

void Core::cancel_graceful_end(Instant now) {
  state_->begin(now);
  cancel_graceful_end_of(*state_);
  advance(*state_);
}

Output Core::take_output() { return std::exchange(state_->out, Output{}); }

std::optional<KnowHistory> Core::source_of_sync() const { return core::source_of_sync(*state_); }

const RoutingTable& Core::routing() const { return state_->table; }

void Core::introduce(const NodeId& node, const ShardId& shard) {
  state_->introduced_node = node;
  state_->introduced_shard = shard;
}

std::optional<SavedPrimaryship> Core::primaryship() const {
  const auto& m = *state_;
  const auto& named = m.log.primaryship();
  if (!named) return std::nullopt;
  const bool own = named->node == m.view.self();
  const bool whole = own ? m.restart.open && !m.engine.report.is_replica : has_confirmed(m);
  return whole ? std::optional(SavedPrimaryship{m.view.own_shard(), named->revision, own}) : std::nullopt;
}

void Core::loads_all_of(const SavedPrimaryship& saved) { state_->saved = saved; }

void Core::on_traffic(const Traffic& traffic) { state_->traffic = traffic; }

void Core::on_wall_clock(Duration offset) {
  // Two clocks are not read at one moment: what is printed of one event shall not change with every reading.
  constexpr auto between_readings = milliseconds(100);
  auto& known = state_->settings.wall_offset;
  if (offset - known > between_readings || known - offset > between_readings) known = offset;
}

bool Core::asks_for_status(const contract::Event& event) {
  const auto* received = std::get_if<contract::ReceivedFromCore>(&event);
  const auto message = received == nullptr ? std::nullopt : status::decode_status(received->bytes);
  return message && std::holds_alternative<status::Question>(*message);
}

std::optional<contract::SendToCore> Core::answer_while_busy(Instant now, const contract::Event& event) const {
  const auto* received = std::get_if<contract::ReceivedFromCore>(&event);
  return received == nullptr ? std::nullopt : status::busy_answer(*state_, now, *received);
}

std::string Core::info_text(Instant now) const { return cluster_info(*state_, now); }

bool Core::may_feed(Instant now, const ServerAddress& asker) const {
  return !VSWIM_RULE(psync) || may_overwrite(*state_, now, asker);
}

}  // namespace vswim::core
