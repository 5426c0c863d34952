#include "core/regions/copy_age.hpp"

#include "core/source/server_state.hpp"

namespace vswim::core {

namespace {

constexpr std::int64_t clock_error_ppm =
    10'200;  // It covers a clock that is slow by 1 %, in both conversions.

}  // namespace

void CopyAge::request_position() {
  const NodeId& primary = log_.primaryship()->node;
  if (!engine_.is_linked() || !local_.says(primary, &NodeInfo::knows_regions)) return;
  Duration interval = local_.is_remote(local_.self()) ? LagMeter::interval : seconds(1);
  if (bound_.is_set) interval = std::clamp(settings_.replica_max_age / 8, milliseconds(5), interval);
  s_->next_request = std::min(s_->next_request, now_ + interval);
  if (!clock_.every(interval, s_->next_request)) return;
  const auto sent_us = static_cast<std::uint64_t>((now_ - local_.started).ns / 1'000);
  out_.send(primary, PositionRequest{local_.shard(), s_->session, sent_us, engine_.history});
}

// If the primary has seen more of the log, a slot may have left that this replica still takes for its own.
void CopyAge::on_message(const NodeId& from, const PositionResponse& response) {
  const auto& request = response.request;
  if (!s_ || request.session != s_->session || !local_.speaks_for_own(from, request.shard)) return;
  if (std::cmp_greater(request.sent_us, (now_ - local_.started).ns / 1'000)) return;
  if (response.revision > log_.shown().minor && VSWIM_RULE(region_age_revision)) return;
  const Instant sent = local_.started + microseconds(static_cast<std::int64_t>(request.sent_us));
  if (sent <= s_->meter.complete_at()) return;
  s_->meter.on_sample(VSWIM_RULE(region_age_request) ? sent : now_,
                      source::stream_position(request.history, response.offset));
  if (local_.engine.reported_at < now_) out_.want_report();
}

void CopyAge::distrust(Instant now) {
  if (!s_ || !VSWIM_RULE(region_age_unleased)) return;
  if (!s_->removals) s_->removals = local_.counts.removals;
  s_->unproven_at = now;
  bound_.until = Instant::long_ago();
}

// A slot that has left and come back has a higher claim.
void CopyAge::watch_slots() {
  if (std::exchange(s_->revision, log_.shown().minor) == log_.shown().minor) return;
  for (Slot slot = 0; slot < slot_count; ++slot) {
    const auto& entry = log_.slots().at(slot);
    const bool is_active = entry.state == SlotState::active;
    const bool is_new = std::exchange(s_->claims[slot], entry.claim) != entry.claim || !s_->active[slot];
    s_->active[slot] = is_active;
    if (!is_active || !is_new || !VSWIM_RULE(region_age_arrival)) continue;
    s_->unproven.set(slot);
    s_->unproven_at =
        now_ - microseconds(1);  // The request of this turn counts, although its time is rounded down.
    s_->next_request = now_;
  }
}

void CopyAge::step() {
  bound_.is_set = settings_.replica_max_age > Duration{};
  bound_.is_measured = local_.is_replica_role() && (bound_.is_set || local_.is_remote(local_.self()));
  if (!bound_.is_measured || copy_.grade() != CopyGrade::replicated || !engine_.is_replica ||
      engine_.loading) {
    bound_.until = Instant::long_ago();
    return reset();
  }
  if (!s_) s_ = Measurement{draw_session(rng_)};
  watch_slots();
  request_position();
  if (engine_.is_linked()) s_->meter.on_progress(source::stream_position(engine_.history, engine_.offset));
  if (s_->meter.complete_at() > s_->unproven_at) {
    s_->unproven.reset();
    s_->removals.reset();
  }
  bound_.slots = s_->removals ? SlotSet{} : s_->active & ~s_->unproven;
  bound_.until = bound_.slots.none()
                     ? Instant::long_ago()
                     : s_->meter.complete_at() + settings_.replica_max_age.scaled_ppm(-clock_error_ppm);
}

SlotSet CopyAge::complete_slots() const {
  if (!s_) return {};
  SlotSet slots = s_->active & ~s_->unproven;
  if (!s_->removals) return slots;
  if (!VSWIM_RULE(region_intact_slots)) return {};
  for (Slot slot = 0; slot < slot_count; ++slot) {
    if (local_.counts.removals[slot] != (*s_->removals)[slot] && VSWIM_RULE(region_removed_keys))
      slots.reset(slot);
  }
  return slots;
}

std::optional<Duration> CopyAge::age() const {
  const auto lag = s_ ? s_->meter.lag(now_) : std::nullopt;
  return lag ? std::optional(lag->scaled_ppm(clock_error_ppm)) : std::nullopt;
}

}  // namespace vswim::core
