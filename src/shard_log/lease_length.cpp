// Leases shorter than T, where a shard's members are punctual (Settings::adaptive_lease). Each heartbeat says for how
// long its answer binds. Only renewals and the wait for a lost leader follow that; all patience stays a part of T.
#include "shard_log/state.hpp"

namespace vswim::shard_log {

namespace {
constexpr Duration lease_min = milliseconds(100);  // as of T itself
constexpr std::int64_t watched_ttls = 10;          // before a leader takes its members for punctual
}  // namespace

// ---- at the leader ----

// A quarter: a replica that is not told asks for its lease every T/8.
Duration ShardLog::State::shortest_lease() const {
  if (!settings.adaptive_lease) return settings.lease_ttl;
  return std::min(settings.lease_ttl, std::max(fraction(4), lease_min));
}

Duration ShardLog::State::wanted_lease(Instant now) const {
  const auto& office = *leading();
  const auto watch = std::min(settings.lease_ttl * watched_ttls, settings.delays_remembered);
  const bool sealed = office.install || log.seal_of(configuration.epoch) != nullptr;
  if (sealed || now < std::max(office.since, office.seal_wanted_at) + watch) return settings.lease_ttl;
  return std::clamp(punctuality.lease_needed(), shortest_lease(), settings.lease_ttl);
}

// An answer names its heartbeat by the time alone, so no two of one instant may differ.
bool ShardLog::State::adapt_lease(Instant now) {
  auto& office = *leading();
  const auto wanted = wanted_lease(now);
  const auto told_now = [&](const auto& entry) { return entry.second.told_at >= now; };
  if (wanted == office.lease || std::ranges::any_of(office.peers, told_now)) return false;
  office.lease = wanted;
  office.lease_since = now;
  return true;
}

// While the voters change D stands still (rule S2), for as long as their disks take. So a heartbeat that binds for T goes
// first, at once, and the Seal behind it.
bool ShardLog::State::ready_to_seal(Instant now) {
  auto& office = *leading();
  office.seal_wanted_at = now;
  if (office.lease == settings.lease_ttl) return true;
  office.heartbeat_at = std::min(office.heartbeat_at, now + microseconds(1));
  return false;
}

// Rule L2: when a heartbeat that binds for T would have been sent, to end with this one.
Instant ShardLog::State::as_of_full_length(const Leader& office, Instant sent) const {
  if (!VSWIM_RULE(l2_length)) return sent;
  return sent + (sent >= office.lease_since ? office.lease : shortest_lease()) - settings.lease_ttl;
}

// ---- at the others ----

void ShardLog::State::note_lease(Instant now, const NodeId& from, Duration lease) {
  if (lease < settings.lease_ttl || (last_short && last_short->leader == from))
    last_short = ShortLease{from, std::min(lease, settings.lease_ttl), now};
}

Duration ShardLog::State::followed_lease() const {
  return last_short && last_short->told_at == heard_at ? last_short->lease : settings.lease_ttl;
}

Duration ShardLog::lease_of(const NodeId& node, Instant now) const {
  const auto& state = *state_;
  if (node == state.seat.node && leads()) return state.leading()->lease;
  const auto& last = state.last_short;
  const bool told = last && last->leader == node && now < last->told_at + state.settings.lease_ttl * 2;
  return told ? last->lease : state.settings.lease_ttl;
}

}  // namespace vswim::shard_log
