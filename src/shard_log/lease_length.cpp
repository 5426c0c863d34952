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

// While the voters change D stands still (rule S2), for as long as their disks take.
Duration ShardLog::State::wanted_lease(Instant now) const {
  const auto& office = *leading();
  const auto watch = std::min(settings.lease_ttl * watched_ttls, settings.delays_remembered);
  if (now < office.since + watch || office.install || log.seal_of(configuration.epoch) != nullptr)
    return settings.lease_ttl;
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

// Rule L2: when a heartbeat that binds for T would have been sent, to end with this one.
Instant ShardLog::State::as_of_full_length(const Leader& office, Instant sent) const {
  if (!VSWIM_RULE(l2_length)) return sent;
  return sent + (sent >= office.lease_since ? office.lease : shortest_lease()) - settings.lease_ttl;
}

// ---- at the others ----

void ShardLog::State::note_lease(Instant now, const NodeId& from, Duration lease) {
  if (lease < settings.lease_ttl || from == last_short.leader)
    last_short = {from, std::min(lease, settings.lease_ttl), now};
}

Duration ShardLog::State::followed_lease() const {
  return last_short.told_at == heard_at && !last_short.leader.is_nil() ? last_short.lease
                                                                       : settings.lease_ttl;
}

Duration ShardLog::lease_of(const NodeId& node, Instant now) const {
  const auto& state = *state_;
  if (node.is_nil()) return state.settings.lease_ttl;
  if (node == state.seat.node && leads()) return state.leading()->lease;
  const bool told =
      node == state.last_short.leader && now < state.last_short.told_at + state.settings.lease_ttl * 2;
  return told ? state.last_short.lease : state.settings.lease_ttl;
}

}  // namespace vswim::shard_log
