#include "core/failover/manual_failover.hpp"

#include <utility>

#include "core/failover/rival_takeovers.hpp"
#include "core/node/peers.hpp"

namespace vswim::core {

namespace {

constexpr Duration check_interval = milliseconds(2);  // Clients are waiting.

bool is_ahead(const LocalNode& local, const NodeId& replica, const NodeId& primary) {
  const auto theirs = local.view.offset(replica);
  if (!theirs || !theirs->may_stand) return false;
  if (theirs->history == local.engine.report.history) return theirs->offset > local.engine.report.offset;
  return theirs->history == local.view.offset(primary).value_or(OffsetRegister{}).history;
}

bool has_chosen_copy(const LocalNode& local, const PromotionRequest& request) {
  if (!request.version.known()) return !request.has_keys || local.engine.report.keys > 0;
  return has_reached(version_for_takeover(local), request.version);
}

}  // namespace

std::string why_not_move_home(const LocalNode& local) {
  if (!local.is_replica_role() || !local.is_remote(local.self()) ||
      local.is_gone(local.log.primaryship()->node))
    return "";
  if (local.engine.report.would_evict && VSWIM_RULE(region_memory_of_failover))
    return "the shard would lose keys by eviction, because this replica is far over its maxmemory; raise "
           "that setting first";
  if (local.lacks_room())
    return "the shard would refuse writes, because this replica lacks memory or disk space (" +
           local.engine.report.refusal + ")";
  const auto could_confirm = [&](const NodeId& peer) {
    return !regions_differ(local.region_of(peer), local.settings.region) &&
           !local.says(peer, &NodeInfo::no_failover) && !local.says(peer, &NodeInfo::lacks_link);
  };
  if (std::cmp_greater_equal(std::ranges::count_if(local.reachable_peers(), could_confirm),
                             local.settings.confirming_replicas))
    return "";
  return "the shard would refuse writes, because region " + local.settings.region +
         " has too few other connected replicas of it for swim.min-sync-replicas; add replicas there, or "
         "lower that setting";
}

std::optional<ManualFailover::Mode> ManualFailover::mode() const {
  if (!attempt_) return std::nullopt;
  const auto* forcing = std::get_if<Forcing>(&attempt_->phase);
  return forcing == nullptr ? Mode::planned : forcing->takeover_at ? Mode::takeover : Mode::force;
}

bool ManualFailover::is_awaiting_offer() const {
  return attempt_ && holds<Requesting>(attempt_->phase) && !std::get<Requesting>(attempt_->phase).offer;
}

// This is TAKEOVER at a primary that has lost its lease, or at a node that has not seen its log since it started.
Reply ManualFailover::take_over_alone() {
  const auto* meta = view_.shard(local_.shard());
  const bool was_primary = log_.primaryship() || (meta != nullptr && meta->primary == local_.self());
  const auto obstacle = engine_.loading ? "the data set is still being loaded"
                        : was_primary   ? ""
                                        : uses_.eligibility.why_not_take_over();
  if (!obstacle.empty()) return Reply::error("ERR this node cannot become primary: " + obstacle);
  if (local_.is_stopping()) return Reply::error("ERR this node is shutting down");
  attempt_ = {local_.self(), 0, Instant::never(), Forcing{now_ + time_for_a_majority(settings_)}};
  out_.notice("failover: a user requested TAKEOVER, checking whether this shard has lost its quorum");
  return Reply::ok();
}

Reply ManualFailover::start(Mode mode) {
  constexpr Duration timeout = seconds(5);  // as in a native cluster
  const bool is_forced = mode != Mode::planned;
  if (mode == Mode::takeover && operations_.is_moving_node())
    return Reply::error("TRYAGAIN this node is trying to join another shard, which takes at most 30 s");
  if (is_forced && uses_.restart.resume_by_force()) return Reply::ok();
  if (!local_.is_replica_role()) {
    if (mode == Mode::takeover && !local_.leased()) return take_over_alone();
    return Reply::error(!log_.primaryship() && engine_.is_replica
                            ? "ERR I'm a replica but my master is unknown to me"
                            : "ERR You should send CLUSTER FAILOVER to a replica");
  }
  const auto& primary = log_.primaryship()->node;
  if (local_.is_gone(primary) && !is_forced)
    return Reply::error("ERR Master is down or failed, please use CLUSTER FAILOVER FORCE");
  if (local_.is_stopping()) return Reply::error("ERR this node is shutting down");
  const auto obstacle = mode == Mode::takeover ? uses_.eligibility.why_not_take_over()
                        : is_forced            ? uses_.eligibility.why_not_force()
                                               : "";
  if (!obstacle.empty()) return Reply::error("ERR this replica cannot become primary: " + obstacle);
  attempt_ = {primary, rng_.next() >> 2, now_ + timeout, Requesting{}};
  if (mode == Mode::force) attempt_->phase = Forcing{};
  if (mode == Mode::takeover) {
    attempt_->phase = Forcing{now_ + time_for_a_majority(settings_)};
    attempt_->deadline = attempt_->deadline + settings_.lease_ttl * 2;
  }
  out_.notice(is_forced ? "failover: forced by a user, without asking the primary"
                        : "failover: requested by a user, asking the primary to pause writes");
  return Reply::ok();
}

void ManualFailover::on_message(const NodeId& from, const FailoverWish& request) {
  if (view_.member(from) == nullptr || request.shard != local_.shard() || attempt_) return;
  start(Mode::planned);
  if (attempt_) out_.ask_for_facts(attempt_->primary);
}

// The request is repeated, so it must not start a second takeover. Unlike TAKEOVER, a promotion does not try the old log first. That
// log may record migrations that the chosen copy has missed, and only a new shard starts with the slots that the promotion has planned.
void ManualFailover::on_message(const NodeId& from, const PromotionRequest& request) {
  if (view_.member(from) == nullptr || request.shard != local_.shard() || mode() == Mode::takeover) return;
  if (operations_.is_moving_node() || replaced_shards(local_).contains(local_.shard())) return;
  if (!has_chosen_copy(local_, request) && VSWIM_RULE(region_chosen_copy))
    return out_.note(
        NoteLevel::info,
        "promotion: this server no longer has the copy for which it was chosen; repeat the command");
  const auto reply = start(Mode::takeover);
  if (mode() == Mode::takeover && VSWIM_RULE(region_new_shard)) {
    attempt_.reset();
    uses_.founder.found(true, request);
  }
  if (const auto error = reply_error(reply); !error.empty())
    out_.note(NoteLevel::info, "promotion: " + std::string(error));
}

// A busy primary cannot hand over, and SENTINEL FAILOVER is how people get past an endless script. Nobody can catch up with such
// a primary, so the request goes on to a replica that has more.
void ManualFailover::on_busy_primary(const NodeId& primary) {
  if (!is_awaiting_offer() || attempt_->primary != primary) return;
  if (regions_differ(settings_.region, local_.region_of(primary))) return;  // A switchover must lose nothing.
  auto ahead = local_.reachable_peers();
  std::erase_if(ahead,
                [&](const NodeId& node) { return node == primary || !is_ahead(local_, node, primary); });
  const auto successor = best_successor(local_, std::move(ahead), false);
  if (!successor) return void(start(Mode::force));
  out_.notice("failover: the primary is busy, and " + local_.name_of(*successor) +
              " has more of its data, so that replica is asked to take over");
  attempt_.reset();
  out_.send(*successor, FailoverWish{local_.shard()});
}

void ManualFailover::on_message(const NodeId& from, const HandOverOffer& offer) {
  auto* requesting = attempt_ ? std::get_if<Requesting>(&attempt_->phase) : nullptr;
  if (requesting == nullptr || from != attempt_->primary || offer.attempt != attempt_->id ||
      offer.shard != local_.shard())
    return;
  requesting->offer = offer;
  attempt_->next_check = now_;
}

void ManualFailover::catch_up(Requesting& requesting) {
  constexpr Duration interval = milliseconds(100), interval_when_fenced = milliseconds(20);
  auto& [offer, next_request] = requesting;
  const auto& named = *log_.primaryship();
  if (clock_.every(interval, next_request))
    out_.send(attempt_->primary, HandOverRequest{local_.shard(), attempt_->id});
  if (!offer) {
    if (named.fenced)
      next_request = std::min(next_request, clock_.in(interval_when_fenced));  // The offer may be lost.
    return;
  }
  const bool has_all =
      engine_.is_linked() && engine_.history == offer->history && engine_.offset >= offer->offset;
  if (named.fenced && named.revision.minor == offer->fence && (has_all || !VSWIM_RULE(catch_up))) {
    auto list = uses_.switchover_list.prepare(*offer);
    if (!list) return;
    out_.notice("failover: caught up with the primary at replication offset " +
                std::to_string(engine_.offset) + ", taking over");
    return propose(std::move(*list));
  }
  if (clock_.every(check_interval, attempt_->next_check)) out_.want_report();
}

void ManualFailover::propose(contract::Batch more) {
  const auto then = [this](const auto& done) { on_proposed(done); };
  if (!uses_.proposer.propose(local_.self(), then, std::move(more)))
    return void(attempt_->next_check = clock_.in(check_interval));
  was_chosen_by_user_ = true;
  if (!holds<Forcing>(attempt_->phase)) attempt_->phase = Proposing{};
}

void ManualFailover::on_proposed(const contract::Completed& done) {
  constexpr Duration retry_delay = milliseconds(200);
  if (succeeded(done)) {
    uses_.restart.on_elected();
    out_.notice("failover: the shard's log names this node primary" + revision_suffix(done));
    return attempt_.reset();
  }
  was_chosen_by_user_ = false;
  if (attempt_ && holds<Forcing>(attempt_->phase)) attempt_->next_check = clock_.in(retry_delay);
  // The offer may not hold any more.
  if (attempt_ && holds<Proposing>(attempt_->phase))
    attempt_->phase = Requesting{std::nullopt, clock_.in(retry_delay)};
}

// A node that has a lease, or had one a moment ago, has a majority that may still respond.
bool ManualFailover::majority_is_silent() const {
  const auto since = uses_.kinship.leaseless_since();
  return since != Instant::never() && clock_.due(*std::get<Forcing>(attempt_->phase).takeover_at) &&
         clock_.due(since + settings_.lease_ttl);
}

void ManualFailover::end(const char* warning) {
  out_.warn(warning);
  attempt_.reset();
}

void ManualFailover::step() {
  if (local_.primary_here) was_chosen_by_user_ = false;
  if (!attempt_) return;
  const bool is_alone = attempt_->primary == local_.self();
  if (is_alone && local_.leased())
    return end("failover: the shard has a majority after all, nothing changed");
  if (!is_alone && (!log_.primaryship() || log_.primaryship()->node != attempt_->primary))
    return local_.is_replica_role() ? end("failover: another node became primary meanwhile")
                                    : attempt_.reset();
  // If the successor of this shard is lost, the old log may still have a quorum, but a primary that it names would not serve.
  const bool has_lost_successor = uses_.kinship.winner_by_user() &&
                                  !replaced_shards(local_).contains(local_.shard()) &&
                                  VSWIM_RULE(region_lost_successor);
  if (mode() == Mode::takeover &&
      (has_lost_successor || majority_is_silent() || clock_.due(attempt_->deadline))) {
    attempt_.reset();
    return uses_.founder.found(true);
  }
  if (is_alone) return;
  if (clock_.due(attempt_->deadline)) return end("failover: the manual failover timed out, nothing changed");
  if (auto* requesting = std::get_if<Requesting>(&attempt_->phase)) return catch_up(*requesting);
  if (holds<Forcing>(attempt_->phase) && !uses_.proposer.is_busy() && clock_.due(attempt_->next_check))
    propose();
}

}  // namespace vswim::core
