#include "core/role/role.hpp"

#include "core/data/destruction.hpp"
#include "core/node/source_records.hpp"
#include "core/routing/endpoints.hpp"
#include "core/source/server_state.hpp"

namespace vswim::core {

namespace {

constexpr Duration repeat_interval = seconds(1);  // of an order that the engine has not carried out

const Follow* followed(const LocalNode& local) { return std::get_if<Follow>(&local.engine.last_role); }

// The link to a primary may still be up when the log names the next one.
std::uint64_t term_of_data(const LocalNode& local) {
  const auto& named = local.log.primaryship();
  if (local.is_named() || (named && followed(local) != nullptr && followed(local)->primary == named->node))
    return named->revision.minor;
  return local.engine.told ? local.engine.told->reign : 0;
}

// A follower, whose shard has no slots yet, begins a new term for the history that its next full sync brings. Its replicas are still
// connected then, and their old history must stay in the old term. A follower without a majority cannot begin a term, but must not
// stop copying its source either. It uses the next number instead, which no later term can be below.
std::uint64_t term_of_history(const LocalNode& local, const std::string& history) {
  const auto& told = local.engine.told;
  const auto term = term_of_data(local);
  if (!told || local.log.slots().owns_any() || local.primary_here) return term;
  if (local.is_replica_role())
    return told->history == history && VSWIM_RULE(cutover_replica_term) ? told->reign : term;
  if (told->history == history) return std::max(told->reign, term);
  const bool lacks_new_term = told->reign > term || (told->reign == term && !local.leased());
  return lacks_new_term && VSWIM_RULE(cutover_next_term) ? term + 1 : term;
}

}  // namespace

// ---- what the engine has ----

void Role::tell_copy_of_ancestry(const ShardId& shard) {
  const auto& owner = copy_.owner();
  node_.copy.on_ancestry(
      owner && *owner != shard &&
      (local_.lineage.descends_from(shard, *owner) || successor_of(local_, *owner) == shard));
}

// A node with a lease hears of a new primary at once. One that had none for longer than an election takes may have missed a term.
void Role::tell_copy_of_primary() {
  const auto& named = log_.primaryship();
  if (!named) return;
  const bool follows = (followed(local_) != nullptr && followed(local_)->primary == named->node) ||
                       uses_.cutover.following.is_follower();
  if (std::exchange(last_named_, named->node) != named->node) node_.copy.on_primary_named(now_);
  if (local_.primary_here || (copy_.is_current() && follows))
    node_.copy.on_up_to_date(local_.leased() ? local_.lease.until : Instant::long_ago());
}

void Role::track_progress(const EngineReport& report) {
  auto& engine = node_.engine;
  if (report.offset != engine_.offset) engine.offset_changed_at = now_;
  const auto primary = local_.is_replica_role() ? view_.offset(log_.primaryship()->node) : std::nullopt;
  // A primary that has restarted has another history, which says nothing about what this replica has missed.
  const bool is_comparable = primary && primary->history == report.history;
  const bool is_behind = is_comparable && primary->offset > report.offset;
  const bool is_stuck = report.offset == engine_.offset && primary &&
                        (is_comparable ? is_behind : engine.stuck_since != Instant::never());
  engine.stuck_since = is_stuck ? std::min(engine.stuck_since, now_) : Instant::never();
  if (report.history != engine_.history || !report.is_replica) engine.lag = {};
  if (is_behind) engine.lag.on_sample(now_, source::stream_position(primary->history, primary->offset));
  engine.lag.on_progress(source::stream_position(report.history, report.offset));
}

void Role::on_report(const EngineReport& report) {
  auto& engine = node_.engine;
  out_.invalidate_routing(!engine.is_known() || engine_.is_replica != report.is_replica);
  gossip_.invalidate(engine_.loading != report.loading || engine_.lacks_file != report.lacks_file ||
                     engine_.origin != report.origin || engine_.refusal != report.refusal);
  track_progress(report);
  engine.report = report;
  node_.copy.on_report(report);
  tell_copy_of_ancestry(local_.shard());
  const bool lacked_link = local_.lacks_link(), has_lost_link = report.is_replica && !report.link_up;
  engine.reported_at = now_;
  ++engine.reports;
  engine.link_lost_at = has_lost_link ? std::optional(engine.link_lost_at.value_or(now_)) : std::nullopt;
  gossip_.invalidate(local_.lacks_link() != lacked_link);
  // A server that has just stepped down never had a link, and does not count the time without one.
  if (copy_.is_behind() && has_lost_link && report.down_since_ms == 0)
    engine.report.down_since_ms = static_cast<std::uint64_t>((now_ - engine.last_role_at).ms());
  // The order has to be one of this shard, because the link to a former primary is still up right after a move.
  const bool is_in_sync = report.is_replica && report.link_up && followed(local_) != nullptr;
  if (is_in_sync) node_.copy.on_in_sync();
  const KnowHistory known{report.history, local_.shard(), term_of_history(local_, report.history)};
  // The membership may name the new shard a moment before its log replaces the old one, whose terms mean nothing there.
  const bool has_own_log = shard_of_log_ == local_.shard() || !VSWIM_RULE(cutover_term_of_shard);
  if ((is_in_sync || (local_.primary_here && !report.is_replica)) && has_own_log && !known.history.empty() &&
      engine.told != known)
    out_.act(KnowHistory{engine.told.emplace(known)});
  uses_.changes.election.advise_rank();
}

void Role::on_new_log(const ShardId& shard) {
  s_ = {};
  const ShardId former = std::exchange(shard_of_log_, shard);
  const bool has_moved = shard != (VSWIM_RULE(cutover_term_of_shard) ? former : local_.shard());
  node_.copy_left = has_moved && local_.is_replica_role();
  node_.copy.on_shard(shard);
  tell_copy_of_ancestry(shard);
  if (!has_moved) return;
  uses_.epoch.on_new_shard();
  node_.engine.told.reset();
  if (followed(local_) == nullptr) return;
  node_.engine.last_role = Detach{"this node moves to another shard"};
  node_.engine.last_role_at = now_;
  is_leaving_ = true;
}

void Role::tick() {
  if (uses_.changes.discarded.report_diverged_writes()) node_.copy.forget_previous();
}

std::optional<KnowHistory> Role::source_of_sync() const {
  return followed(local_) == nullptr ? std::nullopt
                                     : std::optional(KnowHistory{"", local_.shard(), term_of_data(local_)});
}

bool Role::may_feed(Instant now, const ServerAddress& server) const {
  const bool follows_source = engine_.is_replica && uses_.cutover.following.primary_to_follow().has_value();
  return may_overwrite(local_, now, follows_source, uses_.changes.restart.would_wipe(server)) &&
         !uses_.changes.policy.withholds_data_from(server);
}

// No failover can lose what the predecessor has too. But a third listed replica may take over, and lack what only this node got.
std::optional<std::uint64_t> Role::confirmed() const {
  if (!local_.primary_here) return std::nullopt;
  const auto is_third = [&](const NodeId& node) {
    return node != local_.self() && node != s_.inheritance->predecessor && VSWIM_UNIT_RULE(in_sync_heritage);
  };
  const bool inherits =
      s_.inheritance && log_.in_sync() && std::ranges::none_of(log_.in_sync()->value.nodes, is_third);
  return std::max(uses_.changes.confirmer.confirmed(), inherits ? s_.inheritance->offset : 0);
}

// ---- what the engine is told ----

void Role::order(EngineState::Role role) {
  if (std::exchange(is_leaving_, false)) out_.act(std::get<Detach>(local_.engine.last_role));
  node_.engine.last_role = std::move(role);
  node_.engine.last_role_at = now_;
  std::visit(Overloaded{[](std::monostate) {}, [&](const auto& one) { out_.act(one); }},
             local_.engine.last_role);
}

void Role::promote() {
  if (holds<Promote>(local_.engine.last_role) && now_ < local_.engine.last_role_at + repeat_interval) return;
  out_.notice("promoted: the shard log names this node as primary, and it holds a lease");
  // A primary of another cluster has no id here, and cannot take over.
  if (const auto* last = followed(local_))
    s_.inheritance = copy_.is_current() && !last->primary.is_nil() ? std::optional(Inheritance{last->primary})
                                                                   : std::nullopt;
  order(Promote{});
}

void Role::detach(const std::string& reason) {
  const auto* last = std::get_if<Detach>(&local_.engine.last_role);
  if (last == nullptr || last->reason != reason) order(Detach{reason});
}

bool Role::is_following(const Follow& wanted) const {
  return followed(local_) != nullptr && *followed(local_) == wanted &&
         (engine_.is_replica || now_ < local_.engine.last_role_at + repeat_interval);
}

void Role::follow(const NodeId& primary) {
  const auto endpoint = endpoint_of(view_, settings_, primary);
  const Follow wanted{primary, endpoint.ip, settings_.tls_replication ? endpoint.tls_port : endpoint.port};
  const auto* last = followed(local_);
  if (view_.info(primary) == nullptr || wanted.host.empty() || wanted.port == 0)
    return last == nullptr ? detach("the primary's address is not known yet") : void();
  // A cutover disconnects the replicas of a follower. A new order makes them try again quickly until it accepts them.
  const bool has_slots = log_.slots().owns_any();
  const bool is_taken_over =
      !std::exchange(s_.had_slots, has_slots) && has_slots && cutover::cutover_record(local_) != nullptr;
  if (is_following(wanted)) return is_taken_over ? order(wanted) : void();
  out_.notice("following " + local_.name_of(primary) + " as its replica");
  uses_.changes.election.on_new_primary();
  uses_.records.on_demotion();
  if (last == nullptr || last->primary != primary)
    node_.copy.on_new_primary(log_.primaryship()->handed_over_by == local_.self() ||
                              uses_.changes.confirmed.is_in_memory());
  order(wanted);
}

void Role::follow_source(const ServerAddress& primary) {
  const Follow wanted{{}, primary.host, primary.port};
  if (is_following(wanted)) return;
  out_.notice("following " + primary.text() + " of the other cluster");
  if (followed(local_) == nullptr || *followed(local_) != wanted) node_.copy.on_new_primary(false);
  order(wanted);
}

void Role::begin_to_serve() {
  if (s_.inheritance && s_.inheritance->offset == 0) s_.inheritance->offset = engine_.offset;
  uses_.epoch.on_promotion(std::exchange(s_.had_other_primary, false));
  uses_.lingering.add_published();
  uses_.records.on_promotion();
  const auto slots = local_.slots_of(local_.shard());
  out_.notice("primary of shard " + local_.shard().hex().substr(0, 8) + ", " +
              (slots.none() ? "no slots" : "slots " + slots_text(slots)) + ", config epoch " +
              std::to_string(uses_.epoch.own()));
}

void Role::update_rights() {
  auto& [changes, epoch, lingering, records, cutover] = uses_;
  tell_copy_of_primary();
  s_.had_other_primary |= local_.is_replica_role();
  // The provider's lease word shows the end before its event does, but not the reason.
  if (!local_.leased())
    changes.rights.lose_lease(local_.lease.until == Instant{} ? "ran out or was given up" : "ran out");
  bool may_serve = false;
  if (local_.leased() && local_.shutdown != ShutdownPhase::done) {
    out_.invalidate_routing(node_.log.take_up(local_.self()));
    may_serve = log_.primary_right() && changes.restart.may_serve() &&
                local_.shutdown != ShutdownPhase::releasing && !cutover.safeguards.has_stale_state_file();
    clock_.wake_at(local_.lease.until);
  }
  const bool follows = may_serve && cutover.following.is_follower();
  if (may_serve && engine_.is_replica && (!follows || cutover.following.has_final_copy())) promote();
  const bool serves = may_serve && !engine_.is_replica && !follows;
  node_.follower_here = follows;
  if (serves != local_.primary_here) {
    if (serves) begin_to_serve();
    changes.rights.set_primary(serves);
    changes.election.advise_rank();  // The primary should also lead the log.
  }
  if (serves) node_.copy.on_serving();
  if (log_.slots().owns_any() || local_.has_open_import()) node_.copy.on_writable();
}

void Role::step() {
  // When the server becomes a replica, it would disconnect the client that waits for the reply to REPLICATE or DEMOTE.
  const bool client_waits = operations_.client_waits_for_move();
  const bool may_change =
      !local_.is_stopping() &&
      (engine_.is_replica || !(client_waits || uses_.cutover.commands.client_waits_for_demotion()));
  if (may_change && local_.is_replica_role()) {
    follow(log_.primaryship()->node);
  } else if (const auto primary = may_change ? uses_.cutover.following.primary_to_follow() : std::nullopt) {
    uses_.cutover.safeguards.may_connect_to_source()
        ? follow_source(*primary)
        : detach("the source has to be examined before this server syncs with it");
  }
  if (!client_waits && std::exchange(is_leaving_, false)) out_.act(std::get<Detach>(local_.engine.last_role));
}

}  // namespace vswim::core
