#include "core/services/rights.hpp"

#include "base/assert.hpp"

namespace vswim::core {

void Rights::on_heartbeat(const contract::Heartbeat& heartbeat) {
  auto& lease = node_.lease;
  const LeaseDeadline deadline(heartbeat, word_);
  // If the lease has ended since, the event that says so is queued behind this one.
  if ((stands_aside() && VSWIM_RULE(l9)) || now_ >= deadline) return;
  // A lapse counts even if nobody noticed it before the renewal.
  if (now_ >= lease.until || !lease.deadline.renewed_by(heartbeat)) lose_lease("renewed too late");
  out_.invalidate_routing(lease.until == Instant::long_ago());
  lease.deadline = deadline;
  lease.until = std::max<Instant>(lease.until, deadline);
  if (local_.shutdown != ShutdownPhase::done) node_.table.lease_until = deadline;
}

void Rights::lose_lease(const std::string& reason) {
  if (local_.lease.until == Instant::long_ago()) return;
  forget_lease();
  ++node_.lease.lapses;
  node_.log.lapse();
  if (!local_.primary_here) return;
  out_.warn("lease lost (" + reason + "): not serving until it is renewed");
  out_.act(CutOff{});
  events_.add(events_.make(status::EventKind::lease_lost, {events_.address_of(local_.self())}, "", reason));
}

void Rights::forget_lease() {
  node_.lease.until = Instant::long_ago();
  out_.invalidate_routing();
}

void Rights::set_primary(bool is_primary) {
  VSWIM_ASSERT(!is_primary || (local_.leased() && log_.primary_right()),
               "a primary has a lease and the right");
  node_.primary_here = is_primary;
  out_.invalidate_routing();
}

void Rights::stand_aside(Ticket until) {
  s_.aside = until;
  lose_lease("this node leaves its shard");
}

void Rights::expect_promotion() {
  if (!copy_.is_as_loaded()) s_.promotion_deadline = clock_.in(settings_.lease_ttl * 2);
}

void Rights::reset() {
  lose_lease("this node's shard changed");
  set_primary(false);
  s_ = {};
}

}  // namespace vswim::core
