// How long a shard was without a primary, as the successor tells it.
#include <catch2/catch_test_macros.hpp>

#include "cluster.hpp"
#include "core/machine.hpp"

using namespace vswim;
using namespace vswim::core;
using namespace vswim::core::testing;

TEST_CASE("an outage begins when the primary's link ends, or else when it was last heard") {
  const SlotKeyCounts counts;
  Rng rng(1);
  Machine m(settings_for(0), counts, Instant{} + seconds(10), Rng(2));
  const Instant heard = m.now;
  contract::MembershipChanged view{rng.id<NodeId>(), rng.id<ShardId>(), {}};
  view.members.resize(2);
  view.members[0].id = view.self;
  auto& primary = view.members[1];
  primary.id = rng.id<NodeId>();
  primary.heard_at = heard;
  m.view.set_membership(view);
  m.engine.report.is_replica = m.engine.report.link_up = true;
  const auto gone_since = [&](Duration unheard) {
    m.now = heard + unheard;
    primary.health = contract::Health::fail;
    status::note_members(m, view);
    return (m.status.gone_since.at(primary.id) - heard).ms();
  };
  SECTION("its keeper tells first") { CHECK(gone_since(milliseconds(100)) == 100); }
  SECTION("its lease ends") { CHECK(gone_since(m.settings.lease_ttl) == 0); }
  SECTION("the shortest adaptive lease ends") { CHECK(gone_since(m.settings.lease_ttl / 4) == 0); }
  SECTION("it dies without a keeper") {
    m.now = heard + milliseconds(200);
    auto unlinked = m.engine.report;
    unlinked.link_up = false;
    on_report(m, unlinked);
    m.now = heard + milliseconds(700);
    on_report(m, unlinked);
    CHECK(gone_since(m.settings.lease_ttl) == 200);
  }
}

TEST_CASE("a failover that took less than a millisecond is not told as none") {
  const SlotKeyCounts counts;
  Machine m(settings_for(0), counts, Instant{} + seconds(1), Rng(1));
  m.status.deposed = status::Deposed{{}, "10.0.0.1:7000", "it had failed", m.now};
  m.now = m.now + microseconds(700);
  m.primary_here = true;
  status::watch_primary(m);
  const auto told = m.status.failover.value_or(status::Event{});
  CHECK(told.took_ms == 1);
  CHECK(status::event_text(told).ends_with("; 0.001 s without a primary"));
}
