#include "core/role/shutdown.hpp"

#include "base/assert.hpp"
#include "core/node/peers.hpp"

namespace vswim::core {

namespace {

constexpr Duration retry_delay = milliseconds(20);

}  // namespace

void Shutdown::enter(ShutdownPhase phase, Instant deadline) {
  phase_ = phase;
  attempt_->deadline = deadline;
}

bool Shutdown::has_candidates() const {
  return std::ranges::any_of(local_.reachable_peers(), [&](const NodeId& peer) {
    return !local_.is_remote(peer) &&
           (attempt_->is_failover_asked || !local_.says(peer, &NodeInfo::no_failover));
  });
}

// A replica that has restarted may ask for a sync before this node hears that it is alive.
bool Shutdown::may_have_returning_replica() const {
  return engine_.syncing_replicas > 0 && local_.reachable_peers().size() + 1 < local_.shard_members().size();
}

// Returns null unless that replica may be named. One with cluster-replica-no-failover may be on request, after the others.
const OffsetAnswer* Shutdown::offset_of_candidate(const NodeId& node) const {
  constexpr Duration turn_of_others = milliseconds(750);
  if (local_.is_remote(node)) return nullptr;
  const auto* said = changes_.offsets.answer(node, attempt_->offsets_since);
  if (said == nullptr || said->may_stand) return said;
  const bool is_last_resort =
      attempt_->is_failover_asked && local_.says(node, &NodeInfo::no_failover) && said->synced;
  return is_last_resort && now_ >= attempt_->began + turn_of_others ? said : nullptr;
}

std::optional<NodeId> Shutdown::successor() const {
  constexpr Duration turn_of_preferred = milliseconds(200);
  if (local_.engine.reports == attempt_->reports_before)
    return std::nullopt;  // Its final offset is not known yet.
  if (engine_.awaits_confirmation && !clock_.due(attempt_->began + EngineReport::confirmation_grace))
    return std::nullopt;
  const auto peers = local_.reachable_peers();
  const auto offset = local_.primary_here ? engine_.offset : attempt_->offset;
  std::optional<Candidate> best;
  for (const auto& node : peers) {
    const auto* said = offset_of_candidate(node);
    const auto may_catch_up_first = [&](const NodeId& other) {
      return view_.offset(other).value_or(OffsetRegister{}).may_stand &&
             preference_of(local_, other) < preference_of(local_, node) &&
             !clock_.due(attempt_->began + turn_of_preferred);
    };
    if (said == nullptr || said->offset < offset || std::ranges::any_of(peers, may_catch_up_first)) continue;
    const Candidate candidate{node, said->offset, said->synced, 0, {}, priority_of(local_, node)};
    if (!supersedes(copy_.version(), said->version) && (!best || stands_before(candidate, *best)))
      best = candidate;
  }
  return best ? std::optional(best->node) : std::nullopt;
}

bool Shutdown::has_only_syncing_replicas() const {
  bool is_syncing = engine_.syncing_replicas > 0;
  for (const auto& node : local_.reachable_peers()) {
    if (offset_of_candidate(node) != nullptr) return false;
    // Once the wait has begun, it also covers the time between a sync that fails and the next attempt.
    const auto* said = changes_.offsets.answer(node, attempt_->offsets_since);
    is_syncing |= said != nullptr && !said->synced && (engine_.replicas > 0 || attempt_->sync_deadline);
  }
  return is_syncing && has_candidates();
}

// Writes resume only if no earlier proposal may still name a successor.
bool Shutdown::begins_to_await_sync() {
  constexpr Duration timeout = seconds(60);
  if (attempt_->sync_deadline || attempt_->is_in_doubt || changes_.proposer.is_busy() ||
      !has_only_syncing_replicas())
    return false;
  out_.notice("shutdown: a replica is still syncing, so this primary keeps serving for at most " +
              std::to_string(timeout.ms() / 1'000) + " s");
  attempt_->sync_deadline = clock_.in(timeout);
  enter(ShutdownPhase::awaiting_sync, Instant::never());
  return true;
}

bool Shutdown::begins_to_empty() {
  if (!rebalance_.give_all_away()) return false;
  enter(ShutdownPhase::emptying, Instant::never());
  return true;
}

void Shutdown::hand_over() {
  const bool hands_over = local_.primary_here ? has_candidates() || may_have_returning_replica()
                                              : local_.follower_here && has_candidates();
  attempt_->offset = engine_.offset;
  attempt_->began = attempt_->offsets_since = now_;
  attempt_->reports_before = local_.engine.reports;
  out_.want_report();
  if (local_.primary_here) {
    out_.notice(hands_over ? "shutdown: writes are held" : "shutdown: this primary stops serving");
    out_.act(CutOff{});
  }
  jobs_.cancel("the server is shutting down");
  enter(ShutdownPhase::choosing, clock_.in(Core::graceful_end_limit));
  hands_over ? void(clock_.wake_at(now_)) : release();
}

void Shutdown::choose() {
  constexpr Duration timeout = milliseconds(1'500);  // This leaves time for the log.
  // Otherwise the lease is lost, a user has named another node, or no replica has caught up with this follower.
  const bool may_choose =
      local_.primary_here || (local_.follower_here && !clock_.due(attempt_->began + timeout));
  if (!may_choose) return release();
  if (!has_candidates() && begins_to_empty()) return;
  if (const auto node = successor();
      node && changes_.proposer.propose(*node, [this](const auto& done) { on_named(done); })) {
    phase_ = ShutdownPhase::naming;
    return out_.notice("shutdown: handing primaryship to " + local_.name_of(*node));
  }
  if (clock_.due(attempt_->began + timeout)) {
    const auto is_candidate = [&](const NodeId& node) { return offset_of_candidate(node) != nullptr; };
    const bool somebody_lags =
        engine_.replicas != 0 && std::ranges::any_of(local_.reachable_peers(), is_candidate);
    if (begins_to_await_sync() || (!somebody_lags && begins_to_empty())) return;
    if (engine_.replicas == 0) {
      out_.warn(
          "shutdown: no replica caught up in time, so the choice of a successor is left to automatic "
          "failover");
      return release();
    }
    if (std::exchange(attempt_->deadline, Instant::never()) != Instant::never()) {
      out_.warn("shutdown: no replica has all writes yet, waiting up to the server's shutdown-timeout");
      out_.allow_exit();
    }
  }
  changes_.offsets.request(attempt_->offsets_since);
}

void Shutdown::on_named(const contract::Completed& done) {
  if (phase_ != ShutdownPhase::naming) return;
  if (succeeded(done)) {
    out_.notice("shutdown: primaryship handed over");
    return release();
  }
  // A change of voters may have been under way. It tries again until the deadline, with writes held.
  out_.notice("shutdown: the hand-over was not confirmed (" + done.text + ")");
  attempt_->is_in_doubt |= done.outcome == contract::Outcome::unknown;
  attempt_->offsets_since = clock_.in(retry_delay);
  phase_ = ShutdownPhase::choosing;
}

void Shutdown::release() {
  changes_.missed_writes.step();
  phase_ = ShutdownPhase::releasing;
  changes_.rights.set_primary(false);
  attempt_->release = operations_.submit(contract::ReleaseLease{}, [this](const auto&) {
    if (phase_ == ShutdownPhase::releasing) finish();
  });
}

void Shutdown::finish() {
  phase_ = ShutdownPhase::done;
  changes_.rights.forget_lease();
  out_.allow_exit();
}

// A primary that is shutting down too may name this node within a second of asking for its offset. The right follows when the last
// lease of the old term is over. In that case this node has to hand over in its turn.
void Shutdown::begin(bool is_failover_asked) {
  if (local_.is_stopping()) return;
  attempt_ = Attempt{is_failover_asked};
  const Duration wait = seconds(1) + (local_.is_named() ? settings_.lease_ttl * 2 : Duration{});
  if (!local_.heads_shard() && now_ < changes_.responder.asked_by_primary_at() + wait) {
    phase_ = ShutdownPhase::awaiting_promotion;
    clock_.in(retry_delay);
  } else if (has_candidates() || !begins_to_empty()) {
    hand_over();
  }
}

void Shutdown::cancel() {
  const auto attempt = std::exchange(attempt_, std::nullopt);
  const auto phase = std::exchange(phase_, ShutdownPhase::none);
  if (!attempt) return;
  // A successor that may still be named would lack what is written now.
  if (attempt->is_in_doubt || changes_.proposer.is_busy()) changes_.hand_over.doubt_primaryship();
  if (phase == ShutdownPhase::releasing || phase == ShutdownPhase::done) {
    // The lease that Core knows of, and heartbeats that are on their way, belong to the one that it has given back.
    operations_.in_flight(attempt->release) ? changes_.rights.stand_aside(attempt->release)
                                            : changes_.rights.lose_lease("it was given back");
    out_.operate(contract::ResumeLease{});
  }
  out_.warn("the server did not shut down, so this node rejoins the cluster");
}

void Shutdown::step() {
  VSWIM_ASSERT(attempt_.has_value() == local_.is_stopping(), "every phase of a shutdown has its attempt");
  if (!attempt_ || phase_ == ShutdownPhase::done) return;
  if (phase_ == ShutdownPhase::awaiting_promotion) {
    phase_ = ShutdownPhase::none;
    return begin(attempt_->is_failover_asked);
  }
  if (clock_.due(attempt_->deadline)) {
    if (phase_ != ShutdownPhase::releasing) release();
    return finish();
  }
  if (phase_ == ShutdownPhase::choosing) choose();
  if (phase_ == ShutdownPhase::awaiting_sync) {
    const bool is_over =
        !local_.primary_here || clock_.due(*attempt_->sync_deadline) || !has_only_syncing_replicas();
    is_over ? hand_over() : void(changes_.offsets.request(attempt_->offsets_since));
  }
  if (phase_ == ShutdownPhase::emptying && !rebalance_.give_all_away()) hand_over();
}

}  // namespace vswim::core
